"""Inputs that handle many events of devices, or many held messages: bounded work, and nothing lost in silence."""

from __future__ import annotations

from collections import Counter
from random import Random

import pytest

from roamcast.node import channel, intake, spool, wire
from roamcast.node.allowance import BREATH, COUNTER, STEPS
from roamcast.node.event import Held
from roamcast.node.filters import Filter, weight
from roamcast.node.ids import Peer
from roamcast.node.roaming import buffer, proofs, sessions
from roamcast.node.roaming.buffer import Entry, Plan
from roamcast.node.roaming.fetching import Handoff
from roamcast.node.roaming.session import Session
from roamcast.node.routing.backlog import RELEASED
from roamcast.node.routing.colored import ColoredRouting
from roamcast.node.routing.table import parts
from roamcast.node.seams import COLORS
from tests.bench import members_events
from tests.bench.members_events import DEVICE, away, recolored, small
from tests.bench.members_inputs import SETTINGS, Stopwatch, Victim
from tests.node.test_slices import MANY

EVENTS = small(9, 3 * spool.AT_ONCE)


def dropped(victim: Victim) -> list[tuple[float, int]]:
    return [(one["t"], int(one["event"].split(".")[2])) for one in victim.world.of_kind("buffer_dropped")]


@pytest.mark.parametrize("way", ["bytes", "age", "left"])
def test_many_dropped_events_are_all_recorded_in_order_and_in_slices(way):
    victim = Victim(Stopwatch(), client_buffer=16384)
    session = away(victim, DEVICE, EVENTS)
    if way == "bytes":
        session.deliver(EVENTS[0]._replace(source=8, payload=bytes(16360)))
    elif way == "age":
        session.buffer.expire(victim.broker.env.now() + victim.broker.config.client_age)
    else:
        victim.broker.sessions.end(session, way)
    assert len(session.buffer) == (way == "bytes")
    victim.world.run(0.1)
    times, numbers = zip(*dropped(victim))
    assert numbers == tuple(range(len(EVENTS))) and max(Counter(times).values()) == spool.AT_ONCE


@pytest.mark.parametrize("end", ["stop", "flush_records"])
def test_the_records_that_wait_are_written_before_the_end(end):
    victim = Victim(Stopwatch())
    victim.broker.sessions.end(away(victim, DEVICE, EVENTS), "left")
    getattr(victim.broker, end)()
    assert len(dropped(victim)) == len(EVENTS)


def test_the_records_that_wait_are_bounded(monkeypatch):
    monkeypatch.setattr(spool, "WAITING", 10)
    victim = Victim(Stopwatch())
    victim.broker.sessions.end(away(victim, DEVICE, EVENTS), "left")
    assert len(dropped(victim)) == len(EVENTS) - 10


@pytest.mark.parametrize("end", ["", "stop", "flush_records"])
def test_the_events_of_links_that_end_are_all_recorded_in_order_and_in_slices(end):
    victim = Victim(Stopwatch())
    for event in EVENTS:
        victim.broker.links.send(victim.links[:2], event)
    for link in victim.links[:2]:
        victim.broker.lost(link, "reset")
    assert len(victim.world.of_kind("event_dropped")) == spool.AT_ONCE
    getattr(victim.broker, end)() if end else victim.world.run(0.1)
    records = victim.world.of_kind("event_dropped")
    assert [(one["link"], one["event"], one["reason"]) for one in records] == [
        (str(link), f"9.1.{event.sequence}", "link_lost") for link in victim.links[:2] for event in EVENTS
    ]
    assert end or max(Counter(one["t"] for one in records).values()) == spool.AT_ONCE


