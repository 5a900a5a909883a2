"""`roamcast key`: make the group key that keeps strangers out of a network."""

from __future__ import annotations

import argparse
from pathlib import Path

from cli.errors import UserError

HELP = "make a group key, which keeps strangers out of the network"


class Arguments(argparse.Namespace):
    verb: str
    file: Path


def add_arguments(parser: argparse.ArgumentParser) -> None:
    verbs = parser.add_subparsers(dest="verb", required=True, metavar="VERB")
    about = "write a random key to a file that only you can read; a key file that exists gets one more key"
    verbs.add_parser("new", help=about, description=about).add_argument(
        "file", type=Path, metavar="FILE", help="the key file; `keys` in node.toml names it"
    )


def run(args: Arguments) -> int:
    from node.shell import keyfile

    try:
        number, keys = keyfile.add(args.file)
    except keyfile.KeyFileError as error:
        raise UserError(str(error)) from None
    if number == keys.sending:
        print(f"{args.file}: wrote key {number}; copy the file to every node, and name it as `keys` in node.toml")
    else:
        print(
            f"{args.file}: added key {number}; nodes still send with key {keys.sending}. Change over in three steps, "
            "and after each, copy the file to every node and reload it (SIGHUP, or `systemctl reload roamcast`):\n"
            f"  1. the file as it is now\n  2. with `send = {number}`\n  3. without the line of key {keys.sending}"
        )
    return 0
