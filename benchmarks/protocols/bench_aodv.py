"""Where our AODV and that of ns-3 lose packets. Needs g++ and Debian's package libns3-dev.

    python -m benchmarks.protocols.bench_aodv [--seeds N ...] [--write]

ns-3's results are kept. --write puts the table into docs/results/validation.md.
"""

import argparse
import tempfile
from pathlib import Path
from statistics import mean

from benchmarks import measured, ns3, twenty_flows
from roamcast import topologies
from roamcast.experiments.studies.backends import measure_scenario

PAGE = measured.ROOT / "docs/results/validation.md"
COMMAND = "benchmarks/protocols/bench_aodv.py --write"
SEEDS = (2, 9401, 9402, 9403)


def compare(folder: Path, seed: int) -> dict[str, float]:
    """Return shares (%) of the packets on one trace, by the label of their rows."""
    path = folder / "flows.toml"
    packets = twenty_flows.write_scenario(path, seed)
    scenario = topologies.load(path, {"node.strategy": "aodv"})
    theirs = ns3.run("aodv", scenario, packets, twenty_flows.PAYLOAD)
    ours = measure_scenario(scenario)["numbers"]
    return {
        "ns-3: delivered": theirs.delivered,
        "ns-3: given up by a radio": theirs.share("not acknowledged"),
        "ns-3: without a route": theirs.share("no route"),
        "`aodv`: delivered": 100 * ours["ratio"],
        "`aodv`: link breaks": 100 * ours["counter_link_breaks"] / ours["expected"],
    }


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seeds", type=int, nargs="+", default=SEEDS)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    with tempfile.TemporaryDirectory() as folder:
        traces = [compare(Path(folder), seed) for seed in args.seeds]
    rows = []
    for label in traces[0]:
        values = [shares[label] for shares in traces]
        rows.append([label, *(f"{value:.1f}" for value in (*values, mean(values)))])
    heading = ["per 100 packets", *(f"seed {seed}" for seed in args.seeds), "mean"]
    text = measured.with_provenance(measured.table(heading, rows), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
