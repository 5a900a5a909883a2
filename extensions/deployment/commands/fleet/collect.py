"""`roamcast fleet collect`: merge the records of field nodes into a run directory, and analyse it."""

import argparse
from collections import Counter
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.commands import analyse
from roamcast.cli.console import hint, info
from roamcast.cli.errors import INVALID, UserError
from roamcast.util.phrases import counted

if TYPE_CHECKING:
    from roamcast.extensions.deployment.collect import CollectResult
    from roamcast.extensions.deployment.fleet.session import Session


class Arguments(argparse.Namespace):
    source: list[Path]
    out: Path | None
    walk: int | None
    gpx: list[Path]
    no_analysis: bool
    full: bool
    run: str | None
    config: Path | None
    scenario: Path | None
    start: float | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "An interrupted download resumes, and nothing is deleted on the devices."
    parser.add_argument(
        "source",
        type=Path,
        nargs="+",
        metavar="FLEET.toml|RECORDS",
        help="the fleet file; or copied record files, or folders of them, with their rotated segments (NAME.1, ...)",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="DIR",
        help="run directory to create, or for a fleet to update (default for a fleet: runs/FLEET-RUN)",
    )
    parser.add_argument(
        "--walk",
        type=int,
        metavar="NUMBER",
        help="walk to use if all nodes were off in between; walks are numbered by start time and listed at the end "
        "(default: the walk with most of a fleet's scenario; for copies, the longest with the most nodes)",
    )
    parser.add_argument(
        "--gpx",
        type=Path,
        nargs="+",
        action="extend",
        default=[],
        metavar="PATH",
        help="GPX tracks for the map, or folders of them; each name ends in its node's id, as in 3.gpx or roam-3.gpx",
    )
    parser.add_argument("--no-analysis", action="store_true", help="only create the run directory")
    analyse.add_full(parser)
    parser.add_argument(
        "--run", metavar="ID", help="for a fleet: the run, as `fleet start` printed it (default: the latest)"
    )
    parser.add_argument(
        "--config",
        type=Path,
        metavar="FILE",
        help="for copies: node.toml of one of the nodes; its [node] goes into the report (default: a node's defaults)",
    )
    parser.add_argument(
        "--scenario",
        type=Path,
        metavar="FILE",
        help="for copies: the nodes' scenario, for its warm-up, grace and deadline, and the map of a desk replay",
    )
    parser.add_argument(
        "--start",
        type=_unix_time,
        metavar="TIME",
        help="true time at which the first node started, such as 2026-05-01T10:00:00Z, if the nodes' "
        "clocks were wrong; local time without a zone",
    )


def _unix_time(text: str) -> float:
    """Parse the value of --start."""
    try:
        return datetime.fromisoformat(text).timestamp()
    except ValueError:
        raise argparse.ArgumentTypeError(f"found {text!r}; give a time such as 2026-05-01T10:00:00Z") from None


def fleet_file(args: Arguments) -> Path | None:
    """Return the fleet file, or None for copied records. Raises UserError for options that do not fit the source."""
    path, *others = args.source
    if path.suffix != ".toml" or path.is_dir():
        if args.run is not None:
            raise UserError("--run: found together with copied records; give a fleet file, or select with --walk")
        return None
    if others:
        raise UserError(f"{others[0]}: found together with the fleet file {path}; give only one of the two")
    for option in ("config", "scenario"):
        if getattr(args, option) is not None:
            raise UserError(f"--{option}: found together with a fleet file, but is for copied records; leave it out")
    return path


def from_devices(args: Arguments, session: Session) -> int:
    """Download a run from the devices of a fleet, and return the exit code."""
    from roamcast.emulation.records import DiskFull
    from roamcast.extensions.deployment.fleet import download

    info("collecting...")
    if not (runs := download.list_runs(session)):
        raise UserError(f"{session.fleet.path}: no reachable device has records; `roamcast fleet start` begins a run")
    if (chosen := args.run or runs[-1]) not in runs:
        raise UserError(f"--run {chosen}: no such run; choose from {', '.join(runs)}")
    others = ", ".join(other for other in runs if other != chosen)
    print(f"Run {chosen}" + (f" (--run selects another: {others})" if others else ""))
    out = args.out or Path("runs", f"{session.fleet.path.stem}-{chosen}")
    try:
        for device, outcome in download.download(session, chosen).items():
            print(f"{device}: {outcome}")
        result = download.merge(session, chosen, out, args.gpx, args.walk, args.start)
    except (DiskFull, OSError) as error:
        raise UserError(
            f"cannot store the records on this machine ({error}); fix that, and repeat the command"
        ) from None
    if total := sum(download.management_traffic(session.fleet, chosen).values(), Counter[str]()):
        print(
            f"Management traffic, not counted in the results: {total['status_bytes'] / 1e3:,.1f} kB of status, "
            f"{total['command_bytes'] / 1e3:,.1f} kB of commands"
        )
    return _report(args, result)


def from_copies(args: Arguments) -> int:
    """Merge records that the user has copied from the nodes, and return the exit code."""
    from roamcast.cli import scenarios
    from roamcast.emulation.records import DiskFull
    from roamcast.extensions.deployment.collect import collect
    from roamcast.node.host.settings import read
    from roamcast.node.schema.secret import PLACEHOLDER

    if args.out is None:
        raise UserError(f"{args.source[0]}: not a fleet file (.toml); for copied records, also give --out DIR")
    file = None if args.config is None else read(args.config)
    config = None if file is None else file.config
    if file is not None and "keys" in file.keys:  # the report must say that the nodes had a group key
        config = replace(file.config, secret=PLACEHOLDER)
    scenario = None if args.scenario is None else scenarios.load(args.scenario)
    try:
        result = collect(args.source, args.out, config, args.walk, scenario=scenario, tracks=args.gpx, start=args.start)
    except DiskFull as error:
        raise UserError(f"{args.out}: the disk is full ({error}); free some space and start again") from None
    except OSError as error:  # such as a partly unreadable SD card
        raise UserError(
            f"{error.filename or args.out}: {error.strerror}; copy the records again, and retry with another --out"
        ) from None
    return _report(args, result)


def _report(args: Arguments, result: CollectResult) -> int:
    _print_summary(result)
    if args.no_analysis:
        hint(f"roamcast analyse {result.path}")
        return INVALID if result.invalid_because else 0
    from roamcast import analysis

    return analyse.print_results(analysis.analyse([str(result.path)], notify=info), args.full)


def _print_summary(result: CollectResult) -> None:
    """Print the nodes and clocks of a collected run, and its warnings."""
    nodes = f"{counted(len(result.nodes), 'node')} ({', '.join(map(str, result.nodes))})"
    print(f"{result.path}: {nodes}, {result.duration:.1f} s; {result.period}")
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
