"""The facts counted for a run, in the groups that metrics.py uses.

The analysis produces them, and so does tally.py without Spark. A group is absent if the run has no data for it (no
roaming clients, no recorded radio links).
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    import numpy as np
    import pandas as pd


class Delivered(NamedTuple):
    """Expected (event, client) pairs: the client is not on the publisher's host, and its host stayed up."""

    expected: int
    delivered: int  # in time
    reachable: float  # that the radio allowed by the deadline; nan where the radio is not known
    beyond: int  # delivered in time though the radio on record did not allow it, or only later
    latency: np.ndarray | None  # percentiles 0, 1, .. 100 of those in time, s; None if there are none
    hops: float  # of those in time, added up
    recovered: int  # of those in time, that recovery or replay delivered
    withheld: int = 0  # of those in time, whose clocks may differ by more than the delay: not in `latency`


class Beside(NamedTuple):
    """Pairs and publications that do not count as expected."""

    local_expected: int  # pairs at the publisher's own host
    local_delivered: int
    node_down: int  # pairs whose subscriber's host was down
    unrecorded: int  # publications without a record


class AllPairs(NamedTuple):
    """(event, client) pairs whose client is not on the publisher's host, whether or not its host stayed up."""

    pairs: int
    delivered: int  # in time


class Churn(NamedTuple):
    """Changes of hosts and radio links within the measurement window."""

    departures: int  # stops, crashes and exits from a trace
    link_breaks: float  # of two-way links, for any reason; nan if radio links were not recorded
    uptime: float  # s, summed over hosts
    host_seconds: float  # the uptime if no host were ever down


class Lost(NamedTuple):
    reasons: Mapping[str, int]  # losses.REASONS -> pairs; a reason without a loss may be missing


class Breaches(NamedTuple):
    """Deliveries that break a safety property (correctness.py)."""

    twice: int
    unpublished: int
    unsubscribed: int


class Ordered(NamedTuple):
    """Deliveries judged by the order that the scenario asks for (order.py)."""

    checked: int
    misordered: int
    recovered: int  # of the misordered


class Exchanges(NamedTuple):
    """Planned exchanges of tree links, each attempt as its initiator saw it."""

    done: int
    refused: int  # before anything had changed
    fell_back: int
    seconds: float  # of those that were done, added together
    queued: int  # events that waited at any broker
    queued_seconds: float  # their waits, added together
    unfinished: int  # begun, and without an outcome on record


class Sent(NamedTuple):
    """The traffic that nodes sent, of all types or of one; nan if it was not recorded."""

    deliveries: float  # at other hosts than the publisher's, of the whole run
    messages: float
    bytes: float
    host_seconds: float = math.nan  # how long the hosts that left records were up, added together


class Families(NamedTuple):
    sent: Mapping[str, Sent]  # by family of messages


class Cost(NamedTuple):
    """Other costs of the deliveries."""

    normalized: float  # overhead.cost; nan where there is no tree
    lost_links: int
    event_messages: int  # over tree links
    misrouted: int  # of these
    duplicates: float  # nan for a flood, whose nodes do not record them
    airtime: float  # s; nan where no medium tells
    seconds: float  # over which all this was counted


class Signals(NamedTuple):
    levels: np.ndarray  # dBm, one for each frame received; not empty


class Fades(NamedTuple):
    """The signals of received frames minus the model's mean for their distance, in dB."""

    mean: float
    deviation: float


class Roaming(NamedTuple):
    """Facts about roaming clients."""

    attachments: pd.DataFrame  # roaming.moves; not empty
    control: int  # messages of all brokers and devices
    dropped: int  # events that buffers gave up

    @property
    def moves(self) -> pd.DataFrame:
        """The attachments that were not the first of their client, nor to the same broker."""
        return self.attachments[self.attachments["moved"]]


class Recovery(NamedTuple):
    """Facts about recovered events."""

    found: pd.DataFrame  # recovery.recoveries
    spent: int  # bytes of gossip, requests, answers and counters
    bytes: int  # of all messages


class Healing(NamedTuple):
    """Corruptions by verdict, and the longest times to heal (s). A time is nan unless it is known for all of them."""

    healed: int
    late: int
    never: int
    unjudged: int
    tables: float
    deliveries: float
    bound: float  # nan if the strategy has none


class Protocol(NamedTuple):
    """Counts of events that occur in normal operation."""

    links_abandoned: int
    tables_repaired: int
    order_given_up: int
    fragments: int


class Repairs(NamedTuple):
    joined: int  # repairs that ended by joining


class Tree(NamedTuple):
    merges: int
    elections: int
    gained: int  # links
    seeking: np.ndarray  # percentiles 0, 1, .. 100 of the seconds until joined; empty if there are none


class Waits(NamedTuple):
    """Outages whose ends were still connected by radio. Times are in seconds, or nan if there were no outages; `median`
    and `p95` are also nan if too many waits were cut short."""

    counted: int
    median: float
    p95: float
    worst: float  # the longest seen, cut short or not
    prompt: float  # share over within outages.PROMPT
    noticed: float  # median from the loss until the first end closed its link
    cut_short: int  # of `counted`, those that did not end in one tree
    apart: int  # not in `counted`: the ends were not connected by radio either
    returned: int  # not in `counted`: the radio came back before anyone closed the link


class Shape(NamedTuple):
    """Counts of host pairs, sampled over the run, as arrays of equal length."""

    radio_pairs: np.ndarray  # connected by radio
    tree_pairs: np.ndarray  # and in one tree


def share(part: float, whole: float) -> float:
    """part / whole, nan when there is no whole."""
    return part / whole if whole else math.nan


def percentile(of: np.ndarray | None, place: int) -> float:
    """One of percentiles 0, 1, .. 100; nan where there are none."""
    return math.nan if of is None or not len(of) else float(of[place])
