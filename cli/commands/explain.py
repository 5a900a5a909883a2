"""`roamcast explain`: print the trace of an event or the diagram of a repair or handoff, or list some of these."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from typing import TYPE_CHECKING

from roamcast.cli.console import hint, info, print_lines

if TYPE_CHECKING:
    from roamcast.analysis.io.catalog import RunSummary
    from roamcast.analysis.sequences.replacements import History

HELP = "show each transmission of an event, or the messages of a repair or a handoff"
MAX_LOSSES = 20
MAX_SLOW = 5
MAX_REPLACEMENTS = 5  # The overview lists this many repairs, and as many handoffs.


class Arguments(argparse.Namespace):
    run: str
    subject: str | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("run", metavar="RUN", help="a run directory")
    parser.add_argument(
        "subject",
        nargs="?",
        metavar="ID",
        help="an event such as 2.1.46 (publisher.epoch.number), repair-3 or handoff-3; `repairs` and `handoffs` list "
        "all of these; by default, some of each are listed",
    )


def run(args: Arguments) -> int:
    from roamcast import analysis
    from roamcast.analysis.errors import file_errors
    from roamcast.analysis.report import trace_text
    from roamcast.analysis.sequences.replacements import KINDS
    from roamcast.analysis.tracing import lookup

    runs = analysis.analyse(args.run, reports=False, notify=info).runs
    tables = lookup.tables_of(runs)
    with file_errors(tables.root):
        if args.subject is None:
            _print_overview(runs, args.run)
        elif args.subject.removesuffix("s") in KINDS:
            kind = args.subject.removesuffix("s")
            if first := _print_replacements(_history(runs), kind):
                hint(f"Add an id for its sequence diagram: roamcast explain {args.run} {first}")
            else:
                print(f"No {kind} happened in the measured window.")
        elif args.subject.startswith(KINDS):
            _print_diagram(_history(runs), args.subject)
        else:
            trace = lookup.find_trace(runs, args.subject)
            print_lines(trace_text.format_trace(trace, lookup.outcomes_of(tables, args.subject), _names(runs)))
    return 0


def _names(runs: Sequence[RunSummary]) -> dict[int, str]:
    return dict(enumerate(runs[0].keys.get("hosts.names", ())))


def _history(runs: Sequence[RunSummary]) -> History:
    from roamcast.analysis.io.run import read
    from roamcast.analysis.sequences.replacements import History
    from roamcast.analysis.tracing.lookup import tables_of

    tables = tables_of(runs)
    start, end = (tables.marker() or {})["summary"]["window"]  # A killed run's scenario does not have it.
    return History(read(runs[0].path or ""), tables, (start, end))


def _print_overview(runs: Sequence[RunSummary], path: str) -> None:
    from roamcast.analysis.report import trace_text
    from roamcast.analysis.sequences.replacements import KINDS
    from roamcast.analysis.tracing import sample

    history = _history(runs)
    lost, lost_count = sample.sample_losses(history.tables, MAX_LOSSES)
    slow = sample.slowest_deliveries(history.tables, MAX_SLOW)
    print_lines(trace_text.format_candidates(lost, lost_count, slow, _names(runs)))
    listed = {kind: first for kind in KINDS if (first := _print_replacements(history, kind, MAX_REPLACEMENTS))}
    if lost or slow:
        hint(f"Add an event's id for its transmissions: roamcast explain {path} {[*lost, *slow][0]['event']}")
    for kind, first in listed.items():
        hint(f"Add a {kind}'s id for its sequence diagram, or `{kind}s` for all: roamcast explain {path} {first}")


def _print_replacements(history: History, kind: str, limit: int | None = None) -> str | None:
    """List the repairs or handoffs, or the `limit` that affected most deliveries. Return the first id, if any."""
    from roamcast.analysis.report import sequence_text
    from roamcast.analysis.sequences.affected import affected_pairs
    from roamcast.analysis.sequences.replacements import find_replacements

    if not (found := find_replacements(history, kind)):
        return None
    rows = list(zip(found, affected_pairs(history, found), strict=True))
    part = ""
    if limit is not None and len(rows) > limit:
        rows = sorted(rows, key=lambda row: -len(row[1]))[:limit]
        part = f", of which the {limit} with the most deliveries delayed or lost"
    print_lines([f"{kind.capitalize()}s ({len(found):,}{part}):", *sequence_text.format_list(rows, history.run.hosts)])
    return rows[0][0].id


def _print_diagram(history: History, subject: str) -> None:
    from roamcast.analysis.report import sequence_text
    from roamcast.analysis.sequences.diagram import build_diagrams
    from roamcast.analysis.sequences.replacements import find_replacement

    [diagram] = build_diagrams(history, [find_replacement(history, subject)])
    print_lines(sequence_text.format_diagram(diagram, history.run.hosts))
