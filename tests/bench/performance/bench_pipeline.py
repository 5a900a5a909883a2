"""The cost of `roamcast analyse`, beside that of commit 196b151f, which ran RDD jobs for one run at a time.

    git worktree add ../baseline 196b151f
    python -m tests.bench.performance.bench_pipeline ../baseline [small] [many] [large] [memory] [--write]

The baseline simulates the input, so that both versions can read it. --write updates docs/results/performance.md.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.bench import measured
from tests.bench.performance import long_run
from tests.bench.processes import Usage, measure

PAGE = measured.ROOT / "docs/results/performance.md"
REPEATS = 3
MANY = 100
CLUSTER = "local-cluster[1,2,2048]"  # the embedded Spark would run the tasks in the driver's JVM
# The baseline's launcher must find its own code and Java.
BASELINE_ENVIRONMENT = {name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "JAVA_HOME")}


class Benchmark:
    """Each public method measures one case, and returns a Markdown table."""

    def __init__(self, baseline: Path, folder: Path) -> None:
        self._baseline = baseline / "roamcast"
        self._folder = folder
        self._small_baseline: list[Usage] = []
        self._round = folder / "round"
        if not self._round.exists():
            stops = "".join(f'\n[[faults]]\nat = 299.999\nhost = {host}\naction = "stop"\n' for host in range(30))
            (folder / "park.toml").write_text((baseline / "topologies/park-30.toml").read_text() + stops)
            command = [self._baseline, "run", folder / "park.toml", "--out", self._round, "--no-analysis", "-q"]
            subprocess.run(command, env=BASELINE_ENVIRONMENT, check=True)

    def small(self) -> str:
        self._small_baseline, new = map(list, zip(*(self._compare(self._copy()) for _ in range(REPEATS)), strict=True))
        records = sum(file.read_bytes().count(b"\n") for file in self._round.rglob("*.jsonl"))
        label = f"one run of {records:,} records with its report, median of {REPEATS}"
        return _cpu_table(label, _median_cpu(self._small_baseline), _median_cpu(new), 1.0)

    def many(self) -> str:
        old = self._small_baseline or [self._analyse_old(self._copy()) for _ in range(REPEATS)]
        runs = [self._copy(f"many/{seed}") for seed in range(MANY)]
        for seed, run in enumerate(runs):
            scenario = run / "scenario.toml"
            scenario.write_text(scenario.read_text().replace("\nseed = 1\n", f"\nseed = {seed}\n"))
        new = _analyse(*runs)
        assert all(_counts(run) == _counts(runs[0]) for run in runs)
        label = f"{MANY} copies of that run in one command, without reports; before: {MANY} × the median of {REPEATS}"
        return _cpu_table(f"{label} commands", MANY * _median_cpu(old), new.cpu["total"], 0.5)

    def large(self) -> str:
        run = self._copy()
        records, _ = long_run.lengthen(run, 10**6, 0)
        old, new = self._compare(run)
        return _cpu_table(f"one run of {records:,} records with its report", old.cpu["total"], new.cpu["total"], 1.5)

    def memory(self) -> str:
        text = "| records | driver's Python, MB | driver's JVM, MB | executor and its workers, MB | processor, s |\n"
        text += "|---|---|---|---|---|\n"
        drivers = []
        for size in (10**6, 10**7):
            run = self._copy()
            records, _ = long_run.lengthen(run, size, 0)
            _, cpu, memory = _analyse(run, "--master", CLUSTER)
            drivers.append(memory["python"] + memory["jvm"])
            row = (records, memory["python"], memory["jvm"], memory["others"], cpu["total"])
            text += f"| {' | '.join(f'{value:,.0f}' for value in row)} |\n"
        return f"{text}\nThe driver's peak changes by {100 * (drivers[1] / drivers[0] - 1):+.0f} % (target: 20 %).\n"

    def _copy(self, name: str = "run") -> Path:
        shutil.rmtree(self._folder / name, ignore_errors=True)
        return shutil.copytree(self._round, self._folder / name, ignore=shutil.ignore_patterns("captures"))

    def _analyse_old(self, run: Path) -> Usage:
        usage = measure([self._baseline, "analyse", run, "-q"], BASELINE_ENVIRONMENT)
        print("before:", usage, file=sys.stderr)
        return usage

    def _compare(self, run: Path) -> tuple[Usage, Usage]:
        old = self._analyse_old(run)
        expected = _counts(run)
        shutil.rmtree(run / "tables")
        new = _analyse(run)
        assert _counts(run) == expected
        return old, new


def _analyse(*arguments: object) -> Usage:
    usage = measure([sys.executable, "-P", "-m", "roamcast.cli", "analyse", *arguments])
    print("now:", usage, file=sys.stderr)
    return usage


def _counts(run: Path) -> tuple[int, int]:
    numbers = json.loads((run / "summary.json").read_text())["numbers"]
    return numbers["expected"], numbers["delivered"]


def _median_cpu(usages: list[Usage]) -> float:
    return statistics.median(usage.cpu["total"] for usage in usages)


def _cpu_table(label: str, old: float, new: float, target: float) -> str:
    head = "| input | before, s | now, s | ratio | target |\n|---|---|---|---|---|\n"
    return f"{head}| {label} | {old:,.1f} | {new:,.1f} | {new / old:.2f} | at most {target:g} |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("baseline", type=Path, help="a checkout of commit 196b151f")
    parser.add_argument("cases", nargs="*", default=["small", "many", "large", "memory"])
    parser.add_argument("--folder", type=Path, help="keep the simulated input in this folder, and reuse it")
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        benchmark = Benchmark(args.baseline.resolve(), args.folder or Path(scratch))
        for case in args.cases:
            text = f"{measured.stamp()}\n{getattr(benchmark, case)()}"
            print(text, flush=True)
            if args.write:
                measured.write(PAGE, f"tests/bench/performance/bench_pipeline.py BASELINE {case} --write", text)


if __name__ == "__main__":
    main()
