"""Our AODV beside ns-3's, on the same movement and flows.

    python -m benchmarks.protocols.bench_aodv [--write]

--write puts the table into docs/results/validation.md, which also gives the settings in ns-3.
"""

import argparse
import tempfile
from pathlib import Path
from statistics import mean

from benchmarks import measured
from roamcast.analysis.pipeline.driver import analyse_run
from tests.support import runs

PAGE = measured.ROOT / "docs/results/validation.md"
COMMAND = "benchmarks/protocols/bench_aodv.py --write"
SCENARIO = measured.ROOT / "topologies/envelope/flows.toml"
SEEDS = (1, 2, 3)
# Percentages that ns-3.37 delivered with the movement of each seed, in one run each.
NS3 = {
    "ns-3": (86.4, 81.9, 88.4),
    "ns-3 with permanent ARP entries": (94.3, 89.0, 91.5),
}


def delivered(seed: int) -> float:
    """Return the packet delivery ratio in percent."""
    with tempfile.TemporaryDirectory() as folder:
        run = runs.run(SCENARIO, Path(folder) / "run", node__strategy="aodv", run__seed=seed)
        return 100 * analyse_run(run).numbers["ratio"]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    ratios = NS3 | {"`aodv`": tuple(map(delivered, SEEDS))}
    rows = [[name, *(f"{value:.1f}" for value in (*values, mean(values)))] for name, values in ratios.items()]
    table = measured.table(["Delivered, %", *(f"seed {seed}" for seed in SEEDS), "mean"], rows)
    stamp = measured.stamp(load=False)
    text = measured.with_provenance(table, stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
