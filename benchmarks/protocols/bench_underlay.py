"""Our underlays compared with BRITE's: the table under "The underlay" in docs/results/exchange.md.

Run by name: python -m benchmarks.protocols.bench_underlay [--write] [FILE.brite ...]
The files are BRITE's output for the parameters of Table A.1. Without them, only our underlays are measured.
"""

from __future__ import annotations

import argparse
from pathlib import Path

import numpy as np

from benchmarks import measured
from roamcast.emulation.experiments.reproduction.points import mean
from roamcast.emulation.experiments.reproduction.thesis.underlay import Underlay, generate

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/results/exchange.md"
COMMAND = "benchmarks/protocols/bench_underlay.py --write FILE.brite ..."
SEEDS = 50
BROKERS = 100
PERCENTILES = (10, 50, 90)


def read(path: Path) -> Underlay:
    """A file in BRITE's own format: a section of nodes (id, x, y, ...) and one of edges (id, from, to, ...)."""
    nodes, edges = (
        [line.split() for line in section.splitlines()[1:] if line.strip()]
        for section in path.read_text().partition("\nNodes:")[2].split("\nEdges:")
    )
    number = {row[0]: index for index, row in enumerate(nodes)}
    return Underlay(
        np.array([row[1:3] for row in nodes], dtype=float),
        np.array([[number[end] for end in row[1:3]] for row in edges]),
    )


def describe(underlay: Underlay, chance: np.random.Generator) -> dict[str, float]:
    """The rows of the table for one underlay."""
    brokers = chance.choice(underlay.links.max() + 1, BROKERS, replace=False)
    paths = underlay.distances(brokers)[np.triu_indices(BROKERS, 1)]
    return {
        f"delay between brokers, {share}th percentile, ms": np.percentile(100 * paths / paths.max(), share)
        for share in PERCENTILES
    }


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("files", nargs="*", type=Path, metavar="FILE.brite")
    args = parser.parse_args()
    if args.write and not args.files:
        parser.error("--write needs BRITE's files, because the page compares with them")
    chance = np.random.default_rng(0)
    columns = {"ours": [describe(generate(np.random.default_rng(seed)), chance) for seed in range(1, SEEDS + 1)]}
    if args.files:
        columns["BRITE"] = [describe(read(path), chance) for path in args.files]
    rows = [["mean ± 95 % interval", *(f"{name}, {len(found)} underlays" for name, found in columns.items())]]
    rows += [
        [row, *(str(mean([float(one[row]) for one in found])) for found in columns.values())]
        for row in columns["ours"][0]
    ]
    lines = [f"| {' | '.join(row)} |\n" for row in rows]
    text = "".join([measured.stamp(load=False), "\n", lines[0], "|---" * len(rows[0]) + "|\n", *lines[1:]])
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
