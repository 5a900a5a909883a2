"""Networks with a group key: replay attacks, restarts, key rotation and the limits on challenges."""

import io
import json
import socket
from collections import Counter
from itertools import cycle
from types import SimpleNamespace

import pytest

from roamcast.emulation.roaming_clients import session_token
from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth import challenge
from roamcast.node.core.link.auth.keys import Key, Keyring
from roamcast.node.host.network.udp import TIME_SLICE, UdpTransport, source
from roamcast.node.host.recording.journal import JournaledBroker
from roamcast.node.host.recording.journal_replay import JournalError, replay
from roamcast.node.host.settings import Settings
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import LIMITS
from tests.node.support.roaming_world import DEVICE, World, broker_of, published

OLD, NEW = Key(3, b"o" * 32), Key(4, b"n" * 32)
KEYS = Keyring((OLD,), 3)
ELSEWHERE = b"attacker"
HOSTS = range(5)


class KeyedWorld(World):
    """Four brokers in a row and a device, with a group key. An attacker captures all datagrams.

    Host 3 publishes; host 0 and the device subscribe. Each restart lowers the epoch, as random epochs may.
    """

    def __init__(self, seed: int = 1, **more) -> None:
        self.capture: list[tuple[int, bytes]] = []  # sender, datagram
        self.journals = {host: io.StringIO() for host in HOSTS}
        self.journaled = more.pop("journaled", ())
        self.seed = seed
        super().__init__(4, seed=seed, end=2000.0, delay=0.002, make=self._make, **more)
        self.subscribe(0, 'kind = "a"')
        self.subscribe(DEVICE, 'kind = "a"')
        self.hear(DEVICE, [0])
        self.run(10.0)

    def _make(self, host, incarnation, config, env, decode):
        broadcast = env.broadcast
        unicast = env.unicast
        env.broadcast = lambda datagram: (self.capture.append((host, datagram)), broadcast(datagram))
        env.unicast = lambda to, datagram: (self.capture.append((host, datagram)), unicast(to, datagram))
        epoch = 1_000_000 * self.seed - 1000 * incarnation + host
        if host == DEVICE:
            return RoamingNode(host, epoch, config, env, decode, session_token(1, host), KEYS)
        if host in self.journaled:
            return JournaledBroker(self.journals[host], host, epoch, config, env, decode, KEYS)
        return Broker(host, epoch, config, env, decode, KEYS)

    def restart(self, *hosts: int) -> None:
        for host in hosts:
            self.crash(host)
            self.start(host)

    def play(self, capture, to=HOSTS, origin: bytes | None = None, pause: float = 0.005) -> int:
        """Replay a capture to these hosts, and return the number of accepted datagrams.

        The source addresses default to the original ones. Time advances, so that the resulting challenges are answered.
        """
        accepted = 0
        for sender, datagram in list(capture):
            for host in to:
                node = self.sim.brokers[host]
                accepted += node.datagram_received(datagram, None, origin or self.sim.sources[sender])
            self.run(pause)
        return accepted

    def sent(self, host: int, kind: type, since: int = 0, unicast: bool | None = None) -> list:
        """Return the messages of one type that a host has sent since a position in the capture."""
        own = (one for sender, one in self.capture[since:] if sender == host and unicast in (None, bool(one[3] & 2)))
        datagrams = (wire.decode(one, True) for one in own)
        return [one for datagram in datagrams for one in datagram.messages if type(one) is kind]

    def delivers(self) -> bool:
        events = published(self, 3)
        self.run(1.0)
        return self.got(0)[-3:] == self.got(DEVICE)[-3:] == events

    def state_changes(self, since: float) -> Counter:
        """Return the kinds of the records since the given point that indicate a state change."""
        return Counter(kind for t, host, kind, _ in self.records if t > since and host >= 0 and kind != "traffic")


