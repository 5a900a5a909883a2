"""`roamcast example`: list the shipped scenarios, studies and protocols, or copy one to edit."""

import argparse
import shlex
from pathlib import Path

from roamcast.cli.errors import UserError

HELP = "list the shipped scenarios, studies and protocols, or copy one to edit"


class Arguments(argparse.Namespace):
    name: str | None
    out: Path


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "name", nargs="?", metavar="NAME", help="example to copy with the files that it needs (default: list all)"
    )
    parser.add_argument("--out", type=Path, default=Path(), metavar="DIR", help="folder (default: the current one)")


def run(args: Arguments) -> int:
    from roamcast.topologies.scenario import examples

    if args.name is None:
        for title, files in (
            ("Scenarios, for `run`", examples.scenarios()),
            ("Studies, for `sweep`", examples.studies()),
            ("Strategies, to edit as plug-ins", examples.strategies()),
            ("Repairs and handoffs, likewise", examples.mechanisms()),
        ):
            if files:
                print(f"{title}:")
            for name, path in files.items():
                print(f"  {name:<16} {examples.describe(path)}")
        print("To copy one and edit it: roamcast example NAME")
        return 0
    name = Path(args.name).stem  # the documentation often gives the path in a checkout
    try:
        copies = examples.copy(name, args.out)
    except OSError as error:
        raise UserError(f"{error.filename or args.out}: {error.strerror}; give a writable folder with --out") from None
    for path, written in copies.items():
        print(f"Wrote {path}" if written else f"Kept your edited {path}")
    file = shlex.quote(str(next(iter(copies))))
    if key := examples.key_of(name):
        print(f"After editing: ROAMCAST_ROUTING_PLUGINS={file} roamcast run SCENARIO --set node.{key}=my_{name}")
    else:
        print(f"After editing: roamcast {'sweep' if name in examples.studies() else 'run'} {file}")
    return 0
