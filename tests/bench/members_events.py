"""A table of bench_members.py: inputs that handle many events, or meet many that are kept.

The broker is that of members_inputs.py. Each row is the longest input or timer until the work is done. Records are
turned into JSON, as a real node does with those that it keeps.
"""

from __future__ import annotations

import gc
import json
import sys
from collections.abc import Callable
from functools import partial
from itertools import count, islice
from random import Random

from roamcast.node import wire
from roamcast.node.channel import ALL_EVENTS
from roamcast.node.exchange.colors import Colors, Place
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.recovery import lost
from roamcast.node.roaming import proofs
from roamcast.node.roaming.fetching import Handoff
from roamcast.node.roaming.handoff import PART_EVENTS
from roamcast.node.roaming.session import Phase, Session
from roamcast.node.roaming.sessions import MAX_SESSIONS
from roamcast.node.routing.duplicates import MAX_SOURCES
from roamcast.node.seams import COLORS, Coloring
from roamcast.node.shell import garbage
from tests.bench.members_inputs import SETTINGS, Stopwatch, Victim
from tests.node.crowd import colliding

DEVICE, HOLDERS, BUFFERED = 1000, 8, 6400
WAITED, LINKS, CROWD = 128, 64, 250
STEP = "timed"


def small(source: int, many: int, first: int = 0) -> list[wire.Event]:
    return [wire.Event(source, 1, first + number, 0.0, 0, {}, b"") for number in range(many)]


def broker_for(watch: Stopwatch, **config: str) -> Victim:
    victim = Victim(watch, **config)
    victim.broker.env.record = lambda kind, **fields: json.dumps({"kind": kind, **fields})
    return victim


def away(victim: Victim, device: int, events: list[wire.Event]) -> Session:
    """The session of a device that wants everything, and has missed these."""
    sessions = victim.broker.sessions
    session = sessions._begin(Peer(device, 1), b"")
    session.filters[parse("*").hash] = parse("*")
    victim.broker.routing.subscribe(session.hop, parse("*"))
    for event in events:
        session.deliver(event)
    return session


def fetching(watch: Stopwatch, holders: int) -> tuple[Victim, Handoff]:
    """A device with a full buffer has returned, and its former brokers are asked."""
    victim = broker_for(watch)
    broker, session = victim.broker, away(victim, DEVICE, small(9, BUFFERED, BUFFERED))
    session.link = LinkId.between(0, DEVICE, 9)
    broker.sessions.links[session.link] = session
    broker.links.open(session.link, session.acknowledged)
    session.holders = tuple((20 + number, 1, 0) for number in range(holders))
    session.tickets = {node: bytes(16) for node, _, _ in session.holders}
    session.enter(Phase.FETCHING)
    handoff = broker.sessions.handoffs._open[DEVICE] = Handoff(session, broker.env.now(), 1.0)
    return victim, handoff


def returns(watch: Stopwatch, holders: int, late: bool = False, mixed: int = 0) -> None:
    """Each former broker hands over another full buffer. `late`: the device is served by then. `mixed`: they hand over
    nearly twice as much, which is the most they may, from so many sources and in no order."""
    victim, handoff = fetching(watch, holders)
    handoffs, session = victim.broker.sessions.handoffs, handoff.session
    if late:
        victim.do(STEP, partial(handoffs._waited, handoff), 0.01)
    for number, holder in enumerate(handoff.holders.values()):
        events = small(9 + number, BUFFERED)
        if mixed:
            each = BUFFERED * 24 // 13 // mixed
            events = [one for source in range(mixed) for one in small(source, each, number * each)]
            Random(number).shuffle(events)
            events = [one._replace(attributes={}) for one in events]  # in memory, they lie in the order of arrival
        for at in range(0, len(events), PART_EVENTS):
            part, last = tuple(events[at : at + PART_EVENTS]), at + PART_EVENTS >= len(events)
            handed = wire.Handed(DEVICE, 1, "events", at, last, part, b"", (holder.broker, 1, 0))
            victim.world.time += 1e-6
            victim.do(STEP, partial(handoffs._take, handoff, holder, handed), 0.0)
        victim.do(STEP, lambda: None, 0.03)
        session.deliver(small(8, 1, number)[0]._replace(epoch=2))  # the buffer changes during the merge
        victim.do(STEP, lambda: None, 0.5)  # less than the channel would pause for the next one's parts
    victim.do(STEP, lambda: None, 2.5)
    assert session.is_served and len(session.buffer) > BUFFERED / 2


