"""A heartbeat failure detector for bridges. Its results are retained messages, like Mosquitto's notifications."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.gateways.numbering import Number, integers_of
from roamcast.extensions.deployment.mqtt.message import Message

HEARTBEAT = "mqtt_bridge"  # the attribute of a heartbeat event: the node's id
SERVES = "mqtt_serves"  # an attribute of a gateway's heartbeat: the server's id
RECEIPTS = (
    "mqtt_receipts"  # an attribute of a heartbeat: for each server, its id and the highest number that is handled
)
HEARTBEAT_INTERVAL = 10.0  # s
TIMEOUT = 35.0  # s
PREFIX = "roamcast/bridge/"
STATES = f"{PREFIX}+/state"


class Heartbeat(NamedTuple):
    node: int
    server: int | None  # the id of the server whose gateway the bridge is
    receipts: Mapping[int, Number]  # by server

    @classmethod
    def of(cls, attributes: Mapping[str, object]) -> Heartbeat | None:
        """Return an event's heartbeat, if it is one. Invalid attributes are ignored."""
        node, server, text = map(attributes.get, (HEARTBEAT, SERVES, RECEIPTS))
        if type(node) is not int:
            return None
        rows = (integers_of(word, 3) for word in str(text).split())
        receipts = {row[0]: Number(*row[1:]) for row in rows if row is not None}
        return cls(node, server if type(server) is int else None, receipts)

    def attributes(self) -> dict[str, object]:
        attributes: dict[str, object] = {HEARTBEAT: self.node}
        if self.server is not None:
            attributes[SERVES] = self.server
        if self.receipts:
            words = (f"{server}.{number.term}.{number.sequence}" for server, number in self.receipts.items())
            attributes[RECEIPTS] = " ".join(words)
        return attributes


def state_message(node: object, up: bool) -> Message:
    """Return the message with the state of a node's bridge."""
    return Message(f"{PREFIX}{node}/state", b"1" if up else b"0", retain=True)


class Presence:
    """The states of all bridges, this one included. Times are in s."""

    def __init__(self) -> None:
        self._deadlines: dict[str, float] = {}  # by node
        self._published: dict[str, bool] = {}

    def heard(self, node: int, now: float) -> bool:
        """Note a heartbeat, and return whether its bridge counted as down."""
        was_down = self._deadlines.get(str(node), now) <= now
        self._deadlines[str(node)] = now + TIMEOUT
        return was_down

    def nodes(self) -> set[int]:
        """Return the nodes of all bridges that the broker has heard of."""
        return {int(node) for node in self._deadlines if node.isdecimal()}

    def connected(self, stored: Iterable[Message], now: float) -> None:
        """Note the states in the broker. Those that this bridge published before its restart must time out too."""
        self._published = {message.topic.split("/")[2]: message.payload == b"1" for message in stored}
        for node, up in self._published.items():
            self._deadlines.setdefault(node, now + TIMEOUT if up else now)

    def take_changes(self, now: float) -> list[Message]:
        """Return the states that the broker lacks, and count them as published."""
        states = {node: now < deadline for node, deadline in self._deadlines.items()}
        changes = [state_message(node, up) for node, up in states.items() if self._published.get(node) != up]
        self._published = states
        return changes
