"""`roamcast guest`: build the kernel behind `run --virtual-time`, or run any command in it."""

import argparse
from pathlib import Path

from roamcast.cli.console import info
from roamcast.cli.errors import UserError
from roamcast.util.operating_system import require_linux

HELP = "build the kernel for 802.11 in virtual time, or run a command in it"


class Arguments(argparse.Namespace):
    verb: str
    source: Path | None
    share: list[Path]
    command: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    verbs = parser.add_subparsers(dest="verb", required=True, metavar="VERB")
    summary = "build the guest once, into ~/.cache/roamcast; needs no root"
    building = verbs.add_parser("build", help=summary, description=summary)
    building.add_argument(
        "--source", type=Path, metavar="FILE", help="a source tarball of Linux 6.1 (default: download it through apt)"
    )
    summary = "run a command as the guest's root; only its changes to the current folder are kept"
    running = verbs.add_parser("run", help=summary, description=summary)
    running.add_argument(
        "--share",
        type=Path,
        action="append",
        default=[],
        metavar="DIR",
        help="another writable folder; may be repeated",
    )
    running.add_argument(
        "command", nargs=argparse.REMAINDER, metavar="-- COMMAND", help="command and its arguments (default: a shell)"
    )


def run(args: Arguments) -> int:
    """Return 0, or the command's exit code. Raises RoamcastError."""
    require_linux("the guest")
    from roamcast.emulation.guest import machine

    if args.verb == "build":
        print(f"The guest is ready in {build(args.source)}")
        return 0
    command = args.command[1:] if args.command[:1] == ["--"] else args.command
    shares = [machine.current_folder(), *args.share]
    for share in shares:
        if not share.is_dir() or str(share.resolve()) in ("/", *machine.HIDDEN):
            raise UserError(f"{share}: cannot be shared with the guest; use an existing folder of your own")
    return machine.execute(command or ["/bin/sh"], shares)


def build(source: Path | None = None) -> Path:
    """Build the guest unless it exists; returns its folder. Raises RoamcastError."""
    from roamcast.emulation.guest import cache

    shown: set[str] = set()

    def step(activity: str, share: float) -> None:
        line = f"{activity}: {int(share * 10) * 10} % ..." if share >= 0.1 else f"{activity} ..."
        if line not in shown:
            shown.add(line)
            info(line)

    cache.build(info, step, source)
    return cache.folder()
