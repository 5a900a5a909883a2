"""An attacker's reading of colored trees, associativity and `path`: short messages that moved whole tables."""

from __future__ import annotations

from collections import Counter

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.roaming import proofs
from roamcast.node.routing import forwarding
from roamcast.node.routing.resync import ANSWER_PAUSE
from roamcast.node.shell.rates import PROVOKED, STRANGERS, Rates
from tests.node.crowd import FIRST, Crowd
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed import grown, say

COLORED = {"tree": "colored", "strategy": "colored", "diameter": 3, "hop_delay_max": 0.1}
LONG = [parse(f'z = "{number:0900}"') for number in range(205)]  # as many bytes as a link is told
CHAIN = (0, 1), (1, 2), (2, 3)


def arrives(world: RadioWorld, publisher: int, subscriber: int, wait: float = 0.5) -> bool:
    """Whether a new subscription gets an event."""
    got = []
    world.brokers[subscriber].attach("c", got.append)
    world.brokers[subscriber].subscribe("c", "x = 1")
    world.brokers[publisher].attach("p", print)
    world.run(wait)
    world.brokers[publisher].publish("p", {"x": 1})
    world.run(0.5)
    return len(got) == 1


def instants(world: RadioWorld, owner: object, method: str) -> Counter:
    """Counts the calls of a method by their time."""
    calls, inner = Counter(), getattr(owner, method)

    def counted(*arguments):
        calls[world.time] += 1
        return inner(*arguments)

    setattr(owner, method, counted)
    return calls


# ---- several tables, one queue ------------------------------------------------------------------------------
@pytest.mark.parametrize("config", [{"strategy": "wrapped"}, COLORED], ids=["wrapped", "colored"])
def test_long_filters_in_every_table_keep_no_newcomer_out(config):
    world = RadioWorld(3, **config, refresh=10.0)
    world.link(0, 1)
    world.run(3)
    link = next(iter(world.brokers[0].routing.links))
    for table in world.brokers[0].routing.tables:  # as if the member had filled each in its time
        table.inner.subscribed(link, LONG, None)
    world.link(0, 2)
    assert arrives(world, 0, 2, wait=5) and not world.of_kind("link_lost")


def test_what_waited_for_a_recolor_is_applied_in_slices_and_in_order():
    world = grown((0, 1), (1, 2), **COLORED | {"lease": 10.0, "refresh": 3.0})
    world.link(0, 2)
    world.run(2.5)
    root, liar = world.brokers[0], world.brokers[2]
    for broker in world.brokers.values():
        broker.tree.proposals.allowed = True
    liar.tree.exchange((2, 1, 0), 0)
    world.run(0.1)
    link, color = root.tree.proposals.share.towards_new, (root.tree.color + 1) % 3
    liar.links.open(link)
    filters = tuple(parse(f"x = {number}") for number in range(64))
    sub, unsub = wire.Sub(filters, None), wire.Unsub(tuple(one.hash for one in filters))
    for message in (sub, unsub) * 10 + (sub,):
        liar.links.send([link], wire.ForTable(color, message))
    world.run(0.5)
    applied = instants(world, root.routing, "_apply")
    root.tree._period_over()
    root.link_message(link, wire.ForTable(color, wire.Unsub(unsub.filters[1:])))
    world.run(0.5)
    assert applied.total() >= 22 and max(applied.values()) <= 4
    assert list(root.routing.new.inner.table.filters_of(link)) == [filters[0].hash]


# ---- reconfiguration paths ----------------------------------------------------------------------------------
def test_paths_that_break_again_and_again_do_not_fill_a_link_with_snapshots():
    world = grown(*CHAIN, reconcile="path")
    world.brokers[1].attach("a", print)
    for wanted in LONG[:15]:
        world.brokers[1].subscribe("a", wanted)
    world.run(1)
    rid, sent = LinkId.between(0, 3, 1), instants(world, world.brokers[1].routing._resync, "send")
    say(world, 0, 1, *[wire.Reserve(rid, world.brokers[2].tree.links[3], (0, 1, 2, 3)), wire.Broken(rid, True)] * 32)
    world.run(1)
    assert not world.of_kind("link_lost") and sent.total() == 2
    world.run(2 * ANSWER_PAUSE)
    assert sent.total() == 4  # the last break is still made up for, on both links


