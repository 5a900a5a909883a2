"""What make before break gains and costs in `sim`: the same runs with it off and on.

Run by name: python -m benchmarks.protocols.bench_make_before_break [--write] [--times N] [--keep FOLDER] [ROW ...]
Random waypoint without pauses at park-30's density and workload, on a log-distance radio that loses half of its frames
at 150 m. --write puts the table into docs/results/exchange.md; --times multiplies the seeds of every row. Time is
virtual, so the machine's load changes nothing. All rows take about 20 processor minutes if compiled.
"""

from __future__ import annotations

import argparse
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks import measured
from roamcast.emulation.experiments.reproduction import simulators
from roamcast.emulation.experiments.studies import store

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/results/exchange.md"
COMMAND = "benchmarks/protocols/bench_make_before_break.py --write"
HOSTS = 30
SIDE = 600.0  # m, for that many hosts
COMMON = {
    "run.capture": False,
    "workload.kinds": 20,
    "workload.payload": 0,
    "workload.subscriptions": 2,
    "workload.publish_interval": 5,
}
WARM_UP = 10  # s
DEADLINE = 5  # s
FADING = {"radio.model": "log_distance", "radio.tx_power": 13.1, "radio.shadowing": 0}
VARIANTS: dict[str, dict[str, object]] = {
    "": FADING,
    "no replay": FADING | {"node.backfill_window": 0},
    "shadowing": FADING | {"radio.shadowing": 4},
    "no signal": FADING | {"node.weak_signal": -127},
    "unit disk": {"radio.range": 150},
}
HEAD = (
    "| hosts | m/s | variant | seeds x s | of the bound | gain by seed, points | 95 % latency, ms | repairs | hops "
    "| bytes per host and second |\n|---|---|---|---|---|---|---|---|---|---|"
)


class Row(NamedTuple):
    hosts: int
    speed: int  # mean in m/s; speeds range from 0.5 to 1.5 times this
    seeds: int
    seconds: int
    variant: str = ""

    @property
    def name(self) -> str:
        return f"{self.hosts}/{self.speed}/{self.variant}".rstrip("/")

    def parameters(self, setting: str, seed: int) -> dict[str, object]:
        side = round(SIDE * (self.hosts / HOSTS) ** 0.5, 1)
        given = COMMON | VARIANTS[self.variant] | {
            "run.seed": seed,
            "run.duration": self.seconds,
            "run.warm_up": WARM_UP,
            "run.deadline": DEADLINE,
            "hosts.count": self.hosts,
            "mobility.area": [side, side],
            "mobility.speed": [self.speed / 2, self.speed * 1.5],
            "mobility.pause": [0, 0],
            "node.make_before_break": setting,
        }  # fmt: skip
        return {key: value for key, value in given.items() if setting == "on" or key != "node.weak_signal"}


ROWS = [
    *(Row(30, speed, 3, 45) for speed in (1, 5, 10, 20)),
    *(Row(100, speed, 2, 30) for speed in (1, 5, 20)),
    *(Row(300, speed, 1, 30) for speed in (1, 5)),
    *(Row(30, 10, 3, 45, variant) for variant in VARIANTS if variant),
]
BY_NAME = [Row(300, 20, 1, 30)]  # not in the page: it takes too long


def numbers(given: dict[str, object], folder: Path) -> dict[str, Any]:
    """Return the metrics of one run. A result in the folder is reused."""
    file = folder / f"{store.key(given)}.json"
    if not file.exists():
        store.write(file, simulators.execute(given))
    result = store.read(file)
    if "failed" in result or result["code"] != simulators.backend_for(given).code:
        sys.exit(f"{file}: {result.get('failed', 'made by other code; remove it')}")
    if wrong := [key for key in ("twice", "unpublished", "unsubscribed") if result["numbers"][key]]:
        sys.exit(f"{file}: events were delivered {wrong[0]}")
    return result["numbers"]


def line(row: Row, times: int, folder: Path) -> str:
    seeds = range(1, row.seeds * times + 1)
    off, on = ([numbers(row.parameters(setting, seed), folder) for seed in seeds] for setting in ("off", "on"))

    def both(key: str, form: str, scale: float = 1) -> str:
        return " → ".join(format(scale * statistics.mean(one[key] for one in runs), form) for runs in (off, on))

    gains = [100 * (new["ratio_to_bound"] - old["ratio_to_bound"]) for old, new in zip(off, on)]
    cells = (
        row.hosts,
        row.speed,
        row.variant,
        f"{len(seeds)} x {row.seconds}",
        both("ratio_to_bound", ".1f", 100) + " %",
        f"{min(gains):+.1f} to {max(gains):+.1f}" if len(gains) > 1 else f"{gains[0]:+.1f}",
        both("latency_p95", ",.0f", 1000),
        both("repairs", ",.0f"),
        both("hops_mean", ".1f"),
        both("bytes_per_host_second", ",.0f"),
    )
    return f"| {' | '.join(map(str, cells))} |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--times", type=int, default=1, help="so many times the seeds")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the results here, and reuse them")
    parser.add_argument("rows", nargs="*", help="such as 30/10 or '30/10/no replay'; default: all")
    args = parser.parse_args()
    named = {row.name: row for row in ROWS + BY_NAME}
    if args.rows and (args.write or not named.keys() >= set(args.rows)):
        parser.error(f"--write takes no rows, and the rows are {', '.join(named)}")
    text = f"{measured.stamp(load=False)}\n{HEAD}\n"
    print(text, end="")
    with tempfile.TemporaryDirectory() as scratch:
        folder = args.keep or Path(scratch)
        folder.mkdir(parents=True, exist_ok=True)
        for name in args.rows or [row.name for row in ROWS]:
            text += (one := line(named[name], args.times, folder))
            print(one, end="", flush=True)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
