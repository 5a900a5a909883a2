"""`roamcast repeat`: run a study again from its folder alone, and compare the numbers with the stored ones."""

import argparse
import math
import os
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli import studies
from roamcast.cli.commands import sweep
from roamcast.cli.console import aligned, escape, hint, info, print_lines, raw, warn
from roamcast.cli.errors import FAILED, UserError
from roamcast.cli.progress import for_runs
from roamcast.util.phrases import counted

if TYPE_CHECKING:
    from roamcast.analysis.io.study_table import Table
    from roamcast.experiments.studies.archive_contents import Contents
    from roamcast.experiments.studies.reproduction import Comparison, Difference

HELP = "run a study again from its folder alone, and compare the numbers"
MAX_LISTED = 10  # differences


class Arguments(sweep.Arguments):
    seeds: str | None
    allow_plugins: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("study", type=Path, metavar="DIR", help="the folder that a sweep has written")
    parser.add_argument("--seeds", metavar="LIST", help="repeat only these of its seeds, such as 1-3 (default: all)")
    parser.add_argument(
        "--allow-plugins",
        action="store_true",
        help="run the plug-ins in the folder with your privileges; without it, they are only listed",
    )
    sweep.add_options(parser, "studies/NAME-repeated")
    parser.epilog = (
        "exit codes: 0 the numbers are the same, or only runs outside the simulator differ; 1 they differ, or a run "
        "failed; 2 nothing was started; 130 Ctrl-C"
    )


def run(args: Arguments) -> int:
    """Return 0, or 1 if a simulation gave other numbers or a run failed. Raises RoamcastError."""
    from roamcast.experiments.studies import archive_contents

    contents = archive_contents.read(args.study)
    out = args.out or Path("studies", f"{args.study.resolve().name}-repeated")
    if out.resolve() == args.study.resolve():
        raise UserError(f"--out: {out} is the study itself, whose results would be reused; give another folder")
    _load_plugins(args, contents)
    for path in contents.changed_files(args.study / archive_contents.FOLDER):
        warn(f"{path}: has changed or gone since the sweep")

    # These modules look for plug-ins when they are imported.
    from roamcast import api
    from roamcast.analysis.io import study_table
    from roamcast.cli.compiler import automatic
    from roamcast.experiments.studies import reproduction

    stored = study_table.read(args.study)
    study = studies.announce(reproduction.load(args.study, contents, stored, _seeds(args)), args.keep)
    args.virtual_time |= contents.virtual_time
    seconds = sweep.prepare(args, study)
    with for_runs(raw(sys.stderr)) as progress:
        counter = automatic.building_first(progress, seconds, args.jobs)
        results = api.sweep(study, out, progress=counter, **sweep.options(args))
    repeated = results.outcome.table
    comparison = reproduction.compare(stored, repeated, study.seeds)
    print(f"{counted(results.outcome.done, 'run')} done; {results.outcome.reused} reused from {out}")
    _print_comparison(comparison, stored, repeated)
    emulated = {setting.label for setting in study.settings if setting.scenario.run.world != "sim"}
    differing = {difference.setting for difference in comparison.differences}
    if differing & emulated:
        print("Runs outside the simulator vary, so compare their means.")
    if results.runs:
        print(f"Report: {results.report}")
    if differing:
        hint(f"To test the differences: {shlex.join(['roamcast', 'compare', str(args.study), '--with', str(out)])}")
    return FAILED if comparison.missing or differing - emulated else 0


def _seeds(args: Arguments) -> Sequence[int] | None:
    from roamcast.topologies.scenario.study import parse_seeds

    try:
        return None if args.seeds is None else parse_seeds(args.seeds)
    except ValueError as error:
        raise UserError(f"--seeds: {error}") from None


def _load_plugins(args: Arguments, contents: Contents) -> None:
    """Name the stored plug-ins, and no others, in the environment. Raises UserError without the user's consent."""
    from importlib import metadata

    from roamcast.experiments.studies.archive_contents import FOLDER, PLUGIN_KINDS, plugin_files

    if contents.plugins and not args.allow_plugins:
        lines = [f"{escape(str(path))}: this code would run with your privileges" for path in plugin_files(args.study)]
        lines.append(f"{args.study}: read its plug-ins, and add --allow-plugins if you trust them; nothing was started")
        raise UserError("\n".join(lines))
    files: dict[str, list[str]] = {variable: [] for _, variable, _ in PLUGIN_KINDS}
    for plugin in contents.plugins:
        path = str((args.study / FOLDER / plugin.file).absolute())
        if plugin.package and any(metadata.distributions(name=plugin.package)):  # both would declare the same names
            info(escape(f"{plugin.package} is installed here, and runs in place of its copy"))
        elif os.pathsep in path:
            raise UserError(f"{path}: a plug-in's path cannot contain {os.pathsep}; rename the folder")
        else:
            files[plugin.variable].append(path)
    for variable, paths in files.items():
        os.environ.pop(variable, None)
        if paths:
            os.environ[variable] = os.pathsep.join(paths)


def _print_comparison(comparison: Comparison, stored: Table, repeated: Table) -> None:
    reasons = {(row.setting, row.seed): row.failed for row in repeated.rows}
    for row in comparison.missing[:MAX_LISTED]:
        reason = reasons.get((row.setting, row.seed), "the study's file no longer has this setting")
        print(escape(f"failed: {_run_name(row.setting, row.seed)}: {reason}"), file=sys.stderr)
    if comparison.missing:
        print(f"{counted(len(comparison.missing), 'stored run')} could not be repeated.")
    compared = f"{comparison.numbers:,} numbers of {counted(comparison.runs, 'run')}"
    if not comparison.differences:
        print(f"All {compared} are the same." if comparison.runs else "Nothing was compared.")
        return
    print(f"{len(comparison.differences):,} of the {compared} differ:\n")
    print_lines(aligned([("run", "metric", "stored", "repeated"), *map(_row, _first_ones(comparison.differences))]))
    before, now = (", ".join(sorted(_versions(table))) for table in (stored, repeated))
    print(escape(f"\nThe study was made by Roamcast {before}, and repeated by {now}."))


def _first_ones(differences: Sequence[Difference]) -> list[Difference]:
    """Return the differences to list: those of the delivery ratio, and then the others in the table's order."""
    return sorted(differences, key=lambda difference: difference.metric != "ratio")[:MAX_LISTED]


def _row(difference: Difference) -> tuple[str, ...]:
    values = ("none" if math.isnan(value) else f"{value:.7g}" for value in (difference.stored, difference.repeated))
    return _run_name(difference.setting, difference.seed), difference.metric, *values


def _run_name(setting: str, seed: int) -> str:
    return f"{setting}, seed {seed}" if setting else f"seed {seed}"


def _versions(table: Table) -> set[str]:
    return {
        f"{row.version} ({row.commit[:9]})" if row.commit else str(row.version) for row in table.rows if row.version
    }
