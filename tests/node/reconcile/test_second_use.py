"""The same brokers reconcile again and again, and each time behave as they did the first time."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.reconcile import MAX_RECONFIGURATIONS
from roamcast.node.reconcile.flush import MAX_SEEN
from roamcast.node.reconcile.informed import Informed
from roamcast.node.reconcile.notified import Notified
from roamcast.node.reconcile.path import ReconfigurationPath
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.reconcile.timed import Timed
from roamcast.node.types import LinkId
from tests.node.support.reconcile.figure_6 import GRAY, A, B, C, D, E, F, G, figure_6
from tests.node.support.reconcile.timed_world import LINK, T_REP, TimedWorld

DEFERRING = [Timed, Notified, Informed, ReconfigurationPath]


def outcome(world):
    """Finish a reconfiguration, and return its messages, its records without link ids, and the tables."""
    world.settle()
    world.check()
    records = []
    for core in world.cores:
        assert not core.routing.reconfiguring
        assert not any(map(core.routing.has_unconfirmed, core.routing.links))
        for kind, fields in core.env.records:
            records.append((core.local.node, kind, *map(fields.get, ("cause", "reason", "filters", "held_filters"))))
    found = dict(world.messages), records, world.tables()
    world.clear()
    return found


@pytest.mark.parametrize(
    ("protocol", "flush"),
    [
        (Strawman, "broadcast"),
        (Timed, "broadcast"),
        *[(protocol, flush) for protocol in DEFERRING[1:] for flush in ("broadcast", "piggyback", "path")],
    ],
)
@pytest.mark.parametrize("name_path", [True, False])
def test_the_second_reconfiguration_repeats_the_first(protocol, flush, name_path):
    world = figure_6(protocol, flush=flush)
    rounds = []
    for _ in range(2):
        world.exchange((A, B), C, D, name_path=name_path)
        there = outcome(world)
        world.exchange((C, D), A, B, name_path=name_path)
        rounds.append((there, outcome(world)))
    assert rounds[0] == rounds[1]


@pytest.mark.parametrize(("cut", "after_hops"), [((E, F), 2.5), ((D, G), 8.5), ((D, G), 14.5), ((G, B), 18.5)])
def test_a_broken_path_leaves_no_trace_in_the_next_reconfigurations(cut, after_hops):
    new_world = figure_6(ReconfigurationPath)
    new_world.exchange((A, B), C, D)
    expected = outcome(new_world)
    world = figure_6(ReconfigurationPath)
    for _ in range(2):
        world.exchange((A, B), C, D)
        world.run(world.time + T_REP + after_hops * LINK)
        world.cut(*cut)
        world.settle()
        assert world.records("path_broken")
        world.join(*cut)
        world.settle()
        world.exchange((C, D), A, B)
        outcome(world)
    world.exchange((A, B), C, D)
    assert outcome(world) == expected


@pytest.mark.parametrize("protocol", DEFERRING)
def test_a_reconfiguration_is_unchanged_after_more_of_them_than_the_tables_hold(protocol, monkeypatch):
    for module in ("activation", "informed", "notified", "path", "pending"):
        monkeypatch.setattr(f"roamcast.node.reconcile.{module}.MAX_RECONFIGURATIONS", 2)
    monkeypatch.setattr("roamcast.node.reconcile.flush.MAX_SEEN", 2)
    world = figure_6(protocol)
    outcomes = []
    for _ in range(4):
        world.exchange((A, B), C, D)
        outcomes.append(outcome(world))
        world.exchange((C, D), A, B)
        outcome(world)
    assert outcomes == outcomes[:1] * 4


def test_the_pending_table_defers_as_many_links_after_each_overflow():
    world = TimedWorld(3, [(0, 1)], Timed, unsubscription_timer=10)
    world.subscribe(2, GRAY)
    for _ in range(2):
        for _ in range(MAX_RECONFIGURATIONS + 3):
            world.join(1, 2)
            world.run(world.time + 2 * LINK)
            world.cut(1, 2)
        assert len(world.records("unsubscriptions_processed")) == 3
        assert len(world.cores[1].reconciler.pending) == MAX_RECONFIGURATIONS
        outcome(world)
        assert not world.cores[1].reconciler.pending


def test_each_flush_is_forwarded_once_even_after_more_than_a_broker_remembers():
    world = TimedWorld(3, [(0, 1), (1, 2)], Notified)
    core = world.cores[1]
    for token in range(3 * MAX_SEEN):
        message = wire.Flush(LinkId(7, 8, token), ())
        for _ in range(2):
            core.receive(world.links[frozenset((0, 1))], message)
        assert core.take_sent() == [(2, "Flush", message)]


def test_each_activate_may_have_several_fragments():
    world = TimedWorld(4, [(0, 1), (0, 2), (1, 3)], Informed)
    world.subscribe(1, *[parse(f"x = {number}") for number in range(70)])
    world.settle()
    for _ in range(2):
        world.clear()
        world.exchange((0, 1), 2, 3)
        world.settle()
        activated = {node: fields["held_filters"] for node, fields in world.records("link_activated")}
        assert activated == {2: 70, 3: 0}
        world.exchange((2, 3), 0, 1)
        world.settle()
        assert not any(core.reconciler.new_end or core.reconciler.new_end.reassemblies for core in world.cores)
