"""Priorities within a channel, and the events that are dropped under overload."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.link.reliable.backlog import Backlog, DelayControl, Waiting
from roamcast.node.link.reliable.segment import Segment
from tests.node.support.lossy_air import Air, Host, event, linked


def slow_pair():
    """Return two hosts whose round trip of 40 ms limits their link to about 50 large events a second."""
    air = Air(delay=(0.02, 0.02))
    a, b = Host(air, 1), Host(air, 2)
    return air, a, b, linked(a, b)[0]


@pytest.mark.parametrize(("control", "index"), [(wire.Unsub((bytes(8),)), 0), (wire.Separator(7, True), 20)])
def test_urgent_messages_overtake_waiting_events_and_fences_do_not(control, index):
    air, a, b, link = slow_pair()
    events = [event(n, bytes(900)) for n in range(20)]
    for message in (*events, control):
        a.links.send([link], message)
    assert a.links.sent_position(link) == index + 1
    air.run(3.0)
    assert b.received[link] == [*events[:index], control, *events[index:]]


def test_backfill_waits_for_fresh_events():
    air, a, b, link = slow_pair()
    late = [wire.Late(5, event(n)) for n in range(5)]
    fresh = [event(n) for n in range(5, 10)]
    for message in late + fresh:
        a.links.send([link], message)
    air.run(1.0)
    assert b.received[link] == fresh + late


def test_a_burst_is_reported_but_loses_nothing():
    air, a, b, link = slow_pair()
    for n in range(50):
        a.links.send([link], event(n, bytes(900)))
    assert not a.links.is_congested()
    air.run(0.5)
    assert a.links.is_congested()
    air.run(5.0)
    assert len(b.received[link]) == 50
    assert not a.links.is_congested()


def test_sustained_overload_drops_whole_old_events_and_records_each():
    air, a, b, link = slow_pair()
    delays = []
    b.on_message = lambda link, message: delays.append(air.time - message.sequence / 50)
    for n in range(400):
        air.at(n / 50, lambda n=n: a.links.send([link], event(n, bytes(2000))))
    air.run(15.0)
    received = [message.sequence for message in b.received[link]]
    dropped = [int(r["event"].split(".")[2]) for r in a.recorded("event_dropped") if r["reason"] == "congestion"]
    assert dropped
    assert sorted(received + dropped) == list(range(400))
    assert received == sorted(received)
    assert received[-1] == 399
    assert max(delays) < 5 * a.config.queue_delay
    assert not a.failed
    assert sum(record["dropped"] for record in a.recorded("queueing")) == len(dropped)


def test_an_idle_link_records_no_queueing():
    air, a, b, link = slow_pair()
    a.links.send([link], event(0))
    air.run(5.0)
    assert b.received[link]
    assert not a.recorded("queueing")


def first_drop(control, delay, start=0):
    """Return how long a constant delay is tolerated, in steps of 1/8 s."""
    return next((step / 8 for step in range(200) if control.should_drop(delay, start + step / 8)), None)


@pytest.mark.parametrize(("delay", "tolerated"), [(0.5, None), (1.0, 4.625), (2.0, 0.75)])
def test_a_longer_delay_is_tolerated_for_a_shorter_time(delay, tolerated):
    assert first_drop(DelayControl(0.5), delay) == tolerated


def test_dropping_continues_until_the_delay_is_a_third_of_the_target():
    control = DelayControl(0.75)
    assert [control.should_drop(delay, 0) for delay in (9, 0.26, 0.25, 0.75)] == [True, True, False, False]


@pytest.mark.parametrize(("later", "dropped"), [(3.9, True), (4, False)])
def test_no_burst_is_tolerated_for_eight_targets_after_a_drop(later, dropped):
    control = DelayControl(0.5)
    control.should_drop(9, 10)
    control.should_drop(0, 10)
    assert control.should_drop(0.6, 10 + later) == dropped


def test_a_drained_queue_forgets_its_earlier_delay():
    control = DelayControl(0.5)
    control.should_drop(2, 0)
    control.should_drop(0, 0)
    assert first_drop(control, 1.0, start=10) == first_drop(DelayControl(0.5), 1.0)


def backlog_of(events=(), backfill=(), size=1200):
    """Return a backlog of messages queued at 1 s, and its drops. A name in upper case is not droppable."""
    drops = []
    backlog = Backlog(0.5, lambda delay: None, lambda name, reason: drops.append((name, reason)))
    for name in (*events, *backfill):
        backlog.add(Waiting([Segment(None, bytes(size), True, name.islower(), name)], 1.0), name in backfill)
    return backlog, drops


@pytest.mark.parametrize(("events", "size", "sent"), [("abcd", 1200, "c"), ("abcd", 1199, "b"), ("aBcd", 1200, "B")])
def test_overdue_events_are_dropped_only_while_two_datagrams_wait_behind_them(events, size, sent):
    backlog, drops = backlog_of(events, size=size)
    assert backlog.pop(20).segments[0].event_id == sent
    assert drops == [(name, "congestion") for name in events.partition(sent)[0]]
    assert backlog.bytes == size * len(backlog)


@pytest.mark.parametrize(("now", "dropped"), [(16, False), (17, True)])
def test_backfill_may_wait_longer_than_events(now, dropped):
    backlog, drops = backlog_of(backfill="abc")
    assert backlog.delay(now) == 0
    backlog.pop(now)
    assert bool(drops) == dropped


@pytest.mark.parametrize(("backfill_only", "evicted"), [(True, "y"), (False, "yab")])
def test_eviction_takes_backfill_first_and_spares_control_messages(backfill_only, evicted):
    backlog, drops = backlog_of("ab", "Xy")
    while backlog.evict(backfill_only):
        assert backlog.bytes == 1200 * len(backlog)
    assert drops == [(name, "overflow") for name in evicted]


def test_a_cleared_backlog_is_empty():
    backlog, _ = backlog_of("a", "x")
    assert backlog.delay(3) == 2
    backlog.clear()
    assert (len(backlog), backlog.bytes, backlog.pop(3)) == (0, 0, None)
