"""The planned exchange in whole brokers, over a radio that loses datagrams, with beacons that compare tables."""

from __future__ import annotations

import random
from itertools import combinations, count

import pytest

from roamcast.node import intake
from roamcast.node.config import NodeConfig
from roamcast.node.filters import parse
from roamcast.node.ids import Peer
from roamcast.node.routes import between
from tests.node.radio_world import RadioWorld

NODES, EVENTS = 5, 150


@pytest.mark.parametrize("forwarding", ["simple", "identity", "covering"])
def test_retransmissions_and_digests_disturb_neither_the_order_nor_the_tables(forwarding):
    patient = {"hello_interval": 0.2, "hello_losses": 12, "channel_give_up": 5.0, "exchange_wait": 10.0}
    world = RadioWorld(NODES, tries=1, make_before_break="on", order="fifo", forwarding=forwarding, **patient)
    chance, got, outcomes = random.Random(forwarding), {node: [] for node in range(NODES)}, []
    for pair in combinations(range(NODES), 2):
        world.link(*pair)
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event, node=node: got[node].append(event.attributes["x"]))
        broker.subscribe("c", f"x >= {-node}")
    world.run(6)
    world.loss = 0.05
    for x in range(EVENTS):
        near, far = (world.brokers[node] for node in chance.sample(range(NODES), 2))
        cycle = between(near.tree.root_path, far.tree.root_path)
        if len(cycle) > 2 and not any(broker.exchange.busy for broker in world.brokers.values()):
            near.exchange.exchange(cycle, chance.randrange(len(cycle) - 1), outcomes.append)
        far.subscribe("c", f"y = {x % 20}")
        world.brokers[0].publish("c", {"x": x})
        world.run(0.05)
    world.loss = 0.0
    world.run(5)
    assert outcomes.count("done") > 10 and all(one == list(range(EVENTS)) for one in got.values())
    assert not [one for kind in ("table_healed", "duplicate", "order_given_up") for one in world.of_kind(kind)]


@pytest.mark.parametrize(
    "other",
    [
        {"strategy": "leased"},
        {"forwarding": "merging"},
        {"reconcile": "path"},
        {"advertisements": "on"},
        {"recovery": "push"},
        {"retransmission": False},
    ],
    ids=str,
)
def test_what_an_exchange_cannot_work_with_is_refused(other):
    assert not list(NodeConfig(**other).mismatches())
    (found,) = NodeConfig(make_before_break="on", **other).mismatches()
    assert next(iter(other)) in " ".join(found)


@pytest.mark.parametrize("replay", [10.0, 0.0])
@pytest.mark.parametrize(("order", "publisher", "old"), [("fifo", 0, 0), ("causal", 2, 0)])
def test_a_queue_that_outlasts_the_wait_because_of_many_devices_loses_and_repeats_nothing(
    order, publisher, old, replay, monkeypatch
):
    """One device counts for a hundred here. The old way is slow for a moment, so that events wait at the new link."""
    monkeypatch.setattr(intake, "DELIVERY", 101 * intake.DELIVERY)
    world = RadioWorld(3, make_before_break="on", order=order, exchange_wait=0.5, replay_window=replay)
    world.link(0, 1, 2)
    world.run(6)
    world.link(0, 2)
    got, outcomes, far = {node: [] for node in range(3)}, [], world.brokers[2 - publisher]
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event, node=node: got[node].append(event.attributes["x"]))
        broker.subscribe("c", "x exists")
    world.run(3)
    session = far.sessions._begin(Peer(1000, 1), b"")
    far.routing.subscribe(session.hop, parse("x exists"))
    source, numbers, arrive = world.brokers[publisher], count(), world.arrive
    world.brokers[0].exchange.exchange((0, 1, 2), old, outcomes.append)
    while not source.exchange.course or not source.exchange.course.colors.gray:
        world.run(0.0005)
    resumes = world.time + 0.05

    def slowly(sender, receiver, datagram):
        world.at(max(world.time, resumes if sender == 1 else 0), lambda: arrive(sender, receiver, datagram))

    world.arrive = slowly
    # Replay would hide a loss from the queue. Without it, the middle broker may miss events, as in any break.
    for many in [100] + [1] * 30 * bool(replay):
        for _ in range(many):
            source.publish("c", {"x": next(numbers)})
        world.run(0.05)
    world.run(3)
    everything = list(range(next(numbers)))
    assert outcomes == ["timeout"] and any(one["events"] for one in world.of_kind("order_given_up", far.me.node))
    assert all(len(set(one)) == len(one) for one in got.values())
    assert all(sorted(got[node]) == everything for node in (got if replay else (0, 2)))
    assert sorted(one.event.attributes["x"] for one in session.buffer.events()) == everything
