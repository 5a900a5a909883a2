"""`roamcast capture`: record, print and analyse packet captures. Each action is a module."""

import argparse
from typing import TYPE_CHECKING, cast

from roamcast.cli.commands.capture import dissect, frames, ingest, record

if TYPE_CHECKING:
    from roamcast.cli.main import Command

HELP = "record, print or analyse packet captures"
ACTIONS = cast("dict[str, Command]", {"record": record, "dissect": dissect, "frames": frames, "ingest": ingest})


class Arguments(record.Arguments, dissect.Arguments, frames.Arguments, ingest.Arguments):
    action: str


def add_arguments(parser: argparse.ArgumentParser) -> None:
    subparsers = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    for name, action in ACTIONS.items():
        action.add_arguments(subparsers.add_parser(name, help=action.HELP, description=action.HELP))


def run(args: Arguments) -> int:
    return ACTIONS[args.action].run(args)
