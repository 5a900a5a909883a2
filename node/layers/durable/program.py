"""What a subscriber's program shares with its node. Clients import this, so it needs only the standard library."""

from typing import NamedTuple

from roamcast.node.schema.record_values import GAP_REASONS

# A program keeps this many claims, as many as a node keeps of one subscriber's claims and filters together.
MAX_CLAIMS = 1024
# A node may send this many bytes ahead of the program. Half of the window, which is granted at a time, holds the
# largest payload. Any further backlog stays in the publishers' logs, and takes no memory here.
WINDOW = 512 << 10
# An event, a gap notice or a cursor counts as this many bytes beside any payload, so that the window also limits the
# number of small updates.
UPDATE_COST = 1024


class Gap(NamedTuple):
    """A span of one publisher's events, of which a durable subscriber may lack some. Both ends are excluded."""

    publisher: int
    after: str | None  # an event id, or None for the start of the subscription
    before: str  # an event id
    reason: str  # a key of GAP_REASONS

    def __str__(self) -> str:
        span = f"before {self.before}" if self.after is None else f"between {self.after} and {self.before}"
        return f"events of node {self.publisher} {span} may be missing: {GAP_REASONS[self.reason]}"


class Claim(NamedTuple):
    """The right to the events that matched a durable subscription while it lasted.

    Attributes:
        number: Counts a subscriber's claims from 1, also across restarts.
        start: The start of the subscription, in s of the host's uptime.
        end: Its end, likewise.
    """

    number: int
    start: float
    end: float


class Lag(NamedTuple):
    """How far a durable subscriber is behind one publisher, as far as its node has heard.

    Attributes:
        publisher: The publisher's node.
        events: The events that the subscriber has yet to get or to skip, including those that do not match. None
            on a roaming client without a broker, which cannot know.
        last_heard: The seconds since the publisher's last sign of life, or None if the node has had none.
    """

    publisher: int
    events: int | None
    last_heard: float | None


class CreditWindow:
    """Counts the updates that a program has taken from one connection, and returns them as credit (AMQP 1.0, 2.6.7)."""

    def __init__(self) -> None:
        self._unreturned = WINDOW  # bytes

    def consume(self, payload_bytes: int) -> None:
        """Note that the program has taken an update."""
        self._unreturned += UPDATE_COST + payload_bytes

    def take_grant(self) -> int:
        """Return the credit to grant now, or 0 while less than half of the window is used."""
        if self._unreturned < WINDOW // 2:
            return 0
        grant, self._unreturned = self._unreturned, 0
        return grant
