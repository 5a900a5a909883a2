"""Priorities within a channel, and the events that are dropped under overload."""

from __future__ import annotations

import pytest

from roamcast.node import wire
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
    late, fresh = [wire.Late(5, event(n)) for n in range(5)], [event(n) for n in range(5, 10)]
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
    assert len(b.received[link]) == 50 and not a.links.is_congested()


def test_sustained_overload_drops_whole_old_events_and_records_each():
    air, a, b, link = slow_pair()
    delays = []
    b.on_message = lambda link, message: delays.append(air.time - message.sequence / 50)
    for n in range(400):
        air.at(n / 50, lambda n=n: a.links.send([link], event(n, bytes(2000))))
    air.run(15.0)
    received = [message.sequence for message in b.received[link]]
    dropped = [int(r["event"].split(".")[2]) for r in a.recorded("event_dropped") if r["reason"] == "congestion"]
    assert dropped and sorted(received + dropped) == list(range(400))
    assert received == sorted(received) and received[-1] == 399
    assert max(delays) < 5 * a.config.queue_delay and not a.failed
    assert sum(record["dropped"] for record in a.recorded("queueing")) == len(dropped)


def test_an_idle_link_records_no_queueing():
    air, a, b, link = slow_pair()
    a.links.send([link], event(0))
    air.run(5.0)
    assert b.received[link] and not a.recorded("queueing")