def turns_back(watch: Stopwatch) -> None:
    """The device is back before its new broker has fetched a full buffer."""
    victim = broker_for(watch)
    sessions, session = victim.broker.sessions, away(victim, DEVICE, small(9, BUFFERED))
    stop = wire.Stop(DEVICE, 1, 2, 1, (), b"", (), (1,), ())
    victim.do(STEP, partial(sessions.handoffs._freeze, session, stop, [(session.id, 0)]))
    attach, device = wire.Attach(7, 3, (), (), b"", b"", b"", b"", b""), Peer(DEVICE, 1)
    victim.do(STEP, lambda: sessions._begin(device, b"").merge(sessions.handoffs.take_back(device, attach)))
    assert len(sessions.of[DEVICE].buffer) > BUFFERED / 2


def fetches(watch: Stopwatch) -> None:
    """The new broker asks for 64 parts of a full buffer at once."""
    victim = broker_for(watch)
    handoffs, session = victim.broker.sessions.handoffs, away(victim, DEVICE, small(9, BUFFERED))
    handoffs._freeze(session, wire.Stop(DEVICE, 1, 2, 1, (), b"", (), (1,), ()), [(session.id, 0)])
    proved = [(at, proofs.of_fetch(b"", DEVICE, 1, at, 1, 0)) for at in range(64)]
    victim.do("", lambda: None)
    victim.receive(STEP, victim.links[0], [wire.Fetch(DEVICE, 1, at, proof, (1, 0)) for at, proof in proved], 1.0)
    assert victim.broker.links.sent_position(victim.links[0]) >= len(proved)


def crowded(watch: Stopwatch) -> Victim:
    """All places for devices are taken, and small events fill the memory for their buffers."""
    victim, events = broker_for(watch), small(9, 256)
    sessions = [away(victim, DEVICE + number, []) for number in range(MAX_SESSIONS)]
    for event in events:
        for session in sessions:
            session.deliver(event)
    victim.do("", lambda: None, 1.0)
    return victim


def evicts(watch: Stopwatch) -> None:
    victim = crowded(watch)
    large = [one._replace(payload=bytes(32768)) for one in small(8, 4)]
    for event in large:
        victim.receive(STEP, victim.links[0], [event], 1.0)
    assert victim.broker.sessions.of[DEVICE].buffer.events()[-1].event[:3] == large[-1][:3]


def expires(watch: Stopwatch) -> None:
    victim = crowded(watch)
    victim.world.time += victim.broker.config.client_age
    victim.world.heap.clear()
    victim.do(STEP, victim.broker.sessions._sweep, 8.0)
    assert not victim.broker.sessions.of


def released(watch: Stopwatch, exchange: bool, devices: int = MAX_SESSIONS) -> None:
    """Events that all devices want have waited for their order: in an exchange, or else in the colored tree."""
    events = small(9, WAITED)
    if exchange:
        victim = broker_for(watch, make_before_break="on", order="fifo")
        link, other, _ = victim.links
        colors = Colors(victim.broker.exchange._around, Place(link, other, link, False, True))
        wait, end = partial(colors.received, link, marked=False), partial(colors.give_up, "timeout")
    else:
        victim = broker_for(watch, order="causal", **SETTINGS["colored, covering"])
        victim.broker.routing._begin_waiting(exchanged=True)
        wait, end = victim.broker.routing.publish, victim.broker.routing._waiting[None].release
    sessions = [away(victim, DEVICE + number, []) for number in range(devices)]
    for event in events:
        wait(event)
    assert not sessions[0].buffer
    victim.do(STEP, end, 0.01 * WAITED)
    assert all(
        [one.event[:3] for one in session.buffer.events()] == [one[:3] for one in events] for session in sessions
    )


