"""Records what happens to each frame that carries an event: the kinds `radio_transmissions` and `radio_dropped`."""

import re
from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import Any, Final

import cbor2

from roamcast.emulation.radio.frame import NOISE, Frame, Transmission
from roamcast.emulation.radio.medium import Medium
from roamcast.node import schema, wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import id_text

BATCH_ATTEMPTS = 128  # The datagrams of a batch this small are nearly always still in the nodes' DecodeCache.
MAX_FRAGMENTED = 4096  # This many fragmented messages can be under way at once.
_ENVELOPES: Final = frozenset({"DATA", "ONCE", "RELAY", "ROUTED"})  # as in the records `traffic`
_FRAGMENTS: Final = frozenset({"CHANNEL_EVENT_FRAGMENT", "BROADCAST_FRAGMENT", "ROUTED_FRAGMENT"})
# By message type, the field that holds another message.
_NESTED: Final = {
    spec.name: field.name
    for spec in schema.messages().values()
    for field in spec.fields
    if field.type.kind == "message"
}
# By message type, the field that holds a list of messages.
_LISTS: Final = {
    spec.name: field.name
    for spec in schema.messages().values()
    for field in spec.fields
    if field.type.kind == "list" and field.type.items[0].kind == "message"
}
# The start of an encoded event (RFC 8949): the array's head, the code, the id's three integers, and a float's head.
_UNSIGNED = rb"([\x00-\x17]|\x18.|\x19..|\x1a....)"
_CODES = b"|".join([re.escape(cbor2.dumps(code)) for code in (wire.Event.code, wire.TaggedEvent.code)])
_EVENT_START: Final = re.compile(rb"[\x88-\x8f](?:%b)%b[\xf9-\xfb]" % (_CODES, 3 * _UNSIGNED), re.DOTALL)

type Carried = tuple[str, str, list[int] | None]  # the event's id, the type of its message, and the recipients
type Losses = tuple[dict[int, int], set[int]]  # the interferers by host, and the hosts in range
type Attempt = tuple[
    Transmission, int, float, Sequence[int], Losses | None
]  # with its number, end (s) and hosts reached


