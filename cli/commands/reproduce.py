"""`roamcast reproduce`: repeat a paper's evaluation and check its claims, or run its simulator once."""

from __future__ import annotations

import argparse
import json
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import raw, warn
from roamcast.cli.errors import FAILED, UserError
from roamcast.cli.progress import for_runs

if TYPE_CHECKING:
    from roamcast.emulation.reproduction.evaluation import Evaluation
    from roamcast.emulation.reproduction.runner import Outcome

HELP = "repeat a paper's evaluation, or one run of the papers' simulator"
OVERLAY_HELP = "run the papers' simulator once: a given tree, links replaced on a schedule"
PAPERS = {  # name -> description, figures
    "dynamic-topology": ("cugola-frey-murphy-picco-dynamic-topology, section V", "12 to 29"),
    "epidemic": (
        "recovery by the algorithms of costa-epidemic-reliability",
        "large, loss, interval, buffer, gossip, patterns, subscribers, radio, once",
    ),
    "layered": (
        "layered self-stabilization with colored trees: jaeger-self-managing-thesis, section 4.5",
        "healing, order, delay",
    ),
    "location": (
        "location tables compared with flooded subscriptions: cugola-murphy-picco-mobile-environment, section 7.3",
        "lifetime, speed",
    ),
    "mesh": (
        "structure-less and semi-probabilistic routing: cugola-murphy-picco-mobile-environment, section 7.2",
        "structureless, semi_probabilistic",
    ),
    "mobile": (
        "the reconciliation protocols on a tree repaired over radio, compared with flooding",
        "hosts, speed, filters, rate, interest",
    ),
    "planned": (
        "the planned exchange of links compared with the strawman: jaeger-self-managing-thesis, section 4.4.3",
        "4.14, 4.15, 4.16",
    ),
    "self-optimizing": (
        "the heuristics CI, lMST and lMIT of jaeger-self-managing-thesis, section 5.6, and associativity",
        "5.6 to 5.16, associativity",
    ),
    "self-stabilizing": (
        "leased routing compared with flooding: jaeger-self-managing-thesis, chapter 3",
        "3.2, 3.3, 3.9 to 3.12, 3.14 to 3.18",
    ),
}
OPTIONS = {  # option -> the evaluations that leave it open, its choices, its help
    "memory": (
        ("dynamic-topology",),
        ("none", "sent"),
        "whether dispatchers remember the subscriptions sent to neighbors: none, as in the paper's figures, or sent, "
        "as our nodes do (default: none)",
    ),
    "events": (
        ("planned",),
        ("sample", "all"),
        "publish a sample of one event in 50 and scale the losses, or all of the thesis's events, which takes about "
        "25 times as long (default: sample)",
    ),
}


class Arguments(argparse.Namespace):
    what: str
    out: Path | None
    figure: list[str]
    seeds: int
    parameters: list[str]
    json: bool
    reuse_old: bool
    memory: str | None
    events: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    subparsers = parser.add_subparsers(dest="what", required=True, metavar="WHAT", parser_class=type(parser))
    for name, (summary, figures) in PAPERS.items():
        paper = subparsers.add_parser(name, help=summary, description=summary)
        paper.add_argument(
            "--figure",
            action="append",
            default=[],
            metavar="FIGURE",
            help=f"one of {figures}; may be repeated (default: all)",
        )
        paper.add_argument("--seeds", type=int, default=30, metavar="N", help="runs per point (default: 30)")
        for option, (papers, choices, description) in OPTIONS.items():
            if name in papers:
                paper.add_argument(f"--{option}", choices=choices, help=description)
        paper.add_argument(
            "--out",
            type=Path,
            metavar="DIR",
            help="folder for the results, figures and page; runs of the same code are not repeated (default: "
            f"reproduction/{name})",
        )
        paper.add_argument(
            "--reuse-old", action="store_true", help="also reuse the results of other versions of the code"
        )
        add_verbosity(paper)
    _add_overlay_arguments(subparsers.add_parser("overlay", help=OVERLAY_HELP, description=OVERLAY_HELP))


def run(args: Arguments) -> int:
    """Return 0, or 1 if some runs failed. Raises RoamcastError if nothing could be started."""
    return _run_overlay(args) if args.what == "overlay" else _run_evaluation(args)


def _run_evaluation(args: Arguments) -> int:
    from roamcast.cli.compiler import automatic
    from roamcast.emulation.reproduction import papers
    from roamcast.emulation.reproduction.runner import mean_run_time, reproduce

    evaluation = papers.load(args.what)
    options = {key: value for key in OPTIONS if (value := getattr(args, key, None))}
    out = args.out or Path("reproduction") / args.what
    start = time.monotonic()
    with for_runs(raw(sys.stderr)) as progress:
        report = automatic.building_first(progress, mean_run_time(evaluation, args.figure))
        outcome = reproduce(evaluation, out, args.figure, args.seeds, options, report, args.reuse_old)
    _print_outcome(outcome, evaluation, time.monotonic() - start)
    if args.seeds == 1:
        print("warning: one seed gives no intervals, so a verdict on measured numbers may be chance")
    return FAILED if outcome.tables.missing else 0


