"""The sessions of one broker, through several attachments of the same device."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.roaming.buffer import MIN_ENTRY_BYTES
from roamcast.node.core.roaming.keepalive import MAX_MISMATCHES, state_digest
from roamcast.node.filters import parse
from roamcast.node.types import Peer
from roamcast.node.wire.events import size_of
from roamcast.node.wire.options import EventOptions
from tests.node.support.roaming_peers import TOKEN, WANTED, LoneSessions, event

SILENCE = 6.5  # s after which a device counts as away
OTHER = parse('kind = "b"')


def test_each_attachment_keeps_only_the_filters_that_the_device_has_sent_again():
    broker = LoneSessions()
    changes = []
    session = broker.attach()
    broker.sessions.watch(lambda hop, subscription, is_added: changes.append((subscription, is_added)))
    for wanted in (OTHER, WANTED):
        broker.attach(filters=[wanted])
        assert broker.subscribed == {(session.hop, wanted.hash)}
    assert changes == [(WANTED, True), (OTHER, True), (WANTED, False), (WANTED, True), (OTHER, False)]
    assert broker.recorded("session_opened", "attach_sequence", "resumed") == [(1, False), (2, True), (3, True)]


def test_each_return_continues_after_the_last_event_that_the_device_has_received():
    broker = LoneSessions()
    session = broker.attach()
    for first in (10, 20):
        for sequence in range(first, first + 3):
            session.deliver(event(sequence))
        received = broker.take(wire.HandOut)[0][1].serial
        for _ in range(2):  # the first return brings the device no event
            broker.attach([(0, session.id, received)])
            assert broker.handed_out() == [first + 1, first + 2]
        broker.acknowledge(session.link)
        assert not session.buffer


def test_each_silence_suspends_the_session_and_each_absence_has_its_own_limit():
    broker = LoneSessions(client_age=20)
    for _ in range(3):
        session = broker.attach()
        broker.run(SILENCE)
        assert session.link is not None
        broker.run(0.5)
        assert broker.recorded("session_suspended", "reason") == [("silent",)]
        broker.run(19.5)
        assert not broker.recorded("session_closed")
    broker.run(0.5)
    assert broker.recorded("session_closed", "reason") == [("expired",)]
    assert not broker.sessions.hops


def test_acknowledgements_and_keepalives_each_keep_a_device_attached():
    broker = LoneSessions()
    session = broker.attach()
    for _ in range(2):
        broker.run(4)
        broker.acknowledge(session.link)
        broker.run(4)
        broker.stay(session, 1)
    assert not broker.recorded("session_suspended")


def test_one_sweep_runs_whenever_there_are_sessions():
    broker = LoneSessions()
    for _ in range(2):
        sessions = []
        for device in (10, 11, 12):
            sessions.append(broker.attach(device=device))
            broker.run(0.125)
        sweeps = 0
        deadline = broker.time + 2
        while broker.advance(deadline):
            sweeps += 1
        assert sweeps == 4
        for session in sessions:
            broker.move_out(session, leave=True)
        broker.run(0.5)
        assert broker.clock.due() is None


def send_digests(broker, session, *digests):
    """Send an ALIVE with each digest at the usual pace, and return whether the device is still attached."""
    for digest in digests:
        broker.run(2)
        for _ in range(2):  # a retransmission does not count
            broker.from_device(wire.Alive(session.link_token, digest))
    return session.link is not None


def test_each_attachment_tolerates_as_many_wrong_digests_in_a_row():
    broker = LoneSessions()
    right = state_digest([WANTED.hash], True)
    wrong = [state_digest([], True)] * (MAX_MISMATCHES - 1)
    for _ in range(2):
        session = broker.attach()
        assert send_digests(broker, session, *wrong, *wrong)  # the device has not acknowledged READY
        broker.acknowledge(session.link)
        assert send_digests(broker, session, *wrong, right, *wrong)
        assert not send_digests(broker, session, wrong[0])
        assert broker.recorded("session_suspended", "reason") == [("digest",)]


def test_digests_do_not_count_until_the_device_has_each_denial(monkeypatch):
    monkeypatch.setattr(capacity, "FILTERS_PER_CLIENT", 1)
    broker = LoneSessions()
    session = broker.attach()
    for _ in range(2):
        broker.acknowledge(session.link)
        broker.from_device(wire.Want((OTHER,)))
        assert broker.take_one(wire.Denied) == wire.Denied((OTHER.hash,))
        assert send_digests(broker, session, *[state_digest([], True)] * MAX_MISMATCHES)


@pytest.mark.parametrize("way", ["unwant", "attach", "leave"])
def test_withdrawn_filters_leave_their_room_to_others(monkeypatch, way):
    monkeypatch.setattr(capacity, "SESSION_FILTERS", capacity.FilterLimit(3, 100, 1000))
    broker = LoneSessions()
    for name in "wxyz":
        filters = [parse(f"{name} = {number}") for number in range(4)]
        session = broker.attach(filters=filters)
        assert broker.take_one(wire.Denied) == wire.Denied((filters[3].hash,))
        if way == "unwant":
            broker.from_device(wire.Unwant(tuple(one.hash for one in filters)))
        elif way == "attach":
            broker.attach(filters=[])
        else:
            broker.move_out(session, leave=True)
        assert (broker.subscribed, session.filter_bytes) == (set(), 0)


def test_devices_that_have_gone_leave_their_room_to_as_many_others():
    broker = LoneSessions(max_devices=2)
    for first in (10, 20, 30):
        sessions = [broker.attach(device=device) for device in (first, first + 1)]
        broker.from_device(wire.Attach(1, 1, bytes(16), (), ()), device=first + 2)
        assert [attached.refused for _, attached in broker.take(wire.Attached)] == ["", "", "full"]
        for session in reversed(sessions):
            broker.move_out(session)
            broker.run(0.1)
    assert broker.recorded("session_closed", "device") == [(11,), (10,), (21,), (20,)]


def test_each_absence_buffers_as_many_events():
    broker = LoneSessions(client_buffer=32 * MIN_ENTRY_BYTES)
    session = broker.attach()
    for first in (100, 200, 300):
        broker.move_out(session)
        for sequence in range(first, first + 80):
            session.deliver(event(sequence))
        broker.attach()
        assert broker.handed_out() == list(range(first + 48, first + 80))
        broker.acknowledge(session.link)


def test_each_store_of_retained_values_reaches_the_device_although_it_exceeds_the_buffer():
    def value(sequence):
        return event(sequence, 900, options=EventOptions(retain=f"key {sequence}").encode())

    broker = LoneSessions(client_buffer=4096, cache_bytes=60 * size_of(value(100)))
    session = broker.attach()
    for first in (100, 200, 300):
        for sequence in range(first, first + 40):
            session.deliver(value(sequence), published_at=0.0)
        for _ in range(40):
            broker.acknowledge(session.link)
        assert broker.handed_out() == list(range(first, first + 40))
    assert not broker.recorded("buffer_dropped")


def test_each_move_out_is_confirmed_and_closes_only_the_channel_that_it_names():
    broker = LoneSessions()
    for link_token in (1, 2):
        link = broker.attach().link
        broker.from_device(wire.MoveOut(link_token - 1, False))
        assert broker.is_open(link)
        broker.from_device(wire.MoveOut(link_token, False))
        assert (broker.is_open(link), broker.sessions.links) == (False, {})
        assert [message.link_token for _, message in broker.take(wire.MovedOut)] == [link_token - 1, link_token]
        broker.from_device(wire.Attach(link_token, link_token, TOKEN, (), ()))
        assert broker.take(wire.Attached)[-1][1] == wire.Attached(link_token, 0, "moved", ())


def test_each_session_without_filters_and_events_ends_when_its_device_is_away():
    broker = LoneSessions()
    for _ in range(2):
        broker.move_out(broker.attach(filters=[]))
        assert broker.recorded("session_closed", "reason") == [("idle",)]


def test_the_events_of_each_absence_expire_without_further_traffic():
    broker = LoneSessions(client_age=10)
    for device in (10, 11):
        session = broker.attach(device=device)
        broker.move_out(session)
        session.deliver(event(1))
        broker.run(1)
        broker.from_device(wire.Attach(50, session.attach_sequence + 1, TOKEN, (), ()), device)
        broker.move_out(session)
        broker.run(9.6)
        assert broker.recorded("buffer_dropped", "reason") == [("age",)]


def test_the_records_of_a_session_name_its_device_its_previous_brokers_and_its_events():
    broker = LoneSessions()
    broker.attach(device=10)
    session = broker.attach([(5, 77, 0), (0, 78, 0), (3, 79, 0)], device=11)
    for sequence in (1, 2, 3):
        session.deliver(event(sequence))
    assert [broker.sessions.is_attached(Peer(11, epoch)) for epoch in (1, 2)] == [True, False]
    broker.move_out(session)
    assert not broker.sessions.is_attached(Peer(11, 1))
    broker.move_out(session, leave=True)
    opened = broker.recorded("session_opened", "device", "epoch", "attach_sequence", "previous_brokers")
    assert opened == [(10, 1, 1, []), (11, 1, 2, [5, 3])]
    assert broker.recorded("session_suspended", "device", "events") == [(11, 3)]
    assert broker.recorded("session_closed", "device", "attach_sequence", "reason", "events") == [(11, 2, "left", 3)]


def test_a_layer_learns_of_each_wanted_filter_and_of_the_end_of_the_wait_and_greets_before_ready():
    broker = LoneSessions()
    calls = []
    greeting = wire.Settled(1, 1)
    layer = Layer()
    layer.greeting = lambda: [greeting]
    layer.subscribed = lambda hop, filters, resumes: calls.append(filters)
    layer.session_served = lambda hop, timed_out: calls.append(timed_out)
    broker.layers.add(layer)
    session = broker.attach([(1, 77, 0)])
    broker.from_device(wire.Want((WANTED, OTHER)))
    session.deliver(event(1))
    broker.run(2)
    assert calls == [[WANTED], [WANTED, OTHER], True]
    to_device = [message for to, message in broker.sent if to == session.client]
    assert to_device == [
        wire.Attached(1, session.id, "", (0,)),
        greeting,
        wire.Ready(True),
        wire.HandOut(1, False, event(1)),
    ]


def test_at_the_brokers_limit_only_an_absent_device_with_more_filters_gives_way(monkeypatch):
    monkeypatch.setattr(capacity, "SESSION_FILTERS", capacity.FilterLimit(7, 100, 1000))
    broker = LoneSessions()
    filters = [parse(f"n = {number}") for number in range(10, 22)]
    broker.move_out(broker.attach(filters=filters[:1], device=10))
    broker.move_out(broker.attach(filters=filters[1:3], device=11))
    broker.attach(filters=filters[3:6], device=12)
    broker.attach(filters=filters[6:10], device=13)
    assert broker.recorded("session_closed", "device", "reason") == [(11, "evicted")]
    assert broker.take(wire.Denied) == [(13, wire.Denied((filters[9].hash,)))]


def test_a_live_value_replaces_the_stored_one_that_still_waits_for_room():
    def value(sequence, key):
        return event(sequence, 1500, options=EventOptions(retain=key).encode())

    broker = LoneSessions(client_buffer=4096)
    session = broker.attach()
    for sequence, key in enumerate("abc", 1):
        session.deliver(value(sequence, key), published_at=0.0)
    session.deliver(value(4, "b"))
    broker.acknowledge(session.link)
    assert [message.late for _, message in broker.sent if type(message) is wire.HandOut] == [True, False, True]
    assert broker.handed_out() == [1, 4, 3]


def test_acknowledgements_alone_do_not_keep_a_device_attached_for_ever():
    broker = LoneSessions()
    session = broker.attach()
    for _ in range(200):
        if session.link is not None:
            broker.acknowledge(session.link)
            broker.run(3)
    assert broker.recorded("session_suspended", "reason") == [("silent",)]


def test_a_session_whose_channel_another_owner_has_closed_is_suspended():
    broker = LoneSessions()
    broker.attach()
    broker.is_open = lambda link: False
    broker.run(0.5)
    assert broker.recorded("session_suspended", "reason") == [("superseded",)]
