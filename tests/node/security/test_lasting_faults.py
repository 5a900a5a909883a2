"""Threat model, row 2: forged state that once outlived its attacker, and that a check of delivery alone misses."""

from collections import Counter

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.duplicates import STALE_AFTER, WINDOW, SeenEvents
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from tests.node.support.intruder import Intruder
from tests.node.support.radio_world import RadioWorld, send_on_link, tree_of


def delivers(world: RadioWorld, publisher: int, subscriber: int, wait: float = 0.5) -> bool:
    """Whether a new subscription gets an event."""
    got = []
    world.brokers[subscriber].attach("c", got.append)
    world.brokers[subscriber].subscribe("c", "x = 1")
    world.brokers[publisher].attach("p", print)
    world.run(wait)
    world.brokers[publisher].publish("p", {"x": 1})
    world.run(0.5)
    return len(got) == 1


def subscribe_to_all(world: RadioWorld, node: int) -> list[wire.Event]:
    got = []
    world.brokers[node].attach("c", got.append)
    world.brokers[node].subscribe("c", "*")
    world.run(1)
    return got


def test_cycle_from_forged_exchanges_is_removed():
    """3 and 4 each pretend to have dropped the old link, so 1 and 2 each treat the other as a child."""
    world = tree_of((0, 1), (0, 2), (1, 3), (2, 4), make_before_break="on")
    world.link(1, 2)
    world.run(4)
    own = wire.Separator(7, False)
    other = wire.Separator(7, True)
    for liar, near, far in ((3, 1, 2), (4, 2, 1)):
        send_on_link(world, liar, near, wire.Lock(7, (far, liar, near), 0), wire.Relayed(7, own))
        send_on_link(world, liar, near, own, wire.End(7, ()), other, wire.Unlock(7))
    before = world.tree_links()
    world.run(1)
    assert [one["outcome"] for one in world.of_kind("exchange_ended")] == ["done", "done"]
    assert 2 in world.brokers[1].tree.links
    world.run(world.config.leader_interval * (world.config.leader_losses + 2))
    assert world.tree_links() == before


@pytest.mark.extended
def test_refused_colored_joins_leave_no_links():
    world = RadioWorld(2, tree="colored", strategy="colored", diameter=8)
    root = world.brokers[0]
    seeker = world.brokers[1]

    def tease(sender, message):
        root.links.open(link := LinkId(0, 1, message.link_token))
        root.links.send([link], wire.Recolored())
        world.at(world.time + 0.005, lambda: root.relay.send(1, wire.Pointer(message.link_token, 0)))

    root.relay.set_handlers({**root.tree.relay_handlers, wire.AskPlace: tease})
    world.link(0, 1)
    world.run(8)
    assert len(world.of_kind("link_gained", 1)) > 20
    assert len(seeker.routing.links) <= 1


def by_a_session(intruder: Intruder) -> None:
    """The link opens after its neighbor has gone. A device then takes the same channel, and closes it."""
    intruder.meet(0)
    link = intruder.ask(0)
    intruder.part(0)
    intruder.tell(link, wire.Resync(9))
    intruder.attach(0, link.link_token)
    intruder.say(0, wire.MoveOut(link.link_token, True))


def by_an_exchange(intruder: Intruder) -> None:
    """The channel belongs to an exchange that has fallen back, and then expires."""
    intruder.meet(0)
    intruder.meet(9)
    own = intruder.join(9)
    link = intruder.ask(0)
    intruder.tell(own, wire.Lock(link.link_token, (0, 9, 1), 0), wire.Abort(link.link_token, "timeout", True))
    intruder.activate(link)
    intruder.say(0, wire.Reset(link.link_token))


@pytest.mark.parametrize(("attack", "config"), [(by_a_session, {}), (by_an_exchange, {"make_before_break": "on"})])
def test_tree_link_does_not_outlive_its_channel(attack, config):
    """Nothing else would close the link, and its broker would never merge with the real host of that id."""
    world = RadioWorld(2, **config)
    attack(Intruder(world, 1))
    assert 0 in world.brokers[1].tree.links
    world.link(0, 1)
    assert delivers(world, 0, 1, wait=10)


