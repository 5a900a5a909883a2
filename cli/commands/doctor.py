"""`roamcast doctor`: list the missing prerequisites of each world, using the same checks as `run`."""

from __future__ import annotations

import argparse
import sys

from roamcast.cli.errors import FAILED

HELP = "list what each world still needs on this machine, and how to get it"
WORLDS = ("sim", "netns", "hwsim", "mininet")  # repeated here because the help must work before the set-up


class Arguments(argparse.Namespace):
    world: str | None
    virtual_time: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "world",
        nargs="?",
        choices=WORLDS,
        metavar="WORLD",
        help=f"check only this world ({', '.join(WORLDS)}), and exit with 1 unless it is ready",
    )
    parser.add_argument("--virtual-time", action="store_true", help="check for `run --virtual-time`")


def run(args: Arguments) -> int:
    """Return 1 if a world was named and is not ready, otherwise 0."""
    sections = dict(_check_world(name, args.virtual_time) for name in ([args.world] if args.world else WORLDS))
    ready = not any(sections.values())  # a world runs without the analysis
    sections["analysis"] = _check_analysis()
    for title, problems in sections.items():
        print(f"{title}: {'not ready' if problems else 'ready'}")
        for problem in problems:
            print(f"  - {problem}")
    return FAILED if args.world and not ready else 0


def _check_analysis() -> list[str]:
    """Return the missing prerequisites of Spark."""
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.spark import requirements
    from roamcast.cli.bootstrap import java

    problems = []
    if java.find() is None:
        problems.append(f"Spark needs Java {java.MIN_VERSION} or later; {java.install_hint()}")
    try:
        requirements.check()
    except AnalysisError as error:
        problems.append(str(error))
    return problems


def _check_world(name: str, virtual_time: bool) -> tuple[str, list[str]]:
    """Return the title of a world's section, and its problems."""
    if name == "sim":
        return name, []
    if sys.platform != "linux":
        return name, ["this world needs Linux; get a complete machine from Roamcast's Vagrantfile: vagrant up"]
    from roamcast.emulation.guest.world import GuestWorld, choose

    world = choose(name, virtual_time)
    return f"{name} (in the guest, in virtual time)" if isinstance(world, GuestWorld) else name, world.missing()
