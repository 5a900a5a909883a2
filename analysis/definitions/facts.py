"""Groups of facts about a run, from which registry.py computes the metrics.

A group is absent if the run has no data for it, for example without roaming clients or recorded radio links.
The facts cover the measurement window, except for Gaps, Safety, Ordered, Healing and unrecorded publications.
"""

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

if TYPE_CHECKING:
    import pandas as pd


class Delivered(NamedTuple):
    """Expected (event, client) pairs: the client is not on the publisher's host, and its host stayed up."""

    expected: int
    delivered: int  # in time
    reachable: float  # within the physical bound; nan if radio links were not recorded
    beyond: int  # delivered in time, but before the bound or without one
    latency: np.ndarray | None  # percentiles 0, 1, .. 100 of those in time, s; None if there are none
    hops: float  # of those in time, summed
    recovered: int  # of those in time, that recovery or backfill delivered
    withheld: int = 0  # of those in time, whose clock error has no bound: not in `latency`
    late: int = 0  # delivered after the deadline


class Flows(NamedTuple):
    """The deliveries in time as flows, each from one host to one client."""

    delay: float  # s, mean; this and the next two cover expected pairs, and are nan without samples
    jitter: float  # s; mean absolute difference between the delays of a flow's consecutive deliveries
    stretch: float  # mean of the hops taken, divided by those of the shortest radio path
    payload: int  # bytes, including those for hosts that went down
    seconds: float  # length of the measurement window


class Excluded(NamedTuple):
    """Pairs and publications that do not count as expected."""

    local_expected: int  # pairs at the publisher's own host
    local_delivered: int
    node_down: int  # of AllPairs, those whose subscriber's host was down
    unrecorded: int  # publications without a record


class AllPairs(NamedTuple):
    """(event, client) pairs whose client is not on the publisher's host, whether or not its host stayed up."""

    pairs: int
    delivered: int  # in time
    reachable: float  # within the physical bound; NaN if the radio links are unknown


class AllDelays(NamedTuple):
    """The latencies of AllPairs."""

    latency: np.ndarray | None  # as in Delivered


class Clocks(NamedTuple):
    """The clocks from which the latencies are taken."""

    error: float  # s; as MeasurementConfig.clock_error


class Gaps(NamedTuple):
    """The gap notices that durable subscribers received."""

    notices: int


class Churn(NamedTuple):
    """Changes of hosts and radio links within the measurement window."""

    departures: int  # stops, crashes and exits from a trace
    link_breaks: float  # of two-way links, for any reason; nan if radio links were not recorded
    uptime: float  # s, summed over hosts
    host_seconds: float  # the uptime if hosts were up whenever they are present in the movement


class Returns(NamedTuple):
    """Restarts of subscribers' hosts within the measurement window (metrics/returns.py)."""

    returns: int
    wait_median: float  # s until the first delivery; this and the next are NaN if too many waits were censored
    wait_p95: float
    first_pairs: int  # published in a host's first second back, if it then stayed up until the deadline
    first_delivered: int  # of these, in time


class Lost(NamedTuple):
    """Expected pairs that were not delivered in time."""

    reasons: Mapping[str, int]  # pairs by key of REASONS; zeros may be missing


class Safety(NamedTuple):
    """Deliveries that violate a safety property (delivery/safety.py)."""

    twice: int
    unpublished: int
    unsubscribed: int


class Ordered(NamedTuple):
    """Deliveries that were checked against node.order (delivery/ordering.py)."""

    checked: int
    misordered: int
    recovered: int  # of the misordered


class Exchanges(NamedTuple):
    """Planned exchanges of tree links, each attempt as its initiator saw it."""

    done: int
    refused: int  # before anything had changed
    fell_back: int
    seconds: float  # of those that were done, summed
    queued: int  # events that waited at any broker
    queued_seconds: float  # their waits, summed
    unfinished: int  # begun, and without an outcome on record


class Sent(NamedTuple):
    """The traffic that nodes sent, of all types or of one; nan if it was not recorded."""

    deliveries: float  # to hosts other than the publisher's
    messages: float
    bytes: float
    host_seconds: float = math.nan  # how long the hosts that left records were up, summed
    control: float = math.nan  # the datagrams that carry no event


class Families(NamedTuple):
    """Traffic by message family."""

    sent: Mapping[str, Sent]


class Cost(NamedTuple):
    """Other costs of the deliveries."""

    normalized: float  # overhead.cost; nan where there is no tree
    lost_links: int
    event_messages: int  # over tree links
    misrouted: int  # of these
    duplicates: float  # nan for a flood, whose nodes do not record them


class Airtime(NamedTuple):
    """The use of the channel, in s and summed over hosts; nan where the world does not record it."""

    total: float  # of all frames, with the radio's retries and ACK frames
    first_attempts: float  # without those
    busy: float  # the part of `on` in which a radio sent or sensed a frame
    on: float  # for which radios were on
    seconds: float  # length of the measurement window
    deliveries: float  # as in Sent


class HostEnergy(NamedTuple):
    """The energy of single radios."""

    highest: float  # J
    empty_batteries: float  # in the whole run; NaN if no host has one
    first_empty_at: float  # s; NaN if none ran out


class Energy(NamedTuple):
    """The energy (J) of all radios."""

    total: float
    above_idle: float  # the part that traffic causes
    deliveries: float  # as in Sent


class LatencyParts(NamedTuple):
    """The latencies (s) of the deliveries in time, each split at its physical bound."""

    unavoidable: pd.Series  # from the publication to the bound
    added: pd.Series  # from the bound to the delivery


