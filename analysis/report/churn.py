"""The report's section on churn, and the counts over all subscribers that stand beside its delivery ratios."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import pandas as pd
import pyarrow as pa

from roamcast.analysis.metrics import aggregate
from roamcast.analysis.network.uptime import is_unknown
from roamcast.analysis.tracing import sample

if TYPE_CHECKING:
    from roamcast.analysis.metrics.result import RunResult


class Churn(NamedTuple):
    """Who was down, and who lost events. Pairs count as in the metric `ratio_all`."""

    down: pd.DataFrame  # `node`, `start` and `end` (s) of each time for which a host was down, in the whole run
    departures: pd.Series  # how often each host went down; one that starts late is down without that
    losses: pd.DataFrame  # `node`, `start` and `end` (s) of each bin of publication times, and its lost `pairs`
    everyone: aggregate.Breakdown  # with the pairs of all subscribers in the class "counted"

    def counts(self, group: str, key: str) -> pd.DataFrame:
        """Return `expected_all`, `delivered_all` and `ratio_all` of a Breakdown frame, indexed by its `key`."""
        rows = getattr(self.everyone, group).dropna(subset=key).set_index(key)
        counts = pd.DataFrame(
            {"expected_all": rows["expected"] - rows["undecided"], "delivered_all": rows["delivered"]}
        )
        return counts.assign(ratio_all=counts["delivered_all"] / counts["expected_all"])

    def by_host(self) -> list[dict[str, Any]]:
        """Return a row for each host that was down or lost a pair, with the most losses first."""
        seconds = (self.down["end"] - self.down["start"]).groupby(self.down["node"]).sum()
        hosts = pd.DataFrame({"times": self.departures, "seconds": seconds})
        hosts = hosts.join(self.counts("nodes", "node"), how="outer")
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
    window = result.run.window
    parts = []
    for batch in list(result.tables.batches("outcomes")) or [result.tables.read("outcomes")]:
        position = batch.column_names.index("node_down")
        as_if_up = batch.set_column(position, "node_down", pa.repeat(False, len(batch)))
        parts.append(aggregate.partial_counts(as_if_up, window))
    late = result.disruptions.query("kind == 'startup'").dropna(subset="host")
    before_start = pd.DataFrame({"node": late["host"].astype(int), "start": 0.0, "end": late["broke"]})
    all_down = pd.concat([before_start, down], ignore_index=True)
    return Churn(all_down, down.groupby("node").size(), _losses(result), aggregate.merge_counts(parts, window))


def _down_times(uptime: pd.DataFrame, ended: float) -> pd.DataFrame:
    lives = uptime.sort_values(["node", "up"])
    next_start = lives.groupby("node")["up"].shift(-1).fillna(ended)
    down = pd.DataFrame({"node": lives["node"], "start": lives["down"], "end": next_start})
    return down[down["start"] < ended].reset_index(drop=True)


def _losses(result: RunResult) -> pd.DataFrame:
    parts = []
    for batch in sample.lost_pairs(result.tables, ["node", "published"]):
        starts = aggregate.bin_starts(batch["published"].to_numpy(), result.run.window)
        parts.append(pd.DataFrame({"node": batch["node"].to_numpy(), "start": starts}).value_counts())
    if not parts:
        return pd.DataFrame(columns=["node", "start", "end", "pairs"])
    losses = pd.concat(parts).groupby(["node", "start"]).sum().reset_index(name="pairs")
    return losses.assign(end=losses["start"] + result.breakdown.bin_width)
