"""The text output of `roamcast capture frames`."""

from collections.abc import Iterator, Sequence

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures.summary import CaptureSummary

MAX_ROWS = 20
MAX_ITEMS = 8  # of a list in a cell
_TABLES = {  # title and sort keys; "-" means descending
    "hearing": (
        "Who heard whom (receiver: a capture or a node; said: beacons of the receiver that name the sender)",
        ("indirect", "digits", "receiver", "sender"),
    ),
    "airtime": ("Airtime by message", ("-share", "type")),
    "channels": ("Retransmissions over channels", ("-again", "sender", "receiver")),
    "rates": ("Rates and retries of the capturing radios", ("-retries", "capture", "target", "rate")),
    "hidden": ("Hidden terminals: never heard each other, shared receivers (as far as the captures show)", ("a", "b")),
    "events": ("Events on the air", ("first", "event")),
    "malformed": ("Malformed", ("capture", "file", "-rows", "what")),
    "disagreements": ("Frames against records", ("node", "what")),
}
_UNITS = {
    "signal_median": "dBm",
    "signal_weak": "dBm",
    "bytes": "B",
    "first_attempt_airtime": "s",
    "airtime": "s",
    "first": "s",
    "last": "s",
    "rate": "bit/s",
}


def format_summary(summary: CaptureSummary, notes: Sequence[str]) -> Iterator[str]:
    """Yield the heading, the `notes`, and the first rows of each table."""
    run = summary.captures.run
    yield f"{run.path}: {run.name}" if run else ", ".join(str(capture.path) for capture in summary.captures.captures)
    yield "{:,} frames, {:,} of Roamcast, {:,} malformed".format(*summary.counts)
    yield from notes
    for name, (title, _) in _TABLES.items():
        if name not in summary.tables:
            if run:
                yield f"\n{title}: not compared; this needs records, and complete captures named as 3.pcap is"
        elif len(summary.tables[name]):
            yield f"\n{title}"
            yield from _format_table(sort_table(name, summary.tables[name]))
        elif name != "rates":  # "none" would suggest that there were no retries
            yield f"\n{title}: none"


def describe_rates(summary: CaptureSummary) -> Iterator[str]:
    """Yield a line about the assumed rates, if any frame lacks a recorded one."""
    rates = summary.captures.rates
    run = summary.captures.run
    is_known = run and run.world != "field"  # field nodes only assume the rates of their radios
    if count := sum(row["unrated"] for row in summary.profile):
        yield (
            f"{'' if is_known else 'note: '}{count:,} frames have no rate: airtime as at {rates.broadcast / 1e6:g} "
            f"Mbit/s to all and {rates.unicast / 1e6:g} Mbit/s to one host, "
            f"{'by the scenario' if is_known else 'a guess'}; retries count only if the frames show them"
        )


def sort_table(name: str, table: pa.Table) -> pa.Table:
    """Sort a table so that its most informative rows come first."""
    columns = table.column_names
    if name == "hearing":  # measured links lead, and receiver 2 precedes receiver 10
        table = table.append_column("indirect", table["frames"].is_null())
        table = table.append_column("digits", pc.utf8_length(table["receiver"]))
    keys = [(key.lstrip("-"), "descending" if key[0] == "-" else "ascending") for key in _TABLES[name][1]]
    return table.sort_by(keys).select(columns)


def _format_table(table: pa.Table) -> Iterator[str]:
    columns = []
    for name, values in table[:MAX_ROWS].to_pydict().items():
        if any(value is not None for value in values):
            heading = f"{name} ({_UNITS[name]})" if name in _UNITS else name.replace("_", " ")
            cells = [heading, *(_format_cell(name, value) for value in values)]
            columns.append([cell.rjust(max(map(len, cells)) + 2) for cell in cells])
    yield from map("".join, zip(*columns, strict=True))
    if len(table) > MAX_ROWS:
        yield "  ... more rows: --out DIR writes all"


def _format_cell(column: str, value: object) -> str:
    if value is None:
        return "-"
    if isinstance(value, list):
        return ", ".join(map(str, value[:MAX_ITEMS])) + (" ..." if len(value) > MAX_ITEMS else "")
    if isinstance(value, float):
        return format(value, {"rate": ",.0f", "loss": ".1%", "share": ".1%"}.get(column, ".3f"))
    is_id = column in ("a", "b", "sender", "receiver", "node", "source")
    return f"{value:,}" if isinstance(value, int) and not is_id else str(value)
