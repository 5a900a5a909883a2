"""The pairs that were lost or held up, each with the time for which its subscriber waited. All times are in s.

A *flow* consists of the pairs of one publisher's host and one client. As in RFC 5481, a delay counts from the least
delay of its flow, which also cancels a constant offset between two clocks.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import pyarrow as pa

from roamcast.analysis.definitions.reasons import is_decided
from roamcast.analysis.delivery.outcomes import Flow, Sequel
from roamcast.analysis.network.intervals import iter_rows

if TYPE_CHECKING:
    import pandas as pd

    from roamcast.analysis.disruptions.episodes import Episode, Span
    from roamcast.analysis.io.run import MeasurementConfig

HELD_UP = 0.1  # A delivery that is slower than its flow's quickest by more than this was held up.
COLUMNS = [
    *("event", "source", "node", "client", "published", "delivered", "latency", "bound", "reason", "detail"),
    *("near", "far", "local", "connected", "in_time", "node_down", "subscriber_up"),
]


@dataclass(slots=True, eq=False)
class Wait:
    """A pair that was lost or held up. The fields without a comment are columns of `outcomes`."""

    row: int  # in the outcomes
    flow: int
    event: str
    source: int
    node: int
    client: str
    published: float
    delivered: float
    reason: str | None
    near: float
    far: float
    connected: bool
    in_time: bool
    node_down: bool
    held_up: float  # 0 for a lost pair, like the next
    avoidable_delay: float
    is_avoidable: bool  # Without radio links, every pair is.
    due: float  # the bound, or else the publication
    last_served: float  # when the flow's latest pair that did not wait was published, or -inf
    last_event: str  # that pair's event
    resumed: float  # the first delivery of this event or a later one of the flow, or inf
    until: float  # the end of the wait
    resolution: float  # the mean time between the flow's events; NaN if it has only one
    episode: Episode | None = None
    interrupted: list[Span] = field(default_factory=list)  # the parts of the wait in which a radio path existed


class Waits(NamedTuple):
    """The waits of a run."""

    pairs: list[Wait]  # by flow, and in order of publication
    resolutions: np.ndarray  # of all flows


def count_columns(in_time: bool, node_down: bool) -> list[str]:
    """Return the columns of `disruptions` and of `budget` that count a delayed or a lost pair."""
    if in_time:
        return ["delayed_pairs"]
    if node_down:
        return ["lost_pairs"]
    return ["lost_pairs", "lost_expected_pairs"]


def find_waits(outcomes: pa.Table, sequels: Mapping[Flow, Sequel], config: MeasurementConfig) -> Waits:
    """Return the waits among a whole run's `outcomes`, of which it needs the COLUMNS."""
    numbered = outcomes.select(COLUMNS).append_column("row", pa.array(np.arange(len(outcomes))))
    pairs = numbered.filter(is_decided()).to_pandas(strings_to_categorical=True)
    pairs["client"] = pairs["client"].astype(str)  # Categories are numbered in the order of the rows.
    pairs["flow"] = pairs.groupby(["source", "node", "client"]).ngroup()
    pairs = pairs.sort_values(["flow", "published", "delivered"], ignore_index=True)
    _add_delays(pairs, config.radio_known)
    has_waited = ~pairs["in_time"] | (pairs["held_up"] > 0)
    pairs["last_served"] = pairs["published"].mask(has_waited, -math.inf).groupby(pairs["flow"]).cummax()
    pairs["last_event"] = pairs["event"].mask(has_waited).groupby(pairs["flow"]).ffill()
    _add_ends(pairs, sequels, config)

    waited = pairs[has_waited]
    waited = waited.assign(reason=waited["reason"].astype(object).where(~waited["in_time"], None))
    names = [column.name for column in fields(Wait) if column.name in waited]
    waits = [Wait(*values) for values in iter_rows(waited, *names)]
    return Waits(waits, pairs.drop_duplicates("flow")["resolution"].to_numpy())


def _add_delays(pairs: pd.DataFrame, radio_known: bool) -> None:
    pairs["due"] = pairs["bound"].fillna(pairs["published"])
    without_path = pairs["due"] - pairs["published"]
    beyond_bound = (pairs["latency"] - without_path).clip(lower=0)
    flows = beyond_bound.groupby(pairs["flow"])
    # A flow's only delivery cannot be its own yardstick.
    least = flows.transform("min").where(flows.transform("count") > 1, beyond_bound.min())
    delay = (pairs["latency"] - least).round(6)
    avoidable_delay = (beyond_bound - least).round(6)
    pairs["held_up"] = delay.where(delay > HELD_UP, 0.0)
    pairs["avoidable_delay"] = avoidable_delay.where(avoidable_delay > HELD_UP, 0.0)
    is_within_bound = pairs["bound"].notna() | (not radio_known)
    pairs["is_avoidable"] = (avoidable_delay > HELD_UP) | (~pairs["in_time"] & is_within_bound)


def _add_ends(pairs: pd.DataFrame, sequels: Mapping[Flow, Sequel], config: MeasurementConfig) -> None:
    """A wait ends with the flow's next delivery or the deadline, or else when the flow would have gone on."""
    times = pairs.groupby("flow")["published"]
    last_published = times.transform("max")
    pairs["resolution"] = (last_published - times.transform("min")) / (times.transform("size") - 1)
    # Where the clocks may be any time apart, the latency is unknown, and only the publisher's clock counts.
    timely = pairs["published"] + pairs["latency"].fillna(0.0)
    arrived = timely.where(pairs["in_time"], pairs["delivered"]).fillna(math.inf).round(6)
    flows = iter_rows(pairs.drop_duplicates("flow"), "source", "node", "client")
    by_flow = np.array([sequels.get(flow, Sequel()) for flow in flows], float).reshape(-1, 2)
    delivered_later, published_later = by_flow[pairs["flow"].to_numpy(int)].T
    pairs["resumed"] = np.minimum(arrived[::-1].groupby(pairs["flow"]).cummin()[::-1], delivered_later.round(6))
    flow_ended = (np.maximum(last_published, published_later) + pairs["resolution"]).fillna(math.inf)
    deadline = np.minimum(pairs["published"] + config.deadline, config.ended)
    pairs["until"] = np.minimum(pairs["resumed"].mask(np.isinf(pairs["resumed"]), flow_ended), deadline).round(6)
