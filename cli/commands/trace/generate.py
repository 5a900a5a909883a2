"""The model options of `roamcast trace generate`. They become a scenario, so checks and movement match a run's."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import assignments, integer, number
from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.mobility import Movement


class Arguments(argparse.Namespace):
    model: str
    parameters: list[str]
    hosts: int
    duration: float
    seed: int
    origin: list[float] | None


def add_model(parser: argparse.ArgumentParser) -> None:
    """Add the arguments that select a model and its parameters."""
    from roamcast.mobility.models import MODELS
    from roamcast.topologies.scenario.schema.run import MAX_HOSTS
    from roamcast.topologies.scenario.study import MAX_SEED

    parser.add_argument("model", choices=list(MODELS), metavar="MODEL", help="%(choices)s")
    parser.add_argument(
        "--set",
        dest="parameters",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="a parameter as in a scenario's [mobility] table, such as x=600 (repeatable)",
    )
    parser.add_argument("--hosts", type=integer(1, MAX_HOSTS), required=True, metavar="N", help="number of hosts")
    parser.add_argument(
        "--duration", type=number(0.001, 1e7, "seconds"), required=True, metavar="SECONDS", help="length of the trace"
    )
    parser.add_argument("--seed", type=integer(0, MAX_SEED), default=1, metavar="N", help="as run.seed (default: 1)")
    parser.add_argument(
        "--origin",
        type=number(-180, 180, "degrees"),
        nargs=2,
        metavar=("LATITUDE", "LONGITUDE"),
        help="where x = y = 0 is, for formats in degrees",
    )


def build_movement(args: Arguments) -> Movement:
    """Return the model's movement, with the warnings about its parameters. Raises UserError."""
    from roamcast.mobility.geo import Origin
    from roamcast.topologies import ScenarioError, build
    from roamcast.topologies.scenario.lint.mobility import check

    parameters = assignments(args.parameters, "x=600")
    for key, hint in {"model": "give it as MODEL only", "trace": "use `roamcast trace convert` for a file"}.items():
        if key in parameters:
            raise UserError(f"--set: found {key}, which is not a parameter of a model; {hint}")
    if args.origin and abs(args.origin[0]) > 90:
        raise UserError(f"--origin: found latitude {args.origin[0]:g}; give the latitude first, from -90 to 90")
    tables = {
        "run": {"duration": args.duration, "deadline": args.duration / 2, "seed": args.seed},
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
