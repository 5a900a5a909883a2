"""Network overhead: messages, bytes and the papers' normalized cost by type, datagrams and airtime.

Types and their families are defined in node/schema/messages.toml. A message in a reliable channel counts under its own
type, once per transmission.
"""

import math
from collections.abc import Mapping

import pandas as pd

from roamcast.analysis.definitions.facts import Protocol
from roamcast.analysis.metrics.weights import WEIGHTS, Weight
from roamcast.analysis.metrics.window import DATAGRAM_FIELDS, WindowSums
from roamcast.analysis.network.intervals import iter_rows
from roamcast.node.schema import records as record_kinds
from roamcast.node.schema.description import all_families
from roamcast.node.schema.record_values import message_families, purpose_family, schema_type


def by_type(sums: WindowSums, misrouted: int) -> pd.DataFrame:
    """Return `type`, `messages`, `bytes`, `filters`, `family` and `cost` of the sent messages, by descending bytes.

    `cost` is from `normalized`, given the number of `misrouted` event messages.
    """
    sent = _rounded(sums.sent, "type", {"messages": "int64", "bytes": "int64", "filters": "float64"})
    families = message_families()
    if not all(schema_type(name) in families for name in sent["type"]):  # The schemas of all releases are slow to read.
        families = all_families() | families
    sent["family"] = [purpose_family(name) or families.get(schema_type(name), "other") for name in sent["type"]]
    sent["cost"] = normalized(sent, misrouted)
    return sent.sort_values(["bytes", "type"], ascending=[False, True], ignore_index=True)


def normalized(sent: pd.DataFrame, misrouted: int) -> pd.Series:
    """Return the normalized cost of each row of `by_type`. Of all event messages, only the `misrouted` ones count.

    The cost is NaN for a type without a weight, and if the records lack a required number of filters.
    """
    types = set(sent["type"])
    carriers = [name for name in ("TAGGED_EVENT", "EVENT") if name in types]
    if misrouted and not carriers:  # all events were too large for a datagram
        carriers = ["CHANNEL_EVENT_FRAGMENT" if "CHANNEL_EVENT_FRAGMENT" in types else "CHANNEL_FRAGMENT"]

    def row_cost(name: str, messages: int, filters: float) -> float:
        if name in carriers:
            return misrouted if name == carriers[0] else 0
        weight = WEIGHTS.get(name, Weight(math.nan))
        return weight.per_message * messages + (weight.per_filter * filters if weight.per_filter else 0)

    return pd.Series([row_cost(*row) for row in iter_rows(sent, "type", "messages", "filters")], sent.index, float)


def cost(sent: pd.DataFrame, mesh_routing: bool) -> float:
    """Return the sum of the column `cost`, from `normalized`. NaN without a tree, or without weighted messages."""
    weighted = sent[sent["type"].isin(WEIGHTS) | sent["cost"].notna()]
    return float(weighted["cost"].sum(skipna=False)) if len(weighted) and not mesh_routing else math.nan


def totals(sums: WindowSums) -> dict[str, float]:
    """Return the totals of the `radio_traffic` fields and the DATAGRAM_FIELDS, and `datagrams_dropped`.

    A total is NaN if no record has its field, such as `airtime` on real radios.
    """
    unknown = dict.fromkeys([*record_kinds()["radio_traffic"].fields, *DATAGRAM_FIELDS], math.nan)
    return unknown | sums.totals | {"datagrams_dropped": sum(row["datagrams"] for row in sums.dropped.values())}


def drops(sums: WindowSums) -> pd.DataFrame:
    """Return the number of `datagrams` that nodes dropped for each `reason`, in descending order."""
    dropped = _rounded(sums.dropped, "reason", {"datagrams": "int64"})
    return dropped.sort_values(["datagrams", "reason"], ascending=[False, True], ignore_index=True)


def protocol_facts(counts: Mapping[str, int], sent: pd.DataFrame) -> Protocol:
    """Count normal protocol events. `counts` has the records by kind, and `sent` is from `by_type`."""
    is_fragment = sent["type"].isin(["CHANNEL_FRAGMENT", "CHANNEL_EVENT_FRAGMENT", "BROADCAST_FRAGMENT"])
    return Protocol(
        links_abandoned=counts.get("link_abandoned", 0),
        tables_repaired=counts.get("table_resynced", 0),
        ordering_abandoned=counts.get("ordering_abandoned", 0),
        fragments=int(sent.loc[is_fragment, "messages"].sum()),
    )


def _rounded(sums: Mapping[str, Mapping[str, float]], key: str, types: dict[str, str]) -> pd.DataFrame:
    rows = [{key: name, **fields} for name, fields in sums.items()]
    return pd.DataFrame(rows, columns=[key, *types]).round().astype(types)
