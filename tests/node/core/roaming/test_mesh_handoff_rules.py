"""One broker's part in handoffs without a tree."""

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.core.link.channel_load import Load
from roamcast.node.core.roaming.mesh_handoff import MeshHandoffs
from roamcast.node.types import Peer
from tests.node.support.roaming_peers import BROKER, DEVICE, TOKEN, LoneSessions, event

AIRTIME = 0.125  # s, of each unicast


class MeshBroker(LoneSessions):
    """Attributes:
    routed: The hop and the message of each routed transmission.
    turns: The callbacks that wait for the recovery budget.
    charges: The airtime that was charged to it (s).
    """

    def __init__(self, mode="flood", **config):
        super().__init__(**config)
        self.is_on_tree = lambda: mode == "tree"
        self.fresh = 0.3  # share of the time
        self.routed, self.turns, self.charges = [], [], []
        router = SimpleNamespace(send=lambda hop, message: self.routed.append((hop, message)))
        load = SimpleNamespace(count_unicast=lambda size: AIRTIME, neighborhood=lambda: Load(self.fresh, 0.0))
        budget = SimpleNamespace(request=self.turns.append, charge=self.charges.append, load=load)
        self.handoffs = MeshHandoffs(self, self, self, self, self.sessions, self, router, budget)
        self.sessions.handoffs = self.handoffs

    def hear_stop(self, stop, is_nearby=False):
        self.handoffs.hop_handlers[wire.StopFlood](Peer(stop.route[-1], 1), wire.StopFlood(stop, is_nearby))


def stop_for(sought, route):
    return wire.Stop(DEVICE, 1, 1, 1, TOKEN, ((sought, 77, 0),), route, ())


@pytest.mark.parametrize(("load", "head_start"), [(0.3, 1.0), (0.05, 0.2)])
def test_the_new_broker_gives_its_subscriptions_a_head_start_and_searches_nearby_first(load, head_start):
    broker = MeshBroker(handoff_wait=4.0)
    broker.fresh = load
    broker.attach([(5, 77, 0)])
    broker.run(3.5)
    floods = [(time, flood.is_nearby) for time, flood in broker.broadcasts]
    assert floods == [(head_start, True), (2 + head_start, False)]


@pytest.mark.parametrize(
    ("sought", "route", "is_nearby", "is_repeated"),
    [
        (5, (1,), True, True),
        (BROKER, (1,), True, False),
        (2, (4, 1), True, True),
        (5, (4, 1), True, False),
        (5, (4, 1), False, True),
        (5, (3,), False, False),  # not from a two-way neighbor
        (5, (4, BROKER, 1), False, False),
    ],
)
def test_a_nearby_search_is_repeated_only_towards_a_previous_broker(sought, route, is_nearby, is_repeated):
    broker = MeshBroker()
    broker.hear_stop(stop_for(sought, route), is_nearby)
    broker.run(1)
    repeated = wire.StopFlood(stop_for(sought, (*route, BROKER)), is_nearby)
    assert broker.broadcasts == [(0.005, repeated)] * is_repeated
    assert not broker.drops


def test_a_broker_on_the_tree_neither_hears_nor_sends_broadcasts():
    broker = MeshBroker(mode="tree")
    broker.hear_stop(stop_for(BROKER, (1,)))
    assert not broker.sent
    broker.attach([(5, 77, 0)])
    broker.run(0.9)
    assert ([to for to, _ in broker.take(wire.Stop)], broker.broadcasts) == ([1, 2], [])


def test_small_batches_take_turns_in_the_budget_and_pay_for_all_their_hops():
    broker = MeshBroker()
    for device, route in [(11, (5, 4, 1)), (10, (2,))]:
        session = broker.attach(device=device)
        broker.move_out(session)
        for sequence in (1, 2, 3):
            session.deliver(event(sequence, 250))
        broker.hear_stop(broker.stop_message(session)._replace(route=route))
    assert not broker.routed
    del broker.turns[1:]  # the budget keeps a callback only once
    while broker.turns:
        broker.turns.pop()()
    batches = [(hop, handed.device, len(handed.events), handed.last) for hop, handed in broker.routed]
    assert batches == [((BROKER, 1), 11, 2, False), ((BROKER, 2), 10, 2, False)]
    assert broker.charges == [3 * AIRTIME, AIRTIME]


def test_a_relay_passes_a_batch_on_without_the_budget():
    broker = MeshBroker()
    handed = wire.Handed(DEVICE, 1, "events", 0, True, (event(1),), (5, 1, BROKER, 2, 6))
    broker.handoffs.routed_handlers[wire.Handed]((1, BROKER), handed)
    assert (broker.routed, broker.turns) == ([((BROKER, 2), handed)], [])
