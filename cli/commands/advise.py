"""`roamcast advise`: find out what would help a scenario, by sweeping and ranking variants of it."""

import argparse
import sys
from pathlib import Path

from roamcast.cli import scenarios, studies
from roamcast.cli.arguments import assignments
from roamcast.cli.commands import sweep
from roamcast.cli.console import info, raw
from roamcast.cli.progress import for_runs

HELP = "find what would help a scenario: run variants of it, and rank them"
TYPICAL_SETTINGS = 9  # of a study with its variants, to estimate its time before they are chosen


class Arguments(sweep.Arguments):
    values: list[str]
    seeds: str | None
    metric: str | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "study",
        type=Path,
        metavar="SCENARIO",
        help="a TOML file, or an example's name; a study's grid is kept, and its settings replace the variants",
    )
    parser.add_argument("--seeds", metavar="LIST", help="seeds of each variant (default: a study's own, or 1-10)")
    parser.add_argument(
        "--metric",
        metavar="KEY",
        help="rank by ratio, ratio_all, interruption_time, latency_mean or airtime_per_delivery (default: ratio_all, "
        "or interruption_time if next to nothing was avoidably lost)",
    )
    scenarios.add_set(parser)
    sweep.add_options(parser, "studies/NAME-advice")


def run(args: Arguments) -> int:
    """Return 0, or 1 if some runs failed or violated safety. Raises RoamcastError if nothing could be started."""
    from roamcast import api
    from roamcast.cli.compiler import automatic
    from roamcast.experiments.studies.advice import Draft, check_metric

    check_metric(args.metric)
    draft = Draft.read(args.study, assignments(args.values, "churn.uptime=30")).with_seeds(args.seeds)
    study = studies.announce(draft.build(), args.keep)
    seconds = sweep.prepare(args, study)
    if not draft.lists_variants:
        info("the variants follow, once these runs have shown the budget")
        seconds *= TYPICAL_SETTINGS
    with for_runs(raw(sys.stderr)) as progress:
        counter = automatic.building_first(progress, seconds, args.jobs)
        advice = api.advise(draft, args.out, metric=args.metric, progress=counter, **sweep.options(args))
    return sweep.print_outcome(study, advice)
