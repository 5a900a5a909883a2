"""`roamcast`: finds the subcommand and hands over to its file.

A subcommand is a module of this package with what `Command` names.
Only the module that was asked for is imported, and what is heavy it imports inside run().
"""

from __future__ import annotations

import argparse
import errno
import importlib
import os
import pkgutil
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Protocol, cast

from roamcast.cli import interrupts, variables
from roamcast.cli.arguments import Parser
from roamcast.cli.errors import FAILED, INTERRUPTED, USAGE_ERROR, UserError
from roamcast.cli.output import OutputError, checked, complain
from roamcast.cli.progress import talking
from roamcast.cli.terminal import guard

GROUPS = {  # of commands, as the help lists them
    "Run and compare": ("run", "check", "sweep", "ingest", "analyse", "compare", "plot", "serve", "runs"),
    "Prepare movement": ("trace",),
    "Look closer": ("replay", "dissect", "frames", "capture", "exec"),
    "On real hosts": ("key", "node", "radio", "pub", "sub", "collect"),
    "Repeat the papers' evaluation": ("reproduce",),
    "Set up and develop": ("guest", "test", "completion"),
}
MOVED = {"measure": "run SCENARIO --measure", "overlay": "reproduce overlay"}  # former commands -> what does it now
MEANT = {  # words that people try -> the command that does it
    "list": "runs",
    "ls": "runs",
    "rm": "runs remove",
    "clean": "runs remove",
    "delete": "runs remove",
    "remove": "runs remove",
    "du": "runs size",
    "size": "runs size",
    "show": "runs show",
    "publish": "pub",
    "subscribe": "sub",
    "start": "run",
    "simulate": "run",
    "sim": "run",
    "validate": "check",
    "verify": "check",
    "lint": "check",
    "report": "analyse",
    "analyze": "analyse",
    "analysis": "analyse",
    "diff": "compare",
    "figure": "plot",
    "graph": "plot",
    "draw": "plot",
    "pcap": "dissect",
    "tshark": "dissect",
    "sniff": "capture",
    "record": "capture",
    "batch": "sweep",
    "study": "sweep",
    "import": "ingest",
    "shell": "exec",
    "broker": "node",
    "daemon": "node",
    "gather": "collect",
    "inspect": "trace inspect",
    "convert": "trace convert",
    "generate": "trace generate",
    "contacts": "trace contacts",
}
# a module missing there is a fault
OURS = ("node", "mobility", "topologies", "emulation", "analysis", "cli", "roamcast")


class Command(Protocol):
    """A subcommand's module."""

    HELP: str
    Arguments: type[argparse.Namespace]  # what its parser finds; with `others`, what that does not know goes there

    def add_arguments(self, parser: argparse.ArgumentParser) -> None: ...
    def run(self, args: Any) -> int:
        """`args` is of its Arguments. Returns the exit code."""


def main(arguments: Sequence[str] | None = None) -> int:
    """The exit code: 0, 1 where the output finds no room, 2 for what the user can put right, 130 for Ctrl-C."""
    arguments = list(sys.argv[1:] if arguments is None else arguments)
    guard()
    try:
        with checked():
            return _dispatch(arguments)
    except UserError as error:
        for line in str(error).split("\n"):
            complain(f"roamcast: {line}")
        return USAGE_ERROR
    except OutputError as error:
        complain(f"roamcast: {error}")
        return FAILED
    except ModuleNotFoundError as error:  # a Pi has the node alone
        if error.name is None or error.name.partition(".")[0] in OURS:
            raise
        complain(
            f"roamcast: this command needs the Python package {error.name}, which is not installed here; "
            "run ./roamcast in a checkout, or pip install '.[lab]' there"
        )
        return USAGE_ERROR
    except ImportError as error:
        if type(error).__name__ != "OutsideError":  # of node/schema/outside.py, which is imported late
            raise
        complain(f"roamcast: {error}")
        return USAGE_ERROR
    except KeyboardInterrupt:
        interrupts.settle()
        complain("roamcast: interrupted")
        return INTERRUPTED
    except MemoryError:
        complain("roamcast: not enough memory; use fewer hosts, a shorter run or more memory")
        return FAILED
    except BrokenPipeError:  # not of `print`, which goes on
        complain("roamcast: stopped early, because a program at the other end of a pipe has ended")
        return FAILED
    except OSError as error:  # even asking whether a path exists raises these
        if error.filename is None or error.errno not in (errno.ENAMETOOLONG, errno.EACCES):
            raise
        cure = "change its permissions, or give another path" if error.errno == errno.EACCES else "give a shorter one"
        complain(f"roamcast: {error.filename}: {error.strerror}; {cure}")
        return USAGE_ERROR


def commands() -> list[str]:
    """Return the names of the subcommands, without importing their modules."""
    modules = pkgutil.iter_modules([str(Path(__file__).with_name("commands"))])
    return sorted(module.name for module in modules if not module.name.startswith("_"))


def _dispatch(arguments: list[str]) -> int:
    if arguments[:1] == ["help"] and len(arguments) > 1:
        arguments = [*arguments[1:], "--help"]
    if not arguments or arguments[0] in ("-h", "--help", "help"):
        _print_help()
        return 0
    if arguments[0] in ("-V", "--version"):
        from roamcast.node import __version__

        print(f"roamcast {__version__}")
        return 0
    name, known = arguments[0], commands()
    if name in MOVED:
        raise UserError(f"{name}: is now `roamcast {MOVED[name]}`")
    if name not in known:
        raise UserError(f"{name}: no such command; {_nearest(name, known)}`roamcast --help` lists them all")
    command = _command(name)
    parser = Parser(f"roamcast {name}", command.HELP, passes_on="others" in command.Arguments.__annotations__)
    command.add_arguments(parser)
    args, others = parser.parse_known_args(arguments[1:], command.Arguments())
    args.others = others
    for note in variables.unread(os.environ, vars(args)):
        complain(f"roamcast: {note}")
    with talking(args):
        return command.run(args)


def _command(name: str) -> Command:
    return cast(Command, importlib.import_module(f"roamcast.cli.commands.{name}"))


def _nearest(name: str, known: list[str]) -> str:
    from difflib import get_close_matches

    if name.lower() in MEANT:
        return f"did you mean {MEANT[name.lower()]}? "
    near = get_close_matches(name, known, 1, 0.5)
    return f"did you mean {near[0]}? " if near else ""


def _print_help() -> None:
    print(
        "usage: roamcast COMMAND ...\n\nEmulate publish-subscribe on mobile ad hoc networks, from simulation to "
        "real radios."
    )
    for title, names in GROUPS.items():
        print(f"\n{title}:")
        for name in names:
            print(f"  {name:<10}  {_command(name).HELP}")
    print("\n`roamcast help COMMAND` explains one of them; `roamcast --version` prints the version.")


if __name__ == "__main__":
    sys.exit(main())