def forge(
    world: KeyedWorld, sender: Peer, counter: int, *messages, key: Key | None = OLD, at: bytes = ELSEWHERE
) -> bool:
    """Return whether host 0 accepts a datagram authenticated with this key."""
    datagram = wire.encode(sender, counter, messages, key and wire.MacContext(key, at, 0))
    return world.sim.brokers[0].datagram_received(datagram, None, at)


# ---- replays ---------------------------------------------------------------------------------------
@pytest.mark.parametrize("origin", [None, ELSEWHERE], ids=["original address", "another address"])
@pytest.mark.parametrize("when", ["at once", "after restarts", "after 600 s", "on the next day"])
@pytest.mark.expensive_after(4)
def test_replayed_datagrams_are_rejected(when, origin):
    world = KeyedWorld()
    assert world.delivers()
    capture = list(world.capture)
    assert len(capture) > 100
    assert all(world.sent(host, wire.Reply) for host in HOSTS)
    if when == "after restarts":
        world.restart(*HOSTS)
        assert world.play(capture, origin=origin, pause=0.0) == 0  # before any neighbor is verified
        world.run(10.0)
    elif when == "after 600 s":
        world.run(600.0)
    elif when == "on the next day":
        world = KeyedWorld(seed=2)
    world.run(2.0)
    began = world.clock.now()
    assert world.play(capture, origin=origin) == 0
    assert not world.state_changes(began)
    assert world.delivers()


@pytest.mark.expensive
def test_replayed_beacons_do_not_revive_a_neighbor():
    """The beacons list the receiver, and look new to a node that has forgotten their sender."""
    world = KeyedWorld()
    world.run(40.0)
    beacons = [one for one in world.capture if one[0] == 3]
    world.crash(3)
    world.run(700.0)
    began = world.clock.now()
    assert world.play(beacons, to=[2], pause=0.5) == 0
    assert not world.state_changes(began)
    assert 3 not in world.sim.brokers[2].neighbors.two_way


def test_delayed_datagrams_expire():
    def unheard(seconds: float) -> tuple[KeyedWorld, list]:
        world = KeyedWorld()
        world.cut((2, 3))
        mark = len(world.capture)
        world.run(seconds)
        return world, [one for one in world.capture[mark:] if one[0] == 3 and not one[1][3] & 2]  # its broadcasts

    quiet = challenge.IDLE_INTERVALS * NodeConfig().hello_interval
    world, capture = unheard(quiet + 1)
    assert world.play(capture, to=[2]) == 0
    world, capture = unheard(quiet - 3)  # a trickle of datagrams prevents the silence timeout
    assert world.play(capture[:1], to=[2], origin=ELSEWHERE) == 0
    assert 0 < world.play(capture * 2, to=[2], pause=0.0) == len(set(capture))
    accepted = []
    for _ in range(30):
        last = next(one for one in reversed(world.capture) if one[0] == 3 and not one[1][3] & 2)
        world.run(1.0)
        accepted.append((world.clock.now(), world.play([last], to=[2], pause=0.0)))
    assert 28 < max(t for t, taken in accepted if taken) <= 32  # the last verification is from the first 2 s


def test_a_departed_neighbor_cannot_be_kept_alive_for_35_s(monkeypatch):
    """An attacker relays node 3's broadcasts to node 2, except those that reveal that node 3 has left."""
    monkeypatch.setattr(
        "roamcast.node.core.link.discovery.neighbors.MAX_KEEPALIVE_INTERVALS", 1000
    )  # so that only the expiry of the verification matters
    world = KeyedWorld()
    world.run(7.0)  # just after a renewal
    neighbors = world.sim.brokers[2].neighbors
    left = world.clock.now()
    world.cut((2, 3))
    while 3 in neighbors.two_way and world.clock.now() < left + 60:
        world.sim.brokers[3].endpoint.broadcast(wire.Reset(1))
        world.play(world.capture[-1:], to=[2], pause=1.0)
    assert 25 < world.clock.now() - left < 35


