"""The figures, verdicts and processor times of "Self-optimizing trees" in docs/results/self-optimizing.md.

Run by name: python -m tests.bench.papers.bench_self_optimizing [--write] [--seeds N] [--keep FOLDER]
Without --seeds it does the sample below, in about 15 minutes of processor time. With it, it does all points. A second
start does only the runs that the folder lacks.
"""

from __future__ import annotations

import argparse
import shutil
import sys
from collections import Counter
from dataclasses import replace
from pathlib import Path

import numpy as np

from roamcast.cli.progress import for_runs
from roamcast.emulation.reproduction.evaluation import (
    Evaluation,
    required_runs,
)
from roamcast.emulation.reproduction.papers.self_optimizing import SELF_OPTIMIZING
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.reproduction.thesis.optimizing import DEFAULTS, SEED
from roamcast.emulation.studies import store
from roamcast.emulation.studies.engine import Params
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs/results/self-optimizing.md", "tests/bench/papers/bench_self_optimizing.py --write"
FIGURES = "figures/self-optimizing"
SHOWN = ("5.10", "5.13", "5.15")
SEEDS = {  # of the sample, by figures that share runs or claims
    ("5.6",): 1,
    ("5.7",): 1,
    ("5.8", "5.9", "5.12"): 2,
    ("5.10", "5.11", "5.13", "5.14"): 1,
    ("5.15", "5.16"): 1,
    ("associativity",): 2,
}
POINTS = {"ttl": (3, 4, 6), "cache": (256, 512, 4608), "alpha": (0.0, 0.5, 1.0), "locality": (0.0, 1.0)}
SAMPLE = replace(
    SELF_OPTIMIZING,
    panels=tuple(
        panel._replace(sweep=(name, POINTS.get(name, values)))
        for panel in SELF_OPTIMIZING.panels
        for name, values in [panel.sweep]
    ),
)


def runs(evaluation: Evaluation, figures: tuple[str, ...], seeds: int) -> list[Params]:
    return required_runs(evaluation, evaluation.panels_of(figures), seeds, {})


def seconds(given: Params, done: list[dict]) -> float:
    """The processor time of a run: the mean of the same run over seeds, or interpolated along a thinned sweep.

    Beyond the last point it is that of the last, which is too little for higher TTLs.
    """

    def alike(*but: str) -> list[dict]:
        def rest(one: Params) -> Params:
            return {key: value for key, value in one.items() if key not in (SEED, *but)}

        return [result for result in done if rest(result["parameters"]) == rest(given)]

    if same := alike():
        return float(np.mean([result["cpu"] for result in same]))
    swept = next(name for name in POINTS if name in given)
    known = sorted(((DEFAULTS | result["parameters"])[swept], result["cpu"]) for result in alike(swept))
    return float(np.interp((DEFAULTS | given)[swept], *zip(*known)))


def costs(evaluation: Evaluation, plan: dict[tuple[str, ...], int], folder: Path) -> str:
    """What was run, and what all points would take with 50 seeds. A shared run counts in its first row."""
    rows, done, counted, spent, needed = "", {}, set(), 0.0, 0.0
    for figures, seeds in plan.items():
        keys = [key for key in map(store.key, runs(evaluation, figures, seeds)) if key not in done]
        done |= {key: store.read(folder / f"{key}.json") for key in keys}
        whole = {store.key(given): given for given in runs(SELF_OPTIMIZING, figures, 1)}
        per_seed = sum(seconds(given, list(done.values())) for key, given in whole.items() if key not in counted)
        counted |= whole.keys()
        cpu = sum(done[key]["cpu"] for key in keys)
        spent, needed = spent + cpu, needed + per_seed
        thinned = dict(one.sweep for one in evaluation.panels_of(figures) if one not in SELF_OPTIMIZING.panels)
        points = "; ".join(f"{name} {', '.join(f'{x:g}' for x in xs)}" for name, xs in thinned.items()) or "all"
        rows += f"| {', '.join(figures)} | {seeds} | {points} | {len(keys)} | {cpu:,.0f} s | {per_seed:,.0f} s |\n"
    least = "at least " if evaluation is SAMPLE else ""
    return (
        "| figures | seeds | points | runs | processor time | all points, per seed |\n|---|---|---|---|---|---|\n"
        f"{rows}| all | | | {len(done)} | {spent:,.0f} s | {needed:,.0f} s |\n\n"
        f"At this speed, all points with 50 seeds take {least}{50 * needed / 2 / 3600:.1f} hours on 2 cores.\n"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int)
    parser.add_argument("--keep", type=Path, default=ROOT / "reproduction" / "self-optimizing", metavar="FOLDER")
    args = parser.parse_args()
    evaluation, plan = (SELF_OPTIMIZING, dict.fromkeys(SEEDS, args.seeds)) if args.seeds else (SAMPLE, SEEDS)
    stamp, kept, verdicts = measured.stamp(load=False), "", []
    for figures, seeds in plan.items():
        with for_runs(sys.stderr) as report:
            outcome = reproduce(evaluation, args.keep, figures, seeds, report=report)
        if outcome.tables.missing:
            sys.exit(f"{outcome.page}: some runs failed")
        if outcome.tables.other_code:  # hours of runs are not repeated for every change in node/
            kept = "The runs were kept from an earlier commit.\n"
        verdicts += outcome.verdicts
    verdicts.sort(key=lambda one: evaluation.figures.index(one.figure))
    counts = ", ".join(f"{count} {name}" for name, count in Counter(one.verdict for one in verdicts).most_common())
    text = (
        f"{stamp}{kept}\n{costs(evaluation, plan, args.keep / 'results')}\n"
        + "".join(f"![Figure {name}]({FIGURES}/{name}.svg)\n" for name in SHOWN)
        + f"\nVerdicts: {counts}.\n\n| figure | claim | ours | verdict |\n|---|---|---|---|\n"
        + "".join(f"| {' | '.join(one)} |\n" for one in verdicts)
    )
    print(text)
    if args.write:
        (PAGE.parent / FIGURES).mkdir(exist_ok=True)
        for name in SHOWN:
            shutil.copyfile(args.keep / f"figure-{name}.svg", PAGE.parent / FIGURES / f"{name}.svg")
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
