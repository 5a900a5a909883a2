"""`roamcast compile`: make or remove the compiled build (docs/how-to/simulate/compile.md)."""

import argparse
import shutil

from roamcast import compiled
from roamcast.cli.compiler import build
from roamcast.cli.console import info, print_error
from roamcast.cli.errors import FAILED, UserError

HELP = "compile the node and the simulator with mypyc, for faster runs with identical records"


class Arguments(argparse.Namespace):
    remove: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--remove", action="store_true", help="delete the compiled build")
    parser.epilog = (
        f"Long runs and sweeps do this by themselves. {compiled.PURE_PYTHON}=1 prevents that, and ignores the build."
    )


def run(args: Arguments) -> int:
    if args.remove:
        if compiled.BUILD.exists():
            shutil.rmtree(compiled.BUILD)
        print("Roamcast runs as plain Python")
        return 0
    if not compiled.current_modules():
        if problems := build.missing_tools():
            raise UserError("\n".join(problems))
        info("compiling; this takes several minutes")
        try:
            build.build()
        except (build.BuildError, OSError) as error:
            for line in str(error).splitlines():
                print_error(line)
            print_error("roamcast: the build failed; Roamcast still runs as plain Python")
            return FAILED
    print(f"the compiled build in {compiled.BUILD} is up to date")
    return 0