def test_refused_join_opens_no_link():
    """A join has the link token 0 until it is granted."""
    world = RadioWorld(2)
    world.link(0, 1)
    world.run(5)
    intruder = Intruder(world, 1)
    intruder.meet(9)
    intruder.relay(9, wire.Join(1, None, (), (0, 9, 1), (), 2**40))  # refused, because it would close a cycle
    intruder.activate(LinkId(1, 9, 0))
    assert 9 not in world.brokers[1].tree.links


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("keyed", [False, True])
@pytest.mark.parametrize(
    ("forged", "config"),
    [
        ("events", {"backfill_window": 30.0}),
        ("events", {"recovery": "push"}),
        ("events", {"recovery": "combined"}),
        ("counters", {"recovery": "combined"}),
    ],
)
def test_forged_sequence_numbers_do_not_block_later_backfill_or_recovery(forged, config, keyed):
    world = RadioWorld(4, 3, **config, secret="emulated" * keyed)
    world.link(0, 1, 2, 3)
    world.run(10)
    got = subscribe_to_all(world, 2)
    publisher = world.brokers[0]
    forger = world.brokers[3]
    publisher.attach("p", print)
    publisher.publish("p", {"n": -1})
    world.run(5)
    lies = {
        "events": [wire.Event(*publisher.local, ahead, 0.0, 0, {"n": -1}, b"") for ahead in (4000, 8000)],
        "counters": [wire.Counters(((parse("*").hash, ((*publisher.local, 250),)),))],
    }
    for lie in lies[forged]:
        forger.links.send(list(forger.routing.links), lie)
    world.run(1)
    world.stop(3)
    world.run(60)
    if forged == "counters":
        publisher.publish("p", {"n": -1})
        world.run(1)
    got.clear()
    for n in range(3):
        world.unlink(0, 1)
        world.run(4)
        publisher.publish("p", {"n": n})
        world.run(15)
        world.link(0, 1)
        world.run(15)
    assert sorted(event.attributes["n"] for event in got) == [0, 1, 2]


def test_forged_window_does_not_block_a_publisher_later():
    """Genuine sequence numbers continue in the window from before the jump, until they reach its end."""
    now = 0.0
    seen = SeenEvents(lambda: now)
    for sequence in (1, 100 + WINDOW, 99 + 2 * WINDOW):
        assert seen.add_if_new(9, 1, sequence, 0.0)
    for sequence in range(2, 200):
        now += STALE_AFTER / 20
        assert seen.add_if_new(9, 1, sequence, now)
        assert not seen.add_if_new(9, 1, sequence, now)


def flooding() -> RadioWorld:
    """Host 0 is at the edge of a group of four, and host 5 behind it."""
    world = RadioWorld(6, strategy="flood", tree="none")
    world.link(0, 1, 2, 3, 4, 1, 3)
    world.link(2, 4, 5)
    world.run(3)
    return world


def flood(world: RadioWorld, source: int, epoch: int, sequence: int, hops: int = 0) -> None:
    world.brokers[0].endpoint.broadcast(
        wire.StrategyEvent(b"", 0, wire.Event(source, epoch, sequence, 0.0, hops, {}, b""))
    )


@pytest.mark.parametrize("rivals", ["windows", "epochs"])
def test_events_that_evict_each_other_do_not_circulate(rivals, monkeypatch):
    world = flooding()
    got = []
    if rivals == "windows":
        flood(world, 9, 1, 9 * WINDOW)
        world.run(STALE_AFTER + 1)
        pair = (1, 3 * WINDOW), (1, 6 * WINDOW)
    else:
        monkeypatch.setattr(capacity, "SEEN_SOURCES", 8)
        for source in range(10, 18):
            flood(world, source, 1, 1)
        world.run(1)
        pair = (1, 1), (2, 1)
    world.brokers[5].attach("c", got.append)
    world.brokers[5].subscribe("c", "*")
    for epoch, sequence in pair:
        flood(world, 9, epoch, sequence)
    world.run(3)
    assert len(got) == 2


EVENTS = 30
SPACING = 10_000
LIFETIME = 20.0


ATTACKER = 4
INVENTED_ID = 99


KEY = parse("t = 1").hash


