"""A node's signing key and the roster of everybody's public keys: Ed25519 (RFC 8032), from the package cryptography.

That package is optional, so only this module imports it, and only when it is called. Ed25519 draws no random numbers,
so runs with signatures repeat byte for byte.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from hashlib import blake2s

from roamcast.node.schema.plugins import PluginError
from roamcast.node.types import NodeId

KEY_BYTES = 32  # of a private key, and of a public one
MAX_KEYS = 4096  # in a roster
_P = 2**255 - 19  # the curve's prime, and its d: RFC 8032, section 5.1
_D = -121665 * pow(121666, -1, _P) % _P

Roster = Mapping[NodeId, tuple[bytes, ...]]  # a node has several public keys while it changes its own


@dataclass(frozen=True, slots=True)
class SigningKeys:
    private: bytes = field(repr=False)
    roster: Roster | None  # None in an experiment: every id has its stand-in

    def keys_of(self, node: NodeId) -> tuple[bytes, ...]:
        return (public_key(emulated_key(node)),) if self.roster is None else self.roster.get(node, ())


def emulated_key(node: NodeId) -> bytes:
    """A private key that everybody can compute: experiments cost and behave the same with it."""
    return blake2s(b"emulated %d" % node, person=b"signing").digest()


def require_library() -> None:
    """Import the library. Raises PluginError if it is missing."""
    try:
        from cryptography.hazmat.primitives.asymmetric import ed25519  # noqa: F401
    except ImportError:
        raise PluginError(
            "node.signatures: signed events need the package cryptography, which is not installed; install Roamcast "
            "with its extra `sign`, or run `pip install cryptography`"
        ) from None


@lru_cache(maxsize=MAX_KEYS)
def public_key(private: bytes) -> bytes:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

    return Ed25519PrivateKey.from_private_bytes(private).public_key().public_bytes_raw()


@lru_cache(maxsize=MAX_KEYS)
def is_public(key: bytes) -> bool:
    """Whether this is a point of the curve (RFC 8032, section 5.1.3) whose order does not divide 8. The library takes
    any bytes: no signature holds for other ones, and anybody can sign for those eight points, such as all zeros."""
    y = int.from_bytes(key, "little") % 2**255
    is_small = not y * (y * y - 1) * (_D * y**4 + 2 * y * y - 1) % _P  # of order 4, 1 or 2, and 8
    return y < _P and not is_small and pow((y * y - 1) * (_D * y * y + 1), _P // 2, _P) == 1


def signer(private: bytes) -> Callable[[bytes], bytes]:
    """The function from a text to its signature of 64 bytes."""
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

    return Ed25519PrivateKey.from_private_bytes(private).sign


def holds(key: bytes, signature: bytes, text: bytes) -> bool:
    """Whether the owner of this public key signed the text."""
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    try:
        Ed25519PublicKey.from_public_bytes(key).verify(signature, text)
    except InvalidSignature:
        return False
    return True


def as_json(signing: SigningKeys | None) -> dict[str, object]:
    """What a journal holds: the roster, and never the private key."""
    if signing is None or signing.roster is None:
        return {}
    return {"roster": {str(node): [key.hex() for key in keys] for node, keys in signing.roster.items()}}


def from_json(node: NodeId, roster: Mapping[str, list[str]]) -> SigningKeys:
    """For a replay, which signs with the stand-in because nobody hears it. ValueError for a damaged roster."""
    found = {int(owner): tuple(map(bytes.fromhex, keys)) for owner, keys in roster.items()}
    if any(len(key) != KEY_BYTES for keys in found.values() for key in keys):
        raise ValueError(f"a public key has {KEY_BYTES} bytes")
    return SigningKeys(emulated_key(node), found)
