"""The record that names the bridge's session at the broker, so that other topics or another address keep its queue."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import NamedTuple

from roamcast.node.client.mqtt.message import Message

SESSION = "$roamcast/session"  # retained, and so shares the session's fate if the broker loses its data


class SessionRecord(NamedTuple):
    """`patterns` are in the order of their subscription identifiers, which queued messages carry. Ended ones are ""."""

    client_id: str
    patterns: list[str]

    @classmethod
    def decode(cls, message: Message) -> SessionRecord:
        return cls(**json.loads(message.payload))

    def encode(self) -> Message:
        return Message(SESSION, json.dumps(self._asdict()).encode(), retain=True)

    def with_patterns(self, patterns: Sequence[str]) -> SessionRecord:
        """Return the record for these patterns. Those that stay keep their identifiers."""
        kept = [pattern if pattern in patterns else "" for pattern in self.patterns]
        added = [pattern for pattern in patterns if pattern not in self.patterns]
        return self._replace(patterns=kept + added)
