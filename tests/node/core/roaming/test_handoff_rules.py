"""One broker as the new and as the previous broker of handoffs. Each test repeats its handoff at the same broker."""

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.roaming import handoff
from roamcast.node.core.roaming.buffer import MIN_ENTRY_BYTES, Entry
from roamcast.node.layers.planned_stop.drain_sessions import SessionDrain
from roamcast.node.wire.events import BufferedEvent
from roamcast.node.wire.options import EventOptions
from roamcast.node.wire.stamp import stamp_of
from tests.node.support.roaming_peers import BROKER, DEVICE, TOKEN, WANTED, LoneSessions, event

WAIT = 2.0  # s, `handoff_wait`
AT_1 = (1, 77, 0)  # a session at broker 1 from which the device has received nothing


def answer(broker, stop, *events, status="events", serial=0, last=True, route=(1, BROKER)):
    broker.from_broker(route[-2], wire.Handed(DEVICE, stop.request, status, serial, last, events, route))


def stop_times(broker, session, seconds):
    """Return the whole seconds from now at which the broker floods STOP."""
    times = []
    for second in range(1, seconds + 1):
        broker.stay(session, 1)
        times += [second for to, _ in broker.take(wire.Stop) if to == 1]
    return times


# ---- the new broker
@pytest.mark.parametrize("leaves", [False, True], ids=["same session", "new session"])
def test_each_handoff_fetches_its_batches_and_puts_them_before_the_new_events(leaves):
    broker = LoneSessions()
    requests = set()
    for first in (10, 20):
        session = broker.attach([(1, first, 0)], [(1, BROKER)])
        ((to, stop),) = broker.take(wire.Stop)
        requests.add(stop.request)
        assert (to, stop.tree_path, stop.attach_sequence) == (1, (BROKER, 1), session.attach_sequence)
        session.deliver(event(first + 2))
        session.deliver(event(first + 3))
        broker.run(0.25)
        for _ in range(2):
            answer(broker, stop, event(first), last=False)
        assert not broker.take(wire.Ready) + broker.take(wire.HandOut)
        answer(broker, stop, event(first + 1), event(first + 2), serial=1)
        assert [fetch.serial for _, fetch in broker.take(wire.Fetch)] == [1, 1, 3]
        assert broker.take(wire.Settled) == [(DEVICE, wire.Settled(1, first))]
        assert broker.take(wire.Ready) == [(DEVICE, wire.Ready(False))]
        assert broker.handed_out() == list(range(first, first + 4))
        fields = "outcome", "events", "bytes", "duplicates", "late", "stop_requests", "seconds"
        assert broker.recorded("handoff", *fields) == [("fetched", 3, 3 * MIN_ENTRY_BYTES, 1, False, 1, 0.25)]
        assert broker.recorded("handoff_wait_ended", "seconds", "timed_out", "events") == [(0.25, False, 4)]
        assert not session.deliver(event(first))
        assert not broker.sessions.handoffs._active[DEVICE].transfers[1].events
        answer(broker, stop, event(first + 5), serial=3)
        broker.acknowledge(session.link)
        assert stop_times(broker, session, 3) == []
        broker.move_out(session, leave=leaves)
    assert (len(requests), broker.drops) == (2, ["unsolicited"] * 2)


def test_each_unanswered_handoff_serves_the_device_in_time_and_retries_with_the_same_backoff():
    broker = LoneSessions(client_age=50)
    for first in (10, 20):
        session = broker.attach([AT_1], [(1, BROKER)])
        assert [to for to, _ in broker.take(wire.Stop)] == [1]
        session.deliver(event(first + 1))
        session.deliver(event(first))
        assert stop_times(broker, session, 1) == [1]
        assert not broker.take(wire.Ready)
        assert stop_times(broker, session, 1) == []
        assert broker.take(wire.Ready) == [(DEVICE, wire.Ready(True))]
        assert broker.handed_out() == [first, first + 1]
        broker.acknowledge(session.link)
        assert stop_times(broker, session, 70) == [1, 5, 13, 29, 45]
        assert broker.recorded("handoff", "outcome", "seconds") == [("abandoned", 63)]


