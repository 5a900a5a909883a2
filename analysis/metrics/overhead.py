"""Network overhead: messages, bytes and the papers' normalized cost by type, datagrams and airtime.

Types and their families are defined in node/schema/messages.toml. A message in a reliable channel counts under its own
type, once per transmission. The argument `sums` holds the partial sums of io/summaries.py.
"""

from __future__ import annotations

import math
from collections.abc import Mapping

import pandas as pd

from roamcast.analysis.metrics.facts import Counters, Protocol
from roamcast.analysis.metrics.weights import WEIGHTS, Weight
from roamcast.analysis.network.intervals import iter_rows
from roamcast.node.schema import records as record_kinds
from roamcast.node.schema.record_values import message_families

# Outside the family "events", these carry events too. ADDRESSED is a trailer of another message.
_DATA_TYPES = ("GOSSIP_ANSWER", "ROUTED_FRAGMENT", "PUBLISH", "HAND_OUT", "HANDED", "ADDRESSED")


def by_type(sums: Mapping[str, pd.DataFrame]) -> pd.DataFrame:
    """Return `type`, `messages`, `bytes`, `filters` and `family` of the sent messages, by descending bytes."""
    sent = _sum_by(sums["sent"], "type", {"messages": "int64", "bytes": "int64", "filters": "float64"})
    families = message_families()
    sent["family"] = [families.get(name, "other") for name in sent["type"]]
    return sent.sort_values(["bytes", "type"], ascending=[False, True], ignore_index=True)


def control_messages(sent: pd.DataFrame) -> int:
    """Count the messages of `by_type` that carry no event, once per hop.

    Per delivery, this is the normalized routing load of Das, Perkins and Royer, "Performance comparison of two
    on-demand routing protocols for ad hoc networks", INFOCOM 2000.
    """
    return int(sent.loc[(sent["family"] != "events") & ~sent["type"].isin(_DATA_TYPES), "messages"].sum())


def normalized(sent: pd.DataFrame, misrouted: int) -> pd.Series:
    """Return the normalized cost of each row of `by_type`. Of all event messages, only the `misrouted` ones count.

    The cost is NaN for a type without a weight, and if the records lack a required number of filters.
    """
    types = set(sent["type"])
    carriers = [name for name in ("TAGGED_EVENT", "EVENT") if name in types]
    if misrouted and not carriers:  # all events were replayed, or too large for a datagram
        carriers = [next((name for name in ("LATE", "CHANNEL_EVENT_FRAGMENT") if name in types), "CHANNEL_FRAGMENT")]

    def row_cost(name: str, messages: int, filters: float) -> float:
        if name in carriers:
            return misrouted if name == carriers[0] else 0
        weight = WEIGHTS.get(name, Weight(math.nan))
        return weight.per_message * messages + (weight.per_filter * filters if weight.per_filter else 0)

    return pd.Series([row_cost(*row) for row in iter_rows(sent, "type", "messages", "filters")], sent.index, float)


def cost(sent: pd.DataFrame, treeless: bool) -> float:
    """Return the sum of the column `cost`, from `normalized`. NaN without a tree, or without weighted messages."""
    weighted = sent[sent["type"].isin(WEIGHTS) | sent["cost"].notna()]
    return float(weighted["cost"].sum(skipna=False)) if len(weighted) and not treeless else math.nan


def totals(sums: Mapping[str, pd.DataFrame]) -> dict[str, float]:
    """Return the totals of the `radio_traffic` fields, and `datagrams_sent`, `_received` and `_dropped`.

    `airtime` (s) is NaN on real radios, which do not record it.
    """

    def total(name: str, column: str) -> float:
        return sums[name][column].sum().item() if len(sums[name]) else 0

    result = {field: total("radio_traffic", field) for field in record_kinds()["radio_traffic"].fields}
    result |= {column: total("datagrams", column) for column in ("datagrams_sent", "datagrams_received")}
    result["datagrams_dropped"] = total("dropped", "datagrams")
    if sums["radio_traffic"].empty:
        result["airtime"] = math.nan
    return result


def drops(sums: Mapping[str, pd.DataFrame]) -> pd.DataFrame:
    """Return the number of `datagrams` that nodes dropped for each `reason`, in descending order."""
    dropped = _sum_by(sums["dropped"], "reason", {"datagrams": "int64"})
    return dropped.sort_values(["datagrams", "reason"], ascending=[False, True], ignore_index=True)


def counter_facts(counted: pd.DataFrame) -> Counters:
    """Return the totals of a strategy's counters, from partial sums with the columns `name` and `amount`."""
    return Counters(counted.groupby("name")["amount"].sum().to_dict() if len(counted) else {})


def protocol_facts(counts: Mapping[str, int], sent: pd.DataFrame) -> Protocol:
    """Count normal protocol events. `counts` has the records by kind, and `sent` is from `by_type`."""
    return Protocol(
        links_abandoned=counts.get("link_abandoned", 0),
        tables_repaired=counts.get("table_resynced", 0),
        ordering_abandoned=counts.get("ordering_abandoned", 0),
        fragments=int(
            sent.loc[
                sent["type"].isin(["CHANNEL_FRAGMENT", "CHANNEL_EVENT_FRAGMENT", "BROADCAST_FRAGMENT"]), "messages"
            ].sum()
        ),
    )


def _sum_by(parts: pd.DataFrame, key: str, types: dict[str, str]) -> pd.DataFrame:
    if parts.empty:
        return pd.DataFrame(columns=[key, *types]).astype(types)
    return parts.groupby(key, as_index=False)[list(types)].sum(min_count=1).astype(types)