def test_each_rec_looks_at_the_whole_table_so_they_take_turns_and_have_a_rate():
    world = grown((0, 1), reconcile="path")
    pruned = instants(world, world.brokers[1].routing, "prune")
    say(world, 0, 1, *[wire.Rec((0, 0, 0), (), ())] * 200)
    world.run(1)
    assert max(pruned.values()) <= 2 and pruned.total() < 100


def left_waiting(path_wait: float):
    """The liar 0 is an old end and sends no ACTIVATE. Returns the world, and a RESERVE for the new link."""
    world = grown((0, 1), (0, 2), reconcile="path", path_wait=path_wait)
    world.link(1, 2)
    world.run(3)
    liar, rid = world.brokers[0], LinkId.between(0, 2, 1)
    liar.reconciler.replaced = liar._link[wire.Reserve] = lambda *_: None
    world.unlink(0, 2)
    while 2 not in world.brokers[1].tree.links:
        world.run(0.05)
    return world, wire.Reserve(rid, world.brokers[1].tree.links[2], (0, 1, 2))


def test_reservations_do_not_keep_a_new_link_untold_for_ever():
    """The liar reserves the new link again before each wait is over."""
    world, reserve = left_waiting(path_wait=1.0)
    for turn in range(16):
        world.at(world.time + turn / 2, lambda: say(world, 0, 1, wire.Broken(reserve.rid, False), reserve))
    assert arrives(world, 2, 1, wait=6)


def test_after_a_broken_reservation_a_new_link_does_not_wait_for_its_last_timer():
    world, reserve = left_waiting(path_wait=5.0)
    say(world, 0, 1, reserve)
    world.run(0.5)
    say(world, 0, 1, wire.Broken(reserve.rid, False))
    assert arrives(world, 2, 1, wait=6)


def batch(first: int) -> tuple:
    return tuple(parse(f"y = {number}") for number in range(first, first + 16))


def test_a_rec_leaves_no_filters_in_the_name_of_a_broker_that_is_on_the_tail():
    """A late refusal ends the second path at 1 but not at 2. So 1 is on the head of the third, and 2 on a tail."""
    world = grown(*CHAIN, reconcile="path")
    rid, links = LinkId.between(0, 3, 1), world.brokers[1].tree.links
    gone, tail = wire.Reserve(rid, links[0], (0, 1, 2, 9, 3)), wire.Reserve(rid, links[0], (0, 1, 2, 3))
    say(world, 0, 1, gone, wire.Broken(rid, False), tail)
    world.run(0.1)
    say(world, 0, 1, wire.Reserve(rid, world.brokers[2].tree.links[3], (0, 1, 2, 3)), wire.Rec(rid, batch(0), ()))
    world.run(0.5)
    routing = world.brokers[1].routing
    assert not routing.table.filters_of(links[2]) and not routing.is_fenced(links[2])


def test_filters_that_were_assumed_of_a_link_displace_none_of_its_own(monkeypatch):
    """Both ends of the path lie, so nobody withdraws them. The limit is small here."""
    monkeypatch.setattr(forwarding, "MAX_FILTERS_PER_LINK", 32)
    world = grown(*CHAIN, reconcile="path", digest=False)
    world.brokers[3]._link[wire.Rec] = lambda link, message: None
    for number in range(2):
        rid = LinkId.between(0, 3, number)
        reserve = wire.Reserve(rid, world.brokers[2].tree.links[3], (0, 1, 2, 3))
        say(world, 0, 1, reserve, wire.Rec(rid, batch(16 * number), ()))
        world.run(0.1)
        say(world, 3, 2, wire.RecAck(rid), wire.Broken(rid, False))
        world.run(0.1)
    assert arrives(world, 1, 2)


