"""How long matching takes against a link's 4,096 filters that an event almost matches (docs/security.md).

Run by name: python -m tests.bench.bench_matching [--write]
"""

from __future__ import annotations

import argparse
import time
from types import SimpleNamespace

from roamcast.node.filters import Attributes
from roamcast.node.ids import LinkId
from roamcast.node.routing.effort import Effort
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, SubscriptionTable
from tests.bench import measured
from tests.node.near_misses import SHAPES

PAGE, COMMAND = measured.ROOT / "docs/security.md", "tests/bench/bench_matching.py --write"
BURST = 64  # events of one input: a datagram that fills a gap releases those behind it
STREAM = 1000  # events a second, each in an input of its own


def taken(table: SubscriptionTable, attributes: Attributes, events: int, limited: bool) -> str:
    """Processor time of one input (ms), the median of three."""
    times = []
    for _ in range(3):
        table.effort = Effort(SimpleNamespace(now=lambda: 0.0, record=lambda *_, **__: None), "") if limited else None
        start = time.process_time()
        for _ in range(events):
            table.match(attributes)
        times.append(time.process_time() - start)
    return f"{sorted(times)[1] * 1000:.1f}"


def streamed(table: SubscriptionTable, attributes: Attributes) -> str:
    """Processor time (ms) of one second of a neighbor's stream, after a second that has used up its burst."""
    env = SimpleNamespace(now=lambda: sent / STREAM, record=lambda *_, **__: None)
    table.effort = Effort(env, "")
    for sent in range(2 * STREAM):
        if sent == STREAM:
            start = time.process_time()
        table.match(attributes, LinkId(0, 2, 1))
    return f"{(time.process_time() - start) * 1000:.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args, stamp = parser.parse_args(), measured.stamp()
    lines = [
        f"| matching, ms | one event, without the limit | one event | {BURST} events at once | {STREAM:,} a second |",
        "|---|---|---|---|---|",
    ]
    for name, (make, attributes) in SHAPES.items():
        table = SubscriptionTable()
        for number in range(MAX_FILTERS_PER_LINK):
            table.add(LinkId(0, 1, 1), make(number))
        cells = [taken(table, attributes, *case) for case in ((1, False), (1, True), (BURST, True))]
        lines.append(f"| {' | '.join([name.replace('_', ' '), *cells, streamed(table, attributes)])} |")
    text = "\n".join([stamp, *lines, ""])
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
