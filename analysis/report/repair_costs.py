"""The causes and the traffic of a run's repairs, for the report's section on reconciliation."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import pandas as pd

if TYPE_CHECKING:
    from roamcast.analysis.metrics.result import RunResult

# The report lists this many single repairs.
MAX_LISTED = 5
_PURPOSES = {
    "control": "These test the old link, and find and open the new one.",
    "reconciliation": "These update the routing tables.",
    "backfill": "These offer, request and carry the missed events.",
}
_CAUSES = {
    "radio": "A host lost radio contact with its parent.",
    "crash": "The parent crashed.",
    "stop": "The parent shut down.",
    "merge": "A merge of two trees was interrupted.",
    "other": "No record shows a break, as after a timeout on a busy channel.",
}
Row = dict[str, Any]


class RepairCosts(NamedTuple):
    """The rows of the section's tables. `by_purpose` and `costliest` are empty for a run without complete captures."""

    protocol: str | None  # node.reconcile; None if the brokers exchanged no subscriptions
    by_cause: list[Row]
    by_purpose: list[Row]
    costliest: list[Row]  # rows of the table `repairs`


def repair_costs(result: RunResult) -> RepairCosts:
    """Summarize the repairs of the measured window. The table `repairs` must have been written."""
    repairs = result.tables.read("repairs").to_pandas()
    repairs = repairs.loc[repairs["in_window"]]
    captured = repairs.dropna(subset="reconciliation_messages")
    reconciled = captured[captured["reconciliation_messages"] > 0]
    costliest = reconciled.nlargest(MAX_LISTED, "reconciliation_messages")
    protocol = None
    if "SUB" in set(result.sent["type"]):
        protocol = result.run.scenario.get("node", {}).get("reconcile")
    return RepairCosts(protocol, _by_cause(repairs), _by_purpose(captured), costliest.to_dict("records"))


def _by_cause(repairs: pd.DataFrame) -> list[Row]:
    rows = [
        {
            "cause": cause,
            "meaning": _CAUSES.get(cause, ""),
            "repairs": len(group),
            "median": group["seconds"].median(),
            "longest": group["seconds"].max(),
            "messages": group["reconciliation_messages"].mean(),
        }
        for cause, group in repairs.groupby("cause")
    ]
    return sorted(rows, key=lambda row: -row["repairs"])


def _by_purpose(repairs: pd.DataFrame) -> list[Row]:
    if repairs.empty:
        return []
    return [
        {
            "purpose": purpose,
            "meaning": meaning,
            "messages": repairs[f"{purpose}_messages"].sum(),
            "bytes": repairs[f"{purpose}_bytes"].sum(),
            "mean": repairs[f"{purpose}_messages"].mean(),
            "most": repairs[f"{purpose}_messages"].max(),
        }
        for purpose, meaning in _PURPOSES.items()
    ]
