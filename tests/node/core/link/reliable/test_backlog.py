"""Priorities within a channel, and the events that are dropped under overload."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.core.link.reliable.backlog import (
    BACKFILL_FLOW,
    MAX_INTERLEAVED,
    MAX_OVERTAKING,
    Backlog,
    DelayControl,
)
from roamcast.node.core.link.reliable.segment import QueuedMessage
from roamcast.node.wire.events import carried_event
from roamcast.node.wire.options import EventOptions
from roamcast.node.wire.stamp import stamp_of
from tests.node.support.lossy_air import Air, Host, event, event_of_size, linked


def slow_pair(**config):
    """Return two hosts whose round trip of 40 ms limits their link to about 50 large events a second."""
    air = Air(delay=(0.02, 0.02))
    a, b = Host(air, 1, **config), Host(air, 2, **config)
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


def test_backfill_takes_turns_with_fresh_events():
    air, a, b, link = slow_pair()
    late = [wire.Late(5, event(n, bytes(900))) for n in range(15)]
    fresh = [event(n, bytes(900)) for n in range(15, 30)]
    for message in late + fresh:
        a.links.send([link], message)
    air.run(2.0)
    assert [message for message in b.received[link] if message in late] == late
    assert sum(message in fresh for message in b.received[link][:10]) in (4, 5, 6)


@pytest.mark.parametrize("size", [10, 3000])
@pytest.mark.parametrize("wrap", [lambda one: one, lambda one: wire.Late(5, one), lambda one: wire.InColor(3, one)])
def test_a_retained_event_states_how_long_it_has_waited_and_no_other_does(wrap, size):
    air, a, b, link = slow_pair(queue_delay=60.0)
    ordinary = [wrap(event(n, bytes(900))) for n in range(60)]
    value = event(60, bytes(size))._replace(options=EventOptions(retain="valve").encode())
    for message in (*ordinary, wrap(value)):
        a.links.send([link], message)
    queued_at = air.time
    air.run(10.0, stop=lambda: len(b.received.get(link, ())) > len(ordinary))
    seconds = air.time - queued_at
    *earlier, last = b.received[link]
    assert earlier == ordinary
    assert 0.2 < seconds - 0.15 < stamp_of(carried_event(last)).waited < seconds
    assert last == wrap(value._replace(stamp=carried_event(last).stamp))
    air.run(11.0)
    assert not a.links.has_waiting(link)
    assert a.links.has_room(link)


PICTURE = event(1, bytes(20_000))._replace(attributes={"kind": "picture"})
STATUS = event(2)._replace(attributes={"kind": "status"})
FOREIGN = STATUS._replace(source=9)


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ({}, [STATUS, FOREIGN, PICTURE]),
        ({"order": "fifo"}, [FOREIGN, PICTURE, STATUS]),
        ({"order": "causal"}, [PICTURE, STATUS, FOREIGN]),
        ({"preset": "published"}, [PICTURE, STATUS, FOREIGN]),
    ],
)
def test_small_events_pass_between_the_fragments_of_a_picture_unless_the_settings_need_order(config, expected):
    air, a, b, link = slow_pair(**config)
    a.links.send([link], PICTURE)
    air.run(0.01)
    a.links.send([link], STATUS)
    a.links.send([link], FOREIGN)
    air.run(2.0)
    assert b.received[link] == expected


def test_a_fence_follows_the_rest_of_a_picture_and_an_urgent_message_does_not():
    air, a, b, link = slow_pair()
    urgent, fence = wire.Unsub((bytes(8),) * 200), wire.Separator(7, True)
    a.links.send([link], PICTURE)
    air.run(0.01)
    for message in (urgent, fence, STATUS):
        a.links.send([link], message)
    air.run(2.0)
    assert b.received[link] == [urgent, PICTURE, fence, STATUS]


def test_the_long_events_of_many_flows_all_arrive():
    air, a, b, link = slow_pair(queue_delay=60)
    events = [event(0, bytes(4000), source) for source in range(2 * MAX_INTERLEAVED)]
    for message in events:
        a.links.send([link], message)
    air.run(10.0)
    assert sorted(b.received[link], key=lambda message: message.source) == events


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


def queued(name, number, size=1000, queued_at=1.0):
    """Return a message whose flow is the name's letter. Flow x is backfill. Upper case is not droppable."""
    flow = BACKFILL_FLOW if name[0] in "xX" else ord(name[0].lower())
    message = QueuedMessage(event_of_size(size), number, flow, queued_at)
    message.event_id = name
    message.droppable = name.islower()
    return message


