"""The record that names the bridge's session at the broker, so that other topics or another address keep its queue."""

from __future__ import annotations

import json
import random
from collections.abc import Sequence
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.presence import PREFIX

SESSION = "$roamcast/session"  # retained, and so shares the fate of the retained values' records
# Mosquitto's plug-in persist-sqlite saves the session, but no topic that begins with $. This copy outlasts it.
SESSION_COPY = f"{PREFIX}session"
CLIENT_ID = "roamcast-bridge"  # the same for all gateways, so that the broker admits only one at a time
VALUES_CLIENT_ID = f"{CLIENT_ID}-values"  # likewise, so that a replaced gateway can publish no more


def unique_client_id() -> str:
    """Return an id of at most 23 characters, which every broker accepts (MQTT 5.0, section 3.1.3.1)."""
    return f"roamcast-{random.getrandbits(48):012x}"


class SessionRecord(NamedTuple):
    """`patterns` are in the order of their subscription identifiers, which queued messages carry. Ended ones are "".

    With `has_records`, a retained value that lacks a record is newer than the bridge's last snapshot.
    """

    client_id: str
    patterns: list[str]
    has_records: bool = True

    @classmethod
    def decode(cls, message: Message) -> SessionRecord:
        return cls(**json.loads(message.payload))

    def encode(self) -> Message:
        return Message(SESSION, json.dumps(self._asdict()).encode(), retain=True)

    def copy(self) -> Message:
        """Return the message that remains if the broker loses the records."""
        return self._replace(has_records=False).encode()._replace(topic=SESSION_COPY)

    def with_patterns(self, patterns: Sequence[str]) -> SessionRecord:
        """Return the record for these patterns. Those that stay keep their identifiers."""
        kept = [pattern if pattern in patterns else "" for pattern in self.patterns]
        added = [pattern for pattern in patterns if pattern not in self.patterns]
        return self._replace(patterns=kept + added)
