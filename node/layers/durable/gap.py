"""The gap notice. Clients import this module, so it needs only the standard library."""

from typing import NamedTuple

from roamcast.node.schema.record_values import GAP_REASONS


class Gap(NamedTuple):
    """A span of one publisher's events, of which a durable subscriber may lack some. Both ends are excluded."""

    publisher: int
    after: str | None  # an event id, or None for the start of the subscription
    before: str  # an event id
    reason: str  # a key of GAP_REASONS

    def __str__(self) -> str:
        span = f"before {self.before}" if self.after is None else f"between {self.after} and {self.before}"
        return f"events of node {self.publisher} {span} may be missing: {GAP_REASONS[self.reason]}"