def test_reply_invalidates_earlier_datagrams():
    world = KeyedWorld()
    world.cut((2, 3))
    mark = len(world.capture)
    world.run(25.0)
    missed = [one for one in world.capture[mark:] if one[0] == 3]
    world.restore((2, 3))
    world.run(2.0)
    assert world.play(missed, to=[2]) == 0


def test_unicast_is_valid_only_for_its_destination():
    """Both neighbors of host 1 know its incarnation, and the counters of its unicasts to the other are new to them."""
    world = KeyedWorld()
    mark = len(world.capture)
    assert world.delivers()
    unicasts = [one for one in world.capture[mark:] if one[0] == 1 and one[1][3] & 2]
    before = world.drops()
    assert unicasts
    assert world.play(unicasts, to=[0, 2]) == 0
    assert world.drops() - before == {"forged": len(unicasts), "stale": len(unicasts)}


def test_replay_flood_does_not_block_a_restarted_node():
    world = KeyedWorld()
    for _ in range(3):
        world.restart(3)
        world.run(3.0)
    capture = [one for one in world.capture if one[0] in (2, 3)]
    world.crash(3)
    world.play(capture, to=[2], pause=5 / len(capture))
    world.start(3)
    for _ in range(10):
        assert world.play([one for one in capture if one[0] == 3], to=[2, 3], pause=0.01) == 0
    assert world.clock.now() < 35
    assert world.delivers()
    assert not world.kinds("identity_conflict")


# ---- outsiders -------------------------------------------------------------------------------------
def test_forged_counters_epochs_and_acknowledgements_do_nothing():
    world = KeyedWorld()
    victim = world.sim.brokers[1].local
    began = world.clock.now()
    (link,) = world.sim.brokers[0].routing.links
    for key in (None, NEW, Key(OLD.number, NEW.secret)):
        for sender in (victim, Peer(1, 2**32 - 1)):
            for message in (wire.Reset(link.link_token), wire.Ack(0, link.link_token, 1000, 0, 0)):
                assert not forge(world, sender, 2**32 - 1, message, key=key, at=world.sim.sources[1])
    world.run(2.0)
    assert not world.state_changes(began)
    assert world.delivers()
    assert [world.drops()[reason] for reason in ("unauthenticated", "key", "forged")] == [4, 4, 4]


@pytest.mark.parametrize("address", ["10.0.0.1", "fe80::1"])
def test_the_source_consists_of_the_address_and_both_ports(address):
    sources = {source(one, *ports) for one in (address, address + "1") for ports in ((1, 1), (1, 2), (2, 1))}
    assert len(sources) == 6
    assert source("fe80::1%wlan0", 1, 1) == source("fe80::1", 1, 1)


def test_transport_learns_addresses_only_from_accepted_datagrams():
    with socket.socket(type=socket.SOCK_DGRAM) as free:
        free.bind(("", 0))
        port = free.getsockname()[1]
    radio = UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=port))
    sent = []
    radio._send = lambda datagram, address: sent.append(address)

    def answers(address: str, accepted: bool) -> list[str]:
        """Return a unicast's destination during and after the handling of a datagram from this address."""
        with socket.socket(type=socket.SOCK_DGRAM) as far:
            far.bind((address, 0))
            far.sendto(wire.encode(Peer(7, 1), 1, [wire.Reset(1)]), ("127.0.0.1", port))
            expected = source(address, far.getsockname()[1], port)

        def received(datagram, signal, origin):
            assert origin == expected
            radio.unicast(7, b"")
            return accepted

        sent.clear()
        radio._socket.settimeout(10.0)
        radio._socket.recv(1, socket.MSG_PEEK)
        radio._socket.setblocking(False)
        core = SimpleNamespace(datagram_received=received, is_established=lambda node: False, linked=list)
        radio.read(SimpleNamespace(tick=lambda: 0.0), core)
        radio.unicast(7, b"")
        return sent

    try:
        assert answers("127.0.0.66", False) == ["127.0.0.66"]
        assert answers("127.0.0.7", True) == ["127.0.0.7", "127.0.0.7"]
        assert answers("127.0.0.66", False) == ["127.0.0.66", "127.0.0.7"]
    finally:
        radio.close()


