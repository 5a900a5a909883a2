"""The list of a node's layers."""

from roamcast.node import wire
from roamcast.node.core.base.layer import Layer, Layers


class Refusing(Layer):
    def __init__(self, hop):
        super().__init__()
        self.hop = hop

    def admits(self, message, previous_hop):
        return previous_hop != self.hop


class Stamping(Refusing):
    def published(self, event):
        return event._replace(payload=b"stamped")


def test_a_hook_lists_the_layers_that_override_or_inherit_it_in_order_also_if_they_come_later():
    layers = Layers()
    first, plain, second = Stamping(1), Layer(), Refusing(2)
    layers.add(first)
    publishing = layers.with_hook("published")
    routing = layers.with_hook("routed")
    for layer in (plain, second, third := Stamping(3)):
        layers.add(layer)
    assert list(layers) == [first, plain, second, third]
    assert (publishing, routing, layers.with_hook("admits")) == ([first, third], [], [first, second, third])


def test_one_layer_suffices_to_refuse_a_message():
    layers = Layers()
    assert layers.admit(wire.Reset(1), 1)
    layers.add(Refusing(1))
    layers.add(Refusing(2))
    assert [layers.admit(wire.Reset(1), hop) for hop in (1, 2, 3)] == [False, False, True]
