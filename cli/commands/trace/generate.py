"""The model options of `roamcast trace generate`. They become a scenario, so checks and movement match a run's."""

import argparse
import itertools
import json
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from roamcast.cli.arguments import assignments, integer, number
from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.mobility import Movement


class Arguments(argparse.Namespace):
    model: str
    parameters: list[str]
    hosts: int
    duration: float
    seeds: str
    target: Path
    origin: list[float] | None


def add_model(parser: argparse.ArgumentParser) -> None:
    """Add the arguments that select a model and its parameters."""
    from roamcast.mobility.models import MODELS
    from roamcast.topologies.scenario.schema.run import MAX_HOSTS

    parser.add_argument("model", choices=list(MODELS), metavar="MODEL", help="%(choices)s")
    parser.add_argument(
        "--set",
        dest="parameters",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="a parameter as in a scenario's [mobility] table, such as x=600 (repeatable). If the output's name has "
        "{KEY}, give several values, as in maxspeed=1,10,20",
    )
    parser.add_argument("--hosts", type=integer(1, MAX_HOSTS), required=True, metavar="N", help="number of hosts")
    parser.add_argument(
        "--duration", type=number(0.001, 1e7, "seconds"), required=True, metavar="SECONDS", help="length of the trace"
    )
    parser.add_argument(
        "--seed",
        "--seeds",
        dest="seeds",
        default="1",
        metavar="LIST",
        help="as run.seed; several, such as 1-5, if the output's name has {seed} (default: 1)",
    )
    parser.add_argument(
        "--origin",
        type=number(-180, 180, "degrees"),
        nargs=2,
        metavar=("LATITUDE", "LONGITUDE"),
        help="where x = y = 0 is, for formats in degrees",
    )


class Member(NamedTuple):
    """One file of a family of traces."""

    path: Path
    parameters: dict[str, object]
    seed: int


class Family(NamedTuple):
    """The files to write. Without placeholders in the output's name, there is one."""

    grid: dict[str, list[object]]  # the values of each parameter in the name
    members: list[Member]


def plan(args: Arguments) -> Family:
    """Return a file for each seed and each combination of the values in the output's name. Raises UserError."""
    from roamcast.topologies.scenario.file_names import SEED, fill, placeholders
    from roamcast.topologies.scenario.study import parse_seeds

    parameters = assignments(args.parameters, "x=600")
    pattern = str(args.target)
    names = placeholders(pattern)
    try:
        seeds = parse_seeds(args.seeds)
    except ValueError as error:
        raise UserError(f"--seeds: {error}") from None
    if len(seeds) > 1 and SEED not in names:
        raise UserError(f"{pattern}: found one name for {len(seeds)} seeds; put {{seed}} into the name")
    for name, value in parameters.items():
        if name not in names and isinstance(value, str) and "," in value:
            hint = f"put {{{name}}} into the output's name for a file each, or write a pair as [{value}]"
            raise UserError(f"--set {name}: found several values; {hint}")
    grid = {name: _values(name, parameters, pattern) for name in names if name != SEED}
    members = []
    for values in itertools.product(*grid.values()):
        point = dict(zip(grid, values, strict=True))
        for seed in seeds:
            try:
                path = Path(fill(pattern, point | {SEED: seed}))
            except ValueError as error:
                raise UserError(f"{pattern}: {error}; give a format such as {{seed:03}}") from None
            members.append(Member(path, parameters | point, seed))
    if len({member.path for member in members}) < len(members):
        raise UserError(f"{pattern}: found the same name for two traces; separate the placeholders, as in {{a}}-{{b}}")
    return Family(grid, members)


def _values(name: str, parameters: Mapping[str, object], pattern: str) -> list[object]:
    """Return the values of a parameter in the output's name, which are given as 1,10,20 or as [1, 10, 20]."""
    from roamcast.topologies.scenario.keys import parse_value

    if name not in parameters:
        raise UserError(f"{pattern}: found {{{name}}}, which has no value; add --set {name}=1,10,20 with your values")
    given = parameters[name]
    try:
        values = [parse_value(text.strip()) for text in given.split(",")] if isinstance(given, str) else given
    except ValueError:
        raise UserError(f"--set {name}: found {given}; give values between commas, such as 1,10,20") from None
    values = values if isinstance(values, list) else [values]
    if not values or any(isinstance(value, list | dict) for value in values):
        hint = "give single values, such as maxspeed=1,10,20 for the upper end of the speed"
        raise UserError(f"--set {name}: found {given}, which cannot be part of a file name; {hint}")
    return values


def study_text(args: Arguments, family: Family) -> str:
    """Return the beginning of a study that replays a family of traces."""
    lines = [f"seeds = {json.dumps(args.seeds)}", f"mobility.trace = {json.dumps(str(args.target))}"]
    lines.append(f"run.duration = {args.duration:g}")
    if family.grid:
        lines += ["", "[grid]", *(f"{name} = {json.dumps(values)}" for name, values in family.grid.items())]
    return "\n".join(lines)


def build_movement(args: Arguments, member: Member) -> Movement:
    """Return the model's movement, with the warnings about its parameters. Raises UserError."""
    from roamcast.mobility.geo import Origin
    from roamcast.topologies import ScenarioError, build
    from roamcast.topologies.scenario.lint.mobility import check

    parameters = member.parameters
    for key, hint in {"model": "give it as MODEL only", "trace": "use `roamcast trace convert` for a file"}.items():
        if key in parameters:
            raise UserError(f"--set: found {key}, which is not a parameter of a model; {hint}")
    if args.origin and abs(args.origin[0]) > 90:
        raise UserError(f"--origin: found latitude {args.origin[0]:g}; give the latitude first, from -90 to 90")
    tables = {
        "run": {"duration": args.duration, "deadline": args.duration / 2, "seed": member.seed},
        "hosts": {"count": args.hosts},
        "mobility": {"model": args.model, **parameters},
        "workload": {"kinds": 0},
    }
    try:
        scenario = build(tables, Path(args.model))
    except ScenarioError as error:
        text = str(error).replace(": mobility.", ": --set ")
        raise UserError(text.replace("use hosts.count", "use --hosts").replace("use run.", "use --")) from None
    origin = Origin(*args.origin) if args.origin else None
    return scenario.movement().replace(warnings=list(check(scenario)), origin=origin)
