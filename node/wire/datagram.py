"""Datagrams: the header of schema/header.toml, a CBOR array of messages and, with a group key, a MAC.

The MAC is keyed BLAKE2s over a pseudo-header, the header and the body, as in RFC 8967, section 4.1. `verify` is
separate from `decode` because only the MAC depends on the receiver: simulated hosts share a DecodeCache.

Encryption (schema/encryption.py) replaces the body before the MAC is computed, so a capture can be decrypted without
knowing the pseudo-header.
"""

from collections.abc import Iterable
from functools import lru_cache
from hashlib import blake2s
from hmac import compare_digest
from typing import Final, NamedTuple, Protocol

from roamcast.node import schema
from roamcast.node.schema import encryption
from roamcast.node.schema.message import Message
from roamcast.node.types import NodeId, Peer
from roamcast.node.wire.codec import Malformed, TooLong, decode_body, decodes_to_itself, encode_body, encoded_size

__all__ = [
    "MAX_BODY", "MAX_DATAGRAM", "PORT", "Datagram", "MacContext", "decode", "encode", "fits", "overhead", "verify",
    "claimed_sender", "is_unicast", "decrypt", "replace_mac", "DecodeCache",
]  # fmt: skip

_HEADER = schema.header()
_LAYOUT: Final = _HEADER.layout
_MAGIC: Final = _HEADER.magic
_VERSION: Final = _HEADER.version
_HEADER_BYTES: Final = _HEADER.layout.size
_MAC_BYTES: Final = _HEADER.tag_bytes
_CACHED_DATAGRAMS: Final = 2048
_AUTHENTICATED, _UNICAST, _ENCRYPTED, _RESERVED = 1, 2, encryption.FLAG, 8  # header flags
_FLAGS_OFFSET: Final = 3
_KEY_SHIFT = 4  # the upper four flag bits hold the key number
_new_tuple = tuple.__new__  # faster than a NamedTuple's constructor


def overhead(authenticated: bool = False) -> int:
    """Return the bytes that a datagram adds to its messages, for up to 23 messages."""
    return _HEADER_BYTES + 1 + (_MAC_BYTES if authenticated else 0)


PORT = _HEADER.port
MAX_DATAGRAM: Final = _HEADER.max_datagram  # bytes, including header and MAC; encryption adds its overhead
MAX_BODY: Final[int] = MAX_DATAGRAM - overhead(authenticated=True)  # bytes of messages


class Datagram(NamedTuple):
    sender: Peer
    counter: int
    messages: tuple[Message, ...]


class MacKey(Protocol):
    @property
    def number(self) -> int: ...
    @property
    def secret(self) -> bytes: ...


class MacKeys(Protocol):
    def get(self, number: int) -> MacKey | None: ...


class MacContext(NamedTuple):
    """The key and the pseudo-header for a MAC."""

    key: MacKey
    source: bytes  # the sender's address as the receiver sees it; at most 255 bytes
    destination: NodeId | None = None  # None for a broadcast


def encode(
    sender: Peer, counter: int, messages: Iterable[Message], mac: MacContext | None = None, salt: bytes = b""
) -> bytes:
    """Return one datagram, which is encrypted if `mac` and `salt` are given.

    Raises TooLong, or ValueError if a field is invalid or there is no message.
    """
    messages = tuple(messages)
    if not messages:
        raise ValueError("a datagram carries at least one message")
    flags = 0
    if mac is not None:
        flags = _AUTHENTICATED | (0 if mac.destination is None else _UNICAST) | mac.key.number << _KEY_SHIFT
        flags |= _ENCRYPTED if salt else 0
    datagram = _LAYOUT.pack(_MAGIC, _VERSION, flags, sender[0], sender[1], counter) + encode_body(messages)
    if mac is not None:
        if salt:
            header = datagram[:_HEADER_BYTES]
            datagram = header + encryption.encrypt(mac.key.secret, header, salt, datagram[_HEADER_BYTES:])
        datagram += _compute_mac(datagram, *mac)
    if len(datagram) > MAX_DATAGRAM and _is_oversize(datagram):
        names = ", ".join(message.name for message in messages)
        raise TooLong(f"{len(datagram)} bytes of {names}; a datagram has at most {MAX_DATAGRAM}")
    return datagram


def verify(datagram: bytes, keys: MacKeys, source: bytes, receiver: NodeId) -> None:
    """Raise Malformed unless the MAC is valid for one of the keys, this source address and this receiver."""
    flags = _parse_header(datagram, authenticated=True)[0]
    key = keys.get(flags >> _KEY_SHIFT)
    if key is None:
        raise Malformed("key", str(flags >> _KEY_SHIFT))
    expected = _compute_mac(datagram[:-_MAC_BYTES], key, source, receiver if flags & _UNICAST else None)
    if not compare_digest(datagram[-_MAC_BYTES:], expected):
        raise Malformed("forged")


def decrypt(datagram: bytes, keys: MacKeys) -> bytes:
    """Return a datagram that has passed `verify` in its plain form, for `decode`. Raises Malformed."""
    header = datagram[:_HEADER_BYTES]
    flags = datagram[_FLAGS_OFFSET]
    if not flags & _ENCRYPTED:
        raise Malformed("unencrypted")
    key = keys.get(flags >> _KEY_SHIFT)
    if key is None or not (body := encryption.decrypt(key.secret, header, datagram[_HEADER_BYTES:][:-_MAC_BYTES])):
        raise Malformed("cbor", "the body cannot be decrypted")
    header = header[:_FLAGS_OFFSET] + bytes([flags ^ _ENCRYPTED]) + header[_FLAGS_OFFSET + 1 :]
    return header + body + datagram[-_MAC_BYTES:]


