"""Run a paper's evaluation with as many seeds as a time budget allows, and write its page in docs/results.

    python -m tests.bench.papers NAME [--minutes M] [--seeds N] [--all-points] [--keep DIR] [--reuse-old] [--write]

Seeds are added one at a time, each with all points. A second start continues from the runs in DIR, and `--minutes 0`
only reports them.
"""

from __future__ import annotations

import argparse
import math
import shutil
import sys
import time
from pathlib import Path

from roamcast.analysis import AnalysisError
from roamcast.emulation.reproduction import papers, runner
from roamcast.emulation.reproduction.evaluation import Evaluation, required_runs
from roamcast.emulation.studies import store
from tests.bench import measured
from tests.bench.papers.pages import PAGES, VERDICT_COLUMNS, Page, blocks, figures_by_seeds, restrict, sorted_verdicts


def add_seeds(evaluation: Evaluation, page: Page, out: Path, seconds: float, reuse_old: bool = False) -> int:
    """Execute seeds while another is expected to end within `seconds`. Return the number of seeds in `out`."""
    deadline = time.monotonic() + seconds
    per_run = 0.0
    with store.locked_folder(out, "evaluation", evaluation.name, "page") as folder:
        for seed in range(1, page.seeds + 1):
            panels = [panel for panel in evaluation.panels if seed <= page.max_seeds.get(panel.figure, seed)]
            runs = required_runs(evaluation, panels, seed, evaluation.options, first_seed=seed)
            pending, _ = runner.pending_runs(folder, runs + page.extra_runs(seed), reuse_old)
            if not pending:
                continue
            start = time.monotonic()
            if start + per_run * len(pending) >= deadline:
                return seed - 1
            failed = runner.execute(evaluation, pending, folder)
            elapsed = time.monotonic() - start
            print(f"seed {seed}: {len(pending)} runs in {elapsed:.0f} s, {failed} failed", file=sys.stderr, flush=True)
            if len(pending) >= len(runs):  # a partly finished seed would distort the estimate
                per_run = elapsed / len(pending)
    return page.seeds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("name", choices=PAGES)
    parser.add_argument("--minutes", type=float, default=math.inf, help="wall-clock budget (default: none)")
    parser.add_argument("--seeds", type=int, help="at most this many (default: as in the paper, or 30)")
    parser.add_argument("--all-points", action="store_true", help="also run the points that the page leaves out")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="folder of the runs (default: reproduction/NAME)")
    parser.add_argument("--reuse-old", action="store_true", help="also reuse the runs of other versions of the code")
    parser.add_argument("--write", action="store_true", help="replace the page's measured block and figures")
    args = parser.parse_args()
    page = PAGES[args.name]._replace(points={}, series={}) if args.all_points else PAGES[args.name]
    evaluation = restrict(papers.load(args.name), page)
    out = args.keep or measured.ROOT / "reproduction" / args.name
    stamp = measured.stamp(load=False)
    seeds = add_seeds(evaluation, page._replace(seeds=args.seeds or page.seeds), out, 60 * args.minutes, args.reuse_old)
    if not seeds:
        sys.exit(f"{out}: no seed is complete; give more --minutes")
    figures = figures_by_seeds(evaluation, page, seeds)
    outcomes = {
        count: runner.reproduce(evaluation, out, group, count, reuse_old=args.reuse_old)
        for count, group in figures.items()
    }
    if missing := [run for outcome in outcomes.values() for run in outcome.tables.missing]:
        sys.exit("\n".join([f"{len(missing)} runs failed:", *missing[:5]]))
    texts = blocks(evaluation, page, outcomes)
    print(*texts.values(), *outcomes[max(outcomes)].tables.notes, sep="\n")
    if args.write:
        docs = measured.ROOT / "docs/results"
        for name, text in texts.items():
            measured.write(docs / f"{name}.md", f"tests/bench/papers/__main__.py {args.name} --write", stamp + text)
        if page.verdict_file:
            measured.write_csv(docs / page.verdict_file, VERDICT_COLUMNS, sorted_verdicts(evaluation, page, outcomes))
        for name in page.figures:
            shutil.copyfile(out / f"figure-{name}.svg", docs / "figures" / evaluation.name / f"{name}.svg")


if __name__ == "__main__":
    try:
        main()
    except AnalysisError as error:
        sys.exit(str(error))
