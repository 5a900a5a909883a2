"""Tells MQTT subscribers about missing messages: the node's gap notices, and the messages that a bridge has dropped."""

import json
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.presence import PREFIX
from roamcast.node.layers.durable.program import Gap

# One cause can hit thousands of messages for these reasons, so those of one topic share a notice.
SHARED_REASONS = ("expired", "undated", "loop")


class Notice(NamedTuple):
    """The fields of a `Gap`, and the topic of the missing messages if a bridge has dropped them."""

    publisher: int
    after: str | None
    before: str | None
    reason: str
    topic: str | None = None

    def message(self) -> Message:
        """Return the MQTT message. Its topic lies beside the state of the publisher's bridge."""
        fields = self._asdict()
        if self.topic is None:
            del fields["topic"]
        return Message(f"{PREFIX}{self.publisher}/gap", json.dumps(fields).encode(), retain=False)


class Notices:
    """The notices that are not yet published."""

    def __init__(self) -> None:
        self._notices: list[Notice] = []

    def __bool__(self) -> bool:
        return bool(self._notices)

    def add_gap(self, gap: Gap) -> None:
        self._notices.append(Notice(gap.publisher, gap.after, gap.before, gap.reason))

    def add_loss(self, node: int, reason: str) -> None:
        """Note a loss that a node's bridge has found, but whose messages it cannot name."""
        self._notices.append(Notice(node, None, None, reason))

    def add_drop(self, message: Message, reason: str) -> None:
        """Note that a message does not reach the broker whole. One that no event has brought needs no notice."""
        if message.event is None:
            return
        publisher, epoch, sequence = map(int, message.event.split("."))
        after, before = (f"{publisher}.{epoch}.{sequence + step}" for step in (-1, 1))
        notice = Notice(publisher, after, before, reason, message.topic)
        if reason in SHARED_REASONS:
            for index, earlier in enumerate(self._notices):
                if earlier._replace(after=after, before=before) == notice:
                    self._notices[index] = earlier._replace(before=before)
                    return
        self._notices.append(notice)

    def take(self) -> list[Message]:
        """Return the messages for all notices, and forget these notices."""
        notices, self._notices = self._notices, []
        return [notice.message() for notice in notices]
