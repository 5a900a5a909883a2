"""Unit tests of sessions and their buffers, at brokers and devices."""

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.reliable.segment import QueuedMessage
from roamcast.node.core.roaming.buffer import MAX_OVERTAKEN, MIN_ENTRY_BYTES, WINDOW_BYTES, Buffer, Entry
from roamcast.node.core.roaming.handoff import BATCH_EVENTS, Handoff, StoppedBuffer
from roamcast.node.core.roaming.node import MAX_PREVIOUS_BROKERS, Attachment, RemoteSession
from roamcast.node.core.roaming.previous_brokers import PreviousBroker
from roamcast.node.core.roaming.session import Phase
from roamcast.node.types import LinkId, Peer
from roamcast.node.wire.events import BufferedEvent, id_of
from tests.node.support.roaming_world import DEVICE, published, world_with_device

EVENT = wire.Event(3, 1, 977, 0.0, 0, {"kind": "a"}, b"")


def test_filters_that_a_device_withdrew_while_away_are_removed_at_its_broker():
    world = world_with_device()
    world.subscribe(DEVICE, 'kind = "b"')
    world.run(1.0)
    world.hear(DEVICE, [])
    world.run(5.0)
    world.unsubscribe(DEVICE, 'kind = "b"')
    assert len(world.sim.brokers[0].routing.table.filters_of(f"@{DEVICE}")) == 2
    world.hear(DEVICE, [0])
    world.run(5.0)
    assert [str(one) for one in world.sim.brokers[0].routing.table.filters_of(f"@{DEVICE}").values()] == ['kind = "a"']


def test_settled_does_not_remove_the_current_session():
    device = world_with_device().sim.brokers[DEVICE]
    at = device._attachment
    device._on_settled(at, wire.Settled(at.remote.broker, at.remote.session))
    assert device._sessions == [at.remote]


def test_merged_events_count_as_duplicates():
    session = world_with_device().sim.brokers[0].sessions.by_client[DEVICE]
    session.merge([Entry(BufferedEvent(EVENT))])
    assert not session.deliver(EVENT)


def test_own_events_are_skipped_and_delayed_events_marked():
    session = world_with_device(hears=(0,)).sim.brokers[0].sessions.by_client[DEVICE]
    session.link = None
    assert not session.deliver(EVENT._replace(source=DEVICE))
    assert session.deliver(EVENT, published_at=5.0)
    assert session.buffer.next().late


def test_a_resumed_session_skips_received_events():
    sessions = world_with_device(hears=(0,)).sim.brokers[0].sessions
    session = sessions.by_client[DEVICE]
    for serial in (1, 2):
        session.buffer.add(held(serial), 9.0)
        send_next(session.buffer, serial, serial)
    sessions._resume(session, wire.Attach(7, 9, session.token, ((0, session.id, 1),), ()))
    assert numbers(session.buffer) == [2]


def test_publications_are_accepted_only_after_the_handoff():
    world = world_with_device()
    world.subscribe(0, 'kind = "x"')
    sessions = world.sim.brokers[0].sessions
    session = sessions.by_client[DEVICE]
    message = wire.Publish(EVENT._replace(source=DEVICE, attributes={"kind": "x"}))
    for session.phase in (Phase.REGISTERING, Phase.FETCHING):
        sessions.session_handlers[wire.Publish](session.link, message)
        assert not world.got(0)
    session.phase = Phase.SERVED
    sessions.session_handlers[wire.Publish](session.link, message)
    assert len(world.got(0)) == 1


def test_the_longest_absent_device_is_evicted():
    world = world_with_device(max_devices=2)
    other = DEVICE + 1
    world.subscribe(other, 'kind = "b"')
    world.hear(other, [0])
    for device in (other, DEVICE):
        world.run(10.0)
        world.hear(device, [])
    world.run(10.0)
    sessions = world.sim.brokers[0].sessions
    assert set(sessions.by_client) == {DEVICE, other}
    assert sessions._make_room()
    assert set(sessions.by_client) == {DEVICE}


def test_a_repeated_attach_gets_the_same_reply():
    world = world_with_device()
    device = world.sim.brokers[DEVICE]
    sessions = world.sim.brokers[0].sessions
    session = sessions.by_client[DEVICE]
    said = []
    sessions._endpoint.unicast = lambda to, *messages: said.extend(messages)
    sessions._on_attach(device.local, wire.Attach(session.link_token, session.attach_sequence, session.token, (), ()))
    assert [(type(one), one.session, one.refused) for one in said] == [(wire.Attached, session.id, "")]


def held(sequence, size=0, **attributes):
    return BufferedEvent(EVENT._replace(sequence=sequence, payload=bytes(size), attributes=attributes))


def send_next(buffer, serial, end):
    """Mark the next entry as sent up to this position of the channel; 0 if it is still in the backlog."""
    message = QueuedMessage(EVENT)
    message.end = end
    buffer.sent(buffer.next(), serial, message)


def waiting(*events):
    buffer = Buffer(NodeConfig(client_buffer=1 << 20), lambda event, why: None)
    for one in events:
        buffer.add(one, 0.0)
    return buffer


def numbers(buffer):
    return [one.event.sequence for one in buffer._entries]


def test_acknowledged_and_trimmed_events_are_removed():
    for end in (lambda buffer: buffer.acknowledged(12), lambda buffer: buffer.trim(2)):
        buffer = waiting(*map(held, (1, 2, 3)))
        for serial in (1, 2, 3):
            send_next(buffer, serial, 10 + serial)
        end(buffer)
        assert numbers(buffer) == [3]


