"""The gain and the cost of make before break in `sim`: the same runs of the tree with the setting off and on.

Run by name: python -m benchmarks.protocols.bench_make_before_break [--write] [--keep FOLDER]
Hosts move by random waypoint without pauses, at the density of park-30. The log-distance radio loses half of its frames
at 150 m. --write puts the table into docs/results/exchange.md.
"""

import argparse
import tempfile
from pathlib import Path
from statistics import mean

from benchmarks import measured
from benchmarks.runs import measure_all

PAGE = measured.ROOT / "docs/results/exchange.md"
COMMAND = "benchmarks/protocols/bench_make_before_break.py --write"
SEEDS = (1, 2, 3)
SPEEDS = (1, 5, 10, 20)  # m/s, on average
SCENARIO: dict[str, object] = {
    "run.duration": 200,
    "run.warm_up": 10,
    "run.deadline": 5,
    "hosts.count": 30,
    "mobility.area": [600, 600],
    "mobility.pause": [0, 0],
    "radio.model": "log_distance",
    "radio.tx_power": 13.1,
    "radio.shadowing": 0,
    "workload.kinds": 20,
    "workload.subscriptions": 2,
    "workload.publish_interval": 5,
}
COLUMNS = {  # heading: metric, scale, digits
    "% of the bound": ("ratio_to_bound", 100, 1),
    "95 % latency, ms": ("latency_p95", 1000, 0),
    "repairs": ("repairs", 1, 0),
    "hops": ("hops_mean", 1, 1),
    "airtime, %": ("airtime_share", 100, 1),
}


def row(speed: int, folder: Path) -> list[object]:
    scenario = SCENARIO | {"mobility.speed": [speed / 2, speed * 1.5]}
    results = [
        measure_all([scenario | {"node.make_before_break": setting, "run.seed": seed} for seed in SEEDS], folder)
        for setting in ("off", "on")
    ]
    cells = [
        " → ".join(f"{scale * mean(run[metric] for run in runs):,.{digits}f}" for runs in results)
        for metric, scale, digits in COLUMNS.values()
    ]
    return [speed, *cells]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the results here, and reuse them")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    with tempfile.TemporaryDirectory() as scratch:
        rows = [row(speed, args.keep or Path(scratch)) for speed in SPEEDS]
    text = measured.with_provenance(measured.table(["m/s", *COLUMNS], rows), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
