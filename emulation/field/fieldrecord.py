"""What one record of a field node says twice. Where the two differ, its line is damaged, although each value can be."""

from __future__ import annotations

from typing import Any

from roamcast.node import schema
from roamcast.node.filters import FilterError, parse

LARGEST_DATAGRAM = schema.header().max_datagram  # bytes

Record = dict[str, Any]  # of JSON, checked against the schema


def contradicts_itself(record: Record) -> bool:
    """Whether a record says one thing twice, and differently: a filter, its traffic, or the ends of a link."""
    if record["kind"] == "traffic":
        return not all(_adds_up(record[way], record[f"datagrams_{way}"]) for way in ("sent", "received"))
    if record["kind"] in ("subscribed", "advertised"):
        return not _is_one_filter(record)
    return record["kind"] in schema.records() and not _has_own_links(record)


def _adds_up(rows: list[dict[str, Any]], datagrams: int) -> bool:
    messages, size = (sum(row[name] for row in rows) for name in ("messages", "bytes"))
    fits = all(0 < row["messages"] <= row["bytes"] for row in rows)
    return bool(fits and datagrams <= messages and size <= datagrams * LARGEST_DATAGRAM)


def _is_one_filter(record: Record) -> bool:
    try:
        said = parse(record["filter"])
    except FilterError:
        return False
    hashes = said.hash.hex(), said.hash[:8].hex()  # nodes before version 5 of the wire wrote only the first half
    return record["hash"] in hashes and (record["kind"] == "advertised" or said.as_record() == record["constraints"])


def _has_own_links(record: Record) -> bool:
    """Whether its links join its node and its neighbor, and these are two."""
    fields = schema.records()[record["kind"]].fields
    node, other = record["node"], next((record[name] for name in ("neighbor", "parent") if name in fields), None)
    links = [record["link"]] if "link" in fields else []
    if record["kind"] == "forwarded":
        links = [record["from"], *record["to"]]
    ends = (link.partition(".")[0].split("-") for link in links if link is not None)
    return other != node and all(str(node) in two and (other is None or str(other) in two) for two in ends)