def plant_events(recovery: str, **config: object) -> tuple[RadioWorld, Counter]:
    """Return a chain whose last host has offered the events and left, and the delivery counts by event and host."""
    world = RadioWorld(5, secret="emulated", recovery=recovery, cache_lifetime=LIFETIME, **config)
    world.link(*range(5))
    got: Counter = Counter()
    for node, broker in world.brokers.items():
        broker.attach("program", lambda event, node=node: got.update([(node, event.sequence)]))
        broker.subscribe("program", "t = 1")
    world.run(8.0)
    member = world.brokers[ATTACKER]
    member.core.recovery.cache.store.max_bytes = 1 << 20
    for k in range(EVENTS):
        event = wire.Event(INVENTED_ID, 1, 1 + k * SPACING, 1.0, 0, {"t": 1}, b"")
        if recovery != "push":  # a low number resets the baseline, and a high one marks all events as lost again
            counters = (KEY, 1001 + k), (KEY, 5), (KEY, 1000), (KEY, 1001 + EVENTS)
            event = wire.TaggedEvent(*event[:7], counters, ())
        member.core.recovery.cache.add(event, True)
    for number in (1000, 1000 + EVENTS) if recovery != "push" else ():
        member.links.send(list(member.routing.links), wire.Counters(((KEY, ((INVENTED_ID, 1, number),)),)))
        world.run(2.0)
    world.run(6.0)
    world.crash(ATTACKER)
    assert got
    return world, got


@pytest.mark.parametrize("recovery", ["push", "subscriber_pull"])
@pytest.mark.expensive
def test_cached_forgeries_are_delivered_once(recovery):
    world, got = plant_events(recovery)
    world.run(2 * LIFETIME)
    assert max(got.values()) == 1


@pytest.mark.parametrize("recovery", ["push", "subscriber_pull"])
@pytest.mark.expensive
def test_cached_forgeries_expire(recovery):
    world, _ = plant_events(recovery, cache_bytes=3000)
    world.run(LIFETIME - 5.0)
    world.records.clear()
    world.run(LIFETIME)
    assert not world.of_kind("event_recovered")


def test_repeated_proposals_do_not_accumulate_links():
    """The attacker proposes the same exchange in each period, and this broker is the upper end of the new link."""
    world = RadioWorld(2, tree="colored", strategy="colored", diameter=4, lease=20.0, refresh=1.0)
    world.link(0, 1)
    world.run(5.0)
    victim = world.brokers[1]
    intruder = Intruder(world, 1)
    above = victim.tree.new.parent
    victim.tree.proposals.allowed = True
    intruder.meet(7)
    for link_token in range(1, 9):
        victim.link_message(above, wire.Propose(victim.tree.color, (7, 0, 1), 0, link_token, True))
        victim.link_message(above, wire.Recolor((victim.tree.color + 1) % 3, 1, ((link_token, True),)))
        for link in list(victim.tree.unacknowledged):
            victim.link_message(link, wire.Recolored())
    assert [link.other_end(1) for link in victim.routing.links] == [0, 7]


def left_waiting(path_wait: float):
    """The attacker 0 is an old end and sends no ACTIVATE. Returns the world, and a RESERVE for the new link."""
    world = tree_of((0, 1), (0, 2), reconcile="path", path_wait=path_wait)
    world.link(1, 2)
    world.run(3)
    attacker = world.brokers[0]
    reconfiguration_id = LinkId.between(0, 2, 1)
    attacker.core.reconciler.replaced = attacker.core.link_handlers[wire.Reserve] = lambda *_: None
    world.unlink(0, 2)
    while 2 not in world.brokers[1].tree.links:
        world.run(0.05)
    return world, wire.Reserve(reconfiguration_id, world.brokers[1].tree.links[2], (0, 1, 2))


def test_repeated_reservations_do_not_block_a_new_link():
    """The attacker reserves the new link again before each wait is over."""
    world, reserve = left_waiting(path_wait=1.0)
    for turn in range(16):
        world.at(
            world.time + turn / 2,
            lambda: send_on_link(world, 0, 1, wire.Broken(reserve.reconfiguration_id, False), reserve),
        )
    assert delivers(world, 2, 1, wait=6)


def test_new_link_resumes_after_a_broken_reservation():
    world, reserve = left_waiting(path_wait=5.0)
    send_on_link(world, 0, 1, reserve)
    world.run(0.5)
    send_on_link(world, 0, 1, wire.Broken(reserve.reconfiguration_id, False))
    assert delivers(world, 2, 1, wait=6)
