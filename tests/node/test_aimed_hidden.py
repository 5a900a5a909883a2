"""Another reading of the node by an attacker: a few messages that hid others' filters or events without a trace."""

from __future__ import annotations

import math
import sys
from contextlib import suppress
from itertools import count

import pytest

from roamcast.node import allowance, wire
from roamcast.node.filters import Constraint, Filter, FilterError, covers, parse
from roamcast.node.filters.candidates import Candidates
from roamcast.node.filters.language import OPERATORS
from roamcast.node.ids import LinkId, Peer
from roamcast.node.routing import duplicates, pace
from roamcast.node.routing.duplicates import STALE, WINDOW
from tests.node.crowd import FIRST, NONCE, Crowd
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed import grown, say

LARGEST, ABOVE, BELOW = sys.float_info.max, math.nextafter(5, 9), math.nextafter(5, 0)


# ---- a chain of covers whose ends do not know each other ----------------------------------------------------
def preferred(text: str, outside: int, to: Filter) -> Filter:
    """An equivalent filter with a lower hash, which is told in place of the other. It excludes a multiple of
    `outside`, which changes nothing."""
    return next(one for k in count(1) if (one := parse(f"{text} and x != {k * outside}")).hash < to.hash)


@pytest.mark.parametrize("forwarding", ["covering", "merging"])
@pytest.mark.parametrize(("strict", "closed", "value"), [("x > 5", f"x >= {ABOVE}", 9), ("x < 5", f"x <= {BELOW}", -9)])
def test_filters_that_come_and_go_take_no_other_with_them(forwarding, strict, closed, value):
    """The first stands for the victim's filter, and the second for the first. Then both are withdrawn."""
    world, got = grown((0, 1), (1, 2), (1, 3), forwarding=forwarding), []
    world.brokers[2].attach("c", got.append)
    world.brokers[0].attach("p", print)
    victim = world.brokers[2].subscribe("c", strict)
    world.run(0.5)
    first = preferred(f"{strict} and x <= {LARGEST}", -value, victim)
    second = preferred(closed, -value, first)
    say(world, 3, 1, wire.Sub((first, second), None), wire.Unsub((first.hash, second.hash)))
    world.run(0.5)
    world.brokers[0].publish("p", {"x": value})
    world.run(0.5)
    assert len(got) == 1


def test_covering_is_transitive_at_the_edges_and_the_index_knows_it():
    """A withdrawn filter is replaced by those that it covers, so it must find all that it has stood for."""
    numbers = 5, ABOVE, BELOW, 0, 5e-324, 2**53, 2.0**53 + 2, LARGEST, -LARGEST, math.nextafter(LARGEST, 0)
    texts = "", "\0", "\0" * 32, "\0" * 33, "a", "a\0", "ab", "\U0010ffff", "\U0010fffe\U0010ffff"
    filters, index = [parse("x exists"), parse(f"x in [5, {ABOVE}]"), parse('x in [5, "a"]')], Candidates()
    for value in (*numbers, *texts, True, False):
        for op in OPERATORS:
            with suppress(FilterError):
                filters.append(Filter([Constraint("x", op, [value])]))
    under = {f: {g for g in set(filters) if covers(f, g)} for f in set(filters)}
    for one in under:
        index.add(one)
    wider = {one: set(index.wider(one)[0]) for one in under}
    for one, covered in under.items():
        assert covered <= set(index.narrower(one)[0])
        assert all(under[other] <= covered and one in wider[other] for other in covered)


# ---- a filter that comes and goes, above many others --------------------------------------------------------
@pytest.mark.parametrize(("filters", "pause"), [(60, 0.2), (6, 0.04)], ids=["in slices", "at once"])
def test_short_messages_do_not_make_a_broker_exceed_its_own_allowance(filters, pause, monkeypatch):
    """Each UNSUB has all the long filters told again. The burst is small here, so that it is soon used up."""
    for module in (allowance, pace):
        monkeypatch.setattr(module, "FILTERS", 256)
    world, wide, got = grown((0, 1), (1, 2), forwarding="covering"), parse("z exists"), []
    world.brokers[0].attach("c", got.append)
    world.brokers[0].subscribe("c", "x = 1")
    world.brokers[1].attach("p", print)
    world.brokers[2].attach("a", print)
    for number in range(filters):
        world.brokers[2].subscribe("a", f'z = "{number:0890}"')
    world.run(1)
    for turn in range(round(6 / pause)):
        say(world, 2, 1, wire.Unsub((wide.hash,)) if turn % 2 else wire.Sub((wide,), None))
        world.run(pause)
    world.brokers[1].publish("p", {"x": 1})
    world.run(0.1)
    assert len(got) == 1 and not world.of_kind("link_lost") and not world.of_kind("refused", 0)
    world.run(4)
    assert len(world.brokers[0].routing.table.filters_of(world.brokers[0].tree.links[1])) == filters


