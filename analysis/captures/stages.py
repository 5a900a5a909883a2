"""The stages from the frames of a capture set to its tables. A shuffle comes before each (spark/capture_jobs.py).

1. `reduction.reduce_frames` gets all copies of some datagrams.
2. `reduce_nodes` gets all that some nodes sent, received and recorded.
3. `reduce_events` gets all sightings of some events.
4. `finish` gets what is left, which is small.

Each takes and returns Arrow tables by name.
"""

import pyarrow as pa

from roamcast.analysis.captures import disagreements, events, links, totals
from roamcast.analysis.captures.columns import Tables, aggregate, with_columns
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.captures.summary import CaptureSummary, in_run_time

# For each input of a stage, the column that decides a row's group. Other tables go to the first.
BY_NODE = {
    **dict.fromkeys(("profile", "transmissions", "acks", "copies", "unicasts"), "sender"),
    **dict.fromkeys(("recorded", "delivered"), "node"),
    "receptions": "host",
    "rates": "capture",
    "malformed": "first_offset",
}
BY_EVENT = {"sightings": "event"}


def reduce_nodes(parts: Tables) -> Tables:
    """Reduce the results of `reduce_frames`, and those of `disagreements.read_records` if there are any."""
    transmissions = parts["transmissions"]
    transmissions = with_columns(transmissions, row=pa.arange(0, len(transmissions)))
    receptions = events.received(parts["receptions"], parts["profile"])
    results = {
        "sightings": events.sightings(transmissions, parts["acks"], receptions),
        "links": _link_statistics(parts["copies"]),
        "airtime": totals.partial_airtime(transmissions),
        "profile": totals.profile(parts["profile"]),
        "unicasts": totals.unicasts(parts["unicasts"]),
        "rates": totals.rates(parts["rates"]),
        "malformed": totals.malformed(parts["malformed"]),
    }
    if "recorded" in parts:
        records = parts["recorded"], parts["delivered"]
        results["disagreements"] = disagreements.compare(*records, transmissions, receptions)
    return results


def _link_statistics(copies: pa.Table) -> pa.Table:
    copies = copies.combine_chunks()
    numbered = with_columns(copies, row=pa.arange(0, len(copies)))
    rows = []
    for indices in aggregate(numbered, ["sender"], rows=("row", "list"))["rows"]:
        rows += links.link_statistics(copies.take(indices.values))
    return pa.Table.from_pylist(rows, links.SCHEMA)


def reduce_events(parts: Tables, max_events: int | None) -> Tables:
    """Replace `sightings` by the earliest rows of `events`."""
    results = dict(parts)
    if "sightings" in results:
        results["events"] = events.event_table(results.pop("sightings"))[:max_events]
    return results


def finish(captures: CaptureSet, parts: Tables) -> CaptureSummary:
    """Combine all results of `reduce_events`."""
    tables = {
        "profile": parts["profile"],
        "links": totals.link_table(parts["links"], parts["unicasts"], parts["profile"]),
        "airtime": totals.airtime(parts["airtime"]),
        "events": parts["events"],
        "rates": totals.rates(parts["rates"]),
        "malformed": totals.malformed(parts["malformed"]),
    }
    if "disagreements" in parts:
        tables["disagreements"] = disagreements.relevant(parts["disagreements"], captures)
    return CaptureSummary(captures, {name: in_run_time(table, captures) for name, table in tables.items()})
