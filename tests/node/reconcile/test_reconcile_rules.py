"""Rules of the reconciliation protocols one by one, whose breach no table at the end shows."""

from __future__ import annotations

from collections import Counter

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.reconcile.informed import Informed
from roamcast.node.reconcile.notified import Notified
from roamcast.node.reconcile.path import ReconfigurationPath
from roamcast.node.reconcile.reservation import Course
from roamcast.node.types import LinkId
from tests.node.reconcile.test_reconcile import (
    BLACK,
    GRAY,
    T_U,
    A,
    B,
    C,
    D,
    E,
    F,
    G,
    S,
    deaf,
    figure_6,
    processed,
    watch,
)
from tests.node.support.timed_world import LINK, T_REP

RED = parse('kind = "red"')
BY_FLUSH = [Notified, Informed, ReconfigurationPath]


def causes(world):
    return [(node, fields["cause"]) for node, fields in world.records("unsubscriptions_processed")]


# ---- FLUSH
def test_a_flush_that_rides_goes_over_a_link_once():
    world = figure_6(Notified, flush="piggyback")
    world.exchange((A, B), C, D)
    world.settle()
    sent = Counter(
        (core.local.node, link)
        for core in world.cores
        for links, message in core.sent
        for link in links
        if isinstance(message, wire.Flush | wire.SubFlush)
    )
    assert set(sent.values()) == {1} and world.messages["SUB_FLUSH"] > 0


def test_subscriptions_count_also_where_their_flush_was_here_before():
    world = figure_6(Notified, flush="piggyback")
    reconfiguration_id, core = LinkId(A, B, 77), world.cores[G]
    for far, wanted in ((B, GRAY), (D, BLACK)):
        core.receive(world.links[frozenset((G, far))], wire.SubFlush((wanted,), None, reconfiguration_id))
    assert BLACK.hash in core.routing.table.filters_of(world.links[frozenset((G, D))])


@pytest.mark.parametrize("protocol", BY_FLUSH)
def test_a_flush_that_comes_before_this_end_notices_the_loss_counts(protocol):
    world = figure_6(protocol)
    reconfiguration_id = world.links[frozenset((A, B))]
    world.cores[A].receive(world.links[frozenset((A, E))], wire.Flush(reconfiguration_id, ()))
    world.cut(A, B)
    assert causes(world) == [(A, "flush")]


# ---- what waits
@pytest.mark.parametrize("protocol", BY_FLUSH)
def test_once_the_link_is_given_up_there_is_nothing_to_wait_for(protocol):
    world = figure_6(protocol)
    reconfiguration_id = world.cut(A, B)
    world.script.abandon(reconfiguration_id, [A])
    world.run(world.time)
    assert causes(world) == [(A, "abandoned")]


def test_without_a_path_t_u_runs_from_the_loss_on():
    world = figure_6(deaf(ReconfigurationPath))
    watch(world)
    world.exchange((A, B), C, D, name_path=False)
    world.run(world.start + T_REP + T_U)
    assert processed(world) == {A: ("timer", T_U)}


def test_after_a_refused_path_t_u_runs_from_the_loss_on_at_both_old_ends():
    world = figure_6(deaf(ReconfigurationPath))
    watch(world)
    world.cores[G].reconciler.reservation.take_part(
        Course(LinkId(D, G, 77), LinkId(B, D, 78), (D, B, G), 1, 0, world.links[frozenset((B, G))])
    )
    world.exchange((A, B), C, D)
    world.run(world.start + T_REP + T_U)
    assert [fields["reason"] for _, fields in world.records("path_refused")] == ["busy"]
    assert processed(world) == {A: ("timer", T_U), B: ("timer", T_U)}


# ---- ACTIVATE
def test_a_part_beyond_the_last_is_no_part_of_an_activate():
    world = figure_6(Informed)
    core, reconfiguration_id = world.cores[C], LinkId(A, B, 77)
    for part in (0, 2):
        core.reconciler.routed_handlers[wire.InformedActivate](
            (A, C), wire.InformedActivate(reconfiguration_id, part, 2, ())
        )
    assert core.drops == ["bad_path"] and not core.reconciler.new_end.words.is_complete(reconfiguration_id)


