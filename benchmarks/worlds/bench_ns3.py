"""Our medium beside ns-3, in small 802.11 experiments.

    python -m benchmarks.worlds.bench_ns3 [--rerun | --write]

ns-3's values are those that the tests store. --rerun prints the rows with RTS and CTS from saturation.cc instead, as
means of three seeds; that needs g++ and Debian's package libns3-dev.
--write puts the table into docs/results/validation.md.
"""

import argparse
import subprocess
from pathlib import Path
from statistics import mean

from benchmarks import measured, ns3
from tests.support.medium.ns3_reference import ROWS, Row

PAGE = measured.ROOT / "docs/results/validation.md"
COMMAND = "benchmarks/worlds/bench_ns3.py --write"
HEAD = "| model | experiment | ns-3 | ours |\n|---|---|---|---|\n"
SOURCE = Path(__file__).with_name("saturation.cc")


def throughput_in_ns3(
    points: list[tuple[float, float]],
    next_hop: dict[int, int],
    seconds: float,
    seed: int,
    rts: int,
    shadowing: float | None = None,
) -> float:
    """Return ns-3's result for `ns3_reference.throughput`. A `shadowing` of 0 selects the log-distance radio."""
    model = "unit_disk" if shadowing is None else "log_distance"
    options = [f"--model={model}", f"--rts={rts}", f"--seconds={seconds}", f"--RngRun={seed}"]
    hosts = "".join(f"{x} {y} {next_hop.get(host, -1)}\n" for host, (x, y) in enumerate(points))
    return float(subprocess.check_output([ns3.build(SOURCE), *options], input=hosts, text=True))


def rerun(row: Row) -> Row:
    results = [row.experiment(seed=seed, simulate=throughput_in_ns3) for seed in (1, 2, 3)]
    return row._replace(ns3=round(mean(results)))


def line(row: Row) -> str:
    return f"| `{row.model}` | `{row.label}` | {row.ns3:,} {row.unit} | {row.measure():,.1f} {row.unit} |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--rerun", action="store_true")
    mode.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    rows = [rerun(row) for row in ROWS if "rts" in row.experiment.keywords] if args.rerun else ROWS
    text = measured.with_provenance(HEAD + "".join(map(line, rows)), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
