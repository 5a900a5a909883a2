"""With recordings and forged ARP, a stranger against a key can hold up a radio for a moment of his choice."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import combinations
from typing import Any

import pytest

from roamcast.node import wire
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import World
from tests.node.test_aimed_wormhole import Tunneled


@pytest.mark.parametrize("moment", [1.0, 3.0])
def test_a_device_gets_in_although_each_attempt_begins_badly(moment):
    world, began = Tunneled(2, 1, device=True), {}

    def transmit(sender: int, receiver: int, datagram: bytes) -> bool:
        first = wire.decode(datagram, True).messages[0]
        early = type(first) is wire.Knock and world.time - began.setdefault(first.nonce, world.time) < moment
        return early or RadioWorld.transmit(world, sender, receiver, datagram)

    world.transmit = transmit
    world.link(0, 1)
    world.run(45.0)
    assert world.brokers[1].broker == 0


@pytest.mark.parametrize("tree", [{}, {"tree": "colored", "strategy": "colored", "diameter": 2}], ids=str)
def test_short_silences_break_a_link_only_once(tree):
    """The first does, so a neighbor that has really left is given up as soon as without a key."""
    world = RadioWorld(2, secret="emulated", **tree)
    world.link(0, 1)
    world.brokers[0].attach("program", lambda event: None)
    world.brokers[1].attach("program", lambda event: None)
    world.brokers[1].subscribe("program", "*")
    world.run(60.0)
    suspected, silences = world.brokers[0].tree.suspected, []

    def soon_over(*told: object) -> None:
        silences.append(world.time)
        world.at(world.time + 0.12, lambda: world.hears[1].add(0))
        suspected(*told)

    world.brokers[0].tree.suspected = soon_over
    for _ in range(4):
        world.hears[1].discard(0)
        world.brokers[0].publish("program", {})
        world.run(25.0)
    assert len(silences) == 4 and len(world.of_kind("link_lost", 0)) == 1


def in_time(
    diverted: float, since: int, seconds: int, streams: int, rate: int, hosts: int = 8, void: bool = False
) -> float:
    """In a cell whose unicasts are diverted for so long: the share of events from `since` on that take under 2 s.

    So many hosts each publish `rate` events a second. `void`: no radio acknowledges them. All times in s."""
    world = World(hosts, devices=0, delay=0.0, carrier_sense=True, secret="emulated")
    for pair in set(combinations(world.brokers, 2)) - world.links:
        world.restore(pair)
    for host in world.brokers:
        world.subscribe(host, f"to = {host}")
    world.run(20.0)
    began = world.clock.time

    def received(passes: Callable, *told: Any) -> bool:
        return (told[-1] or world.clock.time > began + diverted) and passes(*told)

    def arrives(passes: Callable, transmission: Any, host: int, broadcast: bool) -> bool:
        return (broadcast or not void or world.clock.time > began + diverted) and passes(transmission, host, broadcast)

    world.sim.medium._is_received = partial(arrives, world.sim.medium._is_received)
    for node in world.sim.brokers:
        node.datagram_received = partial(received, node.datagram_received)
    for number in range((seconds + 2) * rate * streams):
        host = hosts - 1 - number % streams
        world.publish(host, to=(host + hosts // 2) % hosts, text="x" * 800)
        world.run(1 / rate / streams)
    born = {event: one[0] for event, one in world.published.items() if since <= one[0] - began < seconds}
    came = [at - born[event] for got in world.delivered.values() for at, event in got if event in born]
    return sum(took < 2.0 for took in came) / len(born)


def test_copies_do_not_keep_each_other_going_in_a_busy_cell():
    assert in_time(3.0, since=10, seconds=12, streams=8, rate=40) == 1.0


def test_a_stream_beyond_its_share_of_copies_outlasts_a_diversion():
    assert in_time(99.0, since=5, seconds=8, streams=1, rate=100) == 1.0


def test_nor_do_copies_keep_a_cell_full_that_is_no_crowd():
    assert in_time(2.0, since=6, seconds=8, streams=4, rate=120, hosts=4) == 1.0


@pytest.mark.parametrize("secret", ["", "emulated"])
@pytest.mark.parametrize("reports", [True, False])
def test_a_wary_node_lets_a_burst_wait_for_its_radio_but_not_for_ever(secret, reports):
    world = World(2, devices=0, delay=0.0, secret=secret)
    world.subscribe(1, "*")
    world.run(10.0)
    station, medium = world.sim.brokers[0].station, world.sim.medium
    station._deafness._beware()
    if not reports:
        station.unicast_ended = lambda to, acknowledged: None
    before = medium.counts["broadcasts"]
    for _ in range(100):
        world.publish(0, text="x" * 800)
    world.run(0.8)
    assert sum(map(len, world.delivered.values())) == 100 and not world.kinds("link_lost")
    assert (medium.counts["broadcasts"] - before < 16) == reports


@pytest.mark.slow
def test_a_busy_crowd_recovers_after_all_its_links_broke():
    assert in_time(3.0, since=25, seconds=28, streams=20, rate=15, hosts=20, void=True) == 1.0


@pytest.mark.parametrize(("round_trip", "later", "given_up"), [(0.1, 0.0, True), (0.3, 0.0, False), (0.3, 6.0, True)])
def test_a_relayed_message_gets_more_time_while_the_air_is_full(round_trip, later, given_up):
    world, failed = RadioWorld(2, secret="emulated"), []
    world.link(0, 1)
    world.run(5.0)
    station = world.brokers[0].station
    sent = world.time
    station._copies.affords(7, 900, 1.0, False, sent)
    world.run(round_trip)
    for _ in range(3):
        station.answered(7, [sent])
    world.run(later)
    world.brokers[0].relay.send(7, wire.Probe(1), lambda: failed.append(7), last_word=True)
    world.run(1.0)
    assert bool(failed) == given_up


def test_unicasts_without_a_copy_say_nothing_about_the_air():
    world = RadioWorld(1, secret="emulated")
    copies = world.brokers[0].station._copies
    burst = [copies.affords(7, 900, 4.0, piece == 29, 0.0) for piece in range(30)]
    assert burst[-1] and not burst[-2]
    for _ in range(5):
        copies.answered(7, [0.0])
        world.run(0.3)
    assert copies.slowness() == 1
