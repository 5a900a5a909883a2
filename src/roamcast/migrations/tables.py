"""The format of warehouses and studies, and the commit markers of its earlier versions.

Stored tables are never rewritten. Each run keeps the version of its analysis in its marker, also when it is copied into
a later warehouse, and is brought up to date as it is read. See also `metrics.py`, `table_rows.py` and `studies.py`.
"""

import re
from collections.abc import Mapping
from typing import Any

from roamcast.migrations import metrics
from roamcast.migrations.formats import Format
from roamcast.migrations.renames import RENAMES

# Raise the version when a table or a counting rule changes. Runs that have their records are then analysed again.
TABLES = Format("tables and studies", 25)
# Every table that a released version wrote, by the first such version. Version 0 had only a study's table of runs.
RELEASED_TABLES = {
    10: (
        *("outcomes", "uptime", "radio_links", "contacts", "tree_links", "outages"),
        *("moves", "misordered", "signals", "messages", "warnings"),
    ),
    16: ("energy",),
    21: ("repairs", "handoffs", "positions"),
    22: ("disruptions",),
    23: ("interruptions", "budget", "part_phases", "part_records"),
}
# What to query in place of each of those that is no longer written.
_SUCCESSORS = {
    "outages": "disruptions, with outage_seconds for seconds and broke for lost",
    "moves": "handoffs, or disruptions where kind = 'client'",
}
# The codes of warnings that no longer exist, each with the one that stands in for it.
_RETIRED_CODES = {"forged-messages": "recording-problem", "missing-unicasts": "recording-problem"}
# Until version 18, a marker named the temporary folder of a run that its sweep had discarded.
_SCRATCH_RUN = re.compile(r"/roamcast-run-[^/]+/run$")
type Marker = Mapping[str, Any]


def version_of(marker: Marker) -> int:
    """Return the version of the analysis that wrote a commit marker."""
    return int(marker.get("schema_version", TABLES.version))


def version_of_summary(summary: Mapping[str, Any]) -> int:
    """Return the version of the analysis that wrote a run's summary.json."""
    return int(summary.get("rules", 0))


def is_earlier(marker: Marker) -> bool:
    """Return whether a run's tables need a migration."""
    return version_of(marker) < TABLES.version


def table_names(version: int = TABLES.version) -> list[str]:
    """Return the tables that the released versions up to this one wrote, including those that no longer exist."""
    return [name for first, names in RELEASED_TABLES.items() if first <= version for name in names]


def successor_advice(table: str) -> str | None:
    """Return what to query in place of a removed table or a renamed kind of record, or None for any other name."""
    successors = dict(_SUCCESSORS)
    for renames in RENAMES.values():
        successors.update(renames.kinds)
    if successor := successors.get(table.lower()):
        return f"its successor is {successor}"
    return None


def implied_slices(marker: Marker, table: str) -> list[tuple[str, int, int, int]]:
    """Return the slices of a table that a merged run does not list. An empty one keeps a retired table's columns."""
    if not is_earlier(marker) or table not in table_names(version_of(marker)):
        return []
    return [(f"merged-{marker['merged']['generation']}-0.parquet", 0, 0, 0)]


def upgrade_marker(marker: Marker) -> Marker:
    """Return a commit marker with today's entries and names. Its version stays that of its analysis."""
    if not is_earlier(marker):
        return marker
    summary = marker["summary"]
    hosts = marker["scenario"].get("hosts", {})
    defaults = {
        "hosts": hosts.get("count") or len(hosts.get("names", ())) or None,
        "outcome": _outcome([row["message"] for row in summary["diagnostics"] if row["code"] == "incomplete-run"]),
    }
    diagnostics = [row | {"code": _RETIRED_CODES.get(row["code"], row["code"])} for row in summary["diagnostics"]]
    upgraded = {"numbers": metrics.rename(summary["numbers"]), "diagnostics": diagnostics}
    path = marker["path"]
    if path and _SCRATCH_RUN.search(path):
        path = None
    return {**defaults, **marker, "path": path, "summary": summary | upgraded}


def _outcome(warnings: list[str]) -> str:
    """Return how a run ended, given its warnings with the code `incomplete-run`."""
    if any("killed" in text for text in warnings):
        return "killed"
    if any("cleanly" in text for text in warnings):
        return "failed"
    return "interrupted" if warnings else "complete"