def test_an_overtaken_event_stays_until_the_channel_has_delivered_it():
    for end in (lambda buffer: buffer.acknowledged(12), lambda buffer: buffer.trim(3)):
        buffer = waiting(*map(held, (1, 2, 3, 4)))
        for serial, position in enumerate((0, 13, 12, 11), 1):
            send_next(buffer, serial, position)
        end(buffer)
        assert numbers(buffer) == [1, 2]


def test_events_of_one_publisher_are_merged_in_their_order():
    buffer = waiting(held(1), held(4))
    buffer.put_before([Entry(held(2)), Entry(held(3))], 0.0)
    assert numbers(buffer) == [1, 2, 3, 4]


def test_the_window_limits_bytes_in_flight():
    buffer = waiting(*[held(number, WINDOW_BYTES // 4) for number in range(8)])
    for _ in range(4):
        send_next(buffer, 1, 1)
    assert buffer.next() is None


def test_another_kind_passes_a_full_window_but_not_any_number_of_events():
    for count, passes in ((MAX_OVERTAKEN - 1, True), (MAX_OVERTAKEN, False)):
        buffer = waiting(held(0, WINDOW_BYTES), *map(held, range(count)), held(9999, kind="status"))
        send_next(buffer, 1, 1)
        assert [entry.event.sequence for entry in [buffer.next()] if entry] == [9999] * passes


def test_the_byte_limit_bounds_the_number_of_small_events():
    buffer = Buffer(NodeConfig(client_buffer=40 * MIN_ENTRY_BYTES), lambda entries, reason: None)
    for number in range(50):
        buffer.add(held(number), 0.0)
    assert numbers(buffer) == list(range(10, 50))


def test_a_full_buffer_drops_from_the_kind_with_the_most_bytes():
    buffer = waiting(held(0, kind="status"), *[held(number, 250_000, kind="picture") for number in range(1, 6)])
    assert numbers(buffer) == [0, 2, 3, 4, 5]


# ---- the handoff
def test_a_repeated_batch_counts_once():
    handoffs = world_with_device().sim.brokers[0].sessions.handoffs
    session = handoffs._sessions.by_client[DEVICE]
    session.previous_brokers = (PreviousBroker(3, 9, 0),)
    handoff = Handoff(session, 0.0, 1.0)
    holder = handoff.transfers[3]
    for _ in range(2):
        handoffs._accept_batch(handoff, holder, wire.Handed(DEVICE, 1, "events", 0, False, (EVENT,), (3, 2, 1, 0)))
    assert [one.event for one in holder.events] == [EVENT]


def test_a_stopped_buffer_is_kept_until_the_last_fetch():
    broker = world_with_device().sim.brokers[0]
    handoffs = broker.sessions.handoffs
    session = broker.sessions.by_client[DEVICE]
    (link,) = broker.routing.links
    events = [Entry(held(number)) for number in range(BATCH_EVENTS + 1)]
    handoffs._stopped.put(DEVICE, StoppedBuffer(session.token, 1, 2, events, 99.0))
    handoffs.link_handlers[wire.Fetch](link, wire.Fetch(DEVICE, 1, 1, len(events), (1, 0)))  # from an earlier round
    for serial in (BATCH_EVENTS, BATCH_EVENTS + 1):
        assert DEVICE in handoffs._stopped
        handoffs.link_handlers[wire.Fetch](link, wire.Fetch(DEVICE, 2, 1, serial, (1, 0)))
    assert DEVICE not in handoffs._stopped


def test_a_returning_device_reclaims_its_stopped_buffer():
    world = world_with_device()
    handoffs = world.sim.brokers[0].sessions.handoffs
    device = world.sim.brokers[DEVICE].local
    session = handoffs._sessions.by_client[DEVICE]
    message = wire.Attach(7, 9, session.token, (), ())
    events = [Entry(held(1))]
    for epoch, found in ((device.epoch, events), (device.epoch + 1, [])):
        handoffs._stopped.put(DEVICE, StoppedBuffer(session.token, device.epoch, 2, list(events), 99.0))
        assert handoffs.reclaim(device._replace(epoch=epoch), message) == found
        assert DEVICE not in handoffs._stopped


# ---- the device
def test_a_device_filters_duplicates_and_events_from_before_its_subscription():
    world = world_with_device()
    uplink = world.sim.brokers[DEVICE].uplink
    assert [uplink.receive(BufferedEvent(EVENT)) for _ in range(2)] == [True, False]
    assert uplink.receive(BufferedEvent(EVENT._replace(sequence=978), -5.0), late=True)
    assert world.got(DEVICE) == [id_of(EVENT)]


def test_a_device_tracks_its_sessions_and_serials():
    world = world_with_device()
    device = world.sim.brokers[DEVICE]
    published(world, 3)
    world.run(1.0)
    assert [(one.broker, one.last_serial) for one in device._sessions] == [(0, 3)]
    world.hear(DEVICE, [3])
    world.run(6.0)
    assert [one.broker for one in device._sessions] == [3]


def test_the_list_of_previous_brokers_is_bounded():
    device = world_with_device().sim.brokers[DEVICE]
    device.move_out()
    device._sessions = [RemoteSession(100 + number, 1) for number in range(MAX_PREVIOUS_BROKERS)]
    device._attachment = at = Attachment(Peer(0, 1), 9, 7, LinkId.between(0, DEVICE, 7), 0.0)
    device._on_attached(at.broker, wire.Attached(at.link_token, 5, "", ()))
    assert [one.broker for one in device._sessions] == [*range(101, 100 + MAX_PREVIOUS_BROKERS), 0]