@pytest.mark.parametrize("answers", [False, True])
@pytest.mark.parametrize("path", ["unknown", "astray", "lost"])
def test_each_search_without_a_tree_path_ends_the_wait_unless_a_buffer_begins_to_arrive(path, answers):
    broker = LoneSessions()
    for first in (10, 20):
        broker.attach([AT_1], [] if path == "unknown" else [(1, BROKER)])
        if path == "astray":
            answer(broker, broker.take(wire.Stop)[0][1], status="astray")
        elif path == "lost":
            broker.sessions.link_lost(broker.tree_links[2])
            assert len(broker.take(wire.Stop)) == 1
            broker.sessions.link_lost(broker.tree_links[1])
        (_, stop), _ = broker.take(wire.Stop)
        broker.run(0.24)
        assert not broker.take(wire.Ready)
        if answers:
            answer(broker, stop, event(first), last=False)
        broker.run(0.02)
        assert broker.take(wire.Ready) == ([] if answers else [(DEVICE, wire.Ready(True))])


def test_the_events_of_each_late_answer_are_marked():
    broker = LoneSessions()
    for first in (10, 20):
        session = broker.attach([AT_1])
        broker.run(WAIT)
        session.deliver(event(first + 1))
        answer(broker, broker.take(wire.Stop)[0][1], event(first), event(first + 1))
        assert [message.late for _, message in broker.take(wire.HandOut)] == [False, True]
        assert broker.recorded("handoff", "late", "duplicates") == [(True, 1)]
        broker.acknowledge(session.link)


@pytest.mark.parametrize(("transit", "pause"), [(0.5, 0.75), (1.5, 1.0)], ids=["merged", "late"])
def test_a_fetched_value_states_its_wait_for_the_last_batch_and_the_time_that_it_may_have_traveled(transit, pause):
    broker = LoneSessions()
    for first in (10, 20):
        session = broker.attach([AT_1], [(1, BROKER)])
        stop = broker.take(wire.Stop)[-1][1]
        broker.run(transit)
        answer(broker, stop, event(first)._replace(options=EventOptions(retain="valve").encode()), last=False)
        broker.run(pause)
        answer(broker, stop, serial=1)
        stamp = stamp_of(broker.take_one(wire.HandOut).event)
        assert (stamp.waited, stamp.uncertainty) == pytest.approx((pause, transit), abs=0.002)
        broker.acknowledge(session.link)


def test_each_handoff_floods_once_if_its_tree_path_is_broken():
    broker = LoneSessions()
    for _ in range(2):
        broker.attach([(3, 77, 0)], [(3, 1, BROKER)])
        stop = broker.take_one(wire.Stop)
        for _ in range(2):
            answer(broker, stop, status="astray")
        assert [(to, message.tree_path) for to, message in broker.take(wire.Stop)] == [(1, ()), (2, ())]


def test_the_answer_to_an_earlier_attachment_does_not_end_the_next_handoff():
    broker = LoneSessions()
    broker.attach([AT_1], [(1, BROKER)])
    for _ in range(2):
        earlier = broker.take_one(wire.Stop)
        broker.run(0.75)
        broker.attach([AT_1], [(1, BROKER)])
        answer(broker, earlier, event(1))
    broker.run(0.9)
    assert broker.drops == ["unsolicited"] * 2
    assert not broker.take(wire.Ready)
    assert len(broker.take(wire.Stop)) == 1


@pytest.mark.parametrize("is_found", [False, True])
def test_each_session_that_its_broker_does_not_know_is_sought_at_an_adopter(is_found):
    broker = LoneSessions()
    for first in (10, 20):
        session = broker.attach([AT_1], [(1, BROKER)])
        answer(broker, broker.take_one(wire.Stop), status="unknown")
        assert broker.recorded("handoff", "outcome") == [("unknown",)]
        broker.run(0)
        (_, search), _ = broker.take(wire.Stop)
        assert search.previous_brokers == ()
        if is_found:
            answer(broker, search, status="adopted", serial=1, route=(2, BROKER))
            (_, stop), _ = broker.take(wire.Stop)
            assert stop.previous_brokers == ((2, 0, 0),)
            answer(broker, stop, event(first), route=(2, BROKER))
            assert broker.handed_out() == [first]
            assert broker.recorded("handoff", "previous_broker", "outcome") == [(1, "fetched")]
            broker.acknowledge(session.link)
        assert stop_times(broker, session, 8) == ([] if is_found else [2, 6])


