"""The tree compared with flooding in `sim`: delivery relative to the physical bound, cost and latency.

Run by name: python -m tests.bench.protocols.bench_delivery [--write | --seeds N] [--keep FOLDER] [ROW ...]
By default, all rows are measured.
Random waypoint at park-30's density, range 150 m, 2 subscriptions of 20 kinds and an event every 5 s at each host;
rwp50-ped is the shipped scenario. --write puts the table into docs/results/protocols.md. Time is virtual, so the
machine's load changes nothing. All rows take one to two processor hours; with --keep, a second start does only the
missing runs.
"""

from __future__ import annotations

import argparse
import statistics
import tempfile
from pathlib import Path
from typing import NamedTuple

from tests.bench import measured
from tests.bench.runs import measure_all

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/protocols.md"
COMMAND = "tests/bench/protocols/bench_delivery.py --write"
SIDE, HOSTS = 600.0, 30  # m: park-30's density
SEEDS = 10
COMMON = {
    "run.warm_up": 30,
    "run.capture": False,
    "workload.kinds": 20,
    "workload.payload": 0,
    "workload.subscriptions": 2,
    "workload.publish_interval": 5,
}
SETTINGS = {
    "tree": {},
    "without replay": {"node.replay_window": 0},
    "with `combined`": {"node.recovery": "combined"},
    "flooding": {"node.tree": "none", "node.strategy": "flood"},
}
HEAD = (
    "| hosts, speed, duration | setting | seeds | of the bound, mean (least) | bytes per delivery "
    "| 95 % latency, mean (most) | unavoidable | added | delivered twice, unpublished, unsubscribed |\n"
    "|---|---|---|---|---|---|---|---|---|"
)


class Row(NamedTuple):
    label: str
    scenario: dict[str, object]  # by dotted keys
    settings: tuple[str, ...] = ("tree", "flooding")

    def parameters(self, setting: str, seed: int) -> dict[str, object]:
        return COMMON | self.scenario | SETTINGS[setting] | {"run.seed": seed}


def walkers(hosts: int, slowest: float, fastest: float, seconds: int) -> Row:
    side = round(SIDE * (hosts / HOSTS) ** 0.5, 1)
    scenario = {
        "run.duration": seconds,
        "hosts.count": hosts,
        "mobility.area": [side, side],
        "mobility.speed": [slowest, fastest],
        "mobility.pause": [0, 30],
        "radio.range": 150,
    }
    return Row(f"{hosts}, {slowest:g} to {fastest:g} m/s, {seconds} s", scenario)


PEDESTRIANS = str(ROOT / "topologies" / "traces" / "rwp50_ped.movements.gz")
ROWS = {
    "park-30": walkers(30, 0.5, 2, 300)._replace(settings=tuple(SETTINGS)),
    "100": walkers(100, 0.5, 2, 120),
    "300": walkers(300, 0.5, 2, 75),
    "5 m/s": walkers(50, 2.5, 7.5, 120),
    "10 m/s": walkers(50, 5, 15, 120),
    "rwp50-ped": Row("rwp50-ped, 900 s", {"run.duration": 900, "mobility.trace": PEDESTRIANS, "radio.range": 200}),
}


def measure(rows: list[Row], seeds: range, folder: Path) -> str:
    """Return the table's rows, after executing the runs that are missing from the folder."""
    cases = [(row, setting) for row in rows for setting in row.settings]
    metrics = iter(measure_all([row.parameters(setting, seed) for row, setting in cases for seed in seeds], folder))
    return "\n".join(line(row, setting, [next(metrics) for _ in seeds]) for row, setting in cases)


def line(row: Row, setting: str, found: list[dict[str, float]]) -> str:
    def mean(key: str) -> float:
        return statistics.mean(one[key] for one in found)

    cells = (
        row.label,
        setting,
        len(found),
        f"{100 * mean('ratio_to_bound'):.1f} % ({100 * min(one['ratio_to_bound'] for one in found):.1f} %)",
        f"{mean('bytes_per_delivery'):.0f}",
        f"{1000 * mean('latency_p95'):,.0f} ms ({1000 * max(one['latency_p95'] for one in found):,.0f})",
        f"{1000 * mean('latency_unavoidable_p95'):,.0f} ms",
        f"{1000 * mean('latency_added_p95'):,.0f} ms",
        int(sum(one[key] for one in found for key in ("twice", "unpublished", "unsubscribed"))),
    )
    return f"| {' | '.join(map(str, cells))} |"


def main() -> None:
    parser = argparse.ArgumentParser()
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--write", action="store_true")
    which.add_argument("--seeds", type=int, default=SEEDS)
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the results here, and reuse them")
    parser.add_argument("rows", nargs="*", default=list(ROWS))
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    with tempfile.TemporaryDirectory() as scratch:
        table = measure([ROWS[name] for name in args.rows], range(1, args.seeds + 1), args.keep or Path(scratch))
    text = f"{stamp}\n{HEAD}\n{table}\n"
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
