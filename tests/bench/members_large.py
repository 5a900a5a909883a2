"""The third table of bench_members.py: the largest single messages, the reconcilers' steps, and events that waited.

The broker is that of members_inputs.py. Large messages arrive in fragments, so their times include decoding.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import cache, partial
from types import SimpleNamespace

from roamcast.node import wire
from roamcast.node.event import size_of
from roamcast.node.filters import Filter, parse
from roamcast.node.ids import LinkId
from roamcast.node.reconcile.path import rec_steps
from tests.bench import members_inputs
from tests.bench.members_inputs import CURRENT, Stopwatch, Victim
from tests.node.exchange_world import ExchangeWorld

STEPS = ("largest SUB", "long filters", "long UNSUB", "REC", "release", "withdraw", "new parent", "waiting events")
SETTINGS = {**members_inputs.SETTINGS, "leased, covering": {"forwarding": "covering", "strategy": "leased"}}
NAMES = "abcdefghijklmnop"


@cache
def shapes() -> dict[str, list[Filter]]:
    """Filters with the most constraints, the most values, and the most bytes."""
    return {
        name: [parse(" and ".join(text(f"{one}{name}", n) for one in NAMES)) for n in range(256)]
        for name, text in {
            "c": lambda name, n: f"{name} = {n}",
            "v": lambda name, n: f"{name} in {list(range(32 * n, 32 * n + 32))}",
            "b": lambda name, n: f'{name} prefix "{n:048}"',
        }.items()
    }


def fitting(filters: Iterable[Filter], room: int = wire.MAX_FILTER_STEPS) -> tuple[Filter, ...]:
    """The first ones, as many as a message may carry."""
    return tuple(one for one in filters if (room := room - wire.filter_steps(one)) >= 0)


def large_messages(victim: Victim) -> None:
    member = victim.links[0]
    for filters in shapes().values():
        victim.receive("largest SUB", member, [wire.Sub(fitting(filters[:64]), None)])
        victim.fill("long filters", member, filters)
        victim.receive("long UNSUB", member, [wire.Unsub(tuple(one.hash for one in filters))], 3.0)


def rec(victim: Victim, filters: Sequence[Filter]) -> None:
    """The broker is on the head of a path from the member. A second REC comes without a path."""
    member, onward, _ = victim.links
    rid, new = LinkId.between(1, 8, 8), LinkId.between(2, 8, 8)
    victim.receive("", member, [wire.Reserve(rid, new, (1, 0, 2, 8))], 0.01)
    victim.receive("", onward, [wire.Reserved(rid, "")], 0.01)
    for name, gone in ("y", filters[:1024]), ("z", filters[1024:2048]):
        add = fitting(
            (parse(f"{name} = {number}") for number in range(512)), rec_steps(victim.broker.config.forwarding)
        )
        victim.receive("REC", member, [wire.Rec(rid, add, tuple(one.hash for one in gone))])
        assert victim.broker.routing.is_fenced(onward), "the first REC was passed on"
    victim.do("", lambda: None, 1.0)


def release_held(victim: Victim, filters: Sequence[Filter]) -> None:
    """A new link is told half of the table on ACTIVATE, and the rest later."""
    broker = victim.broker
    rid, new = LinkId.between(7, 8, 7), LinkId.between(0, 9, 9)
    broker.reconciler.replaced(rid, rid, new, (7, 0, 9, 8), "new_near")
    broker.gained(new)
    victim.links.append(new)
    half = [one.hash for one in filters[::2]]
    activate = partial(broker.reconciler.new_end.activate, new, half, "informed")
    victim.do("release", activate, broker.config.subscription_timer + 1.0)


def withdraw_kept(victim: Victim) -> None:
    broker, member = victim.broker, victim.links.pop(0)
    victim.do("", partial(broker.lost, member, "reset"), 0.6)
    assert broker.routing.kept(member)
    victim.do("withdraw", partial(broker.reconciler.pending.process, member, "timer"), 1.0)


def new_parents(victim: Victim) -> None:
    routing = victim.broker.routing
    for parent in (2, 3):
        routing._tree = SimpleNamespace(status=partial(SimpleNamespace, parent=parent))
        victim.do("new parent", routing.tree_changed, 1.5)


def full_queue(room: int) -> list[wire.Event]:
    first = wire.Event(5, 1, 1, 0.0, 0, {"x": 1}, b"")
    return [first._replace(sequence=number + 1) for number in range(room // size_of(first))]


def wait_in_exchange(watch: Stopwatch, aborted: bool, **config: str) -> ExchangeWorld:
    """Events come early over the new link, and a program at each broker wants them."""
    world = ExchangeWorld(3, [(0, 1), (1, 2)], paces=(0.001,), order="fifo", **config)
    transmit = world.transmit
    world.transmit = lambda sender, link, message: (wire.encode_message(message), transmit(sender, link, message))
    for core in world.cores:
        core.clients.attach("program", lambda event: None)
        core.clients.subscribe("program", "x = 1")
    world.settle()
    world.swallows = lambda sender, receiver, message: aborted and type(message) is wire.Separator
    outcome, end = world.exchange((0, 1, 2), 0), world.cores[2]
    while len(end.routing.links) < 2:
        world.run(0.0001)
    for event in full_queue(world.config.channel_queue):
        end.link_message(list(end.routing.links)[1], event)
    watch.run("waiting events", world, 10.0)
    assert outcome == ["timeout" if aborted else "done"], outcome
    return world


def wait_in_colors(victim: Victim) -> None:
    """The second link is new in the current tree."""
    member, second, third = victim.links
    victim.receive("", second, [wire.Sub((parse("x = 1"),), None)])
    victim.coloring = victim.coloring._replace(links=((member, third), *victim.coloring.links[1:]))
    routing = victim.broker.routing
    routing.tree_changed()
    routing._begin_waiting(exchanged=True)
    for event in full_queue(victim.broker.config.channel_queue):
        victim.broker.link_message(member, wire.InColor(CURRENT, event))
    victim.do("waiting events", lambda: None, routing.drain + 0.5)


def filled(watch: Stopwatch, filters: Sequence[Filter], **config: str) -> Victim:
    victim = Victim(watch, **config)
    if "advertisements" in config:
        for link in victim.links:
            victim.receive("", link, [wire.Adv((parse("*"),))])
    victim.fill("", victim.links[0], filters)
    victim.do("", lambda: None, 1.0)
    return victim


def attack(setting: str, filters: Sequence[Filter]) -> dict[str, float]:
    """The longest input of each step that the setting has, s."""
    watch, config = members_inputs.Stopwatch(), SETTINGS[setting]
    large_messages(filled(watch, filters[:-256], **config))
    if config.get("strategy") == "colored":
        wait_in_colors(Victim(watch, order="fifo", **config))
    if "strategy" not in config:
        withdraw_kept(filled(watch, filters, reconcile="timed", unsubscription_timer=5.0, **config))
    if config.keys() <= {"forwarding"}:
        new_parents(filled(watch, filters, strategy="hierarchical", **config))
        for aborted in (False, True):
            wait_in_exchange(watch, aborted, **config)
    if setting in ("identity", "covering"):  # the others exclude these reconcilers
        release_held(filled(watch, filters, reconcile="informed", **config), filters)
        rec(filled(watch, filters, reconcile="path", **config), filters)
    return watch.longest