class TransmissionRecorder:
    """Provides the medium's callbacks `tried` and `dropped`.

    Attempts wait for `flush`. In batches, they take half the time, and the frames of an event share a record.
    """

    def __init__(
        self,
        record: Callable[..., None],
        now: Callable[[], float],
        cache: wire.DecodeCache,
        config: NodeConfig,
        medium: Callable[[], Medium],
    ) -> None:
        """`cache` and `config` are those of the nodes. `medium` returns the medium, which is created later."""
        self._record = record
        self._now = now
        self._cache = cache
        self._is_keyed = bool(config.secret)
        self._keys = Keyring.from_passphrase(config.secret) if config.encryption else None
        self._medium = medium
        self._attempts: list[Attempt] = []
        self._fragmented: BoundedDict[tuple[int, str, int], list[str]] = BoundedDict(MAX_FRAGMENTED)
        self._missed_first_fragment = False

    def tried(self, transmission: Transmission, arrived: Sequence[int]) -> None:
        frame = transmission.frame
        losses: Losses | None = None
        if frame.destination is None:
            if len(arrived) < len(transmission.receivers):
                losses = transmission.collided or {}, self._medium().neighborhood.linked[frame.sender]
        elif not arrived:  # more collisions can be marked during the wait for the ACK
            losses = dict(transmission.collided or {}), self._medium().neighborhood.linked[frame.sender]
        self._attempts.append((transmission, frame.tries, self._now(), arrived, losses))
        if len(self._attempts) >= BATCH_ATTEMPTS:
            self.flush()

    def dropped(self, frame: Frame, reason: str) -> None:
        self.flush()
        self._missed_first_fragment = False
        carried = self._carried(frame)
        if self._missed_first_fragment:  # it is still in the queue
            for earlier in self._medium().queued(frame.sender):
                self._carried(earlier)
            carried = self._carried(frame)
        for event, _, recipients in carried:
            self._record("radio_dropped", event=event, host=frame.sender, recipients=recipients, reason=reason)

    def flush(self) -> None:
        """Record the attempts since the previous call."""
        groups: defaultdict[tuple[str, str], list[dict[str, object]]] = defaultdict(list)
        for transmission, tries, end, arrived, losses in self._attempts:
            frame = transmission.frame
            for event, message, recipients in self._carried(frame):
                item: dict[str, object] = {
                    "start": round(transmission.start * 1e6) / 1e6,  # twice as fast as rounding to six digits
                    "end": round(end * 1e6) / 1e6,
                    "sender": frame.sender,
                    "received": arrived,
                }
                if recipients is not None:
                    item["recipients"] = recipients
                if frame.destination is not None:
                    item["attempt"] = tries
                if losses is not None:
                    _add_losses(item, transmission, arrived, losses)
                groups[event, message].append(item)
        self._attempts.clear()
        for (event, message), frames in groups.items():
            self._record("radio_transmissions", event=event, message=message, frames=frames)

    def _carried(self, frame: Frame) -> list[Carried]:
        """Return the events in a frame, or parts of them."""
        datagram = frame.payload if self._keys is None else wire.decrypt(frame.payload, self._keys)
        try:
            messages = self._cache.decode(datagram, self._is_keyed).messages
        except wire.Malformed:  # a plug-in's mistake, which the receivers count
            return []
        carried: list[Carried] = []
        for outer in messages:
            message: Any = outer
            origin = frame.sender
            while message.name in _ENVELOPES:
                if type(message) is wire.Routed:
                    origin = message.route[0]
                message = message.message
            if events := self._events(message, origin):
                recipients = _recipients(frame, outer, messages[-1])
                carried += [(event, message.name, recipients) for event in events]
        return carried

    def _events(self, message: Any, origin: int) -> list[str]:
        """Return the ids of the events in a message that the host `origin` has made."""
        while message.name in _NESTED:
            message = getattr(message, _NESTED[message.name])
        name = message.name
        if name == "EVENT" or name == "TAGGED_EVENT":
            return [id_text(message)]
        if name in _FRAGMENTS:  # only the first has the id
            key = origin, name, message.number
            if name == "CHANNEL_EVENT_FRAGMENT":  # which has no index
                if events := _encoded_events(message.data):
                    self._fragmented.put(key, events)
            elif message.index == 0:
                self._fragmented.put(key, _encoded_events(message.data))
            self._missed_first_fragment |= key not in self._fragmented
            return self._fragmented.get(key) or []
        if name in _LISTS:
            return [event for inner in getattr(message, _LISTS[name]) for event in self._events(inner, origin)]
        if name == "CHANNEL_FRAGMENT":
            return _encoded_events(message.data)
        if name == "LOG_REPLY":
            return [event for *_, data in message.entries for event in _encoded_events(data)]
        return []


def _add_losses(item: dict[str, object], transmission: Transmission, arrived: Sequence[int], losses: Losses) -> None:
    interferers, in_range = losses
    destination = transmission.frame.destination
    collided: list[int] = []
    faded: list[int] = []
    addressees = transmission.receivers if destination is None else (destination,)
    for host in addressees:
        if host in interferers and interferers[host] != NOISE:
            collided.append(host)
        elif host in in_range and host not in arrived:
            faded.append(host)
    if collided:
        item["collided"] = collided
        item["interferers"] = [interferers[host] for host in collided]
    if faded:
        item["faded"] = faded


def _recipients(frame: Frame, message: wire.Message, last: wire.Message) -> list[int] | None:
    """Return the hosts that a message of this frame is meant for, or None for all. `last` ends the datagram."""
    if frame.destination is not None:
        return [frame.destination]
    if type(last) is wire.Addressed:
        return [last.recipient]
    recipients = getattr(message, "recipients", None)
    return None if recipients is None else [recipient[0] for recipient in recipients]


def _encoded_events(data: bytes) -> list[str]:
    """Return the ids of the events that begin in a piece of an encoded message."""
    return [".".join([str(cbor2.loads(number)) for number in numbers]) for numbers in _EVENT_START.findall(data)]