def test_a_sweep_expires_only_so_many_events(monkeypatch):
    monkeypatch.setattr(sessions, "SWEPT", len(EVENTS) // sessions.EVENTS)
    victim = Victim(Stopwatch())
    both = [away(victim, DEVICE + number, EVENTS) for number in range(2)]
    victim.world.time += victim.broker.config.client_age
    for left in ([0, len(EVENTS)], [0, 0]):
        victim.broker.sessions._sweep()
        assert [len(one.buffer) for one in both] == left


def test_an_event_is_encoded_once_for_all_buffers(monkeypatch):
    victim, encoded, encode = Victim(Stopwatch()), [], wire.encode_message
    monkeypatch.setattr(wire, "encode_message", lambda message: encoded.append(message) or encode(message))
    sizes = {away(victim, DEVICE + number, EVENTS[:1]).buffer.bytes for number in range(3)}
    assert encoded.count(EVENTS[0]) == 1 and sizes == {len(encode(EVENTS[0]))}


@pytest.mark.parametrize("late", [False, True])
def test_the_input_that_ends_a_handoff_does_not_encode_all_events(late, monkeypatch):
    monkeypatch.setattr(members_events, "BUFFERED", 1024)
    calls, most, encode = [], [], wire.encode_message
    monkeypatch.setattr(wire, "encode_message", lambda message: calls.append(1) or encode(message))

    class Counting(Stopwatch):
        def timed(self, step, action):
            calls.clear()
            action()
            most.append(len(calls))

    members_events.returns(Counting(), 1, late)
    assert max(most) < 512


class Most(Stopwatch):
    """The most that one input adds to `work`."""

    def __init__(self) -> None:
        super().__init__()
        self.work: list[object] = []
        self.most = 0

    def timed(self, step, action):
        self.work.clear()
        action()
        self.most = max(self.most, len(self.work))


@pytest.mark.parametrize("mixed", [0, 24])
def test_one_input_sorts_two_buffers_at_most_however_many_former_brokers_hand_over(mixed, monkeypatch):
    monkeypatch.setattr(members_events, "BUFFERED", 208)
    monkeypatch.setattr(members_events, "broker_for", lambda watch: Victim(watch, client_buffer=4096))
    watch, in_order = Most(), buffer.in_order
    monkeypatch.setattr(
        buffer, "in_order", lambda entries, found: watch.work.extend(entries) or in_order(entries, found)
    )
    members_events.returns(watch, 8, mixed=mixed)
    assert 208 < watch.most <= 2 * 4096 // len(wire.encode_message(EVENTS[0]))


def test_what_a_merge_has_no_room_for_is_the_oldest_and_is_recorded():
    victim = Victim(Stopwatch(), client_buffer=4096)
    session = away(victim, DEVICE, EVENTS[-10:])
    session.merge([Entry(Held(one)) for one in EVENTS[:-5]])
    victim.world.run(0.1)
    kept = [one.event.sequence for one in session.buffer.events()]
    assert [number for _, number in dropped(victim)] + kept == list(range(len(EVENTS)))
    assert 4096 - 32 < session.buffer.bytes <= 4096


def handed_over(monkeypatch, late: bool = False) -> tuple[Victim, Handoff, list[float]]:
    """The last part has just come, and the merge is long. The list gets the time of each FETCH."""
    monkeypatch.setattr(members_events, "BUFFERED", 256)
    monkeypatch.setattr(members_events, "broker_for", Victim)
    monkeypatch.setattr("roamcast.node.roaming.handoff.AT_ONCE", 128)
    victim, handoff = members_events.fetching(Stopwatch(), 1)
    fetcher, holder, fetched = victim.broker.sessions.handoffs, handoff.open[0], []
    if late:
        fetcher._finish(handoff, True)
    monkeypatch.setattr(fetcher, "_pass_on", lambda *_: fetched.append(victim.world.time))
    events = small(9, 260)  # the buffer begins with the last four
    Random(0).shuffle(events)
    fetcher._take(handoff, holder, wire.Handed(DEVICE, 1, "events", 0, True, tuple(events), b"", (holder.broker, 0)))
    return victim, handoff, fetched


@pytest.mark.parametrize("late", [False, True])
def test_a_former_broker_keeps_its_events_until_all_have_entered_the_session(late, monkeypatch):
    victim, handoff, fetched = handed_over(monkeypatch, late)
    assert not fetched and len(handoff.session.buffer) <= 256 + 128
    victim.world.run(0.1)
    (record,) = victim.world.of_kind("handoff")
    assert fetched == [record["t"]] and (record["events"], record["duplicates"], record["late"]) == (260, 4, late)
    numbers = [one.event.sequence for one in handoff.session.buffer.events()]
    assert (sorted(numbers) if late else numbers) == list(range(512)) and handoff.session.is_served


@pytest.mark.parametrize("late", [False, True])
def test_a_device_that_leaves_during_a_long_merge_leaves_its_events_at_the_former_broker(late, monkeypatch):
    victim, handoff, fetched = handed_over(monkeypatch, late)
    victim.broker.sessions.release(handoff.session, "stopped")
    victim.world.run(0.1)
    assert not fetched and not handoff.session.buffer and not handoff.merges


def test_the_wait_for_former_brokers_does_not_end_in_the_midst_of_a_merge(monkeypatch):
    victim, handoff, _ = handed_over(monkeypatch)
    victim.world.run(1.5 * BREATH)
    victim.broker.sessions.handoffs._waited(handoff)
    victim.world.run(0.2)
    assert [one["events"] for one in victim.world.of_kind("handoff_waited")] == [512]
    assert [one.event.sequence for one in handoff.session.buffer.events()] == list(range(512))


def test_a_merge_follows_what_has_come_and_gone_since_it_was_planned():
    gone, entries = [], lambda *numbers: [Entry(Held(EVENTS[number]), number) for number in numbers]
    waiting, earlier, plan = buffer.Buffer(4096, 10.0, lambda some, why: gone.extend(some)), entries(3, 1, 6), Plan()
    waiting.extend(entries(4, 5, 6))
    list(waiting.planning(earlier, 14.0, plan))
    waiting.expire(14.0)
    waiting.extend(entries(3, 7))
    assert waiting.put_before(earlier, 14.0, plan) == 2
    assert [one.event.sequence for one in [*waiting.events(), *gone]] == [1, 3, 5, 6, 7, 4]
    assert waiting.bytes == sum(one.size for one in entries(1, 3, 5, 6, 7))


def test_the_plan_of_a_merge_is_charged_for_each_event_in_short_steps():
    earlier = [Entry(Held(one)) for source in range(8) for one in small(source, buffer.PIECE)]
    steps = list(buffer.Buffer(1 << 20, 10.0, print).planning(earlier, 0.0, Plan()))
    assert sum(steps) >= 2 * len(earlier) and max(steps) <= len(earlier) // 4


def test_a_device_is_served_a_moment_after_a_long_merge(monkeypatch):
    monkeypatch.setattr(members_events, "broker_for", Victim)
    victim, handoff = members_events.fetching(Stopwatch(), 1)
    victim.broker.sessions.handoffs._settle(handoff, handoff.open[0], "fetched")
    assert not handoff.session.is_served
    while handoff.merges:
        assert not handoff.session.is_served
        victim.world.run(BREATH)
    victim.world.run(2 * BREATH)
    assert handoff.session.is_served and [one["waited"] for one in victim.world.of_kind("handoff_waited")] == [False]


def test_former_brokers_that_have_handed_over_much_are_given_up_one_at_a_time(monkeypatch):
    monkeypatch.setattr(members_events, "BUFFERED", 8)
    monkeypatch.setattr(members_events, "broker_for", Victim)
    monkeypatch.setattr(intake, "STEPS", 4)
    victim, handoff = members_events.fetching(Stopwatch(), 3)
    handoffs = victim.broker.sessions.handoffs
    handoffs._finish(handoff, True)
    for holder in handoff.open:
        holder.events = [Entry(Held(one)) for one in small(holder.broker, 8)]
    handoff.began -= victim.broker.config.client_age
    handoffs._again(handoff)
    victim.world.run(0.1)
    assert len({one["t"] for one in victim.world.of_kind("handoff")}) == 3 and len(handoff.session.buffer) == 32


def test_requests_for_parts_of_a_buffer_are_answered_a_few_at_a_time(monkeypatch):
    monkeypatch.setattr(members_events, "BUFFERED", 1024)
    watch, of_handed = Most(), proofs.of_handed
    monkeypatch.setattr(proofs, "of_handed", lambda *given: watch.work.append(1) or of_handed(*given))
    members_events.fetches(watch)
    assert watch.most == 2


@pytest.mark.parametrize("exchange", [False, True])
def test_events_that_have_waited_leave_slowly_if_many_devices_want_them(exchange, monkeypatch):
    monkeypatch.setattr(members_events, "WAITED", 24)
    watch, deliver = Most(), Session.deliver
    monkeypatch.setattr(Session, "deliver", lambda *given: watch.work.append(1) or deliver(*given))
    members_events.released(watch, exchange, devices=32)
    assert watch.most <= STEPS // intake.DELIVERY + 32


def test_events_that_the_next_recolor_meets_keep_that_pace(monkeypatch):
    monkeypatch.setattr(members_events, "WAITED", 24)
    watch, deliver = Most(), Session.deliver
    monkeypatch.setattr(Session, "deliver", lambda *given: watch.work.append(1) or deliver(*given))
    members_events.overtaken(watch, devices=32)
    assert watch.most <= STEPS // intake.DELIVERY + 32


@pytest.mark.parametrize("exchanged", [False, True])
def test_events_that_wait_at_their_publisher_neither_outlive_their_color_nor_are_overtaken(exchanged, monkeypatch):
    victim, sent = Victim(Stopwatch(), order="causal", **SETTINGS["colored, covering"]), []
    recolored(victim, exchanged=True)
    routing, crowd = victim.broker.routing, [away(victim, DEVICE + number, []) for number in range(32)]
    for table in (routing.current, routing.new):
        table.inner.subscribed(victim.links[0], [Filter()], None)
    monkeypatch.setattr(routing, "_send", lambda color, event, *_: sent.append((color, event)))
    for event in EVENTS[:24]:
        routing.publish(event)
    recolored(victim, exchanged=exchanged)
    at_once = len(sent)
    routing.publish(EVENTS[24])
    victim.do("", lambda: None, routing.drain - 0.1)
    assert 0 < at_once < 24 and len(sent) == (at_once if exchanged else 25)
    victim.do("", lambda: None, 0.3)
    assert sent == list(zip([routing.old.color] * at_once + [routing.current.color] * 25, EVENTS[:25]))
    assert all([one.event for one in session.buffer.events()] == EVENTS[:25] for session in crowd)


@pytest.mark.parametrize("turns", [1, COLORS])
def test_an_event_that_waits_survives_the_end_of_its_table(turns):
    victim, got = Victim(Stopwatch(), order="causal", **SETTINGS["colored, covering"]), []
    recolored(victim, exchanged=True)
    victim.broker.attach("program", got.append)
    victim.broker.subscribe("program", "*")
    victim.broker.routing.publish(EVENTS[0])
    recolored(victim, turns)
    assert got == EVENTS[:1]


def test_the_queues_of_many_new_links_take_turns(monkeypatch):
    monkeypatch.setattr(members_events, "WAITED", 32)
    watch, send = Most(), ColoredRouting._send
    monkeypatch.setattr(ColoredRouting, "_send", lambda *given: watch.work.append(1) or send(*given))
    members_events.overtaken_on_links(watch, 12)
    assert watch.most == RELEASED


def test_events_for_a_crowd_of_links_are_queued_a_few_at_a_time(monkeypatch):
    watch, add = Most(), channel.Channel.add
    monkeypatch.setattr(channel.Channel, "add", lambda *given: watch.work.append(1) or add(*given))
    members_events.fans_out(watch, 32)
    assert watch.most <= STEPS // intake.LINK + 32


def test_many_channels_whose_windows_open_together_send_in_turns(monkeypatch):
    watch, transmitted = Most(), channel.Channel.transmitted
    monkeypatch.setattr(channel.Channel, "transmitted", lambda *given: watch.work.append(1) or transmitted(*given))
    victim = Victim(watch)
    links, channels = members_events.more_links(victim, 16), victim.broker.links
    for event in EVENTS[:64]:
        channels.send(links, event)
    victim.do("", lambda: None, 0.02)  # two windows, so none may wait for a timeout
    assert watch.most == channel.AT_ONCE and all(channels.acknowledged_position(link) == 64 for link in links)


def test_covering_halves_the_filters_that_one_input_takes_from_a_channel():
    def entered(forwarding: str) -> int:
        victim = Victim(Stopwatch(), forwarding=forwarding)
        victim.receive("", victim.links[0], [wire.Sub(part[:8], None) for part in parts(MANY[:4096])][:64], 0.0)
        return sum(map(weight, victim.broker.routing.table.distinct()))

    assert entered("covering") <= STEPS / 2 < entered("identity")


def test_a_datagram_of_the_shortest_filters_builds_none(monkeypatch):
    subs = [wire.Data(((0, 1, number),), wire.Sub((Filter(),) * 64, None)) for number in range(15)]
    datagram = wire.encode(Peer(1, 1), 1, subs)
    monkeypatch.setattr(Filter, "__init__", lambda *given: pytest.fail("a filter was built"))
    assert wire.decode(datagram).messages == tuple(subs)


def test_counters_behind_a_gap_are_taken_in_slices():
    victim, key = Victim(Stopwatch(), recovery="subscriber_pull"), bytes(16)
    rows = [tuple((9 + 64 * at + number, 1, 1) for number in range(64)) for at in range(32)]
    victim.receive("", victim.links[0], [wire.Counters(((key, some),)) for some in rows], 0.0)
    assert len(victim.broker.recovery._latest.of(key)) <= STEPS // COUNTER + 64
    victim.do("", lambda: None)
    assert len(victim.broker.recovery._latest.of(key)) == 32 * 64
