"""The gap notice. Clients import this module, so it needs only the standard library."""

from __future__ import annotations

from typing import NamedTuple

REASONS = {
    "timeout": "the publisher is out of reach, and they may still arrive",
    "overflow": "its log was full",
    "expired": "their lifetime is over",
    "log_lost": "its log was damaged or deleted",
    "replaced": "a newer retained value has arrived first",
}


class Gap(NamedTuple):
    """A span of one publisher's events, of which a durable subscriber may lack some. Both ends are excluded."""

    publisher: int
    after: str | None  # an event id, or None for the start of the subscription
    before: str  # an event id
    reason: str  # a key of REASONS

    def __str__(self) -> str:
        span = f"before {self.before}" if self.after is None else f"between {self.after} and {self.before}"
        return f"events of node {self.publisher} {span} may be missing: {REASONS[self.reason]}"
