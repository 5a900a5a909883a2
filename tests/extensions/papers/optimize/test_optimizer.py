"""What an optimizer learns of its broker's clients."""

from roamcast.extensions.papers.optimize.bloom import Cache
from roamcast.extensions.papers.optimize.optimizer import Optimizer
from roamcast.node.filters import parse
from tests.node.support.components import component
from tests.node.support.radio_world import RadioWorld


def chain(optimize):
    world = RadioWorld(3, strategy="subscription", optimize=optimize, optimize_interval=1.0)
    world.link(0, 1, 2)
    for broker in world.brokers.values():
        broker.attach("app", lambda event: None)
    world.run(10)
    return world


def test_an_event_counts_at_its_publisher_and_its_subscriber_but_not_at_a_relay(monkeypatch):
    world = chain("ci")
    owners = {component(broker, Optimizer)._cache: node for node, broker in world.brokers.items()}
    counted = []
    monkeypatch.setattr(Cache, "add", lambda cache, event: counted.append((owners[cache], event)))
    world.brokers[2].subscribe("app", "n > 0")
    world.run(1)
    unwanted, wanted = (world.brokers[0].publish("app", {"n": n}) for n in (0, 1))
    world.run(1)
    assert counted == [(0, unwanted), (0, wanted), (2, wanted)]


def test_a_neighbor_learns_each_change_of_the_clients_subscriptions():
    world = chain("associativity")
    broker, neighbor = world.brokers[0], world.brokers[1]
    (link,) = broker.core.tree_links()
    steps = [
        (broker.subscribe, "n > 0", {"n > 0"}),
        (broker.subscribe, "m > 0", {"n > 0", "m > 0"}),
        (broker.unsubscribe, "n > 0", {"m > 0"}),
        (broker.unsubscribe, "m > 0", set()),
    ]
    for change, subscription, zone in steps:
        change("app", subscription)
        world.run(2)
        assert component(neighbor, Optimizer)._zones[link] == set(map(parse, zone))
