"""The delivery of our DSDV and DSR beside that of ns-2's. This needs `ns`, from Debian's package ns2.

    python -m benchmarks.protocols.bench_dsdv_dsr [--seeds N ...] [--write]

ns-2's results are kept, so a second call runs only our side. --write puts the table into docs/results/rivals.md.
"""

import argparse
import random
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import mean
from typing import Any

from benchmarks import measured
from benchmarks.protocols import bench_ns2
from roamcast import mobility, topologies

PAGE = measured.ROOT / "docs/results/rivals.md"
COMMAND = "benchmarks/protocols/bench_dsdv_dsr.py --write"
# The density of Broch et al., MobiCom 1998, with fewer hosts.
SETTINGS = {
    "run.duration": 125,
    "hosts.count": 30,
    "mobility.area": [900, 300],
    "mobility.pause": 0,
    "radio.data_rate": 2e6,
}
FLOWS = 6
# The flows start between these times (s). By then ns-2's DSDV has converged, and both know of silent neighbors.
START = (60, 65)
TOP_SPEEDS = (5, 20)  # m/s
SEEDS = (11, 12, 13, 14, 15)
# By protocol, our rows: their labels and their settings.
VARIANTS: dict[str, dict[str, dict[str, Any]]] = {
    "dsdv": {"`dsdv` without reports": {"node.dsdv_link_reports": False}, "`dsdv`": {}},
    "dsr": {"`dsr`": {}},
}


def write_inputs(folder: Path, scenario: topologies.Scenario) -> None:
    """Write the movement and the flows in ns-2's formats."""
    mobility.write(scenario.movement(), folder / "movement.tcl", "ns2")
    run = scenario.run
    rng = random.Random(run.seed)
    hosts = iter(rng.sample(range(len(scenario.names)), 2 * FLOWS))
    with (folder / "traffic.tcl").open("w") as file:
        for flow in range(FLOWS):
            ends = {"source": next(hosts), "destination": next(hosts)}
            times = {"start": rng.uniform(*START), "stop": run.duration - run.deadline}
            file.write(bench_ns2.FLOW.format(flow=flow, **ends, **times))


def compare(protocol: str, top_speed: int, seed: int) -> dict[str, bench_ns2.Result]:
    """Return the results on one trace, by the label of their rows."""
    overrides = SETTINGS | {"mobility.speed": [1, top_speed], "run.seed": seed, "node.strategy": protocol}
    scenario = topologies.load(bench_ns2.TEXTBOOK, overrides)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_inputs(folder, scenario)
        results = {
            f"ns-2's {protocol.upper()}": bench_ns2.run_ns2(folder, scenario, protocol, [bench_ns2.TWO_MEGABITS])
        }
        overrides["workload.flows"] = str(folder / "traffic.tcl")
        for label, settings in VARIANTS[protocol].items():
            results[label] = bench_ns2.run_ours(topologies.load(bench_ns2.TEXTBOOK, overrides | settings))
    return results


def rows(seeds: Sequence[int]) -> Iterator[list[str]]:
    for protocol in VARIANTS:
        for top_speed in TOP_SPEEDS:
            traces = [compare(protocol, top_speed, seed) for seed in seeds]
            for label in traces[0]:
                delivered, routing_load, _ = zip(*(results[label] for results in traces), strict=True)
                cells = [f"{value:.1f}" for value in (*delivered, mean(delivered))]
                yield [f"{top_speed} m/s", label, *cells, f"{mean(routing_load):.2f}"]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seeds", type=int, nargs="+", default=SEEDS)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    if not shutil.which("ns"):
        parser.error("found no `ns`; install Debian's package ns2")
    stamp = measured.stamp(load=False)
    heading = ["top speed", "delivered, %", *(f"seed {seed}" for seed in args.seeds), "mean", "routing load"]
    text = measured.with_provenance(measured.table(heading, list(rows(args.seeds))), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
