"""`roamcast check`: is this scenario in order, and what would a run of it start? Nothing is started."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli.errors import UserError

HELP = "check scenarios without running them"


class Arguments(argparse.Namespace):
    scenarios: list[Path]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("scenarios", type=Path, nargs="+", metavar="SCENARIO", help="scenario, a TOML file")


def run(args: Arguments) -> int:
    problems = []
    for path in args.scenarios:
        try:
            _check(path)
        except UserError as error:
            problems.append(str(error))
    if problems:
        raise UserError("\n".join(problems))
    return 0


def _check(path: Path) -> None:
    from roamcast.cli.commands.run import commands, load
    from roamcast.emulation import runner
    from roamcast.emulation.studies import savings
    from roamcast.emulation.workload import plan
    from roamcast.topologies.validation.stabilization import promise

    scenario = load(path, {})
    print(
        f"{path}: OK: {len(scenario.names)} hosts, {scenario.run.duration:g} s in {scenario.run.world}, "
        f"{plan.describe(scenario)}"
    )
    if (trace := scenario.trace()) is not None and trace.units:
        print(f"{path}: mobility.trace: {trace.units}")
    for line in promise(scenario):
        print(f"{path}: {line}")
    print(f"{path}: {savings.describe(scenario)}")
    for command in commands(scenario):
        print(f"{path}: {command}; `roamcast run` starts it only with --allow-commands")
    for note in runner.warnings(scenario):
        print(f"{path}: note: {note}")