def test_two_brokers_without_the_session_start_one_search():
    broker = LoneSessions()
    session = broker.attach([AT_1, (2, 78, 0)])
    stop = broker.take(wire.Stop)[0][1]
    for previous in (1, 2):
        answer(broker, stop, status="unknown", route=(previous, BROKER))
    assert stop_times(broker, session, 8) == [1, 2, 6]


def test_a_broker_that_has_lost_a_session_settles_it_and_seeks_an_adopter():
    broker = LoneSessions()
    for lost in (77, 78):
        session = broker.attach([(BROKER, lost, 0)])
        assert broker.take(wire.Settled) == [(DEVICE, wire.Settled(BROKER, lost))]
        assert broker.take_one(wire.Ready) == wire.Ready(False)
        assert stop_times(broker, session, 8) == [1, 1, 2, 6]
        broker.attach([(BROKER, session.id, 0)])
        assert broker.take_one(wire.Ready) == wire.Ready(False)
        assert not stop_times(broker, session, 8) + broker.take(wire.Settled)
        broker.move_out(session, leave=True)


def test_each_handoff_may_fetch_twice_the_size_of_a_buffer():
    broker = LoneSessions(client_buffer=32 * MIN_ENTRY_BYTES)
    for number, outcome in enumerate(["fetched", "unknown", "fetched", "fetched"]):
        session = broker.attach([AT_1], [(1, BROKER)])
        stop = broker.take(wire.Stop)[-1][1]
        events = [event(100 * number + offset) for offset in range(64 + (outcome == "unknown"))]
        answer(broker, stop, *events[:32], last=False)
        answer(broker, stop, *events[32:], serial=32)
        assert broker.recorded("handoff", "outcome") == [(outcome,)]
        broker.move_out(session, leave=True)
    assert broker.recorded("limit_reached", "name") == [("handoff_bytes",)]


# ---- the previous broker
def away_with(broker, sequences, device=DEVICE):
    """Return the session of a device that has moved out, with these events in its buffer."""
    session = broker.attach(device=device)
    broker.move_out(session)
    for sequence in sequences:
        session.deliver(event(sequence))
    return session


def fetch(broker, stop, serial):
    broker.from_broker(1, wire.Fetch(stop.device, stop.attach_sequence, stop.request, serial, (1, BROKER)))


def sequences_in(handed):
    return [one.sequence for one in handed.events]


def test_each_stopped_buffer_is_handed_over_in_batches_without_the_events_that_the_device_has():
    broker = LoneSessions()
    for _ in range(2):
        session = broker.attach()
        for sequence in range(1, 71):
            session.deliver(event(sequence))
        stop = broker.stop_message(session, last_serial=2)
        broker.from_broker(1, stop)
        assert not broker.subscribed
        assert broker.take(wire.Reset) == [(DEVICE, wire.Reset(session.link_token))]
        first = broker.take_one(wire.Handed)
        fetch(broker, stop, len(first.events))
        second = broker.take_one(wire.Handed)
        assert (sequences_in(first), first.last) == (list(range(3, 67)), False)
        assert (sequences_in(second), second.last, second.serial) == (list(range(67, 71)), True, 64)
        assert broker.sessions.handoffs.is_handing_over
        fetch(broker, stop, 68)
        assert not broker.sessions.handoffs.is_handing_over
        assert broker.recorded("handed_over", "to", "events") == [(1, 68)]