def activated(*only):
    """D of figure 6, and its link to C, which is new and was activated with this P."""
    world = figure_6(Informed)
    world.relay = lambda route, message: None
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP + LINK / 2)
    link = world.links[frozenset((C, D))]
    world.cores[D].reconciler.new_end.activate(link, only, "informed")
    return world, world.cores[D], link


def test_what_nobody_wants_when_activate_comes_is_told_as_soon_as_somebody_does():
    _, core, link = activated(RED.hash)
    core.routing.handle_sub(next(iter(core.routing.links)), [RED], None)
    assert RED.hash in core.routing.links[link].filters


def test_t_s_ends_with_its_link():
    world, core, link = activated(BLACK.hash)
    assert BLACK.hash not in core.routing.links[link].filters
    world.cut(C, D)
    world.settle()
    assert not world.records("subscriptions_released")


# ---- the reconfiguration path
def test_the_far_old_end_answers_a_reservation_once_it_has_noticed_the_loss():
    world = figure_6(ReconfigurationPath)
    core, reconfiguration_id = world.cores[B], world.links[frozenset((A, B))]
    core.take_sent()
    core.receive(world.links[frozenset((B, G))], wire.Reserve(reconfiguration_id, (C, D, 77), (A, E, F, C, D, G, B)))
    assert core.take_sent() == []
    world.cut(A, B)
    assert core.take_sent() == [(G, "Reserved", wire.Reserved(reconfiguration_id, ""))]


def test_what_a_rec_withdraws_counts_where_its_path_was_given_up_and_what_was_told_is_compared():
    world = figure_6(ReconfigurationPath)
    core, link = world.cores[E], world.links[frozenset((A, E))]
    assert BLACK.hash in core.routing.table.filters_of(link)
    core.take_sent()
    core.receive(link, wire.Rec((A, B, 77), (), (BLACK.hash,)))
    assert BLACK.hash not in core.routing.table.filters_of(link)
    assert [kind for far, kind, _ in core.take_sent() if far == A] == ["RecAck", "Snapshot"]


def test_the_far_new_end_withdraws_what_its_side_wants_no_more_of_padd():
    """Step 4: Padd is what was wanted over the lost link when it broke; S has gone on since."""
    world = figure_6(ReconfigurationPath)
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP / 2)
    world.cores[S].clients.unsubscribe("c", BLACK)
    world.settle()
    assert [node for node, _ in world.records("path_done")] == [D]
    world.check()


def test_what_a_broker_of_the_head_corrects_comes_behind_its_recack():
    """Step 1c: before it the sender of REC ignores it. Here Padd has what a filter of E covers."""
    world = figure_6(ReconfigurationPath, forwarding="covering")
    world.subscribe(E, parse("kind exists"))
    world.settle()
    world.cores[E].take_sent()
    world.exchange((A, B), C, D)
    world.settle()
    assert [node for node, _ in world.records("path_done")] == [D]
    kinds = [kind for far, kind, _ in world.cores[E].take_sent() if far == A]
    assert kinds.index("RecAck") < kinds.index("Unsub")
    link = world.links[frozenset((A, E))]
    assert set(world.cores[A].routing.table.filters_of(link)) == set(world.cores[E].routing.links[link].filters)


def test_activate_tells_p_also_where_flush_came_before_the_tree_named_the_new_link():
    world = figure_6(Informed)
    told = []
    world.relay = lambda route, message: told.append((route, message))
    reconfiguration_id, core = world.cut(A, B), world.cores[A]
    core.receive(world.links[frozenset((A, E))], wire.Flush(reconfiguration_id, ()))
    assert causes(world) == [(A, "flush")]
    core.reconciler.replaced(
        reconfiguration_id, reconfiguration_id, LinkId(C, D, 77), (A, E, F, C, D, G, B), "old_near"
    )
    assert told == [((A, E, F, C), wire.InformedActivate(reconfiguration_id, 0, 1, (BLACK.hash,)))]
