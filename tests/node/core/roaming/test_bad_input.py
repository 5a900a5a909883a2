"""Brokers refuse, bound and count invalid roaming messages."""

from random import Random
from types import SimpleNamespace

import pytest

from roamcast.node import schema, wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base import capacity
from roamcast.node.core.base.layer import Layers
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.parts.part import NodeServices
from roamcast.node.core.roaming import handoff, sessions
from roamcast.node.filters import parse
from roamcast.node.types import LinkId, Peer
from roamcast.node.util.ratelimit import LIMITS
from tests.node.support.roaming_world import APP, DEVICE, World, broker_of, last_record, published, world_with_device


class FakeDevice:
    """A simulated radio that sends arbitrary messages."""

    def __init__(self, world: World, host: int, near: int, token: bytes = b"k" * 16, epoch: int = 1) -> None:
        self.world = world
        self.host = host
        self.near = near
        self.token = token
        self.epoch = epoch
        self.radio = host
        self.counter = 0
        self.heard: list[wire.Message] = []
        self.sequence = 0
        world.sim.crash(host)
        world.sim.medium.host_up(host)
        world.sim.brokers[host] = self
        world.hear(host, [near])
        self.link_token = 77
        self.pause = 0.1  # s after each datagram

    def datagram_received(self, datagram: bytes, *_: object) -> bool:
        self.heard += wire.decode(datagram).messages
        return True

    def flush_records(self) -> None:
        """Do nothing, because a fake device has no records."""

    def send(self, *messages: wire.Message) -> None:
        self.counter += 1
        self.world.sim.medium.transmit(
            self.radio, self.near, wire.encode(Peer(self.host, self.epoch), self.counter, messages)
        )
        self.world.run(self.pause)

    def send_on_channel(self, message: wire.Message) -> None:
        self.send(wire.Data(((self.near, self.link_token, self.sequence),), message))
        self.sequence += 1

    def attach(self, attach_sequence: int = 1, previous_brokers=(), filters=(), link_token: int = 77) -> str | None:
        """Attach, and return the reason of a refusal, "" on success, or None without a reply."""
        self.link_token = link_token
        self.sequence = 0
        self.send(wire.Attach(link_token, attach_sequence, self.token, tuple(previous_brokers), ()))
        answers = [m for m in self.heard if type(m) is wire.Attached and m.link_token == link_token]
        if not answers or not answers[-1].refused:
            if filters:
                self.send_on_channel(wire.Want(tuple(map(parse, filters))))
            self.send_on_channel(wire.MoveIn(len(filters), 0))
        return answers[-1].refused if answers else None


def world_with_fake_device(near: int = 0, **config) -> tuple[World, FakeDevice]:
    world = World(4, devices=2, end=300.0, **config)
    world.run(5.0)
    return world, FakeDevice(world, 5, near)


def test_a_wrong_token_is_refused():
    world = world_with_device()
    fake = FakeDevice(world, 5, 0)
    fake.host = DEVICE  # spoof the device's id
    world.sim.sources[fake.radio] = world.sim.sources[DEVICE]  # spoof its address too
    fake.counter = world.sim.brokers[DEVICE].endpoint.counter + 50  # the device's own stay in the replay window
    fake.attach(attach_sequence=9)
    assert world.drops()["attach_identity"] == 1
    events = published(world, 5)
    world.run(1.0)
    assert world.got(DEVICE) == events
    assert broker_of(world) == 0


def test_a_second_device_with_the_same_id_is_recorded_and_does_not_end_the_session():
    world = world_with_device()
    fake = FakeDevice(world, 5, 3)
    fake.host = DEVICE
    fake.counter = 100_000
    fake.attach(attach_sequence=9, previous_brokers=[(0, world.sim.brokers[0].sessions.by_client[DEVICE].id, 0)])
    world.run(1.0)
    assert last_record(world, "limit_reached", name="devices_per_id")
    assert not world.kinds("session_closed")
    events = published(world, 5)
    world.run(1.0)
    assert world.got(DEVICE) == events
    assert broker_of(world) == 0


def test_the_token_takes_over_a_session():
    world = world_with_device()
    device = world.sim.brokers[DEVICE]
    held = world.sim.brokers[0].sessions.by_client[DEVICE].id
    fake = FakeDevice(world, 5, 3, token=device._token)
    fake.host = DEVICE
    fake.counter = 100_000
    fake.attach(attach_sequence=9, previous_brokers=[(0, held, 0)], filters=['kind = "a"'])
    world.run(0.3)
    assert last_record(world, "handoff", previous_broker=0)["outcome"] == "fetched"
    assert DEVICE in world.sim.brokers[3].sessions.by_client
    assert last_record(world, "device_detached", broker=0)["reason"] == "reset"
    world.run(3.0)
    assert broker_of(world) == 0
    assert world.drops()["late"] >= 1
    events = published(world, 5)
    assert len(world.sim.brokers[3].sessions.by_client[DEVICE].buffer) == 5  # the other session gets them too
    world.run(1.0)
    assert world.got(DEVICE) == events


