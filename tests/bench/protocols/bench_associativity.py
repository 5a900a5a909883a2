"""The two metrics and the two rules of associativity, on a tree in which any broker may link to any.

Run by name: python -m tests.bench.protocols.bench_associativity [--write]
The brokers run until they are at rest; what an event then costs is computed from the tree. --write puts the table into
docs/results/exchange.md.
"""

from __future__ import annotations

import argparse
import random
from collections import Counter
from pathlib import Path

from roamcast.analysis.stats.confidence import estimate
from tests.bench import measured
from tests.node.support.associativity_world import VARIANTS, Network
from tests.node.support.optimize_world import paths_from

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/exchange.md"
COMMAND = "tests/bench/protocols/bench_associativity.py --write"
BROKERS = 30
VALUES = 100
WIDEST = 25
SEEDS = 20
HEAD = (
    f"| metric, drop; {SEEDS} seeds | links crossed per delivery | hops of a delivery | largest degree | exchanges "
    "| ZONE, DREQ, PREP, NREP |\n|---|---|---|---|---|---|"
)
Tree = set[tuple[int, int]]
Zones = dict[int, tuple[int, int]]


def problem(seed: int) -> tuple[Tree, Zones]:
    chance = random.Random(seed)
    tree = {(chance.randrange(node), node) for node in range(1, BROKERS)}
    return tree, {node: (low := chance.randrange(VALUES), low + chance.randint(1, WIDEST)) for node in range(BROKERS)}


def shape(tree: Tree, zones: Zones) -> tuple[float, float, float]:
    """The first three columns, if every broker publishes every value once."""
    crossed = hops = deliveries = 0
    for publisher in range(BROKERS):
        paths = paths_from(tree, publisher)
        for value in range(VALUES + WIDEST):
            ways = [paths[node][1:] for node, (low, high) in zones.items() if low <= value < high and node != publisher]
            crossed += len(set().union(*ways))
            hops += sum(map(len, ways))
            deliveries += len(ways)
    return crossed / deliveries, hops / deliveries, max(Counter(end for link in tree for end in link).values())


def line(label: str, runs: list[tuple[float, ...]]) -> str:
    found = zip(map(estimate, zip(*runs)), (2, 2, 1, 0, 0), strict=True)
    return f"| {label} | {' | '.join(f'{one.mean:.{places}f} ± {one.half:.{places}f}' for one, places in found)} |"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    problems = {seed: problem(seed) for seed in range(1, SEEDS + 1)}
    lines = [line("the first tree", [(*shape(*one), 0, 0) for one in problems.values()])]
    for metric, drop in VARIANTS:
        ended = [Network(*one, metric, drop, seed=seed).settle() for seed, one in problems.items()]
        runs = [(*shape(one.tree, one.zones), len(one.steps), len(one.log)) for one in ended]
        lines.append(line(f"`{metric}`, `{drop}`", runs))
    text = "\n".join([measured.stamp(load=False), HEAD, *lines, ""])
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
