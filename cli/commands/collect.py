"""`roamcast collect`: merge the logs of field nodes into a run directory."""

from __future__ import annotations

import argparse
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import hint
from roamcast.cli.errors import INVALID, UserError

if TYPE_CHECKING:
    from roamcast.emulation.field.collect import CollectResult

HELP = "merge the records of field nodes into a run directory"


class Arguments(argparse.Namespace):
    source: list[Path]
    out: Path
    config: Path | None
    walk: int | None
    scenario: Path | None
    gpx: list[Path]
    start: float | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "source",
        type=Path,
        nargs="+",
        help="nodes' record files, or folders that hold them; rotated segments (NAME.1, ...) are read too",
    )
    parser.add_argument("--out", type=Path, required=True, metavar="DIR", help="run directory to create")
    parser.add_argument(
        "--config",
        type=Path,
        metavar="FILE",
        help="node.toml of one of the nodes; its [node] goes into the report (default: a node's defaults)",
    )
    parser.add_argument(
        "--walk",
        type=int,
        metavar="NUMBER",
        help="walk to use if the records hold several; walks are numbered by start time and listed at the end "
        "(default: the walk with the most nodes, or the longest of those)",
    )
    parser.add_argument(
        "--scenario",
        type=Path,
        metavar="FILE",
        help="scenario that the nodes ran, for its warm-up, grace and deadline, and the map of a desk replay",
    )
    add_gpx(parser)
    parser.add_argument(
        "--start",
        type=unix_time,
        metavar="TIME",
        help="true time at which the first node started, such as 2026-05-01T10:00:00Z, if the nodes' clocks were "
        "wrong; local time without a zone",
    )
    add_verbosity(parser)
    parser.epilog = "exit codes: 0 done; 2 the records or tracks cannot be used; 3 a desk replay is not valid"


def unix_time(text: str) -> float:
    """Parse the value of --start."""
    try:
        return datetime.fromisoformat(text).timestamp()
    except ValueError:
        raise argparse.ArgumentTypeError(f"found {text!r}; give a time such as 2026-05-01T10:00:00Z") from None


def add_gpx(parser: argparse.ArgumentParser) -> None:
    """Add --gpx."""
    parser.add_argument(
        "--gpx",
        type=Path,
        nargs="+",
        action="extend",
        default=[],
        metavar="PATH",
        help="GPX tracks for the map, or folders of them; each name ends in its node's id, as in 3.gpx or roam-3.gpx",
    )


def run(args: Arguments) -> int:
    from roamcast.cli import scenarios
    from roamcast.emulation.field.collect import CollectError, collect
    from roamcast.emulation.records import DiskFull
    from roamcast.emulation.rundir import RunDirError
    from roamcast.node.host.settings import SettingsError, read
    from roamcast.node.schema.secret import PLACEHOLDER

    try:
        file = None if args.config is None else read(args.config)
        config = None if file is None else file.config
        if file is not None and "keys" in file.keys:  # the report must say that the nodes had a group key
            config = replace(file.config, secret=PLACEHOLDER)
        scenario = None if args.scenario is None else scenarios.load(args.scenario)
        result = collect(args.source, args.out, config, args.walk, scenario=scenario, tracks=args.gpx, start=args.start)
    except (CollectError, RunDirError, SettingsError) as error:
        raise UserError(str(error)) from None
    except DiskFull as error:
        raise UserError(f"{args.out}: the disk is full ({error}); free some space and start again") from None
    except OSError as error:  # such as a partly unreadable SD card
        raise UserError(
            f"{error.filename or args.out}: {error.strerror}; copy the records again, and retry with another --out"
        ) from None
    print_summary(result)
    hint(f"roamcast analyse {result.path}")
    return INVALID if result.invalid_because else 0


def print_summary(result: CollectResult) -> None:
    """Print the nodes and clocks of a collected run, and its warnings."""
    print(
        f"{result.path}: {len(result.nodes)} node{'' if len(result.nodes) == 1 else 's'} "
        f"({', '.join(map(str, result.nodes))}), {result.duration:.1f} s; {result.period}"
    )
    for (node, epoch), clock in sorted(result.clocks.items()):
        print(f"  node {node}, epoch {epoch}: its clock {_METHODS[clock.method].format(error=1000 * clock.error)}")
    for warning in [*result.early_ends, *result.notes]:
        print(f"  {warning}")
    if result.located:
        print(f"  on the map: {', '.join(map(str, result.located))}")
    if desk := result.desk_run:
        print(f"  desk replay: the nodes kept in step to {1000 * desk.skew:,.1f} ± {1000 * desk.uncertainty:.1f} ms")
    elif result.replayable:
        print(f"  to replay it in the simulator: roamcast run {result.path / 'scenario.toml'}")
    for reason in result.invalid_because:
        print(f"  NOT VALID: {reason}")


_METHODS = {
    "reference": "is the reference",
    "machine": "is the reference machine's",
    "datagrams": "is aligned by datagrams, {error:.1f} ms off at most",
    "one way": "is aligned by one-way traffic, and is off by the shortest delay plus drift",
    "wall clock": "is aligned by its wall clock, because it exchanged no datagram with the others",
}