def _print_outcome(outcome: Outcome, evaluation: Evaluation, seconds: float) -> None:
    print(
        f"{outcome.done} runs in {seconds:.0f} s"
        + (f", {outcome.damaged} of them because their result was damaged" if outcome.damaged else "")
        + (f", {outcome.retried} that had failed" if outcome.retried else "")
        + (f", {outcome.other_code} because the code has changed" if outcome.other_code else "")
    )
    for note in outcome.tables.notes:
        print(f"warning: {note}")
    for figure, claim, measured, verdict in outcome.verdicts:
        place = f"figure {figure}" if figure in map(str, evaluation.figures) else figure
        print(f"{verdict:<10} {place}: {claim}\n{'':<11}ours: {measured}")
    for line in outcome.tables.missing[:5]:
        print(f"missing: {line}", file=sys.stderr)
    print(f"Page: {outcome.page}")


def _add_overlay_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = f"{_describe_defaults()}more in docs/results/index.md"
    parser.add_argument(
        "parameters",
        nargs="*",
        metavar="KEY=VALUE",
        help="parameter, such as protocol=informed rate=30 (default: Table I without events)",
    )
    parser.add_argument("--json", action="store_true", help="print all counts as JSON")


def _describe_defaults() -> str:
    """Return the keys and their defaults, or "" if help is requested before the dependencies are installed."""
    try:
        from roamcast.emulation.reproduction.overlay import Parameters
    except ModuleNotFoundError:
        return ""
    defaults = ", ".join(f"{key}={str(value).lower()}" for key, value in Parameters().as_dict().items())
    return f"keys and their defaults: {defaults}; "


def _run_overlay(args: Arguments) -> int:
    from roamcast.emulation.reproduction import overlay
    from roamcast.emulation.reproduction.overlay.network import Storm

    try:
        parameters = overlay.Parameters.of(_parse_assignments(args.parameters))
        for warning in parameters.warnings():
            warn(warning)
        result = overlay.run(parameters)
    except Storm as error:
        raise UserError(f"{error}; use a shorter duration, fewer dispatchers or a lower publish") from None
    print(json.dumps(result) if args.json else _format_result(result))
    return 0


def _parse_assignments(parameters: list[str]) -> dict[str, object]:
    from roamcast.topologies.keys import parse_value

    values: dict[str, object] = {}
    for assignment in parameters:
        key, equals, value = assignment.partition("=")
        if not key or not equals:
            raise UserError(f"{assignment}: not a parameter; write KEY=VALUE, such as protocol=informed")
        if key in values:
            raise UserError(f"{key}: found twice, as {values[key]} and {value}; give it once")
        try:
            values[key] = parse_value(value)
        except ValueError:
            raise UserError(f"{key}: found {value!r}; give a value such as 30, 0.5, true or informed") from None
    return values


def _format_result(result: dict[str, Any]) -> str:
    from roamcast.emulation.reproduction.papers.dynamic_topology import cost

    parameters = result["parameters"]
    changes = result["reconfigurations"]
    heading = "per reconfiguration" if changes else f"from {parameters['first']:g} s on"
    lines = [
        f"{parameters['protocol']}, {parameters['dispatchers']} dispatchers, seed {parameters['seed']}: "
        f"{result['reconfigurations']} reconfigurations, {result['link_messages']:,} messages, "
        f"{result['cpu']:.2f} s"
    ]
    lines += ["", f"{heading:<20}{'messages':>10}{'normalized':>12}"]
    for name, messages, weighted in cost.parts(result):
        lines.append(f"{name:<20}{messages / (changes or 1):>10.2f}{weighted / (changes or 1):>12.2f}")
    lines.append(f"{'all':<20}{'':>10}{cost.normalized(result) / (changes or 1):>12.2f}")
    if parameters["core"] < 1 and parameters["churn"]:
        lines.append("these include what subscribers outside the core send when they change their patterns")
    if changes:
        lines.append(f"dispatchers involved: {100 * cost.involved(result):.1f} %")
    if sum(result["due"]):
        lines.append(f"delivered, in the whole run: {sum(result['made']):,} of {sum(result['due']):,}")
    if result["recovery"]:
        lines += _format_recovery(result)
    lines.append("tables at the end: right" if not result["wrong"] else f"wrong entries: {result['wrong']}")
    return "\n".join(lines)


def _format_recovery(result: dict[str, Any]) -> list[str]:
    lines = ["", f"{'recovery':<20}{'messages':>10}{'kbit':>12}"]
    lines += [
        f"{name:<20}{counts['messages']:>10,}{counts['bits'] / 1000:>12,.0f}"
        for name, counts in result["recovery"].items()
    ]
    late = f", half of them within {result['late'][0]:.2f} s" if result["late"] else ""
    return [*lines, f"recovered: {sum(result['recovered']):,}{late}"]
