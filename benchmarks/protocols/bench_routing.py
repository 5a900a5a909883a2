"""One of our routing protocols beside ns-3's, on the same movement and packets. Needs g++ and Debian's libns3-dev.

    python -m benchmarks.protocols.bench_routing PROTOCOL [--seeds N ...] [--speeds M/S ...] [--set KEY=VALUE ...]
        [--attribute NAME=VALUE ...] [--write]

--set changes the scenario, and --attribute one of ns-3's defaults. ns-3's results are kept, so a second call runs only
our side. --write puts the table into docs/results/validation.md, which also gives the settings.
"""

import argparse
from collections.abc import Iterator, Mapping
from statistics import mean
from typing import Any, NamedTuple

from benchmarks import measured, ns3
from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.cli.arguments import assignments
from roamcast.emulation.observe import observe

PAGE = measured.ROOT / "docs/results/validation.md"
COMMAND = "benchmarks/protocols/bench_routing.py {protocol} --write"
SCENARIO = measured.ROOT / "topologies/studies/scenarios/cbr-flows.toml"
# The hosts and the area are those of Broch et al., MobiCom 1998, so that most paths have several hops. The warm-up
# lets OLSR converge, and the measured minute outlasts its longest hold time.
SETTINGS = {
    "run.duration": 85,
    "run.warm_up": 20,
    "hosts.count": 50,
    "mobility.area": [1500, 300],
    "radio.standard": "802.11b",
}
TOP_SPEEDS = (5, 20)  # m/s
SEEDS = (11, 12, 13, 14, 15)
# By protocol, further rows of ours: their labels, and the settings that make it more like ns-3's.
VARIANTS: dict[str, dict[str, dict[str, Any]]] = {
    "olsr": {"`olsr` without reports": {"node.olsr_link_reports": False}},
}


class Result(NamedTuple):
    delivered: float  # % of the packets
    messages: int  # transmissions of routing messages


def run_ours(scenario: topologies.Scenario) -> tuple[Result, list[ns3.Packet]]:
    """Return the result, counted by the rules of ns3.cc, and all packets of the run."""
    start, end = ns3.window_of(scenario)
    packets: dict[str, ns3.Packet] = {}  # by event id
    arrivals: dict[str, float] = {}
    olsr_messages = []
    collector = MetricsCollector(scenario)

    def record(time: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        collector.record(time, node, kind, fields)
        if kind == "published":
            attributes = {attribute["name"]: attribute["value"] for attribute in fields["attributes"]}
            packets[fields["event"]] = ns3.Packet(time, node, int(attributes["to"]["n"]))
        elif kind == "delivered":
            arrivals[fields["event"]] = time
        elif kind == "counted" and fields["name"] in ("hello_messages", "tc_messages") and start <= time < end:
            olsr_messages.append(fields["amount"])

    observe(scenario, record)
    sent_at = {event: packet.time for event, packet in packets.items() if start <= packet.time < end}
    delays = [arrivals[event] - time for event, time in sent_at.items() if event in arrivals]
    delivered = sum(delay <= scenario.run.deadline for delay in delays)
    # OLSR puts several messages into a packet.
    messages = sum(olsr_messages) or collector.metrics()["routing_load"] * delivered
    return Result(100 * delivered / len(sent_at), round(messages)), list(packets.values())


def compare(protocol: str, overrides: dict[str, Any], attributes: Mapping[str, str]) -> dict[str, Result]:
    """Return the results on one trace, by the label of their rows."""
    overrides = SETTINGS | {"node.strategy": protocol} | overrides
    scenario = topologies.load(SCENARIO, overrides)
    ours, packets = run_ours(scenario)
    theirs = ns3.run(protocol, scenario, packets, scenario.workload.flows[0].payload, attributes)
    results = {"ns-3": Result(theirs.delivered, theirs.routing_messages)}
    for label, settings in VARIANTS.get(protocol, {}).items():
        results[label], _ = run_ours(topologies.load(SCENARIO, overrides | settings))
    return results | {f"`{protocol}`": ours}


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
    parser.add_argument("protocol", choices=ns3.PROTOCOLS)
    parser.add_argument("--seeds", type=int, nargs="+", default=SEEDS)
    parser.add_argument("--speeds", type=int, nargs="+", default=TOP_SPEEDS)
    parser.add_argument("--set", action="append", default=[], dest="values")
    parser.add_argument("--attribute", action="append", default=[], dest="attributes")
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    overrides = assignments(args.values, "radio.retries=3")
    attributes = dict(attribute.split("=", 1) for attribute in args.attributes)
    traces = {}
    for speed in args.speeds:
        settings = [overrides | {"mobility.speed": [1, speed], "run.seed": seed} for seed in args.seeds]
        traces[speed] = [compare(args.protocol, one, attributes) for one in settings]
    heading = ["", "top speed", "", *(f"seed {seed}" for seed in args.seeds), "mean"]
    text = measured.with_provenance(measured.table(heading, list(rows(traces))), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND.format(protocol=args.protocol), text)


if __name__ == "__main__":
    main()
