"""`roamcast explain`: print the trace of one event, or list the events that deserve one."""

from __future__ import annotations

import argparse

from roamcast.cli.console import hint, info, print_lines

HELP = "show each transmission of an event, and its outcome at each receiver"
MAX_LOSSES = 20
MAX_SLOW = 5


class Arguments(argparse.Namespace):
    run: str
    event: str | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("run", metavar="RUN", help="a run directory")
    parser.add_argument(
        "event",
        nargs="?",
        metavar="EVENT",
        help="an id such as 2.1.46 (publisher.epoch.number); without it, losses and the slowest deliveries are listed",
    )


def run(args: Arguments) -> int:
    from roamcast import analysis
    from roamcast.analysis.errors import file_errors
    from roamcast.analysis.tracing import lookup, sample, text

    runs = analysis.analyse(args.run, reports=False, notify=info).runs
    tables = lookup.tables_of(runs)
    names = dict(enumerate(runs[0].keys.get("hosts.names", ())))
    with file_errors(tables.root):
        if args.event is not None:
            trace = lookup.find_trace(runs, args.event)
            print_lines(text.format_trace(trace, lookup.outcomes_of(tables, args.event), names))
            return 0
        lost, lost_count = sample.sample_losses(tables, MAX_LOSSES)
        slow = sample.slowest_deliveries(tables, MAX_SLOW)
    print_lines(text.format_candidates(lost, lost_count, slow, names))
    if lost or slow:
        hint(f"Add an event's id for its transmissions: roamcast explain {args.run} {[*lost, *slow][0]['event']}")
    return 0
