"""Loading and describing a scenario for `run`, `sweep` and `check`."""

import argparse
import getpass
import os
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import assignments
from roamcast.cli.bootstrap import extras
from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.topologies.scenario.scenario import Scenario

MAX_LINES = 20  # of errors or commands
MAX_COMMAND_LENGTH = 2000
ADAPTER_EXTRAS = {"mqtt": "mqtt", "zenoh": "middleware"}


def add_set(parser: argparse.ArgumentParser) -> None:
    """Add --set, whose values `load` takes."""
    parser.add_argument(
        "--set",
        dest="values",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="override a scenario value, such as node.reconcile=path or mobility.speed=[1,2]; paths are relative to "
        "the scenario; may be repeated",
    )


def add_world(parser: argparse.ArgumentParser) -> None:
    """Add --world, which overrides run.world."""
    parser.add_argument(
        "--world", metavar="W", help="world to run in (default: the scenario's): sim, netns, hwsim, mininet"
    )


def add_emulation_options(parser: argparse.ArgumentParser) -> None:
    """Add --virtual-time and --allow-commands."""
    parser.add_argument(
        "--virtual-time",
        action="store_true",
        help="run netns, hwsim or mininet in a guest kernel whose clock waits for the nodes (see `roamcast guest`); "
        "automatic for hwsim and mininet without mac80211_hwsim, or with a built guest and without root",
    )
    parser.add_argument(
        "--allow-commands",
        action="store_true",
        help="run the scenario's host commands and topology script with your privileges; `roamcast check` lists them",
    )


def load(path: Path, values: Sequence[str] = (), options: Mapping[str, object] = {}) -> Scenario:
    """Return the validated scenario, or raise UserError with all its problems.

    `values` are the KEY=VALUE texts of --set. `options` maps dotted keys to the values of other options.
    """
    from roamcast import topologies
    from roamcast.emulation import runner
    from roamcast.emulation.workload.validation import WorkloadError
    from roamcast.topologies.scenario import examples, study
    from roamcast.topologies.scenario.keys import duplicate_key

    overrides = assignments(values, "node.reconcile=path", options)
    if duplicate := duplicate_key(list(overrides.items())):
        raise UserError(f"--set {duplicate}: found its value twice; give it once")
    try:
        if examples.locate(path).is_file() and study.is_study(path):
            raise UserError(f"{path}: a study, not a scenario; `roamcast sweep {path}` runs it")
        scenario = topologies.load(path, overrides)
        runner.check(scenario)
    except topologies.ScenarioError as error:
        raise UserError("\n".join(_attribute(problem, path, values) for problem in str(error).split("\n"))) from None
    except WorkloadError as error:
        raise UserError("\n".join(f"{path}: {problem}" for problem in str(error).split("\n")[:MAX_LINES])) from None
    return scenario


def _attribute(problem: str, path: Path, values: Sequence[str]) -> str:
    """Replace the file name in an error with "--set" if the key came from that option."""
    message = problem.removeprefix(f"{path}: ")
    key, _, detail = message.partition(": ")
    for given in (text.partition("=")[0].strip() for text in values):
        if given in (key, key.partition("[")[0]) or (given.startswith(f"{key}.") and "an unknown key" in detail):
            return f"--set {message}"
    return problem


def prepare(path: Path, scenarios: Sequence[Scenario], allow_commands: bool) -> None:
    """Require the extras that a file's scenarios need. Raises UserError if they start programs without permission."""
    lines = list(dict.fromkeys(line for scenario in scenarios for line in describe_commands(scenario)))
    if lines and not allow_commands:
        keys = ", ".join(dict.fromkeys(line.partition(":")[0] for line in lines))
        lines.append(f"{keys}: read them, and add --allow-commands if you trust them; nothing was started")
        raise UserError("\n".join(f"{path}: {line}" for line in lines))
    for scenario in scenarios:
        if scenario.middleware and (extra := ADAPTER_EXTRAS.get(scenario.middleware.system)):
            extras.require(extra)


def describe_commands(scenario: Scenario) -> list[str]:
    """Return one line for each program that a run would start on this machine."""
    from roamcast.topologies.scenario.errors import one_line

    lines = []
    would_run = f"would run, as {_user_name()} on this machine"
    if scenario.topology is not None:
        lines.append(f"mininet.topology: this Python script {would_run}: {one_line(scenario.topology)}")
    for command, hosts in scenario.hosts.commands(len(scenario.names)).items():
        text = one_line(shlex.join(command))
        if len(text) > MAX_COMMAND_LENGTH:
            text = f"{text[:MAX_COMMAND_LENGTH]} ... ({len(text) - MAX_COMMAND_LENGTH:,} characters more)"
        lines.append(f"hosts.command: {scenario.naming.describe_all(hosts)} {would_run}: {text}")
    if len(lines) > MAX_LINES:
        lines[MAX_LINES:] = [f"hosts.command: and {len(lines) - MAX_LINES} more commands"]
    return lines


def _user_name() -> str:
    try:
        return getpass.getuser() if os.geteuid() else "root"
    except KeyError, OSError:
        return f"user {os.geteuid()}"
