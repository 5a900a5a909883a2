"""A table of bench_members.py: a broker with a crowd of tree links, all of which acknowledge everything.

One link subscribes to 256 filters, 64 at a time, and withdraws 64. It sends a salvo of small SUBs that ask for ever
earlier events, and is lost. Then a device asks for 256 and leaves, and another meets the limit of memory for filters
that were given up. That limit is lowered, and so is the one that starts a purge. With leases, all links then hold 32
filters that merge, few renew them, and one renews 64 filters that these cover. The wrapper and the colored tree begin a
new table instead. Each cell is the longest input or timer from the named step until SETTLE s later.
"""

from __future__ import annotations

import gc
from collections.abc import Callable
from functools import partial
from itertools import product
from unittest.mock import patch

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.filters.language import MAX_CHOICES
from roamcast.node.ids import LinkId
from roamcast.node.routing import leftovers
from roamcast.node.routing import table as tables
from roamcast.node.routing.colored import ColoredRouting
from roamcast.node.routing.leased import Leased
from roamcast.node.routing.table import parts
from roamcast.node.routing.wrapped import Wrapped
from roamcast.node.trees import waitlist
from tests.bench.members_inputs import Stopwatch
from tests.node.heavy import SHAPES
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld

LINKS, FILTERS, SETTLE = 250, 256, 0.25
STEPS = ("SUB", "UNSUB", "salvo", "lost link", "WANT", "session ends", "given up", "purge", "renewal", "new table")
SETTINGS = {
    "identity": {},
    "covering": {"forwarding": "covering"},
    "hierarchical": {"strategy": "hierarchical"},
    "leased, identity": {"strategy": "leased"},
    "leased, covering": {"strategy": "leased", "forwarding": "covering"},
    "leased, merging": {"strategy": "leased", "forwarding": "merging"},
    "wrapped, covering": {"strategy": "wrapped", "forwarding": "covering"},
    "colored, covering": {"strategy": "colored", "forwarding": "covering", "tree": "colored", "diameter": 3},
}


def attack(config: dict[str, str], many: int = LINKS) -> dict[str, float]:
    """The longest input of each step, s."""
    timers = {"unsubscription_timer": SETTLE / 2, "subscription_timer": SETTLE / 2}
    with patch.object(waitlist, "GRANTS", (many, 4.0)):
        world = RadioWorld(1, max_children=many, **timers, **config)
    intruder, watch = Intruder(world, 0), Stopwatch()
    for name in range(1, many + 1):
        intruder.meet(name)
    member, *others = [intruder.join(name) for name in range(1, many + 1)]

    def do(step: str, action: Callable[[], object]) -> None:
        watch.timed(step, action)
        for _ in range(round(SETTLE / 0.05)):
            watch.run(step, world, 0.05)
            for link in (member, *others):
                intruder.acknowledge(link)
        for link in (member, *others):
            intruder.beacon(link.high)

    def tell(link: LinkId, *messages: wire.Message) -> None:
        if isinstance(routing, Wrapped | ColoredRouting):
            tag = routing.newer.tags[link] if isinstance(routing, Wrapped) else routing.current.color
            messages = tuple(wire.ForTable(tag, one) for one in messages)
        intruder.tell(link, *messages)

    routing = intruder.broker.routing
    for number in list(intruder.broker.relay._flights):
        intruder.say(intruder.broker.relay._flights[number].to, wire.RelayAck(number))
    do("", lambda: None)
    pieces = list(parts(parse(f"x = {number}") for number in range(FILTERS)))
    for part in pieces:
        do("SUB", partial(tell, member, wire.Sub(part, None)))
    do("UNSUB", partial(tell, member, wire.Unsub(tuple(one.hash for one in pieces[0]))))
    salvo = [wire.Sub((parse(f"w = {number}"),), 1 + number) for number in range(35)]
    do("salvo", partial(tell, member, *salvo))
    do("lost link", partial(intruder.relay, member.high, wire.Leave(member.nonce)))

    def want(name: int) -> Callable[[], None]:
        """Returns how the device leaves."""
        device = intruder.attach(name, 5)
        for part in parts(parse(f"y = {number}") for number in range(FILTERS)):
            do("WANT", partial(intruder.tell, device, wire.Want(part)))
        assert len(intruder.broker.sessions.of[name].filters) == FILTERS
        return partial(intruder.say, name, wire.MoveOut(5, True))

    do("session ends", want(many + 1))
    leave, device = want(many + 2), intruder.attach(many + 3, 5)
    with patch.object(tables, "MAX_DEVICES_FOOTPRINT", 0):
        leave()
        do("given up", partial(intruder.broker.link_message, device, wire.Want((SHAPES["16 sets"](0),))))
    intruder.say(many + 3, wire.MoveOut(5, True))
    if isinstance(routing, Wrapped | ColoredRouting):
        do("new table", routing._overrun if isinstance(routing, Wrapped) else intruder.broker.tree._period_over)
    elif isinstance(routing, Leased):
        wide = tuple(parse(f"z = {number}") for number in range(MAX_CHOICES))
        narrow = wire.Sub(tuple(parse(f"z = 0 and y = {number}") for number in range(64)), None)
        do("", partial(intruder.tell, others[0], wire.Sub(wide, None)))
        do("", partial(intruder.tell, others[0], narrow))
        while routing._is_busy():
            do("", lambda: None)
        for link, one in product(others, wide):
            routing.leases.renew(link, one)
        routing.leases.overrun()
        for link in others[-2:]:
            intruder.tell(link, wire.Sub(wide, None))
        do("renewal", partial(intruder.tell, others[0], narrow))
    else:
        leave = want(many + 4)
        with patch.object(leftovers, "LEFT", FILTERS // 2 * SHAPES["equalities"](0).footprint):
            routing.table.left = 0
            do("purge", leave)
    assert list(routing.links) == others and not intruder.broker.sessions.of
    return watch.longest


def table() -> str:
    text = f"| longest input, ms | links | {' | '.join(STEPS)} |\n|{'---|' * (len(STEPS) + 2)}\n"
    for name, config in SETTINGS.items():
        gc.collect()
        longest = attack(config)
        cells = [f"{1000 * longest[step]:,.1f}" if step in longest else "" for step in STEPS]
        line = f"| {name} | {LINKS} | {' | '.join(cells)} |\n"
        print(line, end="", flush=True)
        text += line
    return text


if __name__ == "__main__":
    gc.disable()
    table()
