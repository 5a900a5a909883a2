"""`roamcast check`: validate and summarize scenarios and studies without running them."""

import argparse
from pathlib import Path

from roamcast.cli import scenarios, studies
from roamcast.cli.arguments import assignments
from roamcast.cli.console import escape, warn
from roamcast.cli.errors import UserError
from roamcast.errors import RoamcastError

HELP = "check scenarios and studies without running them"


class Arguments(argparse.Namespace):
    scenarios: list[Path]
    world: str | None
    values: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "scenarios", type=Path, nargs="+", metavar="FILE", help="a scenario or a study, or an example's name"
    )
    scenarios.add_world(parser)
    scenarios.add_set(parser)


def run(args: Arguments) -> int:
    from roamcast.topologies.scenario.study import is_study

    problems = []
    for path in args.scenarios:
        try:
            if is_study(path):
                _check_study(path, args)
            else:
                _check(path, args)
        except RoamcastError as error:
            problems.append(str(error))
    if problems:
        raise UserError("\n".join(problems))
    return 0


def _check_study(path: Path, args: Arguments) -> None:
    overrides = assignments(args.values, "radio.range=250", {"run.world": args.world} if args.world else {})
    study = studies.load(path, overrides=overrides)
    print(f"{path}: OK: {studies.describe_size(study)}")
    for setting in study.settings[: scenarios.MAX_LINES]:
        size = f"{len(setting.scenario.names)} hosts, {setting.scenario.run.duration:g} s"
        print(escape(f"{path}: {setting.label}: {size} in {setting.scenario.run.world}"))
    if more := len(study.settings[scenarios.MAX_LINES :]):
        print(f"{path}: and {more} more settings")
    commands = [line for setting in study.settings for line in scenarios.describe_commands(setting.scenario)]
    for command in dict.fromkeys(commands):
        print(f"{path}: {command}; `roamcast sweep` starts it only with --allow-commands")


def _check(path: Path, args: Arguments) -> None:
    from roamcast.emulation import overview, runner
    from roamcast.emulation.workload import plan
    from roamcast.topologies.scenario import readback
    from roamcast.topologies.scenario.summary import derived_values

    scenario = scenarios.load(path, args.values, {"run.world": args.world} if args.world else {})
    print(
        f"{path}: OK: {len(scenario.names)} hosts, {scenario.run.duration:g} s in {scenario.run.world}, "
        f"{plan.describe(scenario)}"
    )
    if (trace := scenario.trace()) is not None:
        print(f"{path}: trace: {trace.summary(with_speed=False)}")
    if scenario.obstacles:
        print(f"{path}: obstacles: {scenario.obstacles.summary(scenario.movement())}")
    for line in (*derived_values(scenario), *readback.describe(scenario)):
        print(f"{path}: {line}")
    if overview.has_measured_input(scenario):
        print(f"{path}: network: {overview.describe(scenario)}")
    for command in scenarios.describe_commands(scenario):
        print(f"{path}: {command}; `roamcast run` starts it only with --allow-commands")
    for warning in runner.warnings(scenario):
        warn(f"{path}: {warning}" if len(args.scenarios) > 1 else warning)
