"""One of our routing protocols beside ns-2's, on the same movement and traffic files. Needs Debian's package ns2.

    python -m benchmarks.protocols.bench_ns2 [CASE] [--protocol NAME] [--seeds N ...] [--set KEY=VALUE ...]
        [--tcl COMMAND ...] [--write]

--set changes the scenario, and --tcl the side of ns-2. ns-2's results are kept, so a second call runs only our side.
--write puts the table of AODV's cases into docs/results/validation.md.
"""

import argparse
import random
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import mean
from typing import Any, NamedTuple

from benchmarks import kept, measured
from roamcast import mobility, topologies
from roamcast.cli.arguments import assignments
from roamcast.experiments.studies.backends import measure_scenario

PAGE = measured.ROOT / "docs/results/validation.md"
COMMAND = "benchmarks/protocols/bench_ns2.py --write"
HEADING = ["case", "simulator", "delivered, %", "routing load", "mean delay, ms"]
SCRIPT = Path(__file__).with_name("routing.tcl")
ROUTING_PACKETS = {"aodv": "AODV", "dsdv": "message", "dsr": "DSR"}  # their type in a trace, by protocol
TEXTBOOK = measured.ROOT / "topologies/ns2-defaults.toml"
# The flows start within this many seconds.
LATEST_START = 20
# ns-2 refuses positions outside its area, which is this many meters wide and deep.
AREA = 2000


class Case(NamedTuple):
    scenario: Path
    overrides: dict[str, Any]
    tcl: tuple[str, ...]  # the departures from ns-2's defaults
    seeds: Sequence[int] = range(1, 6)


# The hosts, the area and the bit rate are those of Broch et al., MobiCom 1998.
BROCH = {
    "run.duration": 200,
    "run.deadline": 10,
    "hosts.count": 50,
    "mobility.area": [1500, 300],
    "mobility.speed": [1, 20],
    "mobility.pause": 0,
    "radio.data_rate": 2e6,
}
OVERLOAD = BROCH | {"run.duration": 70, "workload.flows": {"count": 25}}
TWO_MEGABITS = "Mac/802_11 set dataRate_ 2Mb"
NS2_FRAMES = {"radio.rts_threshold": 0, "radio.header_bytes": 34}  # as in TEXTBOOK
CASES = {
    "textbook": Case(TEXTBOOK, {}, ()),
    "fixed-files": Case(measured.ROOT / "tests/data/scenarios/carrier-sense.toml", NS2_FRAMES, ()),
    "broch": Case(TEXTBOOK, BROCH, (TWO_MEGABITS,)),
    "overload": Case(TEXTBOOK, OVERLOAD, (TWO_MEGABITS,), seeds=range(1, 11)),  # whose results vary most
}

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


def write_inputs(folder: Path, case: Case, scenario: topologies.Scenario) -> None:
    """Write the scenario's movement in ns-2's format, and its traffic file or else one with random flows."""
    mobility.write(scenario.movement(), folder / "movement.tcl", "ns2")
    if scenario.traffic_file is not None:
        shutil.copy(case.scenario.with_name(scenario.traffic_file.name), folder / "traffic.tcl")
        return
    run = scenario.run
    rng = random.Random(run.seed)
    count = scenario.workload.flows[0].count
    ends = rng.sample(range(len(scenario.names)), 2 * count)
    flows = [
        FLOW.format(
            flow=flow,
            source=ends[2 * flow],
            destination=ends[2 * flow + 1],
            start=rng.uniform(1, LATEST_START),
            stop=run.duration - run.deadline,
        )
        for flow in range(count)
    ]
    (folder / "traffic.tcl").write_text("".join(flows))


def run_ns2(folder: Path, scenario: topologies.Scenario, protocol: str, tcl: Sequence[str]) -> Result:
    """Return ns-2's result for the input files in the folder. It is kept."""
    run = scenario.run
    files = ["movement.tcl", "traffic.tcl"]
    arguments = [protocol.upper(), len(scenario.names), AREA, AREA, run.duration, run.seed, *files, "trace", *tcl]

    def simulate() -> Result:
        subprocess.run(["ns", SCRIPT, *map(str, arguments)], cwd=folder, check=True, capture_output=True)
        return read_trace(folder / "trace", ROUTING_PACKETS[protocol], run.deadline)

    texts = [path.read_text() for path in (SCRIPT, *(folder / name for name in files))]
    return Result(*kept.result(simulate, arguments, texts, run.deadline))


def read_trace(path: Path, routing_type: str, deadline: float) -> Result:
    sent_at: dict[str, float] = {}
    delays: dict[str, float] = {}
    routing_packets = 0
    for line in path.read_text().splitlines():
        match line.split():
            case ["s", time, _, "AGT", _, packet, "cbr", *_]:
                sent_at[packet] = float(time)
            case ["r", time, _, "AGT", _, packet, "cbr", *_]:
                delays.setdefault(packet, float(time) - sent_at[packet])
            case ["s" | "f", _, _, "RTR", _, _, kind, *_] if kind == routing_type:
                routing_packets += 1
    in_time = [delay for delay in delays.values() if delay <= deadline]
    return Result(100 * len(in_time) / len(sent_at), routing_packets / len(in_time), 1000 * mean(in_time))


def run_ours(scenario: topologies.Scenario) -> Result:
    numbers = measure_scenario(scenario)["numbers"]
    return Result(100 * numbers["ratio"], numbers["routing_load"], 1000 * numbers["latency_mean"])


def compare(
    case: Case, protocol: str, seed: int, values: Sequence[str] = (), tcl: Sequence[str] = ()
) -> tuple[Result, Result]:
    """Return the results of ns-2, and ours."""
    overrides = case.overrides | {"run.seed": seed, "node.strategy": protocol}
    overrides |= assignments(list(values), "radio.retries=3")
    scenario = topologies.load(case.scenario, overrides)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_inputs(folder, case, scenario)
        theirs = run_ns2(folder, scenario, protocol, [*case.tcl, *tcl])
        overrides["workload.flows"] = str(folder / "traffic.tcl")
        return theirs, run_ours(topologies.load(case.scenario, overrides))


def cells(results: Sequence[Result]) -> list[str]:
    """Return the means over the seeds, and the range of the delivery."""
    delivered, routing_load, delay = zip(*results, strict=True)
    spread = f"({min(delivered):.1f} to {max(delivered):.1f})"
    return [f"{mean(delivered):.1f} {spread}", f"{mean(routing_load):.2f}", f"{mean(delay):.0f}"]


def main() -> None:
    parser = argparse.ArgumentParser()
    which = parser.add_mutually_exclusive_group()
    which.add_argument("case", nargs="?", choices=CASES)
    which.add_argument("--write", action="store_true")
    parser.add_argument("--protocol", choices=ROUTING_PACKETS, default="aodv")
    parser.add_argument("--seeds", type=int, nargs="+")
    parser.add_argument("--set", action="append", default=[], dest="values")
    parser.add_argument("--tcl", action="append", default=[])
    args = parser.parse_args()
    if not shutil.which("ns"):
        parser.error("found no `ns`; install Debian's package ns2")
    stamp = measured.stamp(load=False)
    rows = []
    for name in [args.case] if args.case else CASES:
        case = CASES[name]
        pairs = [compare(case, args.protocol, seed, args.values, args.tcl) for seed in args.seeds or case.seeds]
        theirs, ours = zip(*pairs, strict=True)
        rows.append([f"`{name}`", "ns-2", *cells(theirs)])
        rows.append(["", "ours", *cells(ours)])
    text = measured.with_provenance(measured.table(HEADING, rows), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
