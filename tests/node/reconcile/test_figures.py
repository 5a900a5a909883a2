"""The message oracle: on each link, the node sends exactly the messages of figures 2, 7, 8 and 9.

Unlike the table oracle (test_oracle.py), this detects messages that are redundant, early or out of order.
"""

import random
from collections import defaultdict

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from tests.node.support.reconcile.figures import FIGURES, Net
from tests.node.support.reconcile.timed_world import LINK, TimedWorld
from tests.node.support.reconcile.tree_world import RECONCILERS

FILTERS = [parse(f'kind = "{kind}"') for kind in "abc"]
T_U = 0.15
T_S = 0.2
T_WAIT = 0.31


def delay(link, sender):
    """Return a distinct delay (s) per link and direction, so that no two messages arrive together."""
    return LINK * (1 + (link.low * 31 + link.high * 17 + link.link_token * 7 + sender * 3) % 211 / 1000)


class LockstepWorld(TimedWorld):
    """Applies every operation to the real brokers and to the reference model."""

    def __init__(self, nodes, edges, protocol):
        self.sends = defaultdict(list)  # (sender, far end) -> (type, patterns), in order
        self.activates = 0
        self.net = Net(nodes, FIGURES[protocol], T_U, T_S, T_WAIT, delay)
        super().__init__(
            nodes, edges, RECONCILERS[protocol], unsubscription_timer=T_U, subscription_timer=T_S, activate_wait=T_WAIT
        )

    def _notify(self, node, name, arguments):
        self.net.run(self.time)
        super()._notify(node, name, arguments)
        one = self.net.dispatchers[node]
        net = self.net
        if name == "lost":
            net.closed(arguments[0])
            one.remove_link_to(arguments[0])
        elif name == "gained":
            net.opened(arguments[0])
            net.at(net.time, lambda: one.add_link_to(arguments[0]))
        elif name == "replaced":
            reconfiguration_id, _, new, path, role = arguments
            net.at(net.time, lambda: one.substitute_link_to(reconfiguration_id, new, path, role))
        else:
            net.at(net.time, lambda: one.abandoned(arguments[0]))

    def sent(self, node, link, message):
        kind = message.name
        filters = getattr(message, "filters", ())
        assert kind in ("SUB", "UNSUB", "FLUSH")
        keys = {
            "SUB": lambda: frozenset(one.hash for one in filters),
            "UNSUB": lambda: frozenset(filters),
            "FLUSH": lambda: None,
        }[kind]()
        self.sends[node, link.other_end(node)].append((kind, keys))
        far = link.other_end(node)
        self.at(
            self.time + delay(link, node), lambda: link in self.script.links and self.cores[far].receive(link, message)
        )

    def relay(self, route, message):
        assert type(message) is wire.InformedActivate
        self.activates += 1
        self.at(self.time + LINK, lambda: self.cores[route[-1]].routed_message(route, message))

    def client(self, node, subscription, subscribe):
        self.net.run(self.time)
        if subscribe:
            self.cores[node].clients.subscribe("c", subscription)
        else:
            self.cores[node].clients.unsubscribe("c", subscription)
        self.net.dispatchers[node].local[subscription.hash] = int(subscribe)
        self.net.dispatchers[node].update()

    def compare(self):
        self.net.run(self.time)
        expected = defaultdict(list)
        for sender, far, kind, patterns in self.net.log:
            expected[sender, far].append((kind, patterns))
        assert dict(self.sends) == dict(expected)
        assert self.activates == self.net.counts["ACTIVATE"]


def history(protocol, seed):
    """Run random subscriptions and overlapping repairs, then compare the messages."""
    rng = random.Random(f"figures {seed}")
    count = rng.randrange(3, 9)
    world = LockstepWorld(count, [(node, node - 1 - rng.randrange(min(node, 3))) for node in range(1, count)], protocol)
    broken = []
    for _ in range(rng.randrange(4, 22)):
        action = rng.choice(["subscribe", "subscribe", "unsubscribe", "exchange", "exchange", "cut", "repair", "wait"])
        node = rng.randrange(count)
        subscription = rng.choice(FILTERS)
        subscribed = subscription.hash in world.cores[node].clients._subscriptions_of("c")
        if action in ("subscribe", "unsubscribe") and subscribed == (action == "unsubscribe"):
            world.client(node, subscription, action == "subscribe")
        elif action in ("exchange", "cut") and world.script.links:
            link = rng.choice(list(world.script.links))
            broken.append(world.cut(*link[:2]))
            if action == "exchange":
                world.run(world.time + rng.choice([0.00031, 0.1]))
        if action in ("exchange", "repair") and broken:
            reconfiguration_id = broken.pop(rng.randrange(len(broken)))
            choices = list(world.script.choices(reconfiguration_id, 9))
            if choices:
                world.replace(reconfiguration_id, *rng.choice(choices), name_path=rng.random() < 0.8)
            else:
                world.script.abandon(reconfiguration_id, reconfiguration_id[:2])
        world.run(world.time + rng.choice([0.00007, 0.00133, 0.00291, 0.05017, 0.40003]))
    world.run(world.time + 2.0)
    world.compare()


@pytest.mark.seeds(11, extended=60)
@pytest.mark.parametrize("protocol", FIGURES)
def test_messages_equal_those_of_the_pseudocode(protocol, seed):
    history(protocol, seed)
