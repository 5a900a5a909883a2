"""A host that attaches to a broker under many ids, as devices that want every event."""

from __future__ import annotations

from itertools import count, product
from operator import mul

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import Peer
from roamcast.node.roaming.sealing import Sealer, Secrets
from tests.node.radio_world import RadioWorld

FIRST, NONCE = 1000, 77


class Crowd:
    """Without a key. The devices go away at once, so they cost nothing more until `client_age` is over."""

    def __init__(self, world: RadioWorld, node: int, devices: int) -> None:
        self._broker, self._counters = world.brokers[node], count(1)
        self._sealer = Sealer(Peer(0, 1), b"one exponent for all")
        for device in range(FIRST, FIRST + devices):
            self.attach(Peer(device, 1))
            want = wire.Data(((node, NONCE, 0),), wire.Want((parse("*"),)))
            self.say(Peer(device, 1), want, wire.MoveOut(NONCE, False))
            world.run(1 / 16)
        assert len(self._broker.sessions.of) == devices

    def say(self, device: Peer, *messages: wire.Message) -> None:
        self._broker.datagram_received(wire.encode(device, next(self._counters), messages))

    def attach(self, device: Peer) -> None:
        broker = self._broker
        self.say(device, wire.Knock(NONCE))
        invite, self._sealer._me = broker.sessions._door._invites[device, NONCE][0], device
        plain = wire.Attach(NONCE, 1, (), (), b"", b"", b"", b"", b"")
        self.say(device, self._sealer.seal(Secrets(bytes(16), ()), broker.me, invite, plain))


def alike(many: int) -> list[wire.Event]:
    """Events whose id and time, as a tuple, all have one hash in CPython. The time is solved for."""
    mask, prime = 2**64 - 1, 2**61 - 1
    one, two, start = 11400714785074694791, 14029467366897019727, 2870177450012600261  # of xxHash
    inverse, events = pow(two, -1, 2**64), []
    for sequence in count(1):
        state = start
        for lane in (sequence % 7 + 9, 1, sequence // 7):
            state = state + lane * two & mask
            state = (state << 31 | state >> 33) * one & mask
        if (wanted := -state * inverse & mask) < prime:
            turned = ((shift, (wanted << shift) % prime) for shift in range(61))
            times = (mantissa / 2**shift for shift, mantissa in turned if mantissa < 2**53)
            if (published := next(times, None)) is not None:
                events.append(wire.Event(sequence % 7 + 9, 1, sequence // 7, published, 0, {}, b""))
        if len(events) == many:
            break
    return events


# Steps in (source, epoch, number) that mostly keep a tuple's hash, found by lattice reduction.
STEPS = (
    (42629221, -53766239, 77177642),
    (27286304, -13398730, -74938366),
    (-98450821, 24865123, -124880495),
    (105943572, 99286374, -33681336),
    (-57465546, 18974894, 106346170),
    (-132902875, -55785034, 114312843),
    (40711836, 149966983, 30272479),
)


def colliding(many: int, before: tuple[bytes, ...] = ()) -> list[tuple[int, int, int]]:
    """Event ids that have one hash in CPython, as tuples that begin with `before`. The steps do not depend on that, so
    its salt does not help: a member who cannot check the hashes only has to send a few times as many."""
    found: dict[int, list[tuple[int, int, int]]] = {}
    for times in product((0, 1, -1, 2, -2), repeat=len(STEPS)):
        name = tuple(2**31 + sum(map(mul, times, lane)) for lane in zip(*STEPS))
        if len(same := found.setdefault(hash((*before, *name)), [])) == many:
            return same
        same.append(name)
    raise ValueError(f"found fewer than {many} ids")
