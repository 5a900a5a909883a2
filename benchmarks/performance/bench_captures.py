"""The speed and memory of `roamcast capture frames` at three sizes, beside tshark.

Run by name: python -m benchmarks.performance.bench_captures [--write]
--write puts the table into docs/results/performance.md.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from benchmarks import measured
from benchmarks.performance import long_run
from benchmarks.processes import Usage, measure
from roamcast.analysis.pipeline.driver import analyse_run

PAGE = measured.ROOT / "docs" / "results" / "performance.md"
COMMAND = "benchmarks/performance/bench_captures.py --write"
SIZES = {"park-30": [6, 1], "chain-5": [1]}  # by scenario, the numbers of rounds; the largest input starts first
HEADING = [
    *("input", "frames", "CPU, s", "frames per CPU second", "Java, MB", "largest Python process, MB"),
    *("tshark, frames per CPU second", "tshark, MB"),
]


def runs(folder: Path) -> Iterator[tuple[str, Path, int]]:
    """Yield the label, the directory and the number of frames of each input."""
    for name, sizes in SIZES.items():
        one = long_run.one_round(measured.ROOT / "topologies" / f"{name}.toml", folder / name)
        records, frames = long_run.lengthen(shutil.copytree(one, folder / f"{name}-counted"), 1, 1)
        for rounds in sizes:
            run = shutil.copytree(one, folder / f"{name}-{rounds}")
            label = f"`{name}`" + f", {rounds} times" * (rounds > 1)
            yield label, run, long_run.lengthen(run, rounds * records, rounds * frames)[1]


def measure_roamcast(run: Path) -> Usage:
    analyse_run(run)
    return measure([sys.executable, "-P", "-m", "roamcast.cli", "capture", "frames", run, "--master", "local[1]"])


def measure_tshark(run: Path) -> Usage:
    merged = run.parent / f"{run.name}.pcap"  # so that tshark starts only once
    subprocess.run(["mergecap", "-a", "-F", "pcap", "-w", merged, *run.glob("captures/*.pcap")], check=True)
    return measure(["tshark", "-n", "-q", "-z", "conv,ip", "-r", merged])


def row(label: str, frames: int, ours: Usage, tshark: Usage) -> list[str]:
    numbers = [
        *(frames, ours.cpu["total"], frames / ours.cpu["total"]),
        *(ours.memory["jvm"], max(ours.memory["python"], ours.memory["largest other"])),
        *(frames / tshark.cpu["total"], tshark.memory["total"]),
    ]
    return [label, *(f"{number:,.0f}" for number in numbers)]


def table(folder: Path) -> str:
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        jobs = [
            (label, frames, pool.submit(measure_roamcast, run), pool.submit(measure_tshark, run))
            for label, run, frames in runs(folder)
        ]
    rows = [row(label, frames, ours.result(), tshark.result()) for label, frames, ours, tshark in reversed(jobs)]
    return measured.table(HEADING, rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp()
    with tempfile.TemporaryDirectory() as folder:
        text = measured.with_provenance(table(Path(folder)), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
