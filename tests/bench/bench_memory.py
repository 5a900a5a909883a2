"""How much memory a broker gains if a member with many ids, and devices, send more filters than it has room for
(docs/security.md).

Run by name: python -m tests.bench.bench_memory [--write]
"""

from __future__ import annotations

import argparse
import gc
from collections.abc import Callable
from itertools import count, islice, takewhile

import cbor2

from roamcast.node import wire
from roamcast.node.filters import Filter, candidates, covering
from roamcast.node.ids import PREFIX
from roamcast.node.roaming.sessions import MAX_SESSIONS
from roamcast.node.roaming.shares import Shares
from roamcast.node.routing import duplicates, room
from roamcast.node.routing.forwarding import SubscriptionForwarding
from roamcast.node.routing.table import parts
from tests.bench import measured
from tests.node import memory
from tests.node.heavy import SHAPES, Member

PAGE, COMMAND = measured.ROOT / "docs/security.md", "tests/bench/bench_memory.py --write"
IDS = 32
CASES = {
    "identity": {},
    "covering": {"forwarding": "covering"},
    "advertisements, covering": {"forwarding": "covering", "advertisements": "on"},
}
SHOWN = ("one set", "16 sets", "long patterns")


def gained(make: Callable[[int], Filter], **config: str) -> int:
    """The two oldest links only listen, so that they are told all that there is room for."""
    for cache in (candidates._sketch, covering._by_name):
        cache.clear()
    member, before, numbers = Member(IDS, **config), memory.in_use(), count()
    fresh = (Filter.from_wire(cbor2.loads(make(number).key)) for number in numbers)  # so that they share no value
    shares = Shares()
    for device in range(MAX_SESSIONS):
        filters = list(takewhile(lambda one, device=device: shares.take(device, one) is None, fresh))
        for table in member.tables:
            table.subscribe_all(f"{PREFIX}{device}", filters)
        member.run(0.02)
    most = memory.in_use()
    each = room.HEARD * 5 // 4 // (IDS - 2) // make(0).footprint // len(member.tables)
    for link in member.links[2:]:
        for table in member.tables:
            for part in parts(islice(fresh, each)):
                SubscriptionForwarding._sub_received(table, link, wire.Sub(part, None))
                member.run(0.02)
        if link.high % 8 == 0:
            most = max(most, memory.in_use())
    assert any("gets all events" in one["what"] for one in member.world.of_kind("refused"))
    return most - before


def seen() -> int:
    """The duplicate filter with all its sources, windows, marks and rivals."""
    before, events = memory.in_use(), duplicates.SeenEvents()
    step = 2 * duplicates.WINDOW * duplicates.MAX_SOURCES // duplicates.MAX_MARKS
    for source in range(duplicates.MAX_SOURCES):
        for first in (10**6, 10**7):
            for sequence in range(first, first + duplicates.WINDOW, step):
                events.first_time(2**31 + source, 2**31, sequence, 1.0)
        events.first_time(2**31 + source, 2**31, 10**7, 2.0)
    return memory.in_use() - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args, stamp = parser.parse_args(), measured.stamp()
    gc.freeze()
    lines = [f"| memory gained, MB | {' | '.join(SHOWN)} |", "|---" * (1 + len(SHOWN)) + "|"]
    for name, config in CASES.items():
        lines.append(f"| {name} | {' | '.join(f'{gained(SHAPES[one], **config) / 1e6:.0f}' for one in SHOWN)} |")
    text = "\n".join([stamp, *lines, "", f"A full duplicate filter takes {seen() / 1e6:.0f} MB.", ""])
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