def test_an_outsider_with_the_token_is_ignored():
    world = world_with_device(secret="of the network")
    fake = FakeDevice(world, 5, 3, token=world.sim.brokers[DEVICE]._token)
    fake.datagram_received = lambda *_: None
    fake.host = DEVICE
    fake.counter = 100_000
    fake.attach(attach_sequence=9)
    assert DEVICE not in world.sim.brokers[3].sessions.by_client
    assert broker_of(world) == 0
    assert world.drops()["unauthenticated"] >= 1


def test_alive_is_answered_with_served_or_reset():
    world, fake = world_with_fake_device()
    fake.attach()
    for link_token in [fake.link_token] * 20 + [5] * 20:
        fake.send(wire.Alive(link_token))
    assert sum(type(message) is wire.Served for message in fake.heard) == 20
    assert sum(type(message) is wire.Reset and message.link_token == 5 for message in fake.heard) == 20


def test_served_from_another_node_is_ignored():
    world = world_with_device()
    fake = FakeDevice(world, 5, 0)
    fake.near = DEVICE
    world.hear(DEVICE, [0])
    world.sim.medium.neighborhood.restore(DEVICE, 5)
    link_token = world.sim.brokers[DEVICE]._attachment.link_token
    world.sim.medium._lossless = False
    world.sim.medium.neighborhood._link_loss[DEVICE, 0] = 1.0
    for _ in range(50):
        fake.send(wire.Served(link_token, ()))
    assert last_record(world, "device_detached")["reason"] == "unanswered"


def test_a_neighboring_broker_cannot_attach():
    world, fake = world_with_fake_device()
    fake.host = 1  # a neighbor of broker 0
    world.sim.sources[fake.radio] = world.sim.sources[1]
    fake.counter = 100_000
    fake.attach()
    assert world.drops()["attach_identity"] == 1
    assert not world.sim.brokers[0].sessions.by_client


def test_a_device_cannot_publish_under_another_id():
    world, fake = world_with_fake_device()
    world.subscribe(3, 'kind = "mine"')
    world.run(1.0)
    fake.attach()
    for source, epoch, hops in ((3, 1, 0), (5, 2, 0), (5, 1, 3)):
        fake.send_on_channel(wire.Publish(wire.Event(source, epoch, 1, 0.0, hops, {"kind": "mine"}, b"")))
    fake.send_on_channel(wire.Publish(wire.Ready(False)))
    assert world.drops()["wrong_publisher"] == 3
    assert world.drops()["misplaced"] == 1
    assert not world.got(3)


def test_a_flood_of_filters_is_bounded():
    """Filters beyond a client's limit are refused, with a single record."""
    world, fake = world_with_fake_device()
    fake.attach()
    for part in range(20):
        fake.send_on_channel(wire.Want(tuple(parse(f"n = {64 * part + k}") for k in range(64))))
    assert len(world.sim.brokers[0].sessions.by_client[5].filters) == 1024
    assert world.drops()["too_many_filters"] == 4
    assert last_record(world, "limit_reached")["limit"] == 1024
    assert len(world.kinds("limit_reached")) == 1


@pytest.mark.extended
def test_a_device_that_never_acknowledges_costs_a_bounded_buffer():
    world, fake = world_with_fake_device(client_buffer=8192)
    fake.attach(filters=['kind = "a"'])
    world.run(1.0)
    for k in range(100):
        world.sim.brokers[3].publish(APP, {"kind": "a"}, bytes(200))
        if k % 10 == 9:
            fake.attach(attach_sequence=2 + k, link_token=100 + k, filters=['kind = "a"'])
    world.run(8.0)
    session = world.sim.brokers[0].sessions.by_client[5]
    assert session.link is None
    assert session.buffer.bytes <= 8192
    assert last_record(world, "session_suspended")["reason"] == "channel"
    dropped = {fields["event"] for _, _, _, fields in world.kinds("buffer_dropped")}
    assert len(dropped) + len(session.buffer) == 100
    world.run(world.sim.brokers[0].config.client_age + 20.0)
    assert not world.sim.brokers[0].sessions.by_client


