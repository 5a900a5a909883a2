"""A subscription that has ended. Clients import this module, so it needs only the standard library."""

from typing import NamedTuple

# A program keeps this many claims, as many as a node keeps of one subscriber's claims and filters together.
MAX_CLAIMS = 1024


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