def test_a_stopped_buffer_goes_to_the_broker_of_the_devices_latest_attachment():
    broker = LoneSessions()
    session = away_with(broker, [1])
    stops = [broker.stop_message(session) for _ in range(3)]
    for stop in (*stops, stops[2]._replace(request=98)):
        broker.from_broker(1, stop)
        assert sequences_in(broker.take_one(wire.Handed)) == [1]
    broker.from_broker(1, stops[1]._replace(request=99))
    fetch(broker, stops[1], 1)
    assert broker.drops == ["late", "unsolicited"]
    fetch(broker, stops[2], 1)
    assert not broker.sessions.handoffs.is_handing_over


@pytest.mark.parametrize("ending", ["expired", "unclaimed", "reclaimed"])
def test_each_stopped_buffer_that_nobody_fetches_ends_once(ending):
    broker = LoneSessions(client_age=10)
    for sequence in (1, 2):
        session = away_with(broker, [sequence])
        broker.from_broker(1, broker.stop_message(session))
        broker.run(9.9)
        assert broker.sessions.handoffs.is_handing_over
        if ending == "unclaimed":
            broker.from_broker(1, broker.stop_message(session)._replace(previous_brokers=()))
        elif ending == "reclaimed":
            broker.acknowledge(broker.attach().link)
            assert broker.handed_out() == [sequence]
        broker.run(0.2)
        assert broker.recorded("buffer_dropped", "reason") == ([] if ending == "reclaimed" else [(ending,)])
        assert not broker.sessions.handoffs.is_handing_over


def test_a_broker_keeps_as_many_stopped_buffers_after_each_overflow(monkeypatch):
    monkeypatch.setattr(handoff, "MIN_BUFFERS", 3)
    broker = LoneSessions(max_devices=2)
    for first in (10, 20, 30):
        stops = []
        for device in range(first, first + 4):
            stops.append(broker.stop_message(away_with(broker, [1], device)))
            broker.from_broker(1, stops[-1])
        for stop in stops[1:]:
            fetch(broker, stop, 1)
        assert broker.recorded("buffer_dropped", "device", "reason") == [(first, "evicted")]
        assert len(broker.recorded("handed_over")) == 3


def test_each_stop_is_relayed_once_even_after_more_than_a_broker_remembers(monkeypatch):
    monkeypatch.setattr(handoff, "MAX_SEEN_STOPS", 4)
    broker = LoneSessions()
    for request in range(12):
        stop = wire.Stop(DEVICE, 1, 1, request, TOKEN, ((2, 77, 0),), (1,), (1, BROKER, 2) if request % 2 else ())
        for _ in range(2):
            broker.from_broker(1, stop)
        assert broker.take(wire.Stop) == [(2, stop._replace(route=(1, BROKER)))]


# ---- a stopping broker and its adopter
def test_a_stopping_broker_sends_each_session_once_and_its_later_events_to_the_same_adopter():
    broker = LoneSessions()
    assert broker.drain.transfer()
    broker.etx = {1: 2.0, 2: 1.0}.get
    session = broker.attach()
    broker.drain.begin()
    assert broker.take(wire.MoveOn) == [(DEVICE, wire.MoveOn(session.id))]
    assert not broker.drain.have_clients_moved()
    assert not broker.drain.transfer()
    assert broker.take(wire.Session) == [(2, wire.Session(DEVICE, 1, 1, TOKEN, BROKER, (WANTED,), ()))]
    assert (broker.take(wire.Reset), session.link) == ([(DEVICE, wire.Reset(session.link_token))], None)
    broker.etx = {1: 1.0, 2: 2.0}.get
    for sequence in (1, 2):
        session.deliver(event(sequence))
        assert broker.drain.transfer()
        assert [(to, part.filters, part.events) for to, part in broker.take(wire.Session)] == [
            (2, (), (event(sequence),))
        ]
    broker.from_broker(1, broker.stop_message(session))
    assert not broker.take(wire.Handed) + broker.recorded("buffer_dropped")
    broker.from_device(wire.Attach(1, 1, TOKEN, (), ()), device=10)
    assert broker.take(wire.Attached)[-1][1].refused == "stopping"


