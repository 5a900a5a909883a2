"""The longest input that a member can cause with filters, in processor time.

Run by name: python -m tests.bench.bench_members [--write] [--filters N]

One broker has three tree links. Over the first, a member subscribes to a wide filter and fills the table with narrow
ones, then withdraws the wide one, then 96 others. Next a fourth link opens, and the member's link is lost. Last, the
second link sends all filters as a snapshot. With advertisements, that link first advertises 256 filters and later
withdraws 96. The times include decoding and encoding the messages, but not Python's garbage collector.
After each step the broker gets at most SLICES slices. members_inputs.py, members_large.py, members_leased.py,
members_crowd.py and members_events.py describe the other tables.
"""

from __future__ import annotations

import argparse
import gc
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import cache, partial
from itertools import product
from pathlib import Path

from roamcast.node import wire
from roamcast.node.filters import Filter, parse
from roamcast.node.ids import LinkId
from roamcast.node.routing.advertised import AdvertisedForwarding
from roamcast.node.routing.forwarding import SubscriptionForwarding
from roamcast.node.routing.table import parts
from tests.bench import (
    measured,
    members_crowd,
    members_events,
    members_inputs,
    members_large,
    members_leased,
)
from tests.node.tree_world import TreeWorld

ROOT = Path(__file__).resolve().parents[2]
COMMAND = "tests/bench/bench_members.py --write"
SLICES = 25
FAMILIES = {
    "equalities": "x = {0}",
    "ranges": "x > {0} and x < {0}.5",
    "patterns": 'x contains "{0:04}"',  # the index cannot tell these apart
    "long patterns": " and ".join([*(f'x contains "{letter}"' for letter in "abcdefghijklmno"), 'x suffix "{0:04}"']),
}
SETTINGS = {
    "identity": ("identity", SubscriptionForwarding),
    "covering": ("covering", SubscriptionForwarding),
    "merging": ("merging", SubscriptionForwarding),
    "advertisements, covering": ("covering", AdvertisedForwarding),
}
STEPS = ("SUB", "UNSUB", "ADV, UNADV", "slice", "new link", "lost link", "SNAPSHOT")


@cache
def filters_of(family: str, count: int) -> list[Filter]:
    return [parse(FAMILIES[family].format(number)) for number in range(count)]


def attack(forwarding: str, strategy: type, family: str, count: int) -> dict[str, float]:
    """The longest input of each step, s."""
    world = TreeWorld(4, forwarding, edges=[(0, 1), (0, 2), (0, 3)], strategy=strategy)
    core, (member, second, _) = world.cores[0], sorted(world.links.values())
    world.sent = lambda node, link, message: None
    send = core.send
    core.send = lambda links, message: (wire.encode_message(message), send(links, message), core.sent.clear())
    longest: dict[str, float] = defaultdict(float)

    def timed(step: str, action: Callable[[], object]) -> None:
        core.env.time += 0.01
        began = time.process_time()
        action()
        longest[step] = max(longest[step], time.process_time() - began)

    def slices() -> None:
        for _ in range(SLICES):
            if core.timers:
                timed("slice", core.timers[0].run)

    def receive(step: str, link: LinkId, *messages: wire.Message) -> None:
        for raw in map(wire.encode_message, messages):
            timed(step, lambda raw=raw: core.receive(link, wire.decode_message(raw)))
        slices()

    wide, narrow = parse("x exists"), filters_of(family, count - 1)
    some = tuple(one.hash for one in narrow[:96])
    if strategy is AdvertisedForwarding:
        receive("ADV, UNADV", second, *map(wire.Adv, parts(narrow[:256])))
    receive("SUB", member, *(wire.Sub(part, None) for part in parts([wide, *narrow])))
    receive("UNSUB", member, wire.Unsub((wide.hash,)))
    receive("UNSUB", member, wire.Unsub(some))
    if strategy is AdvertisedForwarding:
        receive("ADV, UNADV", second, wire.Unadv(some), *map(wire.Adv, parts(narrow[:96])))
    timed("new link", partial(core.routing.add_link, LinkId.between(0, 9, 9)))
    slices()
    timed("lost link", partial(core.routing.remove_link, member))
    slices()
    pieces = list(parts(narrow))
    receive("SNAPSHOT", second, *(wire.Snapshot(n, n == len(pieces) - 1, part) for n, part in enumerate(pieces)))
    return longest


def row(name: str, forwarding: str, strategy: type, family: str, count: int) -> str:
    gc.collect()
    return shown(name, f"{count:,} {family}", attack(forwarding, strategy, family, count), STEPS)


def shown(name: str, filters: str, longest: dict[str, float], steps: Sequence[str]) -> str:
    cells = [f"{1000 * longest[step]:,.1f}" if step in longest else "" for step in steps]
    line = f"| {name} | {filters} | {' | '.join(cells)} |\n"
    print(line, end="", flush=True)
    return line


def whole_tables(count: int) -> str:
    steps = members_inputs.STEPS
    text = f"\n| longest input, ms | filters | {' | '.join(steps)} |\n|{'---|' * (len(steps) + 2)}\n"
    for setting, family in product(members_inputs.SETTINGS, ("equalities", "long patterns")):
        gc.collect()
        longest = members_inputs.attack(setting, filters_of(family, count - 1), quick=family == "equalities")
        text += shown(setting, f"{count:,} {family}", longest, steps)
    return text


def large_inputs(count: int) -> str:
    steps = members_large.STEPS
    text = f"\n| longest input, ms | filters | {' | '.join(steps)} |\n|{'---|' * (len(steps) + 2)}\n"
    for setting in members_large.SETTINGS:
        gc.collect()
        longest = members_large.attack(setting, filters_of("equalities", count - 1))
        text += shown(setting, f"{count:,} equalities", longest, steps)
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="write the table into docs/security.md")
    parser.add_argument("--filters", type=int, default=4096)
    arguments = parser.parse_args()
    gc.disable()
    text = f"{measured.stamp()}\n| longest input, ms | filters | {' | '.join(STEPS)} |\n|{'---|' * (len(STEPS) + 2)}\n"
    for name, setting in SETTINGS.items():
        text += "".join(row(name, *setting, family, arguments.filters) for family in FAMILIES)
    text += whole_tables(arguments.filters) + large_inputs(arguments.filters)
    text += "\n" + members_leased.table({family: filters_of(family, arguments.filters - 1) for family in FAMILIES})
    text += "\n" + members_crowd.table() + "\n" + members_events.table()
    if arguments.write:
        measured.write(ROOT / "docs" / "security.md", COMMAND, text)


if __name__ == "__main__":
    main()
