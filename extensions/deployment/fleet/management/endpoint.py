"""Management datagrams: the CBOR array [type, sender, fields...], encrypted and authenticated with the group key."""

import os
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple, get_type_hints

import cbor2
import trio

from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.host import print_status
from roamcast.node.schema import canonical, encryption
from roamcast.node.util.ratelimit import LOG_INTERVAL

NONCE_BYTES = 8
_CONTEXT = b"management"  # associated data; shorter than a node's header, so neither accepts the other's ciphertext


class Poll(NamedTuple):
    """Asks all devices for their status."""

    gateway: int
    nonce: bytes


class Status(NamedTuple):
    """A device's answer to a poll."""

    nonce: bytes
    device: int
    hops: int
    report: bytes


class Advertisement(NamedTuple):
    """Offers the sender's latest command."""

    sequence: int
    size: int  # bytes


class BlockRequest(NamedTuple):
    """Asks for a part of a command."""

    nonce: bytes
    sequence: int
    offset: int


class Block(NamedTuple):
    """The answer to a request."""

    nonce: bytes
    time: float  # s of the command's scenario, by the sender's clock
    data: bytes


type Message = Poll | Status | Advertisement | BlockRequest | Block
_TYPES: tuple[type[Message], ...] = Poll, Status, Advertisement, BlockRequest, Block
_FIELDS = {number: list(get_type_hints(kind).values()) for number, kind in enumerate(_TYPES)}


class Endpoint:
    """Encodes, decodes and counts messages. `transmit` takes a datagram, and an address or None for a broadcast."""

    def __init__(self, device: int, keys: Keyring, transmit: Callable[[bytes, str | None], object]) -> None:
        self.device = device
        self.counters: Counter[str] = Counter()
        self._keys = keys
        self._transmit = transmit
        self._next_log: dict[str, float] = {}

    def send(self, message: Message, address: str | None = None) -> None:
        """Send a message to a neighbor, or to all of them."""
        key = self._keys.sending_key
        body = cbor2.dumps([_TYPES.index(type(message)), self.device, *message])
        salt = os.urandom(encryption.SALT_BYTES)
        datagram = bytes([key.number]) + encryption.encrypt(key.secret, _CONTEXT, salt, body)
        purpose = "status" if isinstance(message, Poll | Status) else "command"
        self.counters.update({f"{purpose}_datagrams": 1, f"{purpose}_bytes": len(datagram)})
        self._transmit(datagram, address)

    def decode(self, datagram: bytes, address: str) -> Message | None:
        """Return the message, or None for an invalid datagram or the echo of a broadcast."""
        key = self._keys.get(datagram[0]) if datagram else None
        if key is None or (body := encryption.decrypt(key.secret, _CONTEXT, datagram[1:])) is None:
            self.reject("forged datagram", address, "it lacks this fleet's group key")
            return None
        try:
            items = canonical.first_value(body, max_depth=2)
        except canonical.NotCbor:
            items = None
        match items:
            case [int(number), int(sender), *fields] if list(map(type, fields)) == _FIELDS.get(number):
                return None if sender == self.device else _TYPES[number]._make(fields)
        self.reject("malformed datagram", address, "it holds no known message")
        return None

    def reject(self, kind: str, address: str, reason: str) -> None:
        """Count rejected input, and log each `kind` at most once per LOG_INTERVAL."""
        self.counters["rejected"] += 1
        if (now := trio.current_time()) >= self._next_log.get(kind, now):
            self._next_log[kind] = now + LOG_INTERVAL
            print_status(f"rejected a {kind} from {address}: {reason}")