def test_each_adopted_session_is_announced_only_until_its_device_has_come():
    broker = LoneSessions()
    for sequence in (1, 2):
        broker.from_broker(2, wire.Session(DEVICE, 1, 50, TOKEN, 2, (WANTED,), (event(sequence),)))
        assert len(broker.subscribed) == 1
        stop = wire.Stop(DEVICE, 1, 51, sequence, TOKEN, ((2, 77, 0),), (1,), ())
        broker.from_broker(1, stop._replace(attach_sequence=50))
        broker.from_broker(1, stop)
        assert [(handed.status, handed.serial) for _, handed in broker.take(wire.Handed)] == [("adopted", 2)]
        broker.from_device(wire.Attach(sequence, 52, TOKEN, ((2, 77, 0),), ()))
        broker.from_device(wire.MoveIn(0, 0))
        assert broker.take(wire.Settled) == [(DEVICE, wire.Settled(2, 77))]
        assert broker.handed_out() == [sequence]
        broker.from_broker(1, stop._replace(attach_sequence=53))
        assert broker.recorded("session_closed", "reason") == [("unclaimed",)]
    assert broker.drops == ["late"] * 2


def test_the_events_of_a_session_that_follows_its_device_are_late_and_those_of_a_stranger_are_dropped():
    broker = LoneSessions()
    broker.attach()
    for sequence in (1, 2):
        part = wire.Session(DEVICE, 1, 1, TOKEN, 2, (), (event(sequence),))
        broker.from_broker(2, part._replace(epoch=2))
        assert broker.recorded("buffer_dropped", "reason") == [("broker_stopped",)]
        broker.from_broker(2, part)
        assert broker.take_one(wire.HandOut) == wire.HandOut(sequence, True, event(sequence))


def test_each_stop_for_an_unknown_session_is_answered_and_passed_on_behind_the_announcements():
    broker = LoneSessions()
    waiting = []
    broker.after_announcements = waiting.append
    for request in (1, 2):
        broker.from_broker(1, wire.Stop(DEVICE, 1, 1, request, TOKEN, ((BROKER, 77, 0),), (1,), ()))
        assert broker.sent == [(1, wire.Handed(DEVICE, request, "unknown", 0, True, (), (BROKER, 1)))]
        waiting.pop()()
        assert [to for to, _ in broker.take(wire.Stop)] == [2]
        broker.sent.clear()


def test_a_congested_link_relays_nothing_until_it_has_room_again():
    broker = LoneSessions()
    message = wire.Fetch(DEVICE, 1, 1, 0, (1, BROKER, 2))
    for has_room in (False, True, False, True):
        broker.has_room = lambda link: has_room
        broker.from_broker(1, message)
        assert broker.take(wire.Fetch) == [(2, message)] * has_room
    assert broker.drops == ["not_relayed"] * 2


def test_a_stopping_broker_without_a_tree_routes_its_sessions_and_records_what_does_not_fit():
    def send_paced(route, message):
        routed.append((route, sequences_in(message)))
        return len(routed) < 3

    routed = []
    broker = LoneSessions()
    broker.etx = {1: 2.0, 2: 1.0}.get
    router = SimpleNamespace(send_paced=send_paced, is_sending=lambda node: node == 2)
    drain = SessionDrain(broker, broker, broker, router, list, broker.sessions)
    away_with(broker, range(1, 67))
    assert not drain.is_sending()
    drain.transfer()
    assert drain.is_sending()
    assert routed == [((BROKER, 2), []), ((BROKER, 2), list(range(1, 65))), ((BROKER, 2), [65, 66])]
    dropped = broker.recorded("buffer_dropped", "device", "event", "reason")
    assert dropped == [(DEVICE, "7.1.65", "broker_stopped"), (DEVICE, "7.1.66", "broker_stopped")]


def test_a_stopping_broker_waits_until_its_attached_devices_have_fetched_their_events():
    broker = LoneSessions()
    away_with(broker, [1], device=10)
    session = broker.attach()
    broker.drain.begin()
    stop = broker.stop_message(session)
    broker.from_broker(1, stop)
    assert (broker.drain.have_clients_moved(), broker.drain.is_sending()) == (False, True)
    fetch(broker, stop, 0)
    assert (broker.drain.have_clients_moved(), broker.drain.is_sending()) == (True, False)


