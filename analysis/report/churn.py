"""The report's section on churn, and the counts over all subscribers that stand beside its delivery ratios."""

from typing import TYPE_CHECKING, Any, NamedTuple

import pandas as pd

from roamcast.analysis.metrics import aggregate
from roamcast.analysis.network.uptime import is_unknown
from roamcast.analysis.tracing import sample

if TYPE_CHECKING:
    from roamcast.analysis.metrics.result import RunResult

_KEYS = ["node", "source", "kind", "bin"]  # as in the frames of a Breakdown
_COUNTS = ["expected_all", "delivered_all"]


class Churn(NamedTuple):
    """Who was down, and who lost events. Pairs count as in the metric `ratio_all`."""

    down: pd.DataFrame  # `node`, `start` and `end` (s) of each time for which a host was down, in the whole run
    departures: pd.Series  # how often each host went down; one that starts late is down without that
    pairs: pd.DataFrame  # the _COUNTS of all subscribers, by the _KEYS

    def counts(self, key: str) -> pd.DataFrame:
        """Return `expected_all`, `delivered_all` and `ratio_all`, indexed by one of the _KEYS."""
        counts = self.pairs.groupby(key)[_COUNTS].sum()
        return counts.assign(ratio_all=counts["delivered_all"] / counts["expected_all"])

    def losses(self, bin_width: float) -> pd.DataFrame:
        """Return `node`, `start` and `end` (s) of each bin of publication times, and its lost `pairs`."""
        counts = self.pairs.groupby(["node", "bin"])[_COUNTS].sum()
        lost = counts["expected_all"] - counts["delivered_all"]
        losses = lost[lost > 0].rename_axis(["node", "start"]).reset_index(name="pairs")
        return losses.assign(end=losses["start"] + bin_width)

    def by_host(self) -> list[dict[str, Any]]:
        """Return a row for each host that was down or lost a pair, with the most losses first."""
        seconds = (self.down["end"] - self.down["start"]).groupby(self.down["node"]).sum()
        hosts = pd.DataFrame({"times": self.departures, "seconds": seconds})
        hosts = hosts.join(self.counts("node"), how="outer")
        hosts = hosts.fillna(dict.fromkeys(["times", "seconds", "expected_all", "delivered_all"], 0))
        hosts["lost"] = hosts["expected_all"] - hosts["delivered_all"]
        affected = hosts.query("times > 0 or seconds > 0 or lost > 0").sort_values(["lost", "seconds"], ascending=False)
        return list(affected.reset_index(names="node").to_dict("records"))


def find_churn(result: RunResult) -> Churn | None:
    """Return None if no host went down, and the delivery ratio leaves out no subscriber. Raises OSError."""
    down = _down_times(result.uptime, result.run.ended)
    down = down[~is_unknown(down["node"], down["start"], result.unknown_since)]
    if down.empty and not aggregate.class_totals(result.breakdown.classes, "node_down")["expected"]:
        return None
    starts = result.uptime.groupby("node")["up"].min()
    has_own_startup = starts.index.isin(result.disruptions.query("kind == 'startup'")["host"].dropna())
    late = starts[starts > 0] if result.run.world == "sim" else starts[has_own_startup]  # Real nodes never start at 0.
    before_start = pd.DataFrame({"node": late.index, "start": 0.0, "end": late.to_numpy()})
    all_down = pd.concat([before_start, down], ignore_index=True)
    return Churn(all_down, down.groupby("node").size(), _count_pairs(result))


def _down_times(uptime: pd.DataFrame, ended: float) -> pd.DataFrame:
    lives = uptime.sort_values(["node", "up"])
    next_start = lives.groupby("node")["up"].shift(-1).fillna(ended)
    down = pd.DataFrame({"node": lives["node"], "start": lives["down"], "end": next_start})
    return down[down["start"] < ended].reset_index(drop=True)


def _count_pairs(result: RunResult) -> pd.DataFrame:
    parts = []
    for batch in sample.decided_pairs(result.tables, ["node", "source", "kind", "published", "in_time"]):
        pairs = batch.to_pandas()
        pairs["bin"] = aggregate.bin_starts(pairs["published"].to_numpy(), result.run.window)
        groups = pairs.groupby(_KEYS, dropna=False, as_index=False)
        parts.append(groups["in_time"].agg(expected_all="size", delivered_all="sum"))
    return pd.concat(parts) if parts else pd.DataFrame(columns=_KEYS + _COUNTS, dtype=int)
