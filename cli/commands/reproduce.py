"""`roamcast reproduce`: an evaluation run again, drawn, and laid beside what its paper states; or one run of its
simulator."""

from __future__ import annotations

import argparse
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli import overlay_run
from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import raw
from roamcast.cli.errors import UserError
from roamcast.cli.progress import for_runs

if TYPE_CHECKING:
    from roamcast.emulation.reproduction.evaluation import Evaluation
    from roamcast.emulation.reproduction.runner import Outcome

HELP = "repeat a paper's evaluation, or one run of the papers' simulator"
SHORT = 1  # exit code: some runs are missing
PAPERS = {  # name -> what it is, its figures
    "dynamic-topology": ("cugola-frey-murphy-picco-dynamic-topology, section V", "12 to 29"),
    "epidemic": (
        "recovery by the algorithms of costa-epidemic-reliability",
        "loss, interval, buffer, gossip, patterns, subscribers, radio, once",
    ),
    "layered": (
        "layered self-stabilization with colored trees: jaeger-self-managing-thesis, section 4.5",
        "healing, order, delay",
    ),
    "mobile": (
        "the reconciliation protocols on a tree repaired over radio, compared with flooding",
        "hosts, speed, rate, interest",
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
READINGS = {  # option -> the evaluations that leave it open, its choices, its help
    "replacement": (
        ("dynamic-topology", "epidemic"),
        ("uniform", "shared", "seeker", "any_two", "end_any"),
        "how a broken link is replaced, which the paper leaves open. In order: any link that reconnects; any that "
        "shares an old end; one found by a random old end; and, if several links are missing, any link between any "
        "two parts, or one that an old end finds into any part (default: seeker)",
    ),
    "memory": (
        ("dynamic-topology",),
        ("none", "told"),
        "whether dispatchers remember the subscriptions sent to neighbors: none, as in the paper's figures, or told, "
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
    figure: list[str]  # of an evaluation, as the next four
    seeds: int
    replacement: str | None
    memory: str | None
    events: str | None
    parameters: list[str]  # of overlay, as the next two
    json: bool
    batch: str | None
    quiet: bool  # of an evaluation
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    what = parser.add_subparsers(dest="what", required=True, metavar="WHAT", parser_class=type(parser))
    for name, (about, figures) in PAPERS.items():
        paper = what.add_parser(name, help=about, description=about)
        paper.add_argument(
            "--figure",
            action="append",
            default=[],
            metavar="FIGURE",
            help=f"one of {figures}; may be repeated (default: all)",
        )
        paper.add_argument("--seeds", type=int, default=30, metavar="N", help="runs per point (default: 30)")
        for option, (papers, choices, told) in READINGS.items():  # where it says nothing, it is refused with the reason
            paper.add_argument(f"--{option}", choices=choices, help=told if name in papers else argparse.SUPPRESS)
        paper.add_argument(
            "--out",
            type=Path,
            metavar="DIR",
            help="folder for the results, figures and page; existing runs are not repeated (default: "
            f"reproduction/{name})",
        )
        add_verbosity(paper)
    overlay_run.add_arguments(what.add_parser("overlay", help=overlay_run.ABOUT, description=overlay_run.ABOUT))


def run(args: Arguments) -> int:
    """0: done; 1: some runs are missing, the page says which; 2: nothing could be started; 130: Ctrl-C."""
    if args.what == "overlay":
        return overlay_run.run(args.parameters, args.json, args.batch, args.out)
    if args.memory and args.what != "dynamic-topology":
        raise UserError(
            f"--memory {args.memory}: in {args.what} dispatchers remember the subscriptions they sent, as nodes do; "
            "leave it out."
        )
    if args.replacement and args.what not in READINGS["replacement"][0]:
        why = {"mobile": "radios decide which link comes next", "self-stabilizing": "the tree never changes"}.get(
            args.what, "no link breaks"
        )
        raise UserError(f"--replacement {args.replacement}: in {args.what} {why}; leave it out.")
    if args.events and args.what != "planned":
        raise UserError(f"--events {args.events}: in {args.what} the number of events is fixed; leave it out.")
    readings = {key: value for key in READINGS if (value := getattr(args, key))}
    return _repeat(args.what, args.out or Path("reproduction") / args.what, args.figure, args.seeds, readings)


def _repeat(paper: str, out: Path, figures: list[str], seeds: int, readings: dict[str, str]) -> int:
    from roamcast.analysis import AnalysisError
    from roamcast.emulation.reproduction.runner import reproduce

    evaluation = _evaluation(paper)
    began = time.monotonic()
    try:
        with for_runs(raw(sys.stderr)) as report:
            found = reproduce(evaluation, out, figures, seeds, readings, report)
    except AnalysisError as error:
        raise UserError(str(error)) from None
    _tell(found, evaluation, time.monotonic() - began)
    if seeds == 1:
        print("note: one seed gives no intervals, so a verdict on measured numbers may be chance")
    return SHORT if found.tables.missing else 0


def _evaluation(paper: str) -> Evaluation:
    if paper == "dynamic-topology":
        from roamcast.emulation.reproduction.papers.dynamic_topology import DYNAMIC_TOPOLOGY

        return DYNAMIC_TOPOLOGY
    if paper == "epidemic":
        from roamcast.emulation.reproduction.papers.epidemic import EPIDEMIC

        return EPIDEMIC
    if paper == "layered":
        from roamcast.emulation.reproduction.papers.layered import LAYERED

        return LAYERED
    if paper == "planned":
        from roamcast.emulation.reproduction.papers.planned import PLANNED

        return PLANNED
    if paper == "self-optimizing":
        from roamcast.emulation.reproduction.papers.self_optimizing import SELF_OPTIMIZING

        return SELF_OPTIMIZING
    if paper == "self-stabilizing":
        from roamcast.emulation.reproduction.papers.self_stabilizing import SELF_STABILIZING

        return SELF_STABILIZING
    from roamcast.emulation.reproduction.papers.mobile import MOBILE

    return MOBILE


def _tell(found: Outcome, evaluation: Evaluation, seconds: float) -> None:
    print(
        f"{found.done} runs in {seconds:.0f} s"
        + (f", {found.damaged} of them because their result was damaged" if found.damaged else "")
        + (f", {found.retried} that had failed" if found.retried else "")
    )
    for note in found.tables.notes:
        print(f"note: {note}")
    for figure, says, measured, verdict in found.verdicts:
        place = f"figure {figure}" if figure in map(str, evaluation.figures) else figure
        print(f"{verdict:<10} {place}: {says}\n{'':<11}ours: {measured}")
    for line in found.tables.missing[:5]:
        print(f"missing: {line}", file=sys.stderr)
    print(f"Page: {found.page}")