def test_an_adoption_is_recorded_needs_room_and_expires():
    broker = LoneSessions(max_devices=1, client_age=10)
    broker.from_broker(2, wire.Session(10, 1, 50, TOKEN, 6, (WANTED,), (event(1),)))
    broker.run(10.5)
    assert broker.recorded("session_closed", "device", "attach_sequence", "reason") == [(10, 50, "expired")]
    broker.attach()
    broker.from_broker(2, wire.Session(11, 1, 50, TOKEN, 6, (WANTED,), (event(2),)))
    assert broker.recorded("session_adopted", "device", "previous_broker") == [(10, 2)]
    assert broker.recorded("buffer_dropped", "device", "reason") == [(10, "age"), (11, "broker_stopped")]


# ---- batches and tree paths


def test_a_batch_fills_its_bytes_and_a_larger_event_goes_alone():
    entries = [Entry(BufferedEvent(event(number, size))) for number, size in enumerate([300, 400, 900, 10])]
    two_events = entries[0].size + entries[1].size
    batches = [(0, two_events, [0, 1]), (0, two_events - 1, [0]), (2, two_events, [2]), (3, two_events, [3])]
    for start, max_bytes, expected in batches:
        assert [one.sequence for one in handoff.event_batch(entries, start, 0.0, max_bytes)] == expected


def test_a_fetched_batch_loses_its_forged_events_and_dates_its_late_ones_by_the_local_clock():
    class Verifier(Layer):
        def admits(self, message, previous_hop):
            return previous_hop == 4 and message != event(2)

    broker = LoneSessions()
    broker.layers.add(Verifier())
    broker.run_until(900.0)
    entries = handoff.entries_of([event(1), event(2), wire.Late(2500, event(3))], 4, broker)
    assert [entry.taken_at(900.0) for entry in entries] == [BufferedEvent(event(1)), BufferedEvent(event(3), 897.5)]


def test_each_previous_broker_gets_a_stop_on_its_own_path_unless_one_path_is_unknown():
    broker = LoneSessions()
    previous = [(5, 77, 0), (6, 78, 0)]
    broker.attach(previous, [(5, 2, BROKER), (6, 1, BROKER)])
    assert [(to, stop.tree_path) for to, stop in broker.take(wire.Stop)] == [(2, (BROKER, 2, 5)), (1, (BROKER, 1, 6))]
    broker.attach(previous, [(5, 2, BROKER), (6, 3, BROKER)])
    assert [(to, stop.tree_path) for to, stop in broker.take(wire.Stop)] == [(1, ()), (2, ())]


def test_a_relay_reports_a_broken_tree_path_along_the_way_back():
    broker = LoneSessions()
    broker.from_broker(1, wire.Stop(DEVICE, 1, 1, 33, TOKEN, ((6, 77, 0),), (5, 4, 1), (5, 4, 1, BROKER, 6)))
    assert broker.sent == [(1, wire.Handed(DEVICE, 33, "astray", 0, True, (), (BROKER, 1, 4, 5)))]


def test_the_transfers_of_all_devices_share_one_limit(monkeypatch):
    monkeypatch.setattr(handoff, "MIN_BUFFERS", 1)
    broker = LoneSessions(max_devices=2, client_buffer=32 * MIN_ENTRY_BYTES)
    for device, events in [(10, 40), (11, 24)]:
        broker.attach([AT_1], [(1, BROKER)], device=device)
        batch = tuple(map(event, range(events)))
        handed = wire.Handed(device, broker.take_one(wire.Stop).request, "events", 0, False, batch, (1, BROKER))
        broker.from_broker(1, handed)
    assert not broker.drops
    broker.from_broker(1, handed._replace(serial=24, events=(event(24),)))
    assert broker.recorded("handoff", "device", "outcome", "events") == [(11, "unknown", 24)]
    assert broker.recorded("limit_reached", "name", "limit") == [("handoff_bytes", 64 * MIN_ENTRY_BYTES)]
