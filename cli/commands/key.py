"""`roamcast key`: create group keys and signing keys."""

import argparse
from pathlib import Path

from roamcast.cli.errors import UserError

HELP = "create a group key for the network, or a signing key for a node"


class Arguments(argparse.Namespace):
    verb: str
    file: Path
    id: int
    roster: Path


def add_arguments(parser: argparse.ArgumentParser) -> None:
    verbs = parser.add_subparsers(dest="verb", required=True, metavar="VERB")
    description = "write a random key to a file that only you can read; a key file that exists gets one more key"
    verbs.add_parser("new", help=description, description=description).add_argument(
        "file", type=Path, metavar="FILE", help="the key file; `keys` in node.toml names it"
    )
    description = "write a node's signing key to a file that only you can read, and add its public key to a roster"
    sign = verbs.add_parser("sign", help=description, description=description)
    sign.add_argument("file", type=Path, metavar="FILE", help="the signing key; a file that exists keeps its key")
    sign.add_argument("--id", type=int, required=True, help="id of the node or device that signs with it")
    sign.add_argument("--roster", type=Path, required=True, metavar="FILE", help="the public keys of all nodes")


def run(args: Arguments) -> int:

    (_create_group_key if args.verb == "new" else _create_signing_key)(args)
    return 0


def _create_signing_key(args: Arguments) -> None:
    from roamcast.node.host.keys import roster
    from roamcast.node.host.settings import value_error

    if (problem := value_error({"id": args.id})) is not None:
        raise UserError(f"--id {problem[1]}: expected {problem[2]}")
    new, count = roster.enroll(args.id, args.file, args.roster)
    print(f"{args.file}: {'wrote' if new else 'kept'} the signing key of node {args.id}; {args.roster} lists it")
    if count == 1:
        print(
            f"Give the key to node {args.id} alone, and the roster to every node. In node.toml, name them as "
            "`signing_key` and `roster`, and set `signatures = true` in [node]"
        )
    else:
        print(
            f"Node {args.id} now has two keys. Rotate keys in three steps, and after each, reload the nodes (SIGHUP):\n"
            f"  1. give every node the roster\n  2. replace the key file of node {args.id}\n"
            "  3. give every node the roster without the line of the old key"
        )


def _create_group_key(args: Arguments) -> None:
    from roamcast.node.host.keys import keyfile

    number, keys = keyfile.add(args.file)
    if number == keys.sending:
        print(f"{args.file}: wrote key {number}; copy the file to every node, and name it as `keys` in node.toml")
    else:
        print(
            f"{args.file}: added key {number}; nodes still send with key {keys.sending}. Rotate keys in three steps, "
            "and after each, copy the file to every node and reload it (SIGHUP, or `systemctl reload roamcast`):\n"
            f"  1. the file as it is now\n  2. with `send = {number}`\n  3. without the line of key {keys.sending}"
        )