def test_the_radio_keeps_the_order_of_datagrams_and_yields_to_timers():
    with socket.socket(type=socket.SOCK_DGRAM) as free:
        free.bind(("", 0))
        port = free.getsockname()[1]
    radio = UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=port))
    handled = []
    clock = SimpleNamespace(tick=lambda: len(handled) * 0.6 * TIME_SLICE)  # two datagrams use up a turn
    broker = SimpleNamespace(datagram_received=lambda datagram, *_: handled.append(datagram), linked=list)
    try:
        for datagrams in ([b"%d" % number for number in range(40)], [b"probe"]):
            with socket.socket(type=socket.SOCK_DGRAM) as far:
                for datagram in datagrams:
                    far.sendto(datagram, ("127.0.0.1", port))
        radio.read(clock, broker)
        assert handled == [b"0", b"1"]
        for _ in range(20):
            radio.read(clock, broker)
        assert handled[2:] == [b"%d" % number for number in range(2, 40)] + [b"probe"]
    finally:
        radio.close()


# ---- restarts -----------------------------------------------------------------------------------------
@pytest.mark.parametrize("host", [3, 0, DEVICE], ids=["publisher", "broker of the device", "device"])
def test_restart_with_a_lower_epoch_recovers_within_ten_seconds(host):
    world = KeyedWorld()
    assert world.delivers()
    world.restart(host)
    world.run(8.5)
    assert world.delivers()
    assert not world.kinds("identity_conflict")
    event = world.publish(DEVICE, kind="a")
    world.run(0.2)
    assert world.got(0)[-1] == event


def test_a_device_that_returns_elsewhere_with_a_lower_epoch_ends_its_old_session():
    world = KeyedWorld()
    world.hear(DEVICE, [2])
    world.restart(DEVICE)
    world.run(8.0)
    assert broker_of(world) == 2
    assert DEVICE not in world.sim.brokers[0].sessions.by_client
    assert world.delivers()


def test_a_device_roams_without_loss():
    world = KeyedWorld()
    world.hear(DEVICE, [2])
    events = published(world, 30, 0.5)
    assert broker_of(world) == 2
    assert world.got(DEVICE) == events


def test_a_key_does_not_delay_new_neighbors():
    """The first beacon is dropped, but the reply repeats it."""
    unkeyed = World(4, delay=0.002)
    unkeyed.run(10.0)
    worlds = (KeyedWorld(), unkeyed)
    with_key, without = (sum(t for t, *_ in world.kinds("neighbor_up")) / 6 for world in worlds)
    assert [len(world.kinds("neighbor_up")) for world in worlds] == [6, 6]
    assert with_key < without + 0.3


def test_verification_is_renewed_on_beacons_without_a_gap():
    world = KeyedWorld()
    before = world.drops()
    began = world.clock.now()
    mark = len(world.capture)
    world.run(4 * challenge.BROADCAST_INTERVAL)
    assert world.drops() == before
    assert not world.state_changes(began)
    assert len(world.sent(3, wire.Challenge, mark)) == len(world.sent(3, wire.Reply, mark)) == 4
    firsts = {type(wire.decode(datagram, True).messages[0]) for sender, datagram in world.capture[mark:] if sender == 3}
    assert not firsts & {wire.Challenge, wire.Reply}


@pytest.mark.extended
@pytest.mark.parametrize("more", [{"loss": 0.3}, {"hello_interval": 4.0}, {"hello_interval": 40.0}], ids=str)
@pytest.mark.expensive_after(1)
def test_verification_survives_loss_and_slow_beacons(more):
    world = KeyedWorld(**more)
    interval = more.get("hello_interval", 0.5)
    world.run(10 * interval)
    before = world.drops()["unverified_sender"]
    world.run(min(600 * interval, 1200.0))
    assert world.drops()["unverified_sender"] == before
    assert len(world.sim.brokers[1].neighbors.two_way) == 2


