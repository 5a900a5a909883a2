"""Shipped scenarios under Mininet-WiFi in the guest: their CPU time, and their results beside the simulator's.

Run by name: python -m benchmarks.worlds.bench_mininet [--write] [--out FOLDER]
"""

import argparse
import os
import sys
import tempfile
from pathlib import Path

from benchmarks import measured
from roamcast.analysis.pipeline.driver import analyse_run
from tests.support.guest import ROOT, roamcast

COMMAND = "benchmarks/worlds/bench_mininet.py --write"
SCENARIOS = {
    "fading-links": [],
    "rwp50-ped": ["--set=run.duration=25", "--set=run.warm_up=10", "--set=run.deadline=5"],
}
HEADING = ("scenario", "hosts", "world", "delivered", "bound", "95 % latency", "airtime", "CPU time")


def row(name: str, world: str, folder: Path) -> list[object]:
    """Run a scenario, and exit unless the run is valid."""
    out = folder / f"{name}-{world}"
    options = [f"--world={world}", f"--out={out}", "--no-analysis", *([] if world == "sim" else ["--virtual-time"])]
    before = sum(os.times()[2:4])
    done = roamcast(ROOT, "run", f"topologies/{name}.toml", *options, *SCENARIOS[name], timeout=None)
    cpu = sum(os.times()[2:4]) - before
    if done.returncode:
        sys.exit(done.stdout + done.stderr)
    result = analyse_run(out)
    numbers = result.numbers
    ratio, bound, airtime = (f"{100 * numbers[key]:.1f} %" for key in ("ratio", "bound", "airtime_share"))
    latency = f"{1000 * numbers['latency_p95']:.0f} ms"
    title = f"{name}, {result.run.ended:g} s"
    cells = [title, len(result.run.hosts), world, ratio, bound, latency, airtime, f"{cpu:.0f} s"]
    print(*cells, sep=" | ", flush=True)
    return cells


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--out", type=Path, help="keep the runs in this folder")
    args = parser.parse_args()
    stamp = measured.stamp()
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(args.out or temporary).absolute()
        rows = [row(name, world, folder) for name in SCENARIOS for world in ("sim", "mininet")]
    if args.write:
        measured.write(
            ROOT / "docs/results/worlds.md", COMMAND, measured.with_provenance(measured.table(HEADING, rows), stamp)
        )


if __name__ == "__main__":
    main()