def test_an_unclaimed_session_is_closed():
    world, fake = world_with_fake_device()
    fake.attach(filters=['kind = "a"'])
    world.run(1.0)
    other = FakeDevice(world, 5, 3)
    other.counter = 1000
    other.attach(attach_sequence=2, filters=['kind = "a"'])
    world.run(1.0)
    assert 5 not in world.sim.brokers[0].sessions.by_client
    assert 5 in world.sim.brokers[3].sessions.by_client
    assert last_record(world, "session_closed")["reason"] == "unclaimed"


def test_conflicting_sessions_are_bounded_and_expire():
    world, fake = world_with_fake_device(client_age=12.0, client_buffer=8192)
    fake.attach(filters=['kind = "a"'])
    other = FakeDevice(world, 5, 3)
    other.counter = 1000
    other.attach(filters=['kind = "a"'], previous_brokers=[(0, 99, 0)])
    world.run(1.0)
    assert world.drops()["late"] >= 1
    assert all(5 in world.sim.brokers[host].sessions.by_client for host in (0, 3))
    for _ in range(100):
        world.sim.brokers[1].publish(APP, {"kind": "a"}, bytes(200))
    world.run(2.0)
    assert all(0 < world.sim.brokers[host].sessions.by_client[5].buffer.bytes <= 8192 for host in (0, 3))
    world.run(30.0)
    assert not any(5 in world.sim.brokers[host].sessions.by_client for host in (0, 3))
    assert not any(len(world.sim.brokers[host].routing.table) for host in range(4))


def test_an_old_attach_sequence_is_refused():
    _, fake = world_with_fake_device()
    assert fake.attach(attach_sequence=5) == ""
    assert fake.attach(attach_sequence=4, link_token=1) == "moved"


@pytest.mark.parametrize("token", [b"k" * 16, b"x" * 16], ids=["same token", "other token"])
def test_a_silent_session_does_not_lock_the_device_out(token):
    world, fake = world_with_fake_device()
    fake.attach(attach_sequence=2**32 - 1, filters=['kind = "a"'])
    fake.token = token
    assert fake.attach(link_token=1)
    world.run(7.0)
    assert 5 in world.sim.brokers[0].sessions.by_client
    assert fake.attach(link_token=2) == ""


@pytest.mark.parametrize(("limit", "value"), [("entries", 3), ("encoded_bytes", 3 * len(parse("n = 1").key))])
def test_a_full_broker_denies_filters_until_the_larger_session_is_absent(monkeypatch, limit, value):
    monkeypatch.setattr(capacity, "SESSION_FILTERS", capacity.SESSION_FILTERS._replace(**{limit: value}))
    world, fake = world_with_fake_device()
    world.hear(DEVICE, [0])
    world.run(3.0)
    fake.attach(filters=["n = 1", "n = 2", "n = 3"])
    world.subscribe(DEVICE, "n = 4")
    world.run(0.2)
    held = world.sim.brokers[0].sessions.by_client
    assert not held[DEVICE].filters
    assert last_record(world, "limit_reached", limit=value)
    world.run(12.0)
    assert held[DEVICE].filters
    assert last_record(world, "session_closed", device=5)["reason"] == "evicted"


def test_max_devices():
    world = World(2, devices=3, end=200.0, max_devices=2)
    for device in world.devices:
        world.subscribe(device, 'kind = "a"')
    world.run(5.0)
    for device in world.devices:
        world.hear(device, [0])
    world.run(10.0)
    assert len(world.sim.brokers[0].sessions.by_client) == 2
    assert last_record(world, "limit_reached", name="max_devices")
    assert world.drops()["attach_full"] >= 1
    world.hear(2, [])  # an absent device gives way to a present one
    world.run(70.0)
    assert 2 not in world.sim.brokers[0].sessions.by_client


def handed(request: int, holder: int, events=(), serial: int = 0) -> wire.Handed:
    """Return a HANDED from `holder`, as broker 1 forwards it to broker 0."""
    route = (1, 0) if holder == 1 else (holder, 1, 0)
    return wire.Handed(5, request, "events", serial, True, tuple(events), route)


def forged(sequence: int = 1) -> wire.Event:
    return wire.Event(3, 1, sequence, 0.0, 0, {"kind": "a"}, b"")


