"""`roamcast example`: list the shipped scenarios and studies, or copy one to edit."""

from __future__ import annotations

import argparse
import shlex
import textwrap
from pathlib import Path

from roamcast.cli.errors import UserError

HELP = "list the shipped scenarios and studies, or copy one to edit"
MAX_DESCRIPTION_LENGTH = 100  # characters


class Arguments(argparse.Namespace):
    name: str | None
    out: Path


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "name", nargs="?", metavar="NAME", help="example to copy with the files that it needs (default: list all)"
    )
    parser.add_argument("--out", type=Path, default=Path(), metavar="DIR", help="folder (default: the current one)")


def run(args: Arguments) -> int:
    from roamcast.topologies import examples

    if args.name is None:
        for title, files in (
            ("Scenarios, for `run`", examples.scenarios()),
            ("Studies, for `sweep`", examples.studies()),
        ):
            print(f"{title}:")
            for name, path in files.items():
                print(f"  {name:<16} {textwrap.shorten(examples.describe(path), MAX_DESCRIPTION_LENGTH)}")
        print("To copy one and edit it: roamcast example NAME")
        return 0
    try:
        copies = examples.copy(args.name, args.out)
    except OSError as error:
        raise UserError(f"{error.filename or args.out}: {error.strerror}; give a writable folder with --out") from None
    command = "sweep" if args.name in examples.studies() else "run"
    print(f"Wrote {', '.join(map(str, copies))}")
    print(f"After editing: roamcast {command} {shlex.quote(str(copies[0]))}")
    return 0
