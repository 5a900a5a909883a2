"""The encrypted form of a datagram's body, shared by the node and the analysis of captures.

    salt (8 bytes) | synthetic IV (16 bytes) | ciphertext

The cipher is AES-SIV (RFC 5297), under a key derived from the group key. The nonce is the datagram's header, with its
sender, epoch and packet counter, followed by the salt. A real node draws epoch and salt at each start, so no stored
state can make a nonce repeat. If the random numbers did, SIV would reveal only whether two datagrams are identical.
"""

from __future__ import annotations

from functools import lru_cache
from hashlib import blake2b
from typing import TYPE_CHECKING

from roamcast.node.schema.plugins import PluginError

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESSIV

FLAG = 4  # in the header
SALT_BYTES = 8
OVERHEAD = SALT_BYTES + 16  # bytes; the largest datagram still fits IPv6's minimum MTU


def encrypt(secret: bytes, header: bytes, salt: bytes, body: bytes) -> bytes:
    return salt + _cipher(secret).encrypt(body, [header + salt])


def decrypt(secret: bytes, header: bytes, body: bytes) -> bytes | None:
    """Return the plain body, or None if the key is wrong or the datagram was altered."""
    cipher = _cipher(secret)
    from cryptography.exceptions import InvalidTag

    try:
        return cipher.decrypt(body[SALT_BYTES:], [header + body[:SALT_BYTES]]) if len(body) > OVERHEAD else None
    except InvalidTag:
        return None


def require_library() -> None:
    """Import the optional package `cryptography`. Raises PluginError if it is missing."""
    _cipher(b"")


@lru_cache(maxsize=32)
def _cipher(secret: bytes) -> AESSIV:
    try:
        from cryptography.hazmat.primitives.ciphers.aead import AESSIV
    except ImportError:
        raise PluginError(
            "node.encryption: needs the package cryptography, which is not installed; install Roamcast with its "
            "extra `encryption`, or run `pip install cryptography`"
        ) from None
    return AESSIV(blake2b(key=secret, person=b"encryption").digest())