class Signals(NamedTuple):
    """Received signal strengths."""

    frames: dict[int, int]  # by dBm, in ascending order; not empty


class Fades(NamedTuple):
    """The signals of received frames minus the model's mean for their distance, in dB."""

    mean: float
    deviation: float


class Roaming(NamedTuple):
    """Facts about roaming clients."""

    attachments: pd.DataFrame  # roaming.moves
    handoffs: int  # the number of `moves`, or 0 with `handoff = false`
    control: int  # messages of all brokers and roaming clients
    dropped: int  # events that buffers dropped
    ping_pongs: int  # among the handoffs

    @property
    def moves(self) -> pd.DataFrame:
        """The attachments that changed a client's broker."""
        return self.attachments[self.attachments["moved"]]


class Recovery(NamedTuple):
    """Facts about recovered events."""

    events: pd.DataFrame  # recovery.recoveries
    spent: int  # bytes of gossip, requests, answers and counters
    bytes: int  # of all messages


class Healing(NamedTuple):
    """Corruptions by verdict, and the longest times to heal (s). A time is nan unless it is known for all of them."""

    healed: int
    late: int
    never: int
    inconclusive: int
    tables: float
    deliveries: float
    bound: float  # nan if the strategy has none


class Counters(NamedTuple):
    """A strategy's own counters."""

    totals: Mapping[str, float]  # by name, over all hosts


class Records(NamedTuple):
    """The records of the kinds that `registry.of_records` names, with the columns `t`, `node` and their fields."""

    by_kind: Mapping[str, pd.DataFrame]


class Protocol(NamedTuple):
    """Counts of events that occur in normal operation."""

    links_abandoned: int
    tables_repaired: int
    ordering_abandoned: int
    fragments: int


class Modes(NamedTuple):
    """How the strategy `adaptive` forwarded events. Times are in the brokers' seconds within the measurement window."""

    broadcast: float
    uptime: float
    suspensions: int  # of the tree at a node


class Repairs(NamedTuple):
    """Repairs of lost tree links."""

    joined: int  # repairs that ended by joining


class Tree(NamedTuple):
    """Other changes of the tree."""

    merges: int
    elections: int
    gained: int  # links
    seeking: np.ndarray  # percentiles 0, 1, .. 100 of the seconds until joined; empty if there are none


class Disruptions(NamedTuple):
    """The episodes in which service was cut."""

    rows: pd.DataFrame  # of the table `disruptions`, in the window and without start-ups
    deliveries: float  # as in Sent

    def median_wait(self, start: str, end: str) -> float:
        """Return the median time (s) between two columns, over the rows that have both."""
        return float((self.rows[end] - self.rows[start]).dropna().median())

    def total(self, column: str) -> float:
        """Return the sum of a column over the tree's rows, or NaN if a value is unknown."""
        return float(self.on_tree[column].sum(skipna=False))

    @property
    def on_tree(self) -> pd.DataFrame:
        """The rows whose messages are counted."""
        return self.rows[~self.rows["without_tree"]]


class Interruptions(NamedTuple):
    """The times in which a flow's lost or held-up events waited although a radio path existed."""

    seconds: pd.Series  # of each interruption
    resolutions: pd.Series  # s; of each flow, the mean time between its events
    shortest: pd.Series  # s; this and the next: the bounds of each interruption
    longest: pd.Series  # inf if its flow never resumed


class Budget(NamedTuple):
    """The lost and held-up pairs by cause."""

    parts: pd.DataFrame  # the table `budget`, indexed by `part`, with `avoidable_pairs` and `avoidable_delay`

    def value(self, part: str, column: str) -> float:
        """Return one number of the table, or NaN if the run cannot tell that part from others."""
        return float(self.parts[column][part])

    def total(self, column: str) -> float:
        """Return the sum of a column, or NaN without radio links, which alone tell what was avoidable."""
        return math.nan if math.isnan(self.value("out_of_range", "lost_pairs")) else float(self.parts[column].sum())


class Outages(NamedTuple):
    """The disruptions that split the tree although a radio path existed, by their `outage_seconds`.

    Times are in s, or NaN without outages. `median` and `p95` are also NaN if too many outages were censored.
    """

    counted: int
    departures: int  # of `counted`, those that began because a host went down
    median: float
    p95: float
    worst: float  # the longest seen, censored or not
    prompt: float  # share that ended within disruptions.PROMPT
    noticed: float  # median from the loss until the first end closed its link
    censored: int  # of `counted`, those that did not end in one tree
    no_path: int  # lost links whose parts had no radio path for some time
    returned: int  # not in `counted`: the radio came back before anyone closed the link


class Shape(NamedTuple):
    """Counts of host pairs, sampled over the window, as arrays of equal length."""

    radio_pairs: np.ndarray  # connected by radio
    tree_pairs: np.ndarray  # and in one tree


def share(part: float, total: float) -> float:
    """Return part / total, or NaN if the total is 0."""
    return part / total if total else math.nan


def percentiles(samples: np.ndarray) -> np.ndarray | None:
    """Return the percentiles 0, 1, ..., 100, or None without samples."""
    return np.percentile(samples, np.arange(101)) if len(samples) else None


def percentile(values: np.ndarray | None, percent: int) -> float:
    """Return one entry of `percentiles`, or NaN if there are none."""
    return math.nan if values is None or not len(values) else float(values[percent])
