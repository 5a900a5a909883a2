"""The figures and verdicts of "Planned exchange of links" in docs/results/planned.md.

Run by name: python -m tests.bench.papers.bench_planned [--write] [--seeds N] [--keep FOLDER]
A second start does only the runs that the folder lacks.
"""

from __future__ import annotations

import argparse
import shutil
import sys
from pathlib import Path

from roamcast.cli.progress import for_runs
from roamcast.emulation.reproduction import simulators
from roamcast.emulation.reproduction.papers.planned import PLANNED
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.studies import store
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs/results/planned.md", "tests/bench/papers/bench_planned.py --write"
FIGURES = "figures/planned"
SHOWN = ("4.14", "4.14-packed", "4.15", "4.16")
FULL = 10  # exchanges at the full rate
ALGORITHMS = {
    "strawman": "strawman",
    "none": "planned, no order",
    "fifo": "planned, FIFO-publisher order",
    "causal": "planned, causal order",
}


def full_rate(folder: Path) -> str:
    """The table of the checks with all events."""
    text = (
        f"The first {FULL} exchanges of seed 1, with all events. The last row is judged by causal order, the others by "
        "FIFO-publisher order.\n\n"
        "| algorithm | deliveries due | lost | duplicates | out of order | events queued | mean wait |\n"
        "|---|---|---|---|---|---|---|\n"
    )
    for algorithm, name in ALGORITHMS.items():
        given = {"algorithm": algorithm, "events": "all", "exchanges": FULL, "exchanges.seed": 1}
        path = folder / f"{store.key(given)}.json"
        if store.missing(folder, [given])[0]:
            store.write(path, simulators.execute(given))
        result = store.read(path)
        if "failed" in result or result["wrong"] or result["code"] != simulators.backend_for(given).code:
            sys.exit(f"{path}: the run failed, left wrong tables or comes from other code")
        total = {key: sum(one[key] for one in result["exchanges"]) for key in result["exchanges"][0]}
        counts = " | ".join(f"{total[key]:,}" for key in ("due", "lost", "duplicates", "misordered", "queued"))
        wait = f"{1000 * total['waited'] / total['queued']:.0f} ms" if total["queued"] else ""
        text += f"| {name} | {counts} | {wait} |\n"
    return text


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int, default=50)
    parser.add_argument("--keep", type=Path, default=ROOT / "reproduction" / "planned", metavar="FOLDER")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    with for_runs(sys.stderr) as report:
        outcome = reproduce(PLANNED, args.keep, seeds=args.seeds, report=report)
    tables = outcome.tables
    if tables.missing or tables.other_code:
        sys.exit(f"{outcome.page}: some runs failed or come from other code")
    text = (
        f"{stamp}There are {args.seeds} seeds. The {tables.runs:,} runs took {tables.seconds:,.0f} s of processor "
        f"time, and their exchanges left {tables.wrong} wrong table entries.\n\n"
        + "".join(f"![Figure {name}]({FIGURES}/{name}.svg)\n" for name in SHOWN)
        + "\n| figure | claim | ours | verdict |\n|---|---|---|---|\n"
        + "".join(f"| {' | '.join(one)} |\n" for one in outcome.verdicts)
        + f"\n{full_rate(args.keep / 'results')}"
    )
    print(text)
    if args.write:
        (PAGE.parent / FIGURES).mkdir(exist_ok=True)
        for name in SHOWN:
            shutil.copyfile(args.keep / f"figure-{name}.svg", PAGE.parent / FIGURES / f"{name}.svg")
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
