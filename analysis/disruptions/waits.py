"""The pairs that were lost or held up, each with the time for which its subscriber waited. All times are in s.

A *flow* consists of the pairs of one publisher's host and one client. As in RFC 5481, a delay counts from the least
delay of its flow, which also cancels a constant offset between two clocks.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa

from roamcast.analysis.definitions.reasons import HELD_UP, is_decided
from roamcast.analysis.delivery.outcomes import Flow, Sequel
from roamcast.analysis.disruptions.episodes import Episode, Span
from roamcast.analysis.network.intervals import iter_rows

if TYPE_CHECKING:
    from roamcast.analysis.io.run import MeasurementConfig

COLUMNS = [
    *("event", "source", "node", "client", "published", "delivered", "latency", "bound", "reason", "detail"),
    *("near", "far", "local", "connected", "in_time", "node_down"),
]


class Circumstance(NamedTuple):
    """The state of two hosts, which lasts until the next one begins."""

    began: float
    obstacle: str | None  # SUBSCRIBER_DOWN, OUT_OF_RANGE, or None if the protocol was free to deliver
    episode: Episode | None  # that parted them
    path: Span  # without an obstacle, the whole time for which the radio path lasted


@dataclass(slots=True, eq=False)
class Wait:
    """A pair that was lost or held up. The fields without a comment are columns of `outcomes`."""

    row: int  # in the outcomes
    flow: int  # among those that were searched together
    stretch: int  # The waits of a flow that overlap have the same, because they share their circumstances.
    event: str
    source: int
    node: int
    client: str
    published: float
    reason: str | None
    near: float
    far: float
    connected: bool
    in_time: bool
    node_down: bool
    held_up: float
    came: bool  # It was delivered, even if too late.
    is_avoidable: bool  # Without radio links, every pair is.
    due: float  # the bound, or else the publication
    ended: float  # the delivery in time, or else the deadline
    last_served: float  # when the flow's latest pair that did not wait was published, or -inf
    last_event: str  # that pair's event
    last_came: float  # when its latest pair that came at all was published, or else its first
    resumed: float  # the first delivery of this event or a later one of the flow, or inf
    until: float  # when the flow resumed or ran out, or else `ended`
    last_published: float  # in the flow, also after the window
    resolution: float  # the mean time between the flow's events; NaN if it has only one
    episode: Episode | None = None  # the first that stood in its way once it was due
    circumstances: list[Circumstance] = field(default_factory=list)  # from the publication until `ended`


def numbered(outcomes: pa.Table, first_row: int = 0) -> pa.Table:
    """Return the COLUMNS of some outcomes, and the number of each `row`."""
    return outcomes.select(COLUMNS).append_column("row", pa.array(first_row + np.arange(len(outcomes))))


def flow_hashes(outcomes: pa.Table) -> np.ndarray:
    """Return a number that is the same for all pairs of a flow."""
    ends = outcomes["source"].to_numpy() * 1_000_003 + outcomes["node"].to_numpy()
    return np.asarray(pd.util.hash_array(ends))


def least_delay(outcomes: pa.Table) -> float:
    """Return the least time that any of these pairs took beyond its bound, or inf."""
    pairs = outcomes.select(["local", "detail", "published", "bound", "latency"]).filter(is_decided())
    least = _beyond_bound(pairs.drop_columns("detail").to_pandas()).min()
    return math.inf if math.isnan(least) else float(least)


def find_waits(
    outcomes: pa.Table, sequels: Mapping[Flow, Sequel], least_of_run: float, config: MeasurementConfig
) -> tuple[list[Wait], np.ndarray]:
    """Return the waits by flow and publication, and the `resolution` of every flow.

    `outcomes` are `numbered`, and have all pairs of their flows. `least_of_run` is the `least_delay` of all flows.
    """
    pairs = outcomes.filter(is_decided()).to_pandas(strings_to_categorical=True)
    pairs["client"] = pairs["client"].astype(str)  # Categories are numbered in the order of the rows.
    pairs["flow"] = pairs.groupby(["source", "node", "client"]).ngroup()
    pairs = pairs.sort_values(["flow", "published", "delivered"], ignore_index=True)
    _add_delays(pairs, least_of_run, config.radio_known)
    has_waited = ~pairs["in_time"] | pairs["held_up"].notna()
    pairs["last_served"] = pairs["published"].mask(has_waited, -math.inf).groupby(pairs["flow"]).cummax()
    pairs["last_event"] = pairs["event"].mask(has_waited).groupby(pairs["flow"]).ffill()
    pairs["came"] = pairs["delivered"].notna()
    is_landmark = pairs["came"] | ~pairs["flow"].duplicated()
    pairs["last_came"] = pairs["published"].where(is_landmark).ffill()
    _add_ends(pairs, sequels, config)

    waited = pairs[has_waited]
    waited = waited.assign(reason=waited["reason"].astype(object).where(~waited["in_time"], None))
    earlier_end = waited["ended"].groupby(waited["flow"]).cummax().groupby(waited["flow"]).shift()
    waited["stretch"] = (~(waited["published"] <= earlier_end)).cumsum()
    names = [column.name for column in fields(Wait) if column.name in waited]
    waits = [Wait(*values) for values in iter_rows(waited, *names)]
    return waits, pairs.drop_duplicates("flow")["resolution"].to_numpy()


def _beyond_bound(pairs: pd.DataFrame) -> pd.Series:
    without_path = pairs["bound"].fillna(pairs["published"]) - pairs["published"]
    return (pairs["latency"] - without_path).clip(lower=0)


def _add_delays(pairs: pd.DataFrame, least_of_run: float, radio_known: bool) -> None:
    pairs["due"] = pairs["bound"].fillna(pairs["published"])
    beyond_bound = _beyond_bound(pairs)
    flows = beyond_bound.groupby(pairs["flow"])
    # A flow's only delivery cannot be its own yardstick.
    least = flows.transform("min").where(flows.transform("count") > 1, least_of_run)
    delay = (pairs["latency"] - least).round(6)
    pairs["held_up"] = delay.where(delay > HELD_UP)
    is_within_bound = pairs["bound"].notna() | (not radio_known)
    pairs["is_avoidable"] = ((beyond_bound - least).round(6) > HELD_UP) | (~pairs["in_time"] & is_within_bound)


def _add_ends(pairs: pd.DataFrame, sequels: Mapping[Flow, Sequel], config: MeasurementConfig) -> None:
    times = pairs.groupby("flow")["published"]
    last_measured = times.transform("max")
    pairs["resolution"] = (last_measured - times.transform("min")) / (times.transform("size") - 1)
    # Where the clocks may be any time apart, the latency is unknown, and only the publisher's clock counts.
    timely = pairs["published"] + pairs["latency"].fillna(0.0)
    arrived = timely.where(pairs["in_time"], pairs["delivered"]).fillna(math.inf).round(6)
    deadline = np.minimum(pairs["published"] + config.deadline, config.ended)
    pairs["ended"] = arrived.where(pairs["in_time"], deadline).round(6)

    flows = iter_rows(pairs.drop_duplicates("flow"), "source", "node", "client")
    by_flow = np.array([sequels.get(flow, Sequel()) for flow in flows], float).reshape(-1, 2)
    delivered_later, published_later = by_flow[pairs["flow"].to_numpy(int)].T
    pairs["resumed"] = np.minimum(arrived[::-1].groupby(pairs["flow"]).cummin()[::-1], delivered_later.round(6))
    pairs["last_published"] = np.maximum(last_measured, published_later)
    ran_out = (pairs["last_published"] + pairs["resolution"]).fillna(math.inf)
    pairs["until"] = np.minimum(pairs["resumed"].mask(np.isinf(pairs["resumed"]), ran_out), pairs["ended"]).round(6)
