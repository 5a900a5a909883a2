"""Our AODV beside ns-2's, on the same movement and traffic files. This needs `ns`, from Debian's package ns2.

    python -m benchmarks.protocols.bench_ns2 [--seeds N ...] [--set KEY=VALUE ...] [--write]

--set changes our side. --write puts the table into docs/concepts/baselines.md, which lists the settings.
"""

from __future__ import annotations

import argparse
import random
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from benchmarks import measured
from roamcast import mobility, topologies
from roamcast.cli import scenarios
from roamcast.emulation.experiments.studies.backends import measure_scenario

PAGE = measured.ROOT / "docs/concepts/baselines.md"
COMMAND = "benchmarks/protocols/bench_ns2.py --write"
SCRIPT = Path(__file__).with_name("aodv.tcl")
SEEDS = (1, 2, 3, 4, 5)
HOSTS = 50
FLOWS = 10
# The area, in m, is that of Broch et al., MobiCom 1998.
AREA = (1500, 300)
# A run lasts this many seconds.
DURATION = 200
# The flows stop this many seconds before the end, so that both simulators can deliver their last packets.
DEADLINE = 10
# The flows start within this many seconds.
LATEST_START = 20

SCENARIO = f"""
run = {{ duration = {DURATION}, warm_up = 0, grace = 0, deadline = {DEADLINE} }}
mobility.trace = "movement.tcl"
workload.flows = "traffic.tcl"
node = {{ strategy = "aodv", aodv_route_timeout = 10 }}

[radio]
model = "two_ray_ground"
range = 250
standard = "802.11b"
base_rate = 1e6
data_rate = 2e6
adaptive_rate = false
retries = 6
queue = 50
"""
FLOW = """
set udp_({flow}) [new Agent/UDP]
set null_({flow}) [new Agent/Null]
$ns_ attach-agent $node_({source}) $udp_({flow})
$ns_ attach-agent $node_({destination}) $null_({flow})
$ns_ connect $udp_({flow}) $null_({flow})
set cbr_({flow}) [new Application/Traffic/CBR]
$cbr_({flow}) attach-agent $udp_({flow})
$cbr_({flow}) set packetSize_ 512
$cbr_({flow}) set interval_ 0.25
$cbr_({flow}) set random_ 1
$ns_ at {start:.3f} "$cbr_({flow}) start"
$ns_ at {stop} "$cbr_({flow}) stop"
"""


class Result(NamedTuple):
    delivered: float  # % of the packets
    routing_load: float  # transmissions of routing packets per delivered packet
    delay: float  # ms, the mean


def write_inputs(folder: Path, seed: int) -> None:
    """Write the movement and the traffic in ns-2's formats, and our scenario, which names both."""
    model = {"model": "random_waypoint", "area": list(AREA), "speed": [1, 20], "pause": 0}
    generator = {"run": {"duration": DURATION, "seed": seed}, "hosts": {"count": HOSTS}, "mobility": model}
    mobility.write(topologies.build(generator).movement(), folder / "movement.tcl", "ns2")
    rng = random.Random(seed)
    ends = rng.sample(range(HOSTS), 2 * FLOWS)
    flows = [
        FLOW.format(
            flow=flow,
            source=ends[2 * flow],
            destination=ends[2 * flow + 1],
            start=rng.uniform(1, LATEST_START),
            stop=DURATION - DEADLINE,
        )
        for flow in range(FLOWS)
    ]
    (folder / "traffic.tcl").write_text("".join(flows))
    (folder / "scenario.toml").write_text(SCENARIO)


def run_ns2(folder: Path) -> Result:
    arguments = [HOSTS, *AREA, DURATION, "movement.tcl", "traffic.tcl", "trace"]
    subprocess.run(["ns", SCRIPT, *map(str, arguments)], cwd=folder, check=True, capture_output=True)
    sent_at: dict[str, float] = {}
    delays: dict[str, float] = {}
    routing_packets = 0
    for line in (folder / "trace").read_text().splitlines():
        match line.split():
            case ["s", time, _, "AGT", _, packet, "cbr", *_]:
                sent_at[packet] = float(time)
            case ["r", time, _, "AGT", _, packet, "cbr", *_]:
                delays.setdefault(packet, float(time) - sent_at[packet])
            case ["s" | "f", _, _, "RTR", _, _, "AODV", *_]:
                routing_packets += 1
    in_time = [delay for delay in delays.values() if delay <= DEADLINE]
    return Result(100 * len(in_time) / len(sent_at), routing_packets / len(in_time), 1000 * mean(in_time))


def run_ours(folder: Path, seed: int, values: Sequence[str] = ()) -> Result:
    numbers = measure_scenario(scenarios.load(folder / "scenario.toml", list(values), {"run.seed": seed}))["numbers"]
    return Result(100 * numbers["ratio"], numbers["routing_load"], 1000 * numbers["latency_mean"])


def compare(seed: int, values: Sequence[str] = ()) -> tuple[Result, Result]:
    """Return the results of ns-2, and ours."""
    with tempfile.TemporaryDirectory() as name:
        write_inputs(Path(name), seed)
        return run_ns2(Path(name)), run_ours(Path(name), seed, values)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seeds", type=int, nargs="+", default=SEEDS)
    parser.add_argument("--set", action="append", default=[], dest="values")
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    if not shutil.which("ns"):
        parser.error("found no `ns`; install Debian's package ns2")
    theirs, ours = zip(*(compare(seed, args.values) for seed in args.seeds), strict=True)
    rows = []
    for column, (quantity, digits) in enumerate((("delivered, %", 1), ("routing load", 2), ("mean delay, ms", 0))):
        for name, results in (("ns-2", theirs), ("`aodv`", ours)):
            values = [result[column] for result in results]
            rows.append([quantity, name, *(f"{value:.{digits}f}" for value in (*values, mean(values)))])
    text = f"{measured.stamp(load=False)}\n" + measured.table(
        ["", "", *(f"seed {s}" for s in args.seeds), "mean"], rows
    )
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
