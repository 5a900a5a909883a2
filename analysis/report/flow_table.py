"""The cells of the table of results per flow, which the summary and the report share."""

from collections.abc import Mapping, Sequence
from typing import Any

from roamcast.analysis.comparison.confidence import estimate
from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.report.text import format_estimate

MAX_FLOWS = 200  # Of more flows, the table has those with the lowest delivery ratio.
_HEADINGS = {
    "expected": "expected",
    "delivered": "delivered",
    "ratio": "ratio",
    "ratio_all": "ratio, all",
    "goodput": "goodput",
    "latency_mean": "mean delay",
    "jitter": "jitter",
    "hops_mean": "hops",
}


def cells(flows: Sequence[Mapping[str, Any]], names: Mapping[int, str]) -> list[list[str]]:
    """Return a header and a row for each row of `flows.by_flow`, or nothing for a single flow.

    `names` has the hosts' names by id. An unknown value is NaN or None.
    """
    if len(flows) < 2:
        return []
    heading = "from, to"
    if len(flows) > MAX_FLOWS:
        heading = f"worst {MAX_FLOWS} of {len(flows):,}"
        flows = sorted(flows, key=lambda flow: flow["ratio"] if flow["expected"] else 1)[:MAX_FLOWS]
    has_down_hosts = any(flow.get("ratio_all", flow["ratio"]) != flow["ratio"] for flow in flows)
    keys = [key for key in _HEADINGS if key != "ratio_all" or has_down_hosts]
    rows = [[_label(flow, names), *(_cell(flow.get(key), key) for key in keys)] for flow in flows]
    return [[heading, *(_HEADINGS[key] for key in keys)], *rows]


def _label(flow: Mapping[str, Any], names: Mapping[int, str]) -> str:
    ends = " to ".join(str(names.get(flow[end], flow[end])) for end in ("source", "node"))
    return f"{ends}, {flow['kind']}" if flow["kind"] else ends


def _cell(value: float | None, key: str) -> str:
    return format_estimate(estimate([] if value is None else [value]), BY_KEY[key].form)