def test_unrequested_handed_is_dropped():
    world, fake = world_with_fake_device()
    broker = world.sim.brokers[0]
    link = next(iter(broker.routing.links))
    broker.link_message(link, handed(1, 1))  # unsolicited
    fake.attach(previous_brokers=[(3, 99, 0)], filters=['kind = "a"'])
    asked = next(iter(broker.sessions.handoffs._active[5].requests))
    world.run(0.5)
    broker.link_message(link, handed(asked + 7, 3, events=[forged()]))
    broker.link_message(link, handed(asked, 1, events=[forged()]))
    assert world.drops()["unsolicited"] == 3
    # broker 3 has answered that it has no session; the handoff is over
    assert last_record(world, "handoff")["outcome"] == "unknown"
    assert last_record(world, "handoff_wait_ended")["seconds"] < 0.5
    assert not len(broker.sessions.by_client[5].buffer)


def test_an_answer_with_a_wrong_route_or_too_many_events_is_refused(monkeypatch):
    monkeypatch.setattr(handoff.Handoffs, "_apply_stop", lambda *_: None)  # the holder stays silent
    world, fake = world_with_fake_device()
    broker = world.sim.brokers[0]
    link = next(iter(broker.routing.links))
    fake.attach(previous_brokers=[(1, 99, 0)], filters=['kind = "a"'])
    asked = next(iter(broker.sessions.handoffs._active[5].requests))
    broker.link_message(link, handed(asked, 1, events=[wire.Ready(True)]))
    assert world.drops()["misplaced"] == 1
    for route in ((), (0,), (1,), (2, 0), (1, 1, 0), (0, 1, 0)):
        broker.link_message(link, handed(asked, 1, events=[forged()])._replace(route=route))
    assert world.drops()["bad_route"] == 6
    assert not broker.sessions.by_client[5].buffer
    assert broker.sessions.handoffs._active[5].pending
    # the broker stops accepting events beyond the capacity of a holder's buffer
    for serial in range(0, 3 * broker.config.client_buffer // 1000, 50):
        events = tuple(wire.Event(3, 1, serial + k + 1, 0.0, 0, {"kind": "a"}, bytes(1000)) for k in range(50))
        part = handed(asked, 1, events=events, serial=serial)._replace(last=False)
        broker.link_message(link, part)
    assert world.drops()["handoff_too_large"] == 1
    assert last_record(world, "handoff_wait_ended")["previous_brokers"] == 1
    assert broker.sessions.by_client[5].buffer.bytes <= broker.config.client_buffer


def test_stop_is_validated_and_rate_limited():
    world, _ = world_with_fake_device()
    broker = world.sim.brokers[1]
    link = LinkId(*next(one for one in broker.routing.links if one.other_end(1) == 0))

    def stop(request: int, route) -> wire.Stop:
        return wire.Stop(5, 1, 1, request, b"p" * 16, (), route, ())

    for route in ((), (1,), (2,), (2, 1, 0), (2, 2, 0), (0, 2)):
        broker.link_message(link, stop(1, route))
    assert world.drops()["bad_route"] == 6
    for way in ((0,), (0, 2), (2, 1), (0, 2, 1)):
        broker.link_message(link, stop(1, (0,))._replace(tree_path=way))
    assert world.drops()["bad_route"] == 10
    for request in range(500):
        broker.link_message(link, stop(request, (0,)))
    refused = world.drops()["handoff_rate_limit"]
    assert refused == 500 - LIMITS["handoff_requests"].per_neighbor.burst
    broker.link_message(next(one for one in broker.routing.links if one.other_end(1) == 2), stop(1000, (2,)))
    assert world.drops()["handoff_rate_limit"] == refused, "another neighbor has done nothing"
    assert all(
        faults == []
        for faults in (
            schema.record_errors({"t": t, "node": host, "kind": kind, **fields})
            for t, host, kind, fields in world.records
        )
    )


def test_broker_messages_from_a_device_are_dropped():
    world, fake = world_with_fake_device()
    fake.attach()
    for message in (
        wire.Sub((parse("n = 1"),), None),
        wire.Leader(5, 1, 1, 0, False, (5,), 0),
        forged(),
        wire.Stop(5, 1, 9, 1, b"p" * 16, (), (5,), ()),
        handed(1, 1),
    ):
        fake.send_on_channel(message)
    assert world.drops()["misplaced"] == 5
    assert not len(world.sim.brokers[0].routing.table)


def test_sessions_draw_no_random_numbers_without_devices():
    endpoint = SimpleNamespace(local=Peer(0, 1), config=NodeConfig(), env=SimpleNamespace(random=Random(1)))
    endpoint.layers = Layers()
    before = endpoint.env.random.getstate()
    parts = PartHost(NodeServices(endpoint=endpoint, neighbors=None))
    sessions.Sessions(endpoint, None, None, None, None, None, None, parts)
    assert endpoint.env.random.getstate() == before
