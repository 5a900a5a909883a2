"""The CPU time of `roamcast run --measure` beside ns-3's AODV, on the same movement and packets.

    python -m benchmarks.performance.beside_ns3 SEED... [--rounds N] [--strategies NAME...] [--write]

It compiles the checkout if necessary, and needs g++ and Debian's package libns3-dev.
"""

import argparse
import json
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import NamedTuple

import numpy as np
import tomli_w

from benchmarks import measured, ns3
from benchmarks.performance import builds
from benchmarks.processes import measure
from roamcast import topologies

PAGE = measured.ROOT / "docs/results/performance.md"
COMMAND = "benchmarks/performance/beside_ns3.py --write"
DEFAULT = "adaptive"

# The hosts, the area and the traffic are those of Broch et al., MobiCom 1998.
FLOWS = 20  # from host i to host FLOWS + i
PAYLOAD = 64  # bytes
INTERVAL = 0.25  # s between a flow's packets
FIRST_START = 8.0  # s
STAGGER = 0.5125  # s between the starts of two flows, so that they do not send at the same instants
DURATION = 60  # s
SETTING = {
    "hosts": {"count": 50},
    "mobility": {"model": "random_waypoint", "area": [1500, 300], "speed": [1, 20], "pause": 0},
    "radio": {"standard": "802.11b", "range": 250, "base_rate": 2e6, "data_rate": 2e6},
}


class Sample(NamedTuple):
    cpu: float  # s
    delivered: float  # % of the packets


def write_scenario(path: Path, seed: int) -> list[ns3.Packet]:
    """Write the scenario, and return its events as packets."""
    subscribe = []
    publish = []
    packets = []
    for source in range(FLOWS):
        sink = FLOWS + source
        start = FIRST_START + STAGGER * source
        subscribe.append({"hosts": [sink], "filter": f"to = {sink}"})
        publish.append({"hosts": [source], "at": start, "every": INTERVAL, "payload": PAYLOAD, "event": {"to": sink}})
        packets += [ns3.Packet(time, source, sink) for time in np.arange(start, DURATION, INTERVAL).tolist()]
    run = {"duration": DURATION, "warm_up": 20, "deadline": 5, "seed": seed}
    path.write_text(tomli_w.dumps(SETTING | {"run": run, "workload": {"subscribe": subscribe, "publish": publish}}))
    return packets


def run_ours(build: builds.Build, scenario: Path, strategy: str) -> Sample:
    command = [*build.command, "run", scenario, "--measure", "--json", "--quiet", "--set", f"node.strategy={strategy}"]
    usage = measure(command, env=build.env)
    return Sample(usage.cpu, 100 * json.loads(usage.output)["numbers"]["ratio"])


def compare(build: builds.Build, folder: Path, seed: int, strategies: Sequence[str], rounds: int) -> list[Sample]:
    """Return the medians of ns-3 and of each strategy on one trace."""
    scenario = folder / "flows.toml"
    packets = write_scenario(scenario, seed)
    ours: dict[str, list[Sample]] = {strategy: [] for strategy in strategies}
    theirs = []
    for number in range(rounds):  # in turn, so that a drift in the machine's speed affects all alike
        result = ns3.run("aodv", topologies.load(scenario), packets, PAYLOAD, sample=number)
        theirs.append(Sample(result.cpu, result.delivered))
        for strategy, samples in ours.items():
            samples.append(run_ours(build, scenario, strategy))
    return [Sample(*np.median(samples, axis=0)) for samples in (theirs, *ours.values())]


def page_text(results: dict[int, list[Sample]], strategies: Sequence[str], rounds: int, build: str) -> str:
    names = ["the default node" if strategy == DEFAULT else f"`{strategy}`" for strategy in strategies]
    heading = ["seed", "ns-3's AODV", *names, f"ns-3's time ÷ that of {names[0]}"]
    ratios = []
    rows = []
    for seed, samples in results.items():
        ratios.append(samples[0].cpu / samples[1].cpu)
        cells = [f"{cpu:.1f} s, {delivered:.1f} %" for cpu, delivered in samples]
        rows.append([seed, *cells, f"{ratios[-1]:.1f}"])
    caption = f"Each cell has the CPU time, as the median of {rounds}, and the share of the packets that arrived."
    caption += f" The build is {build}."
    return f"{caption}\n\n{measured.table(heading, rows)}\nThe median of the last column is {median(ratios):.1f}.\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("seeds", type=int, nargs="+", help="each gives a trace")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="runs of each (default: 3)")
    parser.add_argument("--strategies", nargs="+", default=[DEFAULT, "aodv"], metavar="NAME")
    parser.add_argument("--no-compile", action="store_true", help="measure the plain build")
    parser.add_argument("--write", action="store_true", help="replace the table of the performance page")
    args = parser.parse_args()
    build = builds.plain() if args.no_compile else builds.compiled()
    stamp = measured.stamp()
    results = {}
    with tempfile.TemporaryDirectory() as folder:
        for seed in args.seeds:
            results[seed] = compare(build, Path(folder), seed, args.strategies, args.rounds)
            print(f"seed {seed} is done", file=sys.stderr)
    text = measured.with_provenance(page_text(results, args.strategies, args.rounds, build.name), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