def backlog_of(names, size=1000):
    """Return a backlog of messages queued at 1 s, and its drops."""
    drops = []
    backlog = Backlog(0.5, lambda delay: None, lambda name, reason: drops.append((name, reason)))
    for number, name in enumerate(names.split()):
        backlog.add(queued(name, number, size))
    return backlog, drops


def drain(backlog, now=1.0):
    return [backlog.pop(now)[0].event_id for _ in range(len(backlog))]


def test_a_short_backlog_keeps_its_order():
    names = "a1 b1 a2 b2 a3 b3"
    backlog, _ = backlog_of(names)
    assert drain(backlog) == names.split()


def test_in_a_longer_backlog_flows_take_turns():
    assert drain(backlog_of("a1 a2 a3 a4 a5 a6 a7 a8 b1")[0])[:4] == ["a1", "a2", "b1", "a3"]


@pytest.mark.parametrize(("number", "third"), [(2 + MAX_OVERTAKING, "b1"), (3 + MAX_OVERTAKING, "a3")])
def test_no_event_overtakes_more_than_a_duplicate_filter_tolerates(number, third):
    backlog, _ = backlog_of("a1 a2 a3 a4 a5 a6 a7 a8")
    backlog.add(queued("b1", number))
    assert drain(backlog)[2] == third


@pytest.mark.parametrize(
    ("names", "size", "dropped"),
    [
        ("a1 a2 a3 a4 a5", 800, "a1 a2"),
        ("a1 a2 a3 a4 a5", 799, "a1"),
        ("a1 A2 a3 a4 a5 a6", 800, "a1 a3"),
        ("x1 x2 x3 x4", 800, "x1"),
        ("a1 b1 c1 d1 e1", 800, "a1 b1"),
        ("b1 a1 a2 a3 a4 a5", 800, "a1 a2"),
    ],
)
def test_overdue_events_are_dropped_unless_their_flow_is_short_or_little_waits_behind_them(names, size, dropped):
    backlog, drops = backlog_of(names, size)
    backlog.pop(20)
    assert drops == [(name, "congestion") for name in dropped.split()]
    assert backlog.bytes == size * len(backlog)


def test_an_event_is_not_dropped_once_its_first_fragment_has_left():
    backlog, drops = backlog_of("a1 a2 a3", 3000)
    backlog.pop(1)
    assert backlog.evict(queued("a4", 4))
    assert [backlog.pop(20)[0].event_id for _ in range(3)] == ["a1", "a1", "a3"]
    assert drops == [("a2", "overflow")]


@pytest.mark.parametrize(
    ("newcomer", "size", "evicted"), [("c1", 500, "a1 a3 b1"), ("b3", 1500, "b1 a1 b2 a3"), ("c1", 4000, "")]
)
def test_eviction_takes_from_the_longest_flow_and_spares_control_messages(newcomer, size, evicted):
    backlog, drops = backlog_of("a1 b1 A2 b2 a3")
    while backlog.evict(queued(newcomer, 9, size)):
        assert backlog.bytes == 1000 * len(backlog)
    assert drops == [(name, "overflow") for name in evicted.split()]


def test_waiting_backfill_is_no_delay_of_fresh_events():
    assert backlog_of("x1 x2")[0].delay(9) == 0


def test_a_cleared_backlog_is_empty():
    backlog, _ = backlog_of("a1 x1")
    assert backlog.delay(3) == 2
    backlog.clear()
    assert (len(backlog), backlog.bytes, backlog.delay(3)) == (0, 0, 0)


def test_the_wait_of_a_long_event_is_reported_once_and_ends_with_its_first_fragment():
    delays = []
    backlog = Backlog(0.5, delays.append, pytest.fail)
    backlog.add(queued("a1", 1, 2000, queued_at=1.0))
    backlog.add(queued("a2", 2, 500, queued_at=1.125))
    assert backlog.delay(1.25) == 0.25
    backlog.pop(1.25)
    assert backlog.delay(1.25) == 0.125
    backlog.pop(1.375)
    backlog.pop(1.5)
    assert (delays, backlog.bytes) == ([0.25, 0.375], 0)
