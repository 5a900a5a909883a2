"""How a key and tickets reach a broker unread: Diffie-Hellman, bound to a challenge and to the whole ATTACH.

RFC 7919: the group ffdhe2048 (appendix A.1), the check of public values (section 5.1) and short exponents (section
5.2). Each side has one exponent per life; the broker's challenge makes every seal a new one. Nothing here draws from
the node's random stream, whose state a listener can work out from the numbers on the air.
"""

from __future__ import annotations

from functools import lru_cache
from hashlib import blake2s, shake_256
from typing import NamedTuple

import cbor2

from roamcast.node import wire
from roamcast.node.ids import Peer
from roamcast.node.roaming import proofs

PRIME = int(
    "FFFFFFFFFFFFFFFFADF85458A2BB4A9AAFDC5620273D3CF1D8B9C583CE2D3695"
    "A9E13641146433FBCC939DCE249B3EF97D2FE363630C75D8F681B202AEC4617A"
    "D3DF1ED5D5FD65612433F51F5F066ED0856365553DED1AF3B557135E7F57C935"
    "984F0C70E0E68B77E2A689DAF3EFE8721DF158A136ADE73530ACCA4F483A797A"
    "BC0AB182B324FB61D108A94BB2C8E3FBB96ADAB760D7F4681D4F42A3DE394DF4"
    "AE56EDE76372BB190B07A7C8EE0A6D709E02FCE1CDF7E2ECC03404CD28342F61"
    "9172FE9CE98583FF8E4F1232EEF28183C3FE3B1B4C6FAD733BB5FCBC2EC22005"
    "C58EF1837D1683B2C6F34A26C1B2EFFA886B423861285C97FFFFFFFFFFFFFFFF",
    16,
)
GENERATOR = 2
PUBLIC_BYTES = 256


class Secrets(NamedTuple):
    """What a seal holds."""

    key: bytes
    tickets: tuple[bytes, ...]  # one for each holder of the ATTACH


def is_public(value: bytes) -> bool:
    """Whether this may be a public value. The prime is safe, so only 0, 1 and -1 give a secret that anyone knows."""
    return len(value) == PUBLIC_BYTES and 1 < int.from_bytes(value, "big") < PRIME - 1


class Sealer:
    """One life's half of the exchange. The other side's value must have passed `is_public`."""

    def __init__(self, me: Peer, secret: bytes) -> None:
        """Whoever knows `secret` can open what this life seals or opens."""
        self._me = me
        self._exponent = int.from_bytes(blake2s(cbor2.dumps(["exponent", *me, secret])).digest(), "big")

    @property
    def public(self) -> bytes:
        return _power(GENERATOR, self._exponent)

    def seal(self, secrets: Secrets, broker: Peer, invite: wire.Invite, plain: wire.Attach) -> wire.Attach:
        """The device's side: `plain` with its fields `public`, `sealed` and `proof` filled in."""
        message = plain._replace(public=self.public)
        pad = self._pad(invite.public, self._me, broker, invite, message)
        sealed = _xor(secrets.key + b"".join(secrets.tickets), pad)
        return message._replace(sealed=sealed, proof=proofs.of_attach(secrets.key, pad + sealed))

    def open(self, device: Peer, invite: wire.Invite, message: wire.Attach, holds: proofs.Holds) -> Secrets | None:
        """The broker's side; None if the ATTACH was altered, or made for another invite, broker or sender."""
        if len(message.sealed) != _sealed_bytes(message):
            return None
        pad = self._pad(message.public, device, self._me, invite, message)
        opened = _xor(message.sealed, pad)
        key, *tickets = (opened[at : at + proofs.KEY_BYTES] for at in range(0, len(opened), proofs.KEY_BYTES))
        right = proofs.of_attach(key, pad + message.sealed)
        return Secrets(key, tuple(tickets)) if holds(message.proof, right) else None

    def _pad(self, theirs: bytes, device: Peer, broker: Peer, invite: wire.Invite, message: wire.Attach) -> bytes:
        shared = _power(int.from_bytes(theirs, "big"), self._exponent)
        said = [tuple(invite), tuple(message._replace(sealed=b"", proof=b""))]
        return shake_256(cbor2.dumps(["pad", shared, *device, *broker, *said])).digest(_sealed_bytes(message))


def fitted(plain: wire.Attach) -> wire.Attach:
    """Without the earliest paths, if it would not fit a datagram once it is sealed. STOP then takes the whole tree."""
    public, sealed, proof = bytes(PUBLIC_BYTES), bytes(_sealed_bytes(plain)), bytes(proofs.KEY_BYTES)
    for left_out in range(len(plain.paths)):
        if wire.fits(plain._replace(public=public, sealed=sealed, proof=proof)):
            break
        plain = plain._replace(paths=((),) * (left_out + 1) + plain.paths[left_out + 1 :])
    return plain


def _sealed_bytes(message: wire.Attach) -> int:
    return proofs.KEY_BYTES * (1 + len(message.holders))


@lru_cache(maxsize=1024)
def _power(base: int, exponent: int) -> bytes:
    """It takes milliseconds, so two lives that meet again do not compute it again."""
    return pow(base, exponent, PRIME).to_bytes(PUBLIC_BYTES, "big")


def _xor(one: bytes, other: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(one, other, strict=True))
