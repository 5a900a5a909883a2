"""The processor time and memory of `roamcast analyse`.

    python -m benchmarks.performance.bench_pipeline [time] [memory] [--write]

--write updates docs/results/performance.md.
"""

from __future__ import annotations

import argparse
import json
import shutil
import sys
import tempfile
from pathlib import Path

from benchmarks import measured
from benchmarks.performance import long_run
from benchmarks.processes import Usage, measure

PAGE = measured.ROOT / "docs/results/performance.md"
MANY = 100
CLUSTER = "local-cluster[1,2,2048]"  # the embedded Spark would run the tasks in the driver's JVM


class Benchmark:
    """Each public method measures one case, and returns a Markdown table."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._round = long_run.one_round(measured.ROOT / "topologies/park-30.toml", folder / "round")

    def time(self) -> str:
        return measured.table(["input", "processor, s"], [self._many(), self._large()])

    def _many(self) -> tuple[str, str]:
        runs = [self._copy(f"many/{seed}") for seed in range(MANY)]
        for seed, run in enumerate(runs):
            scenario = run / "scenario.toml"
            scenario.write_text(scenario.read_text().replace("\nseed = 1\n", f"\nseed = {seed}\n"))
        usage = _analyse(*runs)
        assert all(_counts(run) == _counts(runs[0]) for run in runs)
        return f"{MANY} runs in one command, without reports", f"{usage.cpu['total']:,.1f}"

    def _large(self) -> tuple[str, str]:
        run = self._copy()
        records, _ = long_run.lengthen(run, 10**6, 0)
        return f"one run of {records:,} records with its report", f"{_analyse(run).cpu['total']:,.1f}"

    def memory(self) -> str:
        text = "| records | driver's Python, MB | driver's JVM, MB | executor and its workers, MB | processor, s |\n"
        text += "|---|---|---|---|---|\n"
        for size in (10**6, 10**7):
            run = self._copy()
            records, _ = long_run.lengthen(run, size, 0)
            _, cpu, memory = _analyse(run, "--master", CLUSTER)
            row = (records, memory["python"], memory["jvm"], memory["others"], cpu["total"])
            text += f"| {' | '.join(f'{value:,.0f}' for value in row)} |\n"
        return text

    def _copy(self, name: str = "run") -> Path:
        shutil.rmtree(self._folder / name, ignore_errors=True)
        return shutil.copytree(self._round, self._folder / name, ignore=shutil.ignore_patterns("captures"))


def _analyse(*arguments: object) -> Usage:
    usage = measure([sys.executable, "-P", "-m", "roamcast.cli", "analyse", *arguments])
    print(usage, file=sys.stderr)
    return usage


def _counts(run: Path) -> tuple[int, int]:
    numbers = json.loads((run / "summary.json").read_text())["numbers"]
    return numbers["expected"], numbers["delivered"]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("cases", nargs="*", default=["time", "memory"])
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        benchmark = Benchmark(Path(scratch))
        for case in args.cases:
            text = f"{measured.stamp()}\n{getattr(benchmark, case)()}"
            print(text, flush=True)
            if args.write:
                measured.write(PAGE, f"benchmarks/performance/bench_pipeline.py {case} --write", text)


if __name__ == "__main__":
    main()
