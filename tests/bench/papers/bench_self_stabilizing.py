"""The figures and verdicts of "Self-stabilizing routing" in docs/results/self-stabilizing.md.

Run by name: python -m tests.bench.papers.bench_self_stabilizing [--write] [--seeds N] [--keep FOLDER]
A second start does only the runs that the folder lacks.
"""

from __future__ import annotations

import argparse
import shutil
import sys
from pathlib import Path

from roamcast.cli.progress import for_runs
from roamcast.emulation.reproduction.papers.self_stabilizing import SELF_STABILIZING
from roamcast.emulation.reproduction.runner import reproduce
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs/results/self-stabilizing.md", "tests/bench/papers/bench_self_stabilizing.py --write"
FIGURES = "figures/self-stabilizing"
SHOWN = ("3.2", "3.3")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int, default=30)
    parser.add_argument("--keep", type=Path, default=ROOT / "reproduction" / "self-stabilizing", metavar="FOLDER")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    with for_runs(sys.stderr) as report:
        outcome = reproduce(SELF_STABILIZING, args.keep, seeds=args.seeds, report=report)
    tables = outcome.tables
    if tables.missing or tables.other_code:
        sys.exit(f"{outcome.page}: some runs failed or come from other code")
    text = (
        f"{stamp}Each point has {args.seeds} seeds. The {tables.runs:,} runs took {tables.seconds:,.0f} s of processor "
        f"time and ended with {tables.wrong} wrong table entries.\n\n"
        + "".join(f"![Figure {name}]({FIGURES}/{name}.svg)\n" for name in SHOWN)
        + "\n| figure | claim | ours | verdict |\n|---|---|---|---|\n"
        + "".join(f"| {' | '.join(one)} |\n" for one in outcome.verdicts)
    )
    print(text)
    if args.write:
        (PAGE.parent / FIGURES).mkdir(exist_ok=True)
        for name in SHOWN:
            shutil.copyfile(args.keep / f"figure-{name}.svg", PAGE.parent / FIGURES / f"{name}.svg")
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
