"""`roamcast collect`: from the records of field nodes to a run directory that `roamcast analyse` reads."""

from __future__ import annotations

import argparse
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import hint, warn

if TYPE_CHECKING:
    from roamcast.emulation.field.collect import Collected

HELP = "merge the records of field nodes into a run directory"


class Arguments(argparse.Namespace):
    source: list[Path]
    out: Path
    config: Path | None
    walk: int | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "source",
        type=Path,
        nargs="+",
        help="nodes' record files, or folders that hold them; rotated pieces (NAME.1, ...) next to them are read too",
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
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast.cli.errors import UserError
    from roamcast.emulation.field.collect import CollectError, collect
    from roamcast.emulation.records import DiskFull
    from roamcast.emulation.rundir import RunDirError
    from roamcast.node.schema.secret import STAND_IN
    from roamcast.node.settings import SettingsError, read

    try:
        file = None if args.config is None else read(args.config)
        if file is not None and file.scenario:
            warn(f"{args.config}: this is a scenario; only its table [node] and its radio's rates count, not [run]")
        config = None if file is None else file.config
        if file is not None and "keys" in file.keys:  # the report must say that the nodes had a group key
            config = replace(file.config, secret=STAND_IN)
        found = collect(args.source, args.out, config, args.walk)
    except (CollectError, RunDirError, SettingsError) as error:
        raise UserError(str(error)) from None
    except DiskFull as error:
        raise UserError(f"{args.out}: the disk is full ({error}); free some space and start again") from None
    except OSError as error:  # a card that can be read in part, say
        raise UserError(
            f"{error.filename or args.out}: {error.strerror}; copy the records again, and retry with another --out"
        ) from None
    _tell(found)
    return 0


def _tell(found: Collected) -> None:
    print(
        f"{found.path}: {len(found.nodes)} node{'' if len(found.nodes) == 1 else 's'} "
        f"({', '.join(map(str, found.nodes))}), {found.duration:.1f} s; {found.when}"
    )
    for (node, epoch), clock in sorted(found.clocks.items()):
        print(f"  node {node}, life {epoch}: its clock {_HOW[clock.by].format(wrong=1000 * clock.wrong)}")
    for sentence in [*found.early, *found.notes]:
        print(f"  {sentence}")
    hint(f"roamcast analyse {found.path}")


_HOW = {
    "reference": "is the reference",
    "machine": "is the same as the reference: they ran on one machine",
    "datagrams": "is aligned by datagrams, {wrong:.1f} ms off at most",
    "one way": "is aligned by datagrams that came one way only: it is off by their shortest delay and by its drift",
    "wall clock": "is aligned by its wall clock, and only as accurate as that clock: it exchanged no datagram with "
    "the others",
}
