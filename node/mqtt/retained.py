"""Reconciles the retained values of the MQTT broker with those of the mesh.

After a restart of the broker, the node or the bridge, both sides offer all their values again. Only those that the
other side lacks may cross, or subscribers would see them twice. If the sides disagree, the mesh wins, unless its
value came from this broker in the first place.
"""

from __future__ import annotations

from hashlib import blake2s
from typing import NamedTuple

from roamcast.node.mqtt.connection import Message
from roamcast.node.util.containers import BoundedDict

MAX_TOPICS = 8192


class _Value(NamedTuple):
    digest: bytes  # of the payload
    event: str | None  # None if a local MQTT client published the value


def _value_of(message: Message) -> _Value:
    return _Value(blake2s(message.payload).digest(), message.event)


class RetainedValues:
    """The broker's retained values, as seen over one connection."""

    def __init__(self) -> None:
        self._values: BoundedDict[str, _Value] = BoundedDict(MAX_TOPICS)
        self._missing: dict[str, Message] = {}  # stored in the broker, and not seen in the mesh so far

    def update(self, message: Message) -> None:
        """Note that the broker now retains this message."""
        self._values.put(message.topic, _value_of(message))
        self._missing.pop(message.topic, None)

    def offer(self, message: Message) -> None:
        """Note a stored message that the mesh should get, unless it has a value of its own."""
        self._missing[message.topic] = message

    def take_missing(self) -> list[Message]:
        """Remove and return the offered messages that the mesh lacks."""
        missing, self._missing = self._missing, {}
        return list(missing.values())

    def accept(self, message: Message, own: bool, stored: bool, late: bool) -> bool:
        """Note a retained value of the mesh, and return whether to publish it at the broker.

        It is `own` if this bridge published it, `stored` if a bridge found it in its broker's store, and `late` if it
        may come from the node's store.
        """
        if (current := self._values.get(message.topic)) is not None:
            is_local = current.event is None
            if current.digest == _value_of(message).digest:
                self._missing.pop(message.topic, None)
                if stored or current.event == message.event or (late and is_local):
                    return False
            if own and is_local:
                return False
        self.update(message)
        return True