def recolored(victim: Victim, turns: int = 1, exchanged: bool = False) -> None:
    """What a RECOLOR does to the routing. A join makes three turns."""
    now = victim.coloring
    links = (*now.links[1:], tuple(victim.links))
    victim.coloring = Coloring(now.turn + turns, (now.color + turns) % COLORS, links, exchanged)
    victim.broker.routing.tree_changed()


def overtaken(watch: Stopwatch, devices: int = MAX_SESSIONS) -> None:
    """The next RECOLOR comes while events that all devices want still wait at their publisher."""
    victim, events = broker_for(watch, order="causal", **SETTINGS["colored, covering"]), small(9, WAITED)
    recolored(victim, exchanged=True)
    sessions = [away(victim, DEVICE + number, []) for number in range(devices)]
    for event in events:
        victim.broker.routing.publish(event)
    victim.do("", lambda: None, 0.1)
    assert not sessions[0].buffer
    victim.do(STEP, partial(recolored, victim), 0.01 * WAITED + 0.1)
    assert all([one.event for one in session.buffer.events()] == events for session in sessions)


def more_links(victim: Victim, many: int) -> list[LinkId]:
    links = [LinkId.between(0, far, far) for far in range(100, 100 + many)]
    for link in links:
        victim.broker.gained(link)
    victim.links += links
    return links


def overtaken_on_links(watch: Stopwatch, many: int = LINKS) -> None:
    """Likewise, but the events wait for links that are new in the tree."""
    victim = broker_for(watch, order="fifo", **SETTINGS["colored, covering"])
    links, routing = more_links(victim, many), victim.broker.routing
    for _ in range(2):
        recolored(victim)
    for link in links:
        routing.current.inner.subscribed(link, [parse("*")], None)
    victim.do("", lambda: None, 0.1)
    before = [victim.broker.links.sent_position(link) for link in links]
    for event in small(9, WAITED):
        routing.publish(event)
    assert before == [victim.broker.links.sent_position(link) for link in links]
    victim.do(STEP, partial(recolored, victim), 1.0)
    assert all(victim.broker.links.sent_position(link) >= at + WAITED for link, at in zip(links, before))


def fans_out(watch: Stopwatch, many: int = CROWD) -> None:
    """A gap in a channel is filled, and the events behind it are wanted by a crowd of links."""
    victim = broker_for(watch)
    links, channels = more_links(victim, many), victim.broker.links
    for link in links:
        victim.broker.routing.subscribed(link, [parse("*")], None)
    victim.do("", lambda: None, 0.05)
    before = [channels.sent_position(link) for link in links]
    victim.receive(STEP, victim.links[0], small(9, 64))
    assert [channels.acknowledged_position(link) - 64 for link in links] == before


