"""A subscriber's lag. Clients import this module, so it needs only the standard library."""

from typing import NamedTuple


class Lag(NamedTuple):
    """How far a durable subscriber is behind one publisher, as far as its node has heard.

    Attributes:
        publisher: The publisher's node.
        events: The events that the subscriber has yet to get or to skip, including those that do not match.
        last_heard: The seconds since the publisher's last sign of life, or None if the node has had none.
    """

    publisher: int
    events: int
    last_heard: float | None
