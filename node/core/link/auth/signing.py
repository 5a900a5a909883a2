"""Ed25519 keys (RFC 8032): a node's private key, and the roster of all publishers' public keys.

The package `cryptography` is optional, so only this module imports it, and only on use.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from hashlib import blake2s

from roamcast.node.schema.plugins import PluginError
from roamcast.node.types import NodeId

# An Ed25519 key has this many bytes, whether it is private or public.
KEY_BYTES = 32
# A roster holds up to this many keys, which bounds the cache of parsed keys.
MAX_KEYS = 4096

type Roster = Mapping[NodeId, tuple[bytes, ...]]  # a node has several public keys during a key change


@dataclass(frozen=True, slots=True)
class SigningKeys:
    private: bytes = field(repr=False)
    roster: Roster | None  # None in emulation, where every node uses `emulated_key`

    def keys_of(self, node: NodeId) -> tuple[bytes, ...]:
        return (public_key(emulated_key(node)),) if self.roster is None else self.roster.get(node, ())


def emulated_key(node: NodeId) -> bytes:
    """Return a private key that anyone can derive, for emulation and journal replay."""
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


def signer(private: bytes) -> Callable[[bytes], bytes]:
    """Return a function that signs data. Signatures have 64 bytes and are deterministic."""
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

    return Ed25519PrivateKey.from_private_bytes(private).sign


def verify(key: bytes, signature: bytes, data: bytes) -> bool:
    """Return whether the signature is valid for this public key."""
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    try:
        Ed25519PublicKey.from_public_bytes(key).verify(signature, data)
    except InvalidSignature:
        return False
    return True


def as_json(signing: SigningKeys | None) -> dict[str, object]:
    """Return the journal fields for these keys: the roster, but never the private key."""
    if signing is None or signing.roster is None:
        return {}
    return {"roster": {str(node): [key.hex() for key in keys] for node, keys in signing.roster.items()}}


def from_json(node: NodeId, roster: Mapping[str, list[str]]) -> SigningKeys:
    """Return the keys for a journal replay, with an emulated private key. Raises ValueError for a damaged roster."""
    parsed = {int(owner): tuple(map(bytes.fromhex, keys)) for owner, keys in roster.items()}
    if any(len(key) != KEY_BYTES for keys in parsed.values() for key in keys):
        raise ValueError(f"a public key has {KEY_BYTES} bytes")
    return SigningKeys(emulated_key(node), parsed)