def replace_mac(datagram: bytes, mac: MacContext) -> bytes:
    """Return an authenticated datagram with the MAC for another source address."""
    content = datagram[:-_MAC_BYTES]
    destination = mac.destination if datagram[_FLAGS_OFFSET] & _UNICAST else None
    return content + _compute_mac(content, mac.key, mac.source, destination)


def is_unicast(datagram: bytes) -> bool:
    """Return whether the MAC of a verified datagram covers a destination."""
    return bool(datagram[_FLAGS_OFFSET] & _UNICAST)


def claimed_sender(datagram: bytes) -> NodeId:
    """Return the header's sender field, without validating anything."""
    return int(_LAYOUT.unpack_from(datagram.ljust(_HEADER_BYTES))[-3])


def decode(datagram: bytes, authenticated: bool = False) -> Datagram:
    """Parse a datagram, or raise Malformed. With `authenticated`, a MAC must be present; `verify` checks it."""
    flags, node, epoch, counter = _parse_header(datagram, authenticated)
    if flags & _ENCRYPTED:
        raise Malformed("encrypted")
    messages = decode_body(datagram[_HEADER_BYTES : -_MAC_BYTES if authenticated else None])
    return _new_tuple(Datagram, (_new_tuple(Peer, (node, epoch)), counter, messages))


class DecodeCache:
    """A substitute for `decode` that the nodes of one process share, and that their senders fill.

    The key is the whole datagram, so one that was corrupted, forged or decrypted is decoded as usual.
    """

    def __init__(self) -> None:
        self._decoded: dict[bytes, Datagram] = {}

    def add(self, datagram: bytes, sender: Peer, counter: int, messages: tuple[Message, ...]) -> None:
        """Remember the result and the arguments of `encode`, unless `decode` might return anything else."""
        if datagram[_FLAGS_OFFSET] & _ENCRYPTED or not sender.epoch:
            return
        for message in messages:
            if not decodes_to_itself(message):
                return
        self._put(datagram, _new_tuple(Datagram, (sender, counter, messages)))

    def decode(self, datagram: bytes, authenticated: bool) -> Datagram:
        decoded = self._decoded.get(datagram)
        if decoded is None or (datagram[_FLAGS_OFFSET] != 0) != authenticated:
            decoded = decode(datagram, authenticated)
            self._put(datagram, decoded)
        return decoded

    def __call__(self, datagram: bytes, authenticated: bool) -> Datagram:
        return self.decode(datagram, authenticated)

    def _put(self, datagram: bytes, decoded: Datagram) -> None:
        if len(self._decoded) >= _CACHED_DATAGRAMS:
            self._decoded.clear()  # the few datagrams in flight are then decoded
        self._decoded[datagram] = decoded


def fits(message: Message) -> bool:
    """Return whether a hop-scope message fits an authenticated datagram by itself."""
    try:
        return encoded_size(message) <= MAX_BODY
    except TooLong:
        return False


def _is_oversize(datagram: bytes) -> bool:
    return len(datagram) > MAX_DATAGRAM + (encryption.OVERHEAD if datagram[_FLAGS_OFFSET] & _ENCRYPTED else 0)


def _parse_header(datagram: bytes, authenticated: bool) -> tuple[int, NodeId, int, int]:
    """Check the size and the header. Return (flags, sender, epoch, counter)."""
    if len(datagram) > MAX_DATAGRAM and _is_oversize(datagram):
        raise Malformed("oversize", f"{len(datagram)} bytes")
    if len(datagram) < _HEADER_BYTES:
        raise Malformed("short", f"{len(datagram)} bytes")
    magic, version, flags, node, epoch, counter = _LAYOUT.unpack_from(datagram)
    if magic != _MAGIC:
        raise Malformed("magic")
    if version != _VERSION:
        raise Malformed("version", str(version))
    if flags and (not flags & _AUTHENTICATED or flags & _RESERVED):
        raise Malformed("flags", f"{flags:#04x}")
    if epoch == 0:
        raise Malformed("epoch", "is 0")
    if flags and not authenticated:
        raise Malformed("authenticated")
    if authenticated and not flags:
        raise Malformed("unauthenticated")
    if authenticated and len(datagram) < _HEADER_BYTES + _MAC_BYTES:
        raise Malformed("short", "the MAC is truncated")
    return flags, node, epoch, counter


@lru_cache(maxsize=16)
def _keyed_hash(secret: bytes) -> blake2s:
    return blake2s(digest_size=_MAC_BYTES, key=secret, person=b"datagram")


def _compute_mac(datagram: bytes, key: MacKey, source: bytes, destination: NodeId | None) -> bytes:
    # The input is unambiguous: the source has a length prefix, and a flag distinguishes node 0 from a broadcast.
    state = _keyed_hash(key.secret).copy()
    state.update(bytes((len(source),)) + source + (destination or 0).to_bytes(4, "big") + datagram)
    return state.digest()
