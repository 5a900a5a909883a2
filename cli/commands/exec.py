"""`roamcast exec`: run a command, such as ping or a shell, inside a host of a live run."""

import argparse
import os
from pathlib import Path

from roamcast.cli.hosts import host_of
from roamcast.util.operating_system import require_linux

HELP = "run a command inside a host of a live run"


class Arguments(argparse.Namespace):
    run: Path
    host: str
    command: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "Works in the worlds netns, hwsim and mininet while the run lasts. "
        "Example: roamcast exec runs/NAME 7 -- ping 10.0.0.3"
    )
    parser.add_argument("run", type=Path, metavar="RUN", help="run directory")
    parser.add_argument("host", metavar="HOST", help="id or name of the host")
    parser.add_argument(
        "command", nargs=argparse.REMAINDER, metavar="-- COMMAND", help="command and its arguments (default: a shell)"
    )


def run(args: Arguments) -> int:
    """Return the command's exit code."""
    require_linux("exec")
    from roamcast.emulation import addresses
    from roamcast.emulation.guest import session
    from roamcast.emulation.realtime.live import LiveRun, environment

    command = args.command[1:] if args.command[:1] == ["--"] else args.command
    command = command or [os.environ.get("SHELL", "/bin/sh")]
    live = session.connect(args.run) or LiveRun(args.run)
    host = host_of(args.run, args.host)
    variables = environment(args.run.resolve(), host, addresses.INTERFACE, str(addresses.ipv4(host)))
    if isinstance(live, LiveRun):
        return live.execute(host, command, variables)
    return session.attach(live, command, variables, (args.run.resolve(), host))