# ---- zones --------------------------------------------------------------------------------------------------
def test_a_filter_that_comes_and_goes_does_not_fill_the_links_with_zones():
    """A device can make the changes. Each message about zones then had the whole zone sent again."""
    world = grown((0, 1), (1, 2), optimize="associativity")
    broker = world.brokers[1]
    broker.attach("a", print)
    for wanted in LONG[:8]:
        broker.subscribe("a", wanted)
    world.run(1)
    before = broker.links.sent_position(broker.tree.links[2])
    for turn in range(30):
        (broker.unsubscribe if turn % 2 else broker.subscribe)("a", "x = 2")
        broker.link_message(broker.tree.links[0], wire.Nrep(0, 0, False))
        world.run(0.03)
    assert broker.links.sent_position(broker.tree.links[2]) - before < 30 + 7 * 8  # the changes, and a few zones
    broker.subscribe("a", "x = 3")
    world.run(world.config.optimize_interval + 1)
    assert parse("x = 3") in world.brokers[2].optimizer._zones[broker.tree.links[2]]


# ---- short filters under long ones --------------------------------------------------------------------------
@pytest.mark.parametrize(("filters", "turns"), [(3, 200), (1, 600)], ids=["several at once", "one for one"])
def test_short_requests_for_replay_do_not_have_long_filters_told_without_end(filters, turns):
    """Each SUB asks for a little more than the last, so each filter that covers it is told again."""
    world = grown((0, 1), (1, 2), forwarding="covering")
    broker, narrow = world.brokers[1], parse("z = 1")
    say(world, 2, 1, *(wire.Sub((parse(f'z in [1, "{number:0850}"]'),), None) for number in range(filters)))
    world.run(0.2)
    for turn in range(turns):
        broker.link_message(broker.tree.links[2], wire.Sub((narrow,), 30 + turn))
        world.run(0.00001)
    world.run(0.5)
    assert not world.of_kind("link_lost") and arrives(world, 1, 0)


# ---- handoffs and records -----------------------------------------------------------------------------------
def test_a_former_broker_does_not_hand_over_the_same_events_without_end():
    """The member owns the device, so it can prove each FETCH."""
    world = grown((0, 1), (1, 2))
    broker = world.brokers[0]
    Crowd(world, 0, 1)
    broker.attach("p", print)
    for _ in range(64):
        broker.publish("p", {}, bytes(200))
    session = broker.sessions.of[FIRST]
    holders = ((0, session.id, 0),)
    ticket = proofs.ticket(session.key, proofs.move(Peer(FIRST, 1), 2, holders, 2))
    say(world, 2, 1, wire.Stop(FIRST, 1, 2, 1, holders, b"", (proofs.of_stop(ticket, 1),), (2,), ()))
    fetch = wire.Fetch(FIRST, 1, 0, proofs.of_fetch(ticket, FIRST, 1, 0, 2, 0), (2, 1, 0))
    handed = instants(world, world.brokers[2].sessions.handoffs, "_along")
    for _ in range(10):
        say(world, 2, 1, *[fetch] * 4)
        world.run(0.1)
    assert 1 <= handed.total() <= 8
    before = handed.total()
    world.run(5)
    say(world, 2, 1, fetch)
    world.run(0.2)
    assert handed.total() == before + 1


def test_made_up_replacements_leave_records_only_at_a_rate():
    """Any two-way neighbor can send them, also one without a tree link."""
    world, rates = grown((0, 1)), Rates()
    for number in range(STRANGERS[0] + 50):
        world.brokers[1].relay.send(0, wire.Replaced((1, 9, number), (7, 8, 0), (1, 0, 9)))
        world.run(0.001)
    records = world.of_kind("link_replaced")
    assert len(records) > STRANGERS[0] + 1 and "link_replaced" in PROVOKED
    assert sum(rates.admits(one["t"], one["kind"], one, False) for one in records) <= STRANGERS[0] + 1
