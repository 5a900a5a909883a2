"""Statistics of the events that epidemic recovery retrieved (costa-epidemic-reliability)."""

from typing import Any

import pandas as pd

from roamcast.analysis.definitions.facts import Recovery
from roamcast.analysis.network.intervals import Tables
from roamcast.analysis.network.timeline import Window, within


def recoveries(tables: Tables, window: Window) -> pd.DataFrame:
    """Return the window's `event_recovered` records in chronological order, with each event's `source`."""
    records = within(tables["event_recovered"], window)[["t", "node", "event", "received_from", "rounds", "seconds"]]
    sources = records["event"].str.split(".").str[0].astype("int64")
    return records.assign(source=sources).sort_values(["t", "node", "event"], ignore_index=True)


def recovery_facts(recoveries: pd.DataFrame, sent: pd.DataFrame) -> Recovery | None:
    """Return None for a run without recovery. `sent` is from `overhead.by_type`."""
    spent = int(sent.loc[sent["family"] == "recovery", "bytes"].sum())
    return Recovery(recoveries, spent, int(sent["bytes"].sum())) if len(recoveries) or spent else None


def by_supplier(recoveries: pd.DataFrame) -> list[dict[str, Any]]:
    """Return `received_from`, `events`, `takers`, mean `rounds` and median `seconds` per supplier, busiest first."""
    groups = recoveries.groupby("received_from", as_index=False).agg(
        events=("source", "size"), takers=("node", "nunique"), rounds=("rounds", "mean"), seconds=("seconds", "median")
    )
    return list(groups.sort_values(["events", "received_from"], ascending=[False, True]).to_dict("records"))
