"""`roamcast sweep`: run a study, one scenario in several settings with many seeds, and write one table of all runs."""

import argparse
import math
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from roamcast.cli import scenarios, spark_options, studies
from roamcast.cli.arguments import add_verbosity, integer
from roamcast.cli.console import escape, hint, info, raw, warn
from roamcast.cli.errors import FAILED
from roamcast.cli.progress import for_runs

if TYPE_CHECKING:
    from roamcast.experiments.studies.study import SweepResults
    from roamcast.topologies.scenario.study import Study

HELP = "run a study: every setting with every seed, into one table and one report"
MAX_JOBS = 4096
MAX_PRINTED = 5  # messages of each kind


class Arguments(argparse.Namespace):
    study: Path
    out: Path | None
    jobs: int | None
    keep: Literal["tables", "records", "captures"]
    virtual_time: bool
    allow_commands: bool
    master: str | None
    remote: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "study",
        type=Path,
        metavar="STUDY",
        help="a TOML file, or an example's name such as park-beacons (docs/reference/study-file.md)",
    )
    add_options(parser, "studies/NAME")


def add_options(parser: argparse.ArgumentParser, default_folder: str) -> None:
    """Add the options that `advise` and `repeat` share."""
    parser.add_argument(
        "--out",
        type=Path,
        metavar="DIR",
        help=f"folder for the results; existing runs are not repeated (default: {default_folder})",
    )
    parser.add_argument(
        "-j",
        dest="jobs",
        type=integer(1, MAX_JOBS, "runs at once"),
        metavar="N",
        help="number of parallel runs (default: one per processor; always one in real time)",
    )
    parser.add_argument(
        "--keep",
        choices=("tables", "records", "captures"),
        default="tables",
        help="keep the derived tables (default), also each run directory with its records, or also its captures",
    )
    scenarios.add_emulation_options(parser)
    spark_options.add_arguments(parser)
    add_verbosity(parser)
    parser.epilog = (
        "exit codes: 0 done; 1 some runs failed or violated safety, and the table names them; 2 nothing "
        "was started; 130 Ctrl-C"
    )


def run(args: Arguments) -> int:
    """Return 0, or 1 if some runs failed or violated safety. Raises RoamcastError if nothing could be started."""
    from roamcast import api
    from roamcast.cli.compiler import automatic

    study = studies.load(args.study, args.keep)
    seconds = prepare(args, study)
    with for_runs(raw(sys.stderr)) as progress:
        counter = automatic.building_first(progress, seconds, args.jobs)
        results = api.sweep(study, args.out, progress=counter, **options(args))
    return print_outcome(study, results)


def prepare(args: Arguments, study: Study) -> float:
    """Check the options, print the study's size, and return the estimated seconds of a local run. Raises UserError."""
    from roamcast.cli.compiler import automatic

    given = [setting.scenario for setting in study.settings]
    scenarios.prepare(args.study, given, args.allow_commands)
    spark_options.check(args)
    info(f"{study.name}: {studies.describe_size(study)} ...")
    return automatic.run_time(given) if spark_options.is_local(args) else 0


def options(args: Arguments) -> dict[str, Any]:
    """Return the options that go to the API unchanged."""
    names = ("keep", "jobs", "allow_commands", "virtual_time", "master", "remote")
    return {name: getattr(args, name) for name in names}


def print_outcome(study: Study, results: SweepResults) -> int:
    """Print what a sweep did, its problems, its results and its files. Return the exit code."""
    from roamcast.analysis.definitions.registry import SAFETY
    from roamcast.experiments.studies.study import ineffective_keys

    outcome = results.outcome
    out = results.folder
    failed = [row for row in outcome.table.rows if row.failed]
    other = f", {outcome.other_code} of them because the code has changed" if outcome.other_code else ""
    print(f"{outcome.done} runs done{other}; {outcome.reused} results reused")
    if outcome.earlier_results:
        print(f"Earlier results: {outcome.earlier_results}")
    if study.stop is not None:
        width = "no interval yet" if math.isinf(outcome.widest) else f"± {outcome.widest:.3g}"
        reached = (
            ""
            if outcome.widest <= study.stop.half_width
            else f", still wider than the requested {study.stop.half_width:g}, with no seeds left"
        )
        print(f"{outcome.seeds} seeds each: {study.stop.metric} {width} at the widest{reached}")
    _print_first("failed", [f"{row.setting}, seed {row.seed}: {row.failed}" for row in failed], "failed")
    finished = [row for row in outcome.table.rows if not row.failed]
    unsafe = [row for row in finished if any(row.numbers.get(key, 0) > 0 for key in SAFETY)]
    violations = [
        f"{row.setting}, seed {row.seed}: {row.numbers[key]:g} {key}"
        for row in unsafe
        for key in SAFETY
        if row.numbers[key] > 0
    ]
    _print_first("safety VIOLATED", violations, ", ".join(SAFETY))
    warnings = [
        f"{row.setting}, seed {row.seed}: {line}" for row in outcome.table.rows for line in row.notes.splitlines()
    ]
    _print_first("warning", warnings, "notes")
    for warning in ineffective_keys(outcome.table):
        warn(warning)
    if findings := results.brief():
        print(f"\n{findings}\n")
    print(f"Table: {out / 'runs.parquet'}, {out / 'runs.csv'} ({len(outcome.table.rows)} rows; columns.csv has units)")
    if results.runs:
        print(f"Report: {results.report}")
        hint(f"For a paper: roamcast plot {out}, and roamcast compare {out} --out table.tex")
    return FAILED if failed or unsafe else 0


def _print_first(prefix: str, messages: list[str], column: str) -> None:
    for text in messages[:MAX_PRINTED]:
        print(escape(f"{prefix}: {text}"), file=sys.stderr)
    if more := len(messages[MAX_PRINTED:]):
        print(f"{prefix}: and {more} more, in the table ({column})", file=sys.stderr)
