"""The processor time and memory of `roamcast analyse`, for many runs and for one long run.

Run by name: python -m benchmarks.performance.bench_pipeline [--write]
--write puts the table into docs/results/performance.md.
"""

from __future__ import annotations

import argparse
import json
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks import measured
from benchmarks.performance import long_run
from benchmarks.processes import measure

PAGE = measured.ROOT / "docs/results/performance.md"
COMMAND = "benchmarks/performance/bench_pipeline.py --write"
RUNS = 100
RECORDS = 10**6


def rows(folder: Path) -> Iterator[list[str]]:
    original = long_run.one_round(measured.ROOT / "topologies/park-30.toml", folder / "original")
    *runs, long = (
        shutil.copytree(original, folder / str(number), ignore=shutil.ignore_patterns("captures"))
        for number in range(RUNS + 1)
    )
    for seed, run in enumerate(runs):
        scenario = run / "scenario.toml"
        scenario.write_text(scenario.read_text().replace("\nseed = 1\n", f"\nseed = {seed}\n"))
    yield [f"{RUNS} runs in one command, without reports", *_analyse(*runs)]
    assert all(_counts(run) == _counts(runs[0]) for run in runs)
    records, _ = long_run.lengthen(long, RECORDS, 0)
    yield [f"one run of {records:,} records with its report", *_analyse(long)]


def _analyse(*runs: Path) -> tuple[str, str]:
    usage = measure([sys.executable, "-P", "-m", "roamcast.cli", "analyse", *runs])
    return f"{usage.cpu['total']:,.0f}", f"{usage.memory['total']:,.0f}"


def _counts(run: Path) -> tuple[int, int]:
    numbers = json.loads((run / "summary.json").read_text())["numbers"]
    return numbers["expected"], numbers["delivered"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp()
    with tempfile.TemporaryDirectory() as scratch:
        text = measured.with_provenance(
            measured.table(["input", "CPU, s", "peak memory, MB"], rows(Path(scratch))), stamp
        )
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
