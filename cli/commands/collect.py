"""`roamcast collect`: merge the logs of field nodes into a run directory."""

from __future__ import annotations

import argparse
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import hint

if TYPE_CHECKING:
    from roamcast.emulation.field.collect import CollectResult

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
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast.cli.errors import UserError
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
        result = collect(args.source, args.out, config, args.walk)
    except (CollectError, RunDirError, SettingsError) as error:
        raise UserError(str(error)) from None
    except DiskFull as error:
        raise UserError(f"{args.out}: the disk is full ({error}); free some space and start again") from None
    except OSError as error:  # such as a partly unreadable SD card
        raise UserError(
            f"{error.filename or args.out}: {error.strerror}; copy the records again, and retry with another --out"
        ) from None
    _print_summary(result)
    return 0


def _print_summary(result: CollectResult) -> None:
    print(
        f"{result.path}: {len(result.nodes)} node{'' if len(result.nodes) == 1 else 's'} "
        f"({', '.join(map(str, result.nodes))}), {result.duration:.1f} s; {result.period}"
    )
    for (node, epoch), clock in sorted(result.clocks.items()):
        print(f"  node {node}, epoch {epoch}: its clock {_METHODS[clock.method].format(error=1000 * clock.error)}")
    for warning in [*result.early_ends, *result.notes]:
        print(f"  {warning}")
    hint(f"roamcast analyse {result.path}")


_METHODS = {
    "reference": "is the reference",
    "machine": "is the reference machine's",
    "datagrams": "is aligned by datagrams, {error:.1f} ms off at most",
    "one way": "is aligned by one-way traffic, and is off by the shortest delay plus drift",
    "wall clock": "is aligned by its wall clock, because it exchanged no datagram with the others",
}
