"""A heartbeat failure detector for bridges. Its results are retained messages, like Mosquitto's notifications."""

from collections.abc import Iterable

from roamcast.extensions.deployment.mqtt.message import Message

HEARTBEAT = "mqtt_bridge"  # the attribute of a heartbeat event: the node's id
HEARTBEAT_INTERVAL = 10.0  # s
TIMEOUT = 35.0  # s
PREFIX = "roamcast/bridge/"
STATES = f"{PREFIX}+/state"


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

    def reachable(self, now: float) -> set[str]:
        """Return the nodes whose bridges count as up."""
        return {node for node, deadline in self._deadlines.items() if now < deadline}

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
