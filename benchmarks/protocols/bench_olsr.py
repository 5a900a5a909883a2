"""Our OLSR beside ns-3's, on the same movement and packets. This needs g++ and Debian's package libns3-dev.

    python -m benchmarks.protocols.bench_olsr [--seeds N ...] [--write]

--write puts the table into docs/results/validation.md, which also gives the settings.
"""

import argparse
import tempfile
from collections.abc import Iterator
from pathlib import Path
from statistics import mean
from typing import Any, NamedTuple

from benchmarks import measured, ns3
from roamcast import topologies
from roamcast.emulation.observe import observe

PAGE = measured.ROOT / "docs/results/validation.md"
COMMAND = "benchmarks/protocols/bench_olsr.py --write"
SCENARIO = measured.ROOT / "topologies/studies/scenarios/cbr-flows.toml"
# The hosts and the area are those of Broch et al., MobiCom 1998, so that most paths need the TC messages. The warm-up
# lets OLSR converge, and the measured minute outlasts its longest hold time.
SETTINGS = {
    "run.duration": 85,
    "run.warm_up": 20,
    "hosts.count": 50,
    "mobility.area": [1500, 300],
    "radio.standard": "802.11b",
    "node.strategy": "olsr",
}
TOP_SPEEDS = (5, 20)  # m/s
SEEDS = (11, 12, 13, 14, 15)


class Result(NamedTuple):
    delivered: float  # % of the packets
    messages: int  # transmissions of HELLO and TC messages


def run_ours(scenario: topologies.Scenario) -> tuple[Result, list[ns3.Packet]]:
    """Return the result, counted by the rules of ns3.cc, and all packets of the run."""
    start, end = ns3.window_of(scenario)
    packets: dict[str, ns3.Packet] = {}  # by event id
    arrivals: dict[str, float] = {}
    message_counts = []

    def record(time: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        if kind == "published":
            attributes = {attribute["name"]: attribute["value"] for attribute in fields["attributes"]}
            packets[fields["event"]] = ns3.Packet(time, node, int(attributes["to"]["n"]))
        elif kind == "delivered":
            arrivals[fields["event"]] = time
        elif kind == "counted" and fields["name"] in ("hello_messages", "tc_messages") and start <= time < end:
            message_counts.append(fields["amount"])

    observe(scenario, record)
    sent_at = {event: packet.time for event, packet in packets.items() if start <= packet.time < end}
    delays = [arrivals[event] - time for event, time in sent_at.items() if event in arrivals]
    delivered = sum(delay <= scenario.run.deadline for delay in delays)
    return Result(100 * delivered / len(sent_at), round(sum(message_counts))), list(packets.values())


def compare(program: Path, top_speed: int, seed: int) -> dict[str, Result]:
    """Return the results on one trace, by the label of their rows."""
    overrides = SETTINGS | {"mobility.speed": [1, top_speed], "run.seed": seed}
    scenario = topologies.load(SCENARIO, overrides | {"node.olsr_link_reports": False})
    ours, packets = run_ours(scenario)
    with_reports, _ = run_ours(topologies.load(SCENARIO, overrides))
    theirs = ns3.run(program, "olsr", scenario, packets, scenario.workload.flows[0].payload)
    return {
        "ns-3": Result(theirs.delivered, theirs.olsr_messages),
        "`olsr` without reports": ours,
        "`olsr`": with_reports,
    }


def rows(traces: dict[int, list[dict[str, Result]]]) -> Iterator[list[str]]:
    """Yield the table's rows, given the comparisons by top speed."""
    for column, (quantity, digits) in enumerate((("delivered, %", 1), ("routing messages", 0))):
        for top_speed, comparisons in traces.items():
            for label in comparisons[0]:
                values = [results[label][column] for results in comparisons]
                cells = [f"{value:,.{digits}f}" for value in (*values, mean(values))]
                yield [quantity, f"{top_speed} m/s", label, *cells]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seeds", type=int, nargs="+", default=SEEDS)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    with tempfile.TemporaryDirectory() as folder:
        program = ns3.build(Path(folder))
        traces = {speed: [compare(program, speed, seed) for seed in args.seeds] for speed in TOP_SPEEDS}
    heading = ["", "top speed", "", *(f"seed {seed}" for seed in args.seeds), "mean"]
    text = measured.with_provenance(measured.table(heading, list(rows(traces))), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
