"""Rules of roaming one by one, each by what it is about."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.roaming.broker_selection import BARRED_FIRST, BARRED_LAST
from roamcast.node.roaming.buffer import MIN_ENTRY_BYTES, ON_THE_AIR, Buffer, Entry
from roamcast.node.roaming.device import HOLDERS, Attachment, Holding
from roamcast.node.roaming.fetching import Handoff
from roamcast.node.roaming.handoff import PART_EVENTS, Stopped
from roamcast.node.roaming.session import Phase
from roamcast.node.types import LinkId, Peer
from roamcast.node.wire.events import BufferedEvent, id_of
from tests.node.support.roaming_world import DEVICE, begun, published

EVENT = wire.Event(3, 1, 977, 0.0, 0, {"kind": "a"}, b"")


def test_filters_that_a_device_withdrew_while_away_leave_its_broker():
    world = begun()
    world.subscribe(DEVICE, 'kind = "b"')
    world.run(1.0)
    world.hear(DEVICE, [])
    world.run(5.0)
    world.unsubscribe(DEVICE, 'kind = "b"')
    assert len(world.sim.brokers[0].routing.table.filters_of(f"@{DEVICE}")) == 2
    world.hear(DEVICE, [0])
    world.run(5.0)
    assert [str(one) for one in world.sim.brokers[0].routing.table.filters_of(f"@{DEVICE}").values()] == ['kind = "a"']


def test_the_present_broker_stays_a_holder_whatever_is_settled():
    device = begun().sim.brokers[DEVICE]
    at = device._at
    device._settled(at, wire.Settled(at.holding.broker, at.holding.session))
    assert device._holders == [at.holding]


def test_what_was_merged_is_known_when_the_tree_brings_it():
    session = begun().sim.brokers[0].sessions.by_device[DEVICE]
    session.merge([Entry(BufferedEvent(EVENT))])
    assert not session.deliver(EVENT)


def test_a_device_gets_nothing_of_its_own_and_what_comes_late_is_late():
    session = begun(hears=(0,)).sim.brokers[0].sessions.by_device[DEVICE]
    session.link = None
    assert not session.deliver(EVENT._replace(source=DEVICE))
    assert session.deliver(EVENT, published_at=5.0) and session.buffer._entries[-1].late


def test_a_device_names_its_own_events_only():
    world = begun()
    sessions = world.sim.brokers[0].sessions
    link = sessions.by_device[DEVICE].link
    world.subscribe(0, 'kind = "x"')
    mine = world.publish(DEVICE, kind="x")
    sessions.device_handlers[wire.Publish](link, wire.Publish(EVENT._replace(attributes={"kind": "x"})))
    world.run(2.0)
    assert world.got(0) == [mine]


def test_a_device_that_is_back_names_what_it_had_and_does_not_get_it_again():
    sessions = begun(hears=(0,)).sim.brokers[0].sessions
    session = sessions.by_device[DEVICE]
    for serial in (1, 2):
        session.buffer.add(held(serial), 9.0)
        session.buffer.sent(serial, serial)
    sessions._begin_again(session, wire.Attach(7, 9, session.token, ((0, session.id, 1),), ()))
    assert numbers(session.buffer) == [2]


def test_publications_are_taken_once_the_handoff_is_over():
    world = begun()
    world.subscribe(0, 'kind = "x"')
    sessions = world.sim.brokers[0].sessions
    session = sessions.by_device[DEVICE]
    message = wire.Publish(EVENT._replace(source=DEVICE, attributes={"kind": "x"}))
    for session.phase in (Phase.TELLING, Phase.FETCHING):
        sessions.device_handlers[wire.Publish](session.link, message)
        assert not world.got(0)
    session.phase = Phase.SERVED
    sessions.device_handlers[wire.Publish](session.link, message)
    assert len(world.got(0)) == 1


def test_who_is_away_for_longest_makes_room():
    world = begun()
    other = DEVICE + 1
    world.subscribe(other, 'kind = "b"')
    world.hear(other, [0])
    for device in (other, DEVICE):
        world.run(10.0)
        world.hear(device, [])
    world.run(10.0)
    sessions = world.sim.brokers[0].sessions
    assert set(sessions.by_device) == {DEVICE, other} and sessions._make_room()
    assert set(sessions.by_device) == {DEVICE}


def test_who_asks_again_because_the_answer_was_lost_is_answered_again():
    world = begun()
    device, sessions = world.sim.brokers[DEVICE], world.sim.brokers[0].sessions
    session, said = sessions.by_device[DEVICE], []
    sessions._endpoint.unicast = lambda to, *messages: said.extend(messages)
    sessions._attach(device.local, wire.Attach(session.link_token, session.turn, session.token, (), ()))
    assert [(type(one), one.session, one.refused) for one in said] == [(wire.Attached, session.id, "")]


# ---- what waits
def held(sequence, size=0):
    return BufferedEvent(EVENT._replace(sequence=sequence, payload=bytes(size)))


def waiting(*events):
    buffer = Buffer(1 << 20, 60.0, lambda event, why: None)
    for one in events:
        buffer.add(one, 0.0)
    return buffer


def numbers(buffer):
    return [one.event.sequence for one in buffer.events()]


def test_what_is_acknowledged_and_what_the_far_end_has_had_waits_no_more():
    for end in (lambda buffer: buffer.acknowledged(12), lambda buffer: buffer.trim(2)):
        buffer = waiting(*map(held, (1, 2, 3)))
        for serial in (1, 2, 3):
            buffer.sent(serial, 10 + serial)
        end(buffer)
        assert numbers(buffer) == [3]


def test_events_of_one_publisher_are_merged_in_their_order():
    buffer = waiting(held(1), held(4))
    buffer.put_before([Entry(held(2)), Entry(held(3))], 0.0)
    assert numbers(buffer) == [1, 2, 3, 4]


def test_so_much_is_on_the_air_and_the_rest_waits():
    buffer = waiting(*[held(number, ON_THE_AIR // 4) for number in range(8)])
    while buffer.next() is not None:
        buffer.sent(1, 1)
    assert ON_THE_AIR <= buffer.bytes_on_the_air < ON_THE_AIR * 5 / 4


def test_the_byte_limit_bounds_the_number_of_small_events():
    buffer = Buffer(10 * MIN_ENTRY_BYTES, 60.0, lambda entries, reason: None)
    for number in range(20):
        buffer.add(held(number), 0.0)
    assert numbers(buffer) == list(range(10, 20))


# ---- the handoff
def test_a_part_that_comes_twice_counts_once():
    handoffs = begun().sim.brokers[0].sessions.handoffs
    session = handoffs._sessions.by_device[DEVICE]
    session.holders = ((3, 9, 0),)
    handoff = Handoff(session, 0.0, 1.0)
    holder = handoff.holders[3]
    for _ in range(2):
        handoffs._take(handoff, holder, wire.Handed(DEVICE, 1, "events", 0, False, (EVENT,), (3, 2, 1, 0)))
    assert [one.event for one in holder.events] == [EVENT]


def test_a_holder_keeps_all_until_the_last_part_is_fetched():
    broker = begun().sim.brokers[0]
    handoffs, session = broker.sessions.handoffs, broker.sessions.by_device[DEVICE]
    (link,) = broker.routing.links
    events = [Entry(held(number)) for number in range(PART_EVENTS + 1)]
    handoffs._stopped.put(DEVICE, Stopped(session, 1, 2, events, 0.0, 99.0))
    handoffs.link_handlers[wire.Fetch](link, wire.Fetch(DEVICE, 1, 1, len(events), (1, 0)))  # of an earlier turn
    for serial in (PART_EVENTS, PART_EVENTS + 1):
        assert DEVICE in handoffs._stopped
        handoffs.link_handlers[wire.Fetch](link, wire.Fetch(DEVICE, 2, 1, serial, (1, 0)))
    assert DEVICE not in handoffs._stopped


def test_who_is_back_before_its_new_broker_fetched_finds_what_was_held():
    world = begun()
    handoffs, device = world.sim.brokers[0].sessions.handoffs, world.sim.brokers[DEVICE].local
    session = handoffs._sessions.by_device[DEVICE]
    message = wire.Attach(7, 9, session.token, (), ())
    events = [Entry(held(1))]
    for epoch, found in ((device.epoch, events), (device.epoch + 1, [])):
        handoffs._stopped.put(DEVICE, Stopped(session, device.epoch, 2, list(events), 0.0, 99.0))
        assert handoffs.take_back(device._replace(epoch=epoch), message) == found and DEVICE not in handoffs._stopped


# ---- the device
def test_an_event_is_delivered_once_and_a_late_one_if_it_was_wanted_then():
    world = begun()
    uplink = world.sim.brokers[DEVICE].uplink
    assert [uplink.receive(BufferedEvent(EVENT)) for _ in range(2)] == [True, False]
    assert uplink.receive(BufferedEvent(EVENT._replace(sequence=978), -5.0), late=True)
    assert world.got(DEVICE) == [id_of(EVENT)]


def test_it_moves_to_whom_it_hears_better_by_the_margin_and_for_a_while():
    device = begun(hears=(0, 1)).sim.brokers[DEVICE]
    beacons, now = device._beacons, device.env.now()
    here, other = (beacons._of[node] for node in (device.broker, 1 - device.broker))
    for one in (here, other):
        one.slots, one.entry.beacons = 16, 0xFFFF
    beacons._better_since = here.peer.node, now - device.config.roam_dwell
    assert beacons.better(here.peer.node) is None, "no better"
    here.entry.beacons = 0
    assert beacons.better(here.peer.node) is None, "just now"
    beacons._better_since = here.peer.node, now - device.config.roam_dwell
    assert beacons.better(here.peer.node) == other.peer


def test_it_names_those_only_that_may_hold_something_and_how_much_it_had_of_them():
    world = begun()
    device = world.sim.brokers[DEVICE]
    published(world, 3)
    world.run(1.0)
    assert [(one.broker, one.had) for one in device._holders] == [(0, 3)]
    world.hear(DEVICE, [3])
    world.run(6.0)
    assert [one.broker for one in device._holders] == [3]


def test_it_names_the_latest_holders_and_no_more():
    device = begun().sim.brokers[DEVICE]
    device.move_out()
    device._holders = [Holding(100 + number, 1) for number in range(HOLDERS)]
    device._at = at = Attachment(Peer(0, 1), 9, 7, LinkId.between(0, DEVICE, 7), 0.0)
    device._attached(at.broker, wire.Attached(at.link_token, 5, "", ()))
    assert [one.broker for one in device._holders] == [*range(101, 100 + HOLDERS), 0]


def test_who_does_not_answer_is_barred_ever_longer_and_a_repeated_datagram_is_none():
    device = begun().sim.brokers[DEVICE]
    beacons, now = device._beacons, device.env.now()
    pauses = []
    for _ in range(6):
        beacons.bar(0)
        pauses.append(beacons._of[0].barred_until - now)
    assert pauses == [BARRED_FIRST * 2**tries for tries in range(5)] + [BARRED_LAST]
    peer, source = beacons._of[0].peer, beacons._of[0].entry.source
    assert beacons.heard(peer, 1 << 20, source) and not beacons.heard(peer, 1 << 20, source)


def test_it_leaves_a_broker_that_has_started_anew_as_soon_as_it_hears_so():
    world = begun()
    device = world.sim.brokers[DEVICE]
    life = device._at.broker
    device._beacons.heard(life._replace(epoch=life.epoch + 1), 1, world.sim.sources[life.node])
    device._look()
    assert world.kinds("moved_out")[-1][3]["reason"] == "restarted"
