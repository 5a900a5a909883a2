"""Tree repair time after the loss of a radio link, in `sim`, for several beacon intervals.

Run by name: python -m benchmarks.protocols.bench_radio_repair [--seeds N] [--write] [INTERVAL ...]
--write puts the table into docs/results/tree.md.
"""

import argparse
import tempfile
from pathlib import Path

import numpy as np

from benchmarks import measured
from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.system import repairs

PAGE = measured.ROOT / "docs/results/tree.md"
COMMAND = "benchmarks/protocols/bench_radio_repair.py --write"
HEADING = ("`hello_interval`, s", "repairs", "median, s", "95 %, s", "worst, s", "closed in error", "airtime")


def _flaps(directory: Path) -> int:
    """Count the tree links that timed out although their radio link was up."""
    radio: set[tuple[int, int]] = set()
    flaps = 0
    for record in repairs.read(directory, "radio_up", "radio_down", "link_lost"):
        if record["kind"] == "radio_up":
            radio.add((record["from"], record["to"]))
        elif record["kind"] == "radio_down":
            radio.discard((record["from"], record["to"]))
        elif record["reason"] in ("silent", "unanswered", "channel", "one_way"):
            a, b = record["node"], record["neighbor"]
            flaps += (a, b) in radio and (b, a) in radio
    return flaps


def row(interval: float, seeds: range) -> list[object]:
    durations = []
    airtimes = []
    flaps = 0
    for seed in seeds:
        overrides = {"node.strategy": "subscription", "node.hello_interval": interval, "run.seed": seed}
        scenario = topologies.load(measured.ROOT / "topologies/park-30.toml", overrides | {"run.capture": False})
        with tempfile.TemporaryDirectory() as folder:
            directory = runner.run(scenario, Path(folder) / "run")
            durations += repairs.measure(directory, scenario.run.warm_up).seconds
            flaps += _flaps(directory)
            airtimes.append(analyse_run(directory).numbers["airtime_share"])
    quantiles = (f"{value:.2f}" for value in np.quantile(durations, [0.5, 0.95, 1]))
    return [f"{interval:g}", len(durations), *quantiles, flaps, f"{100 * np.mean(airtimes):.1f} %"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("intervals", nargs="*", type=float, default=[0.33, 0.5, 1.0])
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--write", action="store_true", help=f"put the table into {PAGE.name}")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    rows = [row(interval, range(1, args.seeds + 1)) for interval in args.intervals]
    text = measured.with_provenance(measured.table(HEADING, rows), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
