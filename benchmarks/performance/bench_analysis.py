"""How long the analysis takes: the wait for the table after a simulation, and the cost of long runs.

Run by name: python -m benchmarks.performance.bench_analysis [MILLIONS OF RECORDS ...]      (default: 1 3 10)
A long run is park-30, repeated (long_run.py), with at least one frame for ten records. Processor time and memory are
sums over all processes of a command, Java and Python, sampled every 0.2 s.
"""

from __future__ import annotations

import argparse
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks import measured
from benchmarks.performance import long_run
from benchmarks.processes import measure

ROOT = Path(__file__).resolve().parents[2]
SCENARIOS = ("chain-5", "park-30")
TRIES = 3


def wait_for_table(name: str, out: Path) -> float:
    """Seconds from the line that ends the simulation to the first line of the table."""
    command = [ROOT / "roamcast", "run", ROOT / "topologies" / f"{name}.toml", "-q", "--out", out]
    unbuffered = os.environ | {"PYTHONUNBUFFERED": "1"}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=unbuffered) as process:
        seen = {line.partition(" ")[0]: time.monotonic() for line in process.stdout}
    return seen["Delivery"] - seen["Ran"]


def waits(folder: Path) -> str:
    text = f"| scenario | end of the simulation to table, median of {TRIES} |\n|---|---|\n"
    for name in SCENARIOS:
        waited = statistics.median(wait_for_table(name, folder / f"{name}-{k}") for k in range(TRIES))
        text += f"| `{name}` | {waited:.1f} s |\n"
    return text


def costs(folder: Path, millions: list[float]) -> str:
    text = "| records | frames | command | elapsed, s | processor, s | peak memory, MB |\n|---|---|---|---|---|---|\n"
    one = long_run.one_round(ROOT / "topologies" / "park-30.toml", folder / "round")
    for size in millions:
        run = shutil.copytree(one, folder / "long")
        records, frames = long_run.lengthen(run, round(size * 1e6), round(size * 1e5))
        for command in ("capture ingest", "analyse", "capture frames"):
            usage = measure([ROOT / "roamcast", *command.split(), run])
            wall = usage.elapsed
            spent = usage.cpu["total"]
            most = usage.memory["total"]
            text += f"| {records:,} | {frames:,} | `{command}` | {wall:.0f} | {spent:.0f} | {most:,.0f} |\n"
            print(text.splitlines()[-1], file=sys.stderr)
        shutil.rmtree(run)
    return text


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("millions", nargs="*", type=float, default=[1, 3, 10])
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        text = f"{measured.stamp()}\n{waits(Path(folder))}\n{costs(Path(folder), args.millions)}"
    print(text)


if __name__ == "__main__":
    main()
