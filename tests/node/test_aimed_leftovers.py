"""A member that has unfinished work hold on to what a broker has given up, so that no limit counts it."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.roaming import proofs
from roamcast.node.roaming.sealing import Sealer, Secrets
from roamcast.node.routing import backlog, leftovers, pace, recent
from roamcast.node.routing.backlog import STEPS
from roamcast.node.routing.comparing import Comparing
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed_churn import FILTERS, crowd, keep_up
from tests.node.test_members import history


@pytest.mark.parametrize("strategy", ["subscription", "leased"])
@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
def test_links_that_are_behind_do_not_each_keep_the_filters_that_have_left(forwarding, strategy, monkeypatch):
    """Each link is told other filters, and then takes no more changes."""
    monkeypatch.setattr(leftovers, "LEFT", 40 * FILTERS[0].footprint)
    intruder, (member, *links) = crowd(9, forwarding=forwarding, strategy=strategy)
    routing, name = intruder.broker.routing, f"left_{forwarding}_{strategy}"
    intruder.tell(member, wire.Sub(FILTERS[:1], None))
    stalled: list[pace.Pace] = []
    with monkeypatch.context() as meanwhile:
        meanwhile.setattr(pace.Pace, "is_used_up", lambda self, now: self in stalled)
        for link in links:
            filters = tuple(parse(f"{name}_{link.high}_{number} exists") for number in range(16))
            intruder.tell(member, wire.Sub(filters, None))
            keep_up(intruder, 0.1)
            stalled.append(routing.links[link].pace)
            intruder.tell(member, wire.Unsub(tuple(one.hash for one in filters)))
            keep_up(intruder, 0.05)
        held = {key for told in routing.links.values() for key in (*told.filters, *told.excess)}
        for one in routing.renewals.values() if strategy == "leased" and forwarding != "identity" else ():
            held.update(one._summary.held())
        assert len(held) <= 1 + 3 * 16
        assert all(routing.links[link].sheltered or FILTERS[0].hash in routing.links[link].filters for link in links)
    keep_up(intruder, 0.3)
    assert all(list(routing.links[link].as_sent().values()) == [FILTERS[0]] for link in links)


def test_links_that_are_behind_do_not_each_keep_the_filters_of_their_recs(monkeypatch):
    """These never enter the table."""
    monkeypatch.setattr(leftovers, "LEFT", 40 * FILTERS[0].footprint)
    intruder, links = crowd(8, forwarding="covering", reconcile="path")
    monkeypatch.setattr(pace.Pace, "must_wait", lambda *_: True)
    for link in links:
        filters = tuple(parse(f"x{link.high} = {number}") for number in range(16))
        intruder.tell(link, wire.Rec(LinkId(98, 99, 1), filters, ()))
    assert 0 < sum(len(told.filters) for told in intruder.broker.routing.links.values()) <= 4 * 16


@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
def test_a_purge_after_every_withdrawal_loses_no_event_and_comes_to_rest(forwarding, monkeypatch):
    monkeypatch.setattr(leftovers, "LEFT", 0)
    monkeypatch.setattr(backlog, "STEPS", 30)
    for seed in range(3):
        history(seed, forwarding, ads=seed == 2, limit=MAX_FILTERS_PER_LINK)


def test_a_slow_job_keeps_no_filter_that_has_left():
    intruder, (member, slow) = crowd(2)
    routing = intruder.broker.routing
    intruder.tell(member, wire.Sub(FILTERS[:3], None))
    job = Comparing(routing, slow, routing.links[slow]).offer_all()
    next(job)
    intruder.tell(member, wire.Unsub((FILTERS[1].hash,)))
    assert len(list(job)) == 1


def test_a_search_for_replay_ends_when_all_its_events_are_forgotten():
    """They count as found, so that they are given up on record."""
    memory, link = recent.Recent(1.0), LinkId(0, 1, 1)
    for number in range(100):
        memory.passed(wire.Event(9, 1, number, 0.0, 1, {}, b""), number / 1000, 0.0, None, [link] * (number == 50))
    intruder, _ = crowd(1)
    search = memory.missed(link, FILTERS[:1], 0.01, intruder.broker.routing.table.effort)
    assert sum(next(search) for _ in range(2)) < STEPS
    memory.forget_old(2.0)
    with pytest.raises(StopIteration) as ended:
        next(search)
    assert [one.event.sequence for one in ended.value.value] == [*range(10, 50), *range(51, 99)]


def test_a_handoff_that_is_given_up_keeps_no_events_for_its_timers():
    intruder, (link,) = crowd(1)
    broker, device = intruder.broker, Peer(900, 1)
    intruder.say(900, wire.Knock(5))
    plain = wire.Attach(5, 1, ((1, 1, 0),), ((),), b"", b"", b"", b"", b"")
    invite, ticket = broker.sessions._door._invites[device, 5][0], bytes(16)
    intruder.say(900, Sealer(device, b"").seal(Secrets(bytes(16), (ticket,)), broker.me, invite, plain))
    intruder.tell(LinkId(0, 900, 5), wire.MoveIn(0))
    handoff = broker.sessions.handoffs._open[900]
    (request,), events = handoff.requests, (wire.Event(9, 1, 1, 0.0, 1, {}, b""),)
    proof = proofs.of_handed(ticket, 900, request, 0, False, events, 1, 0)
    intruder.tell(link, wire.Handed(900, request, "events", 0, False, events, proof, (1, 0)))
    assert len(handoff.holders[1].events) == 1
    intruder.say(900, wire.MoveOut(5, True))
    assert not handoff.holders[1].events


def test_a_parent_cannot_give_one_neighbor_ever_more_links_in_the_colored_tree():
    """It proposes the same exchange in each period, and this broker is the upper end of the new link."""
    world = RadioWorld(2, tree="colored", strategy="colored", diameter=4, lease=20.0, refresh=1.0)
    world.link(0, 1)
    world.run(5.0)
    victim, intruder = world.brokers[1], Intruder(world, 1)
    above = victim.tree.new.parent
    victim.tree.proposals.allowed = True
    intruder.meet(7)
    for nonce in range(1, 9):
        victim.link_message(above, wire.Propose(victim.tree.color, (7, 0, 1), 0, nonce, True))
        victim.link_message(above, wire.Recolor((victim.tree.color + 1) % 3, 1, ((nonce, True),)))
        for link in list(victim.tree.silent):
            victim.link_message(link, wire.Recolored())
    assert [link.far_end(1) for link in victim.routing.links] == [0, 7]