def links_end(watch: Stopwatch, many: int) -> None:
    """The links take different events until their queues are full, and end together."""
    victim = broker_for(watch)
    links, channels = more_links(victim, many), victim.broker.links
    for link in links:
        for event in small(link.high, ALL_EVENTS // many):
            channels.send([link], event)
    victim.links = victim.links[:-many]
    victim.do("", lambda: None, 0.01)
    victim.do(STEP, lambda: [victim.broker.lost(link, "reset") for link in links], 1.0)
    assert not channels._footprints.events


def collects(watch: Stopwatch, blocks: int) -> None:
    """The full collection of garbage that a real node runs when it has gained so many blocks of memory."""
    gc.freeze()  # what the other rows have left
    start, victim, numbers = sys.getallocatedblocks(), broker_for(watch), count()
    while sys.getallocatedblocks() - start < blocks:
        for number in islice(numbers, 64):
            victim.broker.routing.table.add(victim.links[0], parse(f"x = {number}"))
    gc.collect(1)
    watch.timed(STEP, gc.collect)
    gc.unfreeze()


def new_sources(watch: Stopwatch) -> None:
    victim = broker_for(watch)
    events = [small(source, 1)[0] for source in range(9, 9 + MAX_SOURCES + 128)]
    for at in range(0, len(events), 64):
        victim.receive(STEP if at >= MAX_SOURCES else "", victim.links[0], events[at : at + 64], 0.02)


def fills_the_cache(watch: Stopwatch) -> None:
    """With `push`, a round also looks through the cache."""
    victim = broker_for(watch, recovery="push")
    victim.receive("", victim.links[1], [wire.Sub((parse("*"),), None)])
    events = [wire.Event(*name, 0.0, 0, {}, b"") for name in colliding(2048)]
    for at in range(0, len(events), 64):
        victim.receive(STEP, victim.links[0], events[at : at + 64], 0.02)
    victim.do(STEP, lambda: None, 3.0)
    assert len(victim.broker.recovery.cache) > 1024


def fills_the_losses(watch: Stopwatch) -> None:
    """COUNTERS give each source a baseline, and then show the loss of one event."""
    victim = broker_for(watch, recovery="subscriber_pull")
    victim.broker.attach("program", lambda event: None)
    key = victim.broker.subscribe("program", "*").hash
    names = colliding(lost.MOST + 1024, (key,))
    for back in (1, 0):
        rows = [(source, epoch, number - back) for source, epoch, number in names]
        messages = [wire.Counters(((key, tuple(rows[at : at + 32])),)) for at in range(0, len(rows), 32)]
        for at in range(0, len(messages), 32):
            victim.receive(STEP, victim.links[0], messages[at : at + 32], 0.02)
        victim.do(STEP, lambda: None, 1.0)
    assert len(victim.broker.recovery.lost) == lost.MOST


ROWS: dict[str, Callable[[Stopwatch], None]] = {
    "a device returns to a full buffer, and one former broker hands over as much": partial(returns, holders=1),
    f"the same with {HOLDERS} former brokers": partial(returns, holders=HOLDERS),
    "the same with twice as much from each, in no order": partial(returns, holders=HOLDERS, mixed=24),
    "the same, all from one publisher": partial(returns, holders=2, mixed=1),
    "the same after the device is served": partial(returns, holders=HOLDERS, late=True),
    "the same with twice as much, in no order": partial(returns, holders=HOLDERS, late=True, mixed=24),
    "a device turns back before its full buffer is fetched": turns_back,
    "64 requests for parts of a full buffer come at once": fetches,
    f"large events push small ones out of {MAX_SESSIONS} buffers": evicts,
    "the events of as many buffers expire together": expires,
    f"{WAITED} events have waited in an exchange, and {MAX_SESSIONS} devices want them": partial(
        released, exchange=True
    ),
    "the same in the colored tree": partial(released, exchange=False),
    "the same, and the next RECOLOR comes first": overtaken,
    f"the same, but {LINKS} new links want them": overtaken_on_links,
    f"64 events come at once, and {CROWD} links want them": fans_out,
    "a link ends with a full queue of small events": partial(links_end, many=1),
    f"{LINKS} links end together, with {ALL_EVENTS:,} events in all": partial(links_end, many=LINKS),
    "64 events of new sources meet a full duplicate filter": new_sources,
    "64 events meet a full cache, all with ids of one hash": fills_the_cache,
    "1,024 losses meet a full list of them, likewise": fills_the_losses,
    "no input: the full collection of garbage in a small heap": partial(collects, blocks=garbage.SMALL),
    "no input: the same after filters have taken a million blocks": partial(collects, blocks=garbage.SPARE),
}


def table() -> str:
    text = "| events | longest input, ms |\n|---|---|\n"
    for name, attack in ROWS.items():
        gc.collect()
        attack(watch := Stopwatch())
        line = f"| {name} | {1000 * watch.longest[STEP]:,.1f} |\n"
        print(line, end="", flush=True)
        text += line
    return text


if __name__ == "__main__":
    gc.disable()
    table()