def test_jobs_wait_for_a_link_that_does_not_take_their_messages():
    world, wide = grown((0, 1), forwarding="covering"), parse("z exists")
    broker, link = world.brokers[1], world.brokers[1].tree.links[0]
    broker.attach("a", print)
    for wanted in (wide, *(f'z = "{number:0890}"' for number in range(120))):
        broker.subscribe("a", wanted)
    world.run(1)
    before, broker._hop[wire.Ack] = broker.links.sent_position(link), lambda sender, message: None
    broker.unsubscribe("a", wide)
    world.run(0.3)
    assert pace.UNACKNOWLEDGED <= broker.links.sent_position(link) - before < pace.UNACKNOWLEDGED + 16


# ---- forged numbers ---------------------------------------------------------------------------------------
def flooding() -> RadioWorld:
    """Host 0 is at the edge of a group of four, and host 5 behind it."""
    world = RadioWorld(6, strategy="flood", tree="none")
    world.link(0, 1, 2, 3, 4, 1, 3)
    world.link(2, 4, 5)
    world.run(3)
    return world


def flood(world: RadioWorld, source: int, epoch: int, sequence: int, hops: int = 0) -> None:
    world.brokers[0].station.broadcast(wire.Flood(wire.Event(source, epoch, sequence, 0.0, hops, {}, b"")))


@pytest.mark.parametrize("rivals", ["windows", "lives"])
def test_two_events_that_push_each_other_out_of_the_duplicate_filter_are_flooded_once(rivals, monkeypatch):
    world, got = flooding(), []
    if rivals == "windows":
        flood(world, 9, 1, 9 * WINDOW)
        world.run(STALE + 1)
        pair = (1, 3 * WINDOW), (1, 6 * WINDOW)
    else:
        monkeypatch.setattr(duplicates, "MAX_SOURCES", 8)
        for source in range(10, 18):
            flood(world, source, 1, 1)
        world.run(1)
        pair = (1, 1), (2, 1)
    world.brokers[5].attach("c", got.append)
    world.brokers[5].subscribe("c", "*")
    for epoch, sequence in pair:
        flood(world, 9, epoch, sequence)
    world.run(3)
    assert len(got) == 2 and not world.of_kind("refused")


def test_a_flooded_event_that_forged_numbers_hide_is_recorded():
    """The forgery has no hops left, so the publisher does not hear of it."""
    world = flooding()
    flood(world, *world.brokers[5].me, 2 * WINDOW, hops=255)
    world.run(0.1)
    world.brokers[5].attach("p", print)
    name = world.brokers[5].publish("p", {})
    world.run(0.1)
    assert [(one["node"], one["event"]) for one in world.of_kind("duplicate")] == [(1, str(name))]


def test_a_broker_records_that_forged_numbers_hide_the_event_of_a_device():
    """It has acknowledged the event, so the device takes it for published. A repetition is no loss."""
    world = grown((0, 1))
    crowd, device = Crowd(world, 0, 0), Peer(FIRST, 1)
    crowd.attach(device)
    first, second = (wire.Publish(wire.Event(*device, number, 0.0, 0, {}, b"")) for number in (1, 2))
    crowd.say(device, *(wire.Data(((0, NONCE, k),), one) for k, one in enumerate((wire.MoveIn(0), first, first))))
    say(world, 1, 0, *(wire.Event(*device, k * WINDOW, 0.0, 0, {}, b"") for k in (2, 4)))
    world.run(0.1)
    crowd.say(device, wire.Data(((0, NONCE, 3),), second))
    assert world.brokers[0].links.received_position(LinkId(0, FIRST, NONCE)) == 4
    assert [one["event"] for one in world.of_kind("duplicate", 0)] == [f"{FIRST}.1.2"]
