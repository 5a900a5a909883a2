"""`roamcast reproduce`: repeat a paper's evaluation and check its claims, or run its simulator once."""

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
    from roamcast.extensions.papers.experiments.runner import Outcome

HELP = "repeat a paper's evaluation, or one run of the papers' simulator"
OVERLAY_HELP = "run the papers' simulator once: a given tree, links replaced on a schedule"
ALL_HELP = "repeat all evaluations, which takes an hour or two of CPU time"
PAPERS = {  # name -> description, figures
    "dynamic-topology": (
        "reconciliation: cugola-frey-murphy-picco-dynamic-topology, section V",
        "14, 12, 13, 17, 18, 19, 20, 22, 24, 26, 27",
    ),
    "epidemic": (
        "recovery by the algorithms of costa-epidemic-reliability",
        "frequent, rare, breaks, subscribers, patterns, rate, tables",
    ),
    "self-stabilizing": ("leased routing compared with flooding: jaeger-self-managing-thesis, chapter 3", "3.3"),
    "layered": (
        "layered self-stabilization with colored trees: jaeger-self-managing-thesis, section 4.5",
        "healing, order, timeout",
    ),
    "planned": (
        "the planned exchange of links compared with the strawman: jaeger-self-managing-thesis, section 4.4.3",
        "4.14, 4.15, 4.16",
    ),
    "self-optimizing": (
        "the heuristics CI, lMST and lMIT of jaeger-self-managing-thesis, section 5.6, and associativity",
        "5.6, 5.9, 5.8, 5.13, associativity",
    ),
}


class Arguments(argparse.Namespace):
    what: str
    out: Path | None
    figure: list[str]
    seeds: int | None
    parameters: list[str]
    json: bool
    reuse_old: bool
    pages: Path | None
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
        _add_evaluation_arguments(paper, f"reproduction/{name}")
    everything = subparsers.add_parser("all", help=ALL_HELP, description=ALL_HELP)
    everything.add_argument(
        "--pages", type=Path, metavar="DIR", help="write the results into the pages of a checkout's docs/results"
    )
    _add_evaluation_arguments(everything, "reproduction, with a folder per evaluation")
    _add_overlay_arguments(subparsers.add_parser("overlay", help=OVERLAY_HELP, description=OVERLAY_HELP))


def _add_evaluation_arguments(parser: argparse.ArgumentParser, default_out: str) -> None:
    parser.add_argument(
        "--seeds", type=int, metavar="N", help="runs per point (default: 30, and fewer where runs are long)"
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="DIR",
        help="folder for the results, figures and page; runs of the same code are not repeated "
        f"(default: {default_out})",
    )
    parser.add_argument("--reuse-old", action="store_true", help="also reuse the results of other versions of the code")
    add_verbosity(parser)


def run(args: Arguments) -> int:
    """Return 0, or 1 if some runs failed. Raises RoamcastError if nothing could be started."""
    if args.what == "overlay":
        return _run_overlay(args)
    if args.what == "all":
        outcomes = _run_all(args)
    else:
        outcomes = [_run_evaluation(args.what, args.figure, args.out or Path("reproduction", args.what), args)]
    if args.seeds == 1:
        print("warning: one seed gives no intervals, so every verdict is unsure")
    return FAILED if any(outcome.findings.missing for outcome in outcomes) else 0


def _run_all(args: Arguments) -> list[Outcome]:
    from roamcast.extensions.papers.experiments import pages

    if args.pages and not (args.pages / "index.md").is_file():
        raise UserError(f"--pages: {args.pages} has no index.md; give the folder docs/results of a checkout")
    outcomes = [_run_evaluation(name, [], (args.out or Path("reproduction")) / name, args) for name in PAPERS]
    if args.pages:
        pages.write(args.pages, outcomes)
        print(f"Pages: {args.pages}")
    return outcomes


def _run_evaluation(name: str, figures: list[str], out: Path, args: Arguments) -> Outcome:
    from roamcast.cli.compiler import automatic
    from roamcast.extensions.papers.experiments import papers
    from roamcast.extensions.papers.experiments.runner import reproduce

    evaluation = papers.load(name).select(figures)
    start = time.monotonic()
    with for_runs(raw(sys.stderr)) as progress:
        report = automatic.building_first(progress, evaluation.run_time)
        outcome = reproduce(evaluation, out, args.seeds, report, args.reuse_old)
    _print_outcome(outcome, time.monotonic() - start)
    return outcome


def _print_outcome(outcome: Outcome, seconds: float) -> None:
    from roamcast.extensions.papers.experiments.result_files import Miss

    reasons = {
        Miss.CORRUPT: "of them because their result was damaged",
        Miss.FAILED: "that had failed",
        Miss.OTHER_CODE: "because the code has changed",
    }
    repeated = "".join(f", {count} {text}" for miss, text in reasons.items() if (count := outcome.executed[miss]))
    print(f"{outcome.executed.total()} runs in {seconds:.0f} s{repeated}")
    findings = outcome.findings
    if count := findings.other_code:
        print(f"warning: {count:,} of {len(findings.results):,} results come from a different version of the code")
    for judgment in findings.judgments:
        print(f"{judgment.verdict:<10} {judgment.claim.statement} ({judgment.claim.section})")
        print(f"{'':<11}paper: {judgment.paper}\n{'':<11}ours:  {judgment.ours}")
        if judgment.cause:
            print(f"{'':<11}{judgment.cause}")
    for line in findings.missing[:5]:
        print(f"missing: {line}", file=sys.stderr)
    print(f"Page: {outcome.page}")


def _add_overlay_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = f"{_describe_defaults()}more in docs/results/dynamic-topology.md"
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
        from roamcast.extensions.papers.experiments.overlay import Parameters
    except ModuleNotFoundError:
        return ""
    defaults = ", ".join(f"{key}={str(value).lower()}" for key, value in Parameters().as_dict().items())
    return f"keys and their defaults: {defaults}; "


def _run_overlay(args: Arguments) -> int:
    from roamcast.extensions.papers.experiments import overlay
    from roamcast.extensions.papers.experiments.overlay.network import Storm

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
    from roamcast.topologies.scenario.keys import parse_value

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
    from roamcast.extensions.papers.experiments.papers import reconfiguration_cost as cost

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
