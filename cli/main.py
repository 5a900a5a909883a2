"""Find the subcommand, parse its arguments, and turn errors into messages and exit codes.

Each subcommand is a module that implements `Command`, in `commands/` here or in an extension. These modules import
third-party libraries only inside functions, so that help works before anything is installed.
"""

import argparse
import errno
import importlib
import pkgutil
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Protocol, cast

from roamcast import compiled, installed
from roamcast.cli import IS_DEVICE_PACKAGE, console, signals
from roamcast.cli.arguments import Parser, suggest, walk
from roamcast.cli.console import OutputError, print_error
from roamcast.cli.errors import FAILED, INTERRUPTED, USAGE_ERROR, UserError
from roamcast.errors import RoamcastError

DESCRIPTION = "Emulate publish-subscribe on mobile ad hoc networks, from simulation to real radios."
GROUPS = {  # the sections of the help
    "Run and compare": (
        *("run", "example", "check", "sweep", "repeat", "advise"),
        *("analyse", "compare", "plot", "sql", "serve"),
    ),
    "Prepare movement": ("trace",),
    "Analyse other systems": ("import",),
    "Inspect and debug": ("explain", "capture", "journal", "exec"),
    "On real hosts": ("fleet", "key", "node", "radio", "status", "pub", "sub", "mqtt"),
    "Repeat the papers' evaluation": ("reproduce",),
    "Set up and develop": ("setup", "doctor", "compile", "guest", "test", "completion"),
}


class Command(Protocol):
    """A subcommand's module."""

    HELP: str
    Arguments: type[argparse.Namespace]  # if it declares `others`, unknown arguments go there

    def add_arguments(self, parser: argparse.ArgumentParser) -> None: ...
    def run(self, args: Any) -> int:
        """Run the command with an instance of `Arguments`, and return the exit code."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a command line (default: sys.argv) and return its exit code; see `errors`."""
    arguments = list(sys.argv[1:] if arguments is None else arguments)
    console.protect_stderr()
    try:
        with console.safe_stdout():
            return _dispatch(arguments)
    except RoamcastError as error:
        for line in str(error).split("\n"):
            print_error(f"roamcast: {line}")
        return USAGE_ERROR
    except OutputError as error:
        print_error(f"roamcast: {error}")
        return FAILED
    except ModuleNotFoundError as error:  # a node-only install
        if IS_DEVICE_PACKAGE:
            print_error("roamcast: this is not part of the package for devices; use the full Roamcast of a laptop")
            return USAGE_ERROR
        if error.name is None or error.name.partition(".")[0] == "roamcast":
            raise
        print_error(
            f"roamcast: this command needs the Python package {error.name}, which is not installed here; "
            "install Roamcast again with the extra lab, as in pip install 'WHEEL[lab]' or '.[lab]' in a checkout"
        )
        return USAGE_ERROR
    except KeyboardInterrupt:
        signals.acknowledge()
        print_error("roamcast: interrupted")
        return INTERRUPTED
    except MemoryError:
        print_error("roamcast: not enough memory; use fewer hosts, a shorter run or more memory")
        return FAILED
    except BrokenPipeError:  # a pipe other than stdout
        print_error("roamcast: stopped early, because a program at the other end of a pipe has ended")
        return FAILED
    except OSError as error:  # even Path.exists() raises these
        if error.filename is None or error.errno not in (errno.ENAMETOOLONG, errno.EACCES):
            raise
        hint = "change its permissions, or give another path" if error.errno == errno.EACCES else "give a shorter one"
        print_error(f"roamcast: {error.filename}: {error.strerror}; {hint}")
        return USAGE_ERROR


def commands() -> list[str]:
    """Return the names of the subcommands, without importing their modules."""
    modules = pkgutil.iter_modules([str(Path(__file__).with_name("commands"))])
    own = [module.name for module in modules if not module.name.startswith("_")]
    return sorted([*own, *installed.members("commands")])


def build_parser(name: str) -> Parser:
    """Return the parser of one of `commands()`. `arguments.walk` yields the parsers of its subcommands."""
    command = load(name)
    parser = Parser(f"roamcast {name}", command.HELP)
    command.add_arguments(parser)
    return parser


def _dispatch(arguments: list[str]) -> int:
    if arguments[:1] == ["help"] and len(arguments) > 1:
        arguments = [*arguments[1:], "--help"]
    if not arguments or arguments[0] in ("-h", "--help", "help"):
        _print_help()
        return 0
    if arguments[0] in ("-V", "--version"):
        from roamcast.node import __version__

        print(f"roamcast {__version__}" + (" (compiled)" if compiled.is_active() else ""))
        return 0
    name = arguments[0]
    if not any(name in names for names in GROUPS.values()) and name not in commands():
        raise UserError(f"{name}: no such command{suggest(name, commands())} (see `roamcast --help`)")
    command = load(name)
    parser = build_parser(name)
    args, unknown = parser.parse_known_args(arguments[1:], command.Arguments())
    if "others" in command.Arguments.__annotations__:
        args.others = unknown
    elif unknown:
        options = (option for subparser in walk(parser) for option in subparser._option_string_actions)
        parser.error(f"unrecognized arguments: {' '.join(unknown)}{suggest(unknown[0], options)}")
    with console.verbosity(getattr(args, "quiet", False), getattr(args, "verbose", False)):
        if name == "node" and compiled.is_stale():
            console.info("the compiled build is out of date, so this is plain Python; run `roamcast compile`")
        return command.run(args)


def load(name: str) -> Command:
    """Import the module of a subcommand. Raises UserError if it belongs to a missing extension."""
    if remedy := installed.why_missing("commands", name):
        raise UserError(f"{name}: {remedy}")
    module = installed.members("commands").get(name, f"roamcast.cli.commands.{name}")
    return cast(Command, importlib.import_module(module))


def _print_help() -> None:
    print(f"usage: roamcast COMMAND ...\n\n{DESCRIPTION}")
    available = commands()
    for title, group in GROUPS.items():
        names = [name for name in group if name in available]
        if names:
            print(f"\n{title}:")
        for name in names:
            print(f"  {name:<10}  {load(name).HELP}")
    print("\n`roamcast help COMMAND` describes a command; `roamcast --version` prints the version.")
