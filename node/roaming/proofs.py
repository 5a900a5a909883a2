"""Proofs that go with an attachment, and with what brokers tell each other about a device.

A device cannot tell a true broker from a false one, so its own key never leaves it. It derives a key for each broker,
and seals that (sealing.py). For a move it adds a *ticket* for each former broker, which that broker can derive, too.
Through the tree goes no ticket, but a BLAKE2s of the message's fields under it, so that neither a stranger's STOP nor a
stranger's answer counts. Brokers that the device does not name check its signature instead (identity.py).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from hashlib import blake2s
from hmac import compare_digest

import cbor2

from roamcast.node import wire
from roamcast.node.ids import NodeId, Peer

KEY_BYTES = 16

# A broker compares keys and proofs only through one of these. Nothing else that it does depends on a device's key, so
# a journal of the verdicts replays its life without any secret.
Holds = Callable[[bytes, bytes], bool]
Holders = Sequence[tuple[NodeId, int, int]]


def key_for(own: bytes, broker: Peer, public: bytes) -> bytes:
    """The key for whoever can open a seal for this public value. Anyone can claim the name, but not the value."""
    return _proof(own, ["key", *broker, public])


def move(device: Peer, turn: int, holders: Holders, new: NodeId) -> bytes:
    """What a device vouches for, by its signature and its tickets."""
    return cbor2.dumps(["move", *device, turn, [list(one) for one in holders if one[0] != new], new])


def ticket(key: bytes, move: bytes) -> bytes:
    """`key`: that of the former broker."""
    return _proof(key, ["ticket", move])


def of_attach(key: bytes, seal: bytes) -> bytes:
    """`seal`: the sealed bytes, and their pad, which depends on everything else in the ATTACH."""
    return _proof(key, ["attach", seal])


def of_attached(key: bytes, device: Peer, turn: int, broker: Peer, answer: wire.Attached) -> bytes:
    return _proof(key, ["attached", *device, turn, *broker, *answer._replace(proof=b"")])


def of_stop(ticket: bytes, request: int) -> bytes:
    return _proof(ticket, ["stop", request])


def of_fetch(ticket: bytes, device: NodeId, request: int, serial: int, new: NodeId, holder: NodeId) -> bytes:
    return _proof(ticket, ["fetch", device, request, serial, new, holder])


def of_handed(
    ticket: bytes,
    device: NodeId,
    request: int,
    serial: int,
    last: bool,
    events: Sequence[wire.Message],
    holder: NodeId,
    new: NodeId,
) -> bytes:
    return _proof(
        ticket, ["handed", device, request, serial, last, [wire.encode_message(event) for event in events], holder, new]
    )


def holds(proof: bytes, right: bytes) -> bool:
    return compare_digest(proof, right)


def _proof(key: bytes, said: list[object]) -> bytes:
    return blake2s(cbor2.dumps(said), digest_size=16, key=key).digest()
