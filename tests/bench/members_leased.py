"""A table of bench_members.py: the longest input or timer of the strategies that renew subscriptions.

One broker has three tree links. A member fills each of its tables over the first, and subscribes to everything twice
more, which renews it. A round ends. The member withdraws the wide filter, then 96 others. A fourth link opens and the
member's is lost. Then the broker's own clients subscribe to as many filters, and the broker refreshes them. Last, they
all expire: the lease clock overruns twice, or the tables are replaced until all are empty.
"""

from __future__ import annotations

import gc
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from heapq import heappop
from random import Random

from roamcast.node import wire
from roamcast.node.filters import Filter, parse
from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import PAUSE
from roamcast.node.routing.table import parts
from roamcast.node.seams import COLORS, Coloring
from tests.node import healing

STEPS = ("SUB", "renewal", "round", "UNSUB", "new link", "lost link", "refresh", "expiry", "slice")
SLICES = 25  # after each step
TAGS = {"leased": (), "wrapped": (0, 1), "colored": range(COLORS)}


class Hub(healing.World):
    """One broker whose messages are encoded and go nowhere. Its clocks overrun only when they are told to."""

    def __init__(self, strategy: str, forwarding: str, meter: Callable[[], float]) -> None:
        self.strategy, self.meter = strategy, meter
        super().__init__([], Random(0), forwarding=forwarding, lease=3000.0, refresh=1000.0, diameter=1)
        self.core, self.routing = self.cores[0], self.cores[0].routing
        self.longest: dict[str, float] = defaultdict(float)
        self.turn = 0
        self.core.coloring = lambda: Coloring(self.turn, self.turn % COLORS, (tuple(self.routing.links),) * 3, False)
        self.links = [LinkId.between(0, node, node) for node in (1, 2, 3)]
        for link in self.links:
            self.open(link)

    def transmit(self, link: LinkId, receiver: int, message: wire.Message) -> None:
        wire.encode_message(message)

    def open(self, link: LinkId) -> None:
        self.routing.add_link(link)
        self.routing.tree_changed()

    def timed(self, step: str, action: Callable[[], object]) -> None:
        began = self.meter()
        action()
        self.longest[step] = max(self.longest[step], self.meter() - began)

    def step(self, name: str, *actions: Callable[[], object]) -> None:
        """Each action is an input at an instant of its own, so it has the whole budget."""
        for action in actions:
            self.time += 1e-6
            self.timed(name, action)
        for _ in range(SLICES):
            until = self.time + PAUSE
            while self.heap and self.heap[0][0] <= until:
                self.time, _, _, action = heappop(self.heap)
                self.timed("slice", action)
            self.time = until

    def receive(self, name: str, messages: Sequence[wire.Message]) -> None:
        tagged = [wire.ForTable(tag, message) for tag in TAGS[self.strategy] for message in messages] or messages
        self.step(name, *(partial(self._decode, raw) for raw in map(wire.encode_message, tagged)))

    def _decode(self, raw: bytes) -> None:
        self.core.receive(self.links[0], wire.decode_message(raw))

    def overrun(self, clock: str) -> None:
        if self.strategy == "colored":
            self.turn += 1
            self.routing.tree_changed()
        else:
            getattr(self.routing, clock).set(-1e-12)
            self.run(1e-8)


def attack(
    strategy: str, forwarding: str, narrow: Sequence[Filter], meter: Callable[[], float] = time.process_time
) -> dict[str, float]:
    """The longest input of each step, by the meter."""
    hub, wide = Hub(strategy, forwarding, meter), parse("x exists")
    routing, subs = hub.routing, [wire.Sub(part, None) for part in parts([wide, *narrow])]
    hub.receive("SUB", subs)
    hub.receive("renewal", subs * 2)
    if strategy == "leased":
        hub.step("round", partial(hub.overrun, "rounds"))
    hub.receive("UNSUB", [wire.Unsub((wide.hash,))])
    hub.receive("UNSUB", [wire.Unsub(tuple(one.hash for one in narrow[:96]))])
    hub.step("new link", partial(hub.open, LinkId.between(0, 9, 9)))
    hub.step("lost link", partial(routing.remove_link, hub.links[0]))
    own = [(f"c{number % 4}", one) for number, one in enumerate(narrow)]
    for client, wanted in own:
        routing.subscribe(client, wanted)
    hub.step("refresh", partial(routing.refresh, own))
    for _ in range(COLORS):
        hub.step("expiry", partial(hub.overrun, "clock"))
    return hub.longest


def table(families: dict[str, Sequence[Filter]]) -> str:
    """The wrapper and the colored tree run the forwardings of the first table, so one row each is enough."""
    text = f"| longest input, ms | filters | {' | '.join(STEPS)} |\n|{'---|' * (len(STEPS) + 2)}\n"
    rows = [("leased", forwarding, name) for forwarding in ("identity", "covering", "merging") for name in families]
    for strategy, forwarding, name in [*rows, ("wrapped", "covering", "ranges"), ("colored", "covering", "ranges")]:
        gc.collect()
        longest = attack(strategy, forwarding, families[name])
        cells = [f"{1000 * longest[step]:,.1f}" if step in longest else "" for step in STEPS]
        line = f"| {strategy}, {forwarding} | {len(families[name]) + 1:,} {name} | {' | '.join(cells)} |\n"
        print(line, end="", flush=True)
        text += line
    return text