def handshake(
    world: KeyedWorld, sender: Peer, counter: int, at: bytes, delay: float = 0.0, back: bytes | None = None
) -> bool:
    """Contact host 0, and answer its challenge from `back` after `delay` s. Return whether the reply is accepted."""
    mark = len(world.capture)
    assert not forge(world, sender, counter, wire.Reset(1), at=at)
    (asked,) = world.sent(0, wire.Challenge, mark)
    world.run(delay)
    return forge(world, sender, counter + 1, wire.Reply(asked.nonce), at=back or at)


def test_reply_must_be_timely_and_from_the_challenged_address():
    world = KeyedWorld()
    assert not handshake(world, Peer(7, 1), 1, b"a", delay=challenge.NONCE_LIFETIME + 0.1)
    assert not handshake(world, Peer(8, 1), 1, b"a", back=b"b")
    assert not forge(world, Peer(8, 1), 3, wire.Reply(bytes(8)), at=b"a")
    assert handshake(world, Peer(9, 1), 1, b"a", delay=1.0)
    assert not forge(world, Peer(9, 2), 1, wire.Reply(world.sent(0, wire.Challenge)[-1].nonce), at=b"a")


def test_delayed_reply_does_not_reopen_the_window():
    world = KeyedWorld()
    member = Peer(7, 1)
    assert handshake(world, member, 1, b"a")
    for counter in range(3, 3 + int(challenge.VERIFIED_LIFETIME) // 10):  # an attacker jams its replies meanwhile
        world.run(9.95)
        assert forge(world, member, counter, wire.Reset(1), at=b"a")
    held = wire.Reply(world.sent(0, wire.Challenge)[-1].nonce)
    admit = world.sim.brokers[0].endpoint._challenges.admit
    later = wire.Datagram(member, 101, (wire.Reset(1),))
    assert admit(later, b"a")
    world.run(2.0)
    admit(wire.Datagram(member, 100, (held,)), b"a")
    assert admit(later, b"a") is None
    assert admit(later._replace(counter=102), b"a")


def test_late_datagram_from_a_former_address_is_rejected():
    world = KeyedWorld()
    mover = Peer(7, 1)
    assert handshake(world, mover, 1, b"old")
    assert forge(world, mover, 9, wire.Reset(1), at=b"new")
    assert not forge(world, mover, 7, wire.Reset(1), at=b"old")
    assert forge(world, mover, 8, wire.Reset(1), at=b"new")


def test_duplicate_ids_are_recorded_without_flapping():
    world = KeyedWorld()
    assert handshake(world, Peer(7, 5), 1, b"a")
    assert handshake(world, Peer(7, 6), 1, b"b")
    world.run(1.0)
    assert not handshake(world, Peer(7, 5), 3, b"a")
    assert forge(world, Peer(7, 6), 3, wire.Reset(1), at=b"b")
    assert not handshake(world, Peer(0, 5), 1, b"c")
    found = [(fields["peer"], fields["epochs"]) for *_, fields in world.kinds("identity_conflict")]
    assert found == [(7, [5, 6]), (0, [5, world.sim.brokers[0].local.epoch])]


# ---- limits ----------------------------------------------------------------------------------------
def test_one_sender_gets_few_challenges_and_replies():
    world = KeyedWorld()
    world.run(6.0)  # between two broadcast challenges
    mark = len(world.capture)
    for counter in range(1, 1001):
        forge(world, Peer(7, 1), counter, wire.Challenge(bytes(8)))
        world.run(0.01)
    challenges, replies = (len(world.sent(0, kind, mark, unicast=True)) for kind in (wire.Challenge, wire.Reply))
    rate = LIMITS["challenge_replies"].per_neighbor
    assert 5 <= challenges <= 8
    assert 10 * rate.per_second <= replies <= 10 * rate.per_second + rate.burst


def test_all_senders_together_get_a_bounded_rate_and_bounded_tables():
    world = KeyedWorld()
    mark = len(world.capture)
    challenges = world.sim.brokers[0].endpoint._challenges
    for node in range(100, 3100):
        forge(world, Peer(node, 1), 1, wire.Challenge(bytes(8)))
        world.run(0.004)
    burst, per_second = LIMITS["challenges"].total
    for kind in (wire.Challenge, wire.Reply):
        assert 12 * per_second <= len(world.sent(0, kind, mark, unicast=True)) <= 12 * per_second + burst
    assert len(world.sent(0, wire.Challenge, mark, unicast=False)) <= 13
    assert len(challenges._unicasts) <= challenge.MAX_PEERS
    assert len(challenges._deferred_replies) < 110
    assert sorted(fields["name"] for *_, fields in world.kinds("limit_reached")) == ["challenge_replies", "challenges"]


def start_replay_flood(world: KeyedWorld, to: list[int], message: wire.Message, rate: int) -> None:
    """Start replaying `rate` datagrams per second to these hosts, from 2,000 senders that never answer."""
    contexts = (wire.MacContext(OLD, b"%d" % node, None) for node in range(100, 2100))
    capture = cycle([(wire.encode(Peer(int(one.source), 1), 1, [message], one), one.source) for one in contexts])

    def play() -> None:
        datagram, origin = next(capture)
        for host in to:
            world.sim.brokers[host].datagram_received(datagram, None, origin)

    world.every(1 / rate, play, until=2000.0)


def test_beyond_the_rate_limits_neighbors_verify_each_other_on_their_beacons():
    world = KeyedWorld()
    world.restart(3)
    world.cut((2, 3))
    start_replay_flood(world, [2, 3], wire.Challenge(bytes(8)), 150)
    world.run(1.0)
    world.restore((2, 3))
    world.run(5.0)
    assert world.kinds("limit_reached")
    assert world.delivers()


def test_a_node_recovers_from_a_high_counter_forged_by_a_key_holder():
    world = KeyedWorld()
    assert forge(world, world.sim.brokers[1].local, 2**32 - 1, wire.Reset(1), at=world.sim.sources[1])
    assert not world.delivers()
    world.run(20.0)
    assert world.delivers()


def test_a_reordered_datagram_is_accepted_only_briefly():
    state = challenge._PeerState(1, None, b"here", counter=100, verified_at=0.0, heard_at=0.0)
    assert state.accept(110, b"here", 0.0)
    assert state.accept(105, b"here", 0.1)
    assert state.accept(111, b"here", 0.8)
    assert state.accept(112, b"here", 1.6)
    assert not state.accept(106, b"here", 1.7)


def test_broadcast_nonce_is_valid_once_per_id_and_expires():
    world = KeyedWorld()
    mark = len(world.capture)
    while not (challenges := world.sent(0, wire.Challenge, mark)):
        world.run(0.5)
    reply = wire.Reply(challenges[0].nonce)
    assert forge(world, Peer(7, 1), 1, reply)
    assert forge(world, Peer(8, 1), 1, reply)
    assert not forge(world, Peer(7, 2), 1, reply)
    world.run(challenge.NONCE_LIFETIME + 0.1)
    assert not forge(world, Peer(9, 1), 1, reply)


def test_overlapping_broadcast_challenges_stay_valid_but_do_not_bring_back_an_earlier_incarnation():
    world = KeyedWorld()
    mark = len(world.capture)
    start_replay_flood(world, [0], wire.Reset(1), 100)
    while len(challenges := world.sent(0, wire.Challenge, mark, unicast=False)) < 3:
        world.run(0.1)
    first, withheld, last = (wire.Reply(one.nonce) for one in challenges)
    assert forge(world, Peer(7, 1), 1, first)
    assert not forge(world, Peer(7, 2), 1, last)  # the nonce does not show which incarnation is the later one
    assert forge(world, Peer(8, 2), 1, last)
    assert not forge(world, Peer(8, 1), 1, withheld)


def test_a_full_beacon_takes_only_the_replies_that_fit():
    world = KeyedWorld()
    endpoint = world.sim.brokers[0].endpoint
    mark = len(world.capture)
    for node in range(100, 220):
        endpoint._challenges._deferred_replies.put(Peer(node, 1), wire.Reply(bytes(8)))
    endpoint.broadcast(wire.Hello(1, 500, ((2**32 - 1, 2**32 - 1),) * 64, 64, 0, 0, False, ()))
    assert wire.MAX_DATAGRAM - 13 < len(world.capture[mark][1]) <= wire.MAX_DATAGRAM


def test_nonces_never_repeat_and_are_derived_from_the_seed():
    def nonces(seed: int) -> list[bytes]:
        world = KeyedWorld(seed)
        world.restart(1)
        world.run(3.0)
        return [one.nonce for host in HOSTS for one in world.sent(host, wire.Challenge)]

    first = nonces(1)
    assert len(set(first)) == len(first) >= 12
    assert nonces(1) == first
    assert not set(nonces(2)) & set(first)


# ---- several keys ----------------------------------------------------------------------------------
ROTATION = (Keyring((OLD, NEW), 3), Keyring((OLD, NEW), 4), Keyring((NEW,), 4))


def test_keys_rotate_without_loss():
    world = KeyedWorld()
    before = world.drops()
    began = world.clock.now()
    events = []
    for keys in ROTATION:
        for host in HOSTS:
            world.sim.brokers[host].rekey(keys)
            events += published(world, 4, 0.3)
    assert world.got(0) == world.got(DEVICE) == events
    assert world.drops() == before
    assert not {"neighbor_down", "link_lost"} & set(world.state_changes(began))
    assert not forge(world, world.sim.brokers[1].local, 10**6, wire.Reset(1))
    assert world.drops() - before == {"key": 1}


@pytest.mark.expensive
def test_nonces_after_a_change_of_key_depend_on_the_new_key():
    """A former member knows the old key, and can work out a node's random stream from the numbers on the air."""

    def nonces(new: Key, host: int) -> set[bytes]:
        world = KeyedWorld()
        for node in HOSTS:
            world.sim.brokers[node].rekey(Keyring((OLD, new), new.number))
        since = len(world.capture)
        world.run(40.0)
        return {one.nonce for one in world.sent(host, wire.Challenge, since)}

    for host in (1, DEVICE):
        assert nonces(NEW, host)
        assert nonces(NEW, host).isdisjoint(nonces(Key(4, b"m" * 32), host))


def test_a_journal_replays_exactly_with_the_keys_and_does_not_contain_them(tmp_path):
    world = KeyedWorld(journaled=[1])
    for keys in ROTATION:
        for host in HOSTS:
            world.sim.brokers[host].rekey(keys)
        assert world.delivers()
    path = tmp_path / "journal"
    path.write_text(text := world.journals[1].getvalue())
    assert "o" * 32 not in text
    assert OLD.secret.hex() not in text
    assert "ooo" not in repr(KEYS)
    made = [
        {"t": round(t, 6), "node": 1, "kind": kind, **fields} for t, host, kind, fields in world.records if host == 1
    ]
    assert json.dumps(list(replay(path, keys=ROTATION[0]))) == json.dumps(made)
    with pytest.raises(JournalError, match="group key 4"):
        list(replay(path, keys=KEYS))


@pytest.mark.parametrize(
    "make",
    [lambda: Key(16, bytes(32)), lambda: Key(0, b"short"), lambda: Keyring((OLD, OLD), 3), lambda: Keyring((OLD,), 4)],
)
def test_invalid_keys_are_refused(make):
    with pytest.raises(ValueError, match="key"):
        make()


def test_counters_before_verification_are_rejected():
    state = challenge._PeerState(1, None, b"here", counter=100, verified_at=0.0, heard_at=0.0)
    assert [counter for counter in range(103) if state.accept(counter, b"here", 0.0)] == [101, 102]
