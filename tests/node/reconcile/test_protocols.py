"""Timed, notified and informed reconciliation, step by step on the paper's examples."""

import random
from collections import Counter

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.reconcile import MAX_RECONFIGURATIONS
from roamcast.node.reconcile.informed import Informed
from roamcast.node.reconcile.notified import Notified
from roamcast.node.reconcile.path import ReconfigurationPath
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.reconcile.timed import Timed
from roamcast.node.types import LinkId
from tests.node.support.reconcile.figure_6 import (
    BLACK,
    GRAY,
    T_S,
    T_U,
    A,
    B,
    C,
    D,
    E,
    F,
    G,
    S,
    X,
    figure_6,
    ignoring_flush,
    processed,
    watch,
)
from tests.node.support.reconcile.timed_world import LINK, T_REP, TimedWorld
from tests.node.support.reconcile.tree_world import RECONCILERS


# ---- all protocols
@pytest.mark.parametrize("reconciler", RECONCILERS.values())
@pytest.mark.parametrize("flush", ["broadcast", "piggyback", "path"])
def test_figure_6_ends_with_the_right_tables(reconciler, flush):
    world = figure_6(reconciler, flush=flush)
    world.exchange((A, B), C, D)
    world.settle()
    world.check()
    assert world.tables()[A] == {E: [str(BLACK), str(GRAY)], X: []}


@pytest.mark.parametrize("reconciler", [Timed, Notified, Informed, ReconfigurationPath])
@pytest.mark.expensive
def test_protocol_sends_less_than_the_strawman(reconciler):
    """A small version of figures 14 and 27: 60 brokers, identity forwarding, the same exchanges for each protocol."""
    cost = {}
    involved = {}
    for protocol in (Strawman, reconciler):
        world = TimedWorld(60, [], protocol)
        rng = random.Random(5)
        for node in range(1, 60):
            world.join(node, max(0, node - rng.randint(1, 4)))
        filters = [parse(f"c{number} exists") for number in range(60)]
        for node in range(60):
            if rng.random() < 0.3:
                world.subscribe(node, *rng.sample(filters, 5))
        world.settle()
        world.clear()
        cost[protocol] = involved[protocol] = 0
        for _ in range(15):
            lost = rng.choice(list(world.script.links))
            link = world.cut(*lost[:2])
            (a, near), (b, far) = rng.choice(list(world.script.choices(link, 5)))
            world.at(world.time + T_REP, lambda link=link, n=(a, near), f=(b, far): world.replace(link, n, f))
            world.settle()
            world.check()
            involved[protocol] += len(world.involved)
            cost[protocol] += world.messages["SUB"] + world.messages["UNSUB"]
            world.clear()
    saved = 1 - cost[reconciler] / cost[Strawman]
    assert saved > (0.1 if reconciler in (Timed, Notified) else 0.35), f"{saved:.0%}"
    assert involved[reconciler] < involved[Strawman]


# ---- timed
def test_timed_defers_for_t_u():
    world = figure_6(Timed)
    watch(world)
    world.exchange((A, B), C, D)
    assert not world.messages  # [1]
    world.run(world.start + T_U - 0.001)
    assert not world.messages["UNSUB"]
    assert world.messages["SUB"]
    world.settle()
    assert processed(world) == {A: ("timer", T_U), B: ("timer", T_U)}
    assert world.records("unsubscriptions_deferred")[0][1]["filters"] == 2
    world.check()


def test_a_leaf_has_nothing_to_defer():
    world = figure_6(Timed)
    world.exchange((S, G), S, X)
    world.settle()
    assert [node for node, _ in world.records("unsubscriptions_deferred")] == [G]
    assert world.messages["UNSUB"] > 0
    world.check()


def test_shared_end_does_not_announce_pending_filters():
    world = TimedWorld(4, [(0, 1), (1, 2), (2, 3)], Timed)
    world.subscribe(3, GRAY)
    world.settle()
    world.clear()
    world.exchange((1, 2), 1, 3)
    world.run(world.time + T_U - 0.01)
    assert world.messages == {"SUB": 1}  # 3 to 1, and not 1 back to 3
    world.settle()
    world.check()


def test_neighbor_returning_within_t_u_keeps_its_entries():
    world = TimedWorld(3, [(0, 1), (1, 2)], Timed)
    world.subscribe(2, GRAY)
    world.settle()
    world.cut(1, 2)
    world.run(world.time + T_U / 2)
    world.join(1, 2)
    world.clear()
    world.settle()
    assert not world.messages["UNSUB"]  # 0 never noticed
    world.check()


def test_pending_overflow_processes_the_oldest_link():
    world = TimedWorld(MAX_RECONFIGURATIONS + 3, [(0, node) for node in range(1, MAX_RECONFIGURATIONS + 3)], Timed)
    for node in range(1, MAX_RECONFIGURATIONS + 3):
        world.subscribe(node, parse(f"x = {node}"))
    world.settle()
    for node in range(1, MAX_RECONFIGURATIONS + 2):
        world.cut(0, node)
    assert len(world.cores[0].reconciler.pending) == MAX_RECONFIGURATIONS
    assert len(world.records("unsubscriptions_processed")) == 1
    world.settle()
    assert not world.cores[0].reconciler.pending


# ---- notified
def flush_is_in_time(reconciler):
    world = figure_6(reconciler)
    watch(world)
    world.exchange((A, B), C, D)
    world.settle()
    world.check()
    return processed(world) == {A: ("flush", round(T_REP + 4 * LINK, 6)), B: ("flush", round(T_REP + 3 * LINK, 6))}


def test_flush_processes_pending_unsubscriptions():
    assert flush_is_in_time(Notified)
    assert not flush_is_in_time(ignoring_flush(Notified))


def test_flush_goes_to_every_broker_once():
    world = figure_6(Notified)
    world.exchange((A, B), C, D)
    world.settle()
    assert world.messages["FLUSH"] == 8 + 1  # one per link, two over the new one


def test_flush_along_the_path_only():
    world = figure_6(Notified, flush="path")
    watch(world)
    world.exchange((A, B), C, D)
    world.settle()
    assert world.messages["FLUSH"] == 4 + 3  # to A and to B
    assert {cause for cause, _ in processed(world).values()} == {"flush"}


def test_piggybacked_flush():
    world = figure_6(Notified, flush="piggyback")
    watch(world)
    world.exchange((A, B), C, D)
    world.settle()
    assert {cause for cause, _ in processed(world).values()} == {"flush"}
    assert world.messages["SUB_FLUSH"] > 0
    assert world.messages["FLUSH"] < 9


# ---- informed
def figure_5(**config):
    """Return figure 5: links B - D and C - A, and the gray subscriber S next to A. A - B is replaced by C - D."""
    a, b, c, d, s = range(5)
    world = TimedWorld(5, [(a, b), (b, d), (a, c), (a, s)], Informed, **config)
    world.subscribe(s, GRAY)
    world.settle()
    world.clear()
    return world, a, b, c, d


def test_figure_10a_extraneous_subscriptions_are_not_sent():
    world, a, b, c, d = figure_5()
    world.exchange((a, b), c, d)
    world.run(world.time + T_REP + 0.002)
    link = world.links[frozenset((c, d))]
    assert GRAY.hash not in world.cores[d].routing.links[link].filters  # D holds gray only because of B
    assert [fields["held_filters"] for node, fields in world.records("link_activated") if node == d] == [1]
    world.settle()
    assert world.messages["INFORMED_ACTIVATE"] == 2
    # gray goes C to D to B, and its old entries B to D
    assert (world.messages["SUB"], world.messages["UNSUB"]) == (2, 1)
    world.check()


def test_figure_10b_tagged_subscription_is_announced_after_t_s():
    world, a, b, c, d = figure_5()
    world.exchange((a, b), c, d)
    world.at(world.time + T_REP + 0.0005, lambda: world.subscribe(d, BLACK))
    world.at(world.time + T_REP + 0.0005, lambda: world.subscribe(b, GRAY))  # too late for B's ACTIVATE
    world.run(world.time + T_REP + T_S)
    link = world.links[frozenset((c, d))]
    announced = world.cores[d].routing.links[link].filters
    assert BLACK.hash in announced
    assert GRAY.hash not in announced
    world.settle()
    assert GRAY.hash in announced
    world.check()


def test_local_filters_are_announced_even_if_in_p():
    world, a, b, c, d = figure_5()
    world.exchange((a, b), c, d)
    world.run(world.time + T_REP + 0.0005)
    world.subscribe(d, GRAY)  # before ACTIVATE arrives
    world.run(world.time + 0.001)
    link = world.links[frozenset((c, d))]
    assert GRAY.hash in world.cores[d].routing.links[link].filters
    world.settle()
    world.check()


def test_local_filters_are_never_held_back():
    """They wait neither for ACTIVATE, which is lost here, nor for T_s, which delays other brokers' entries."""
    world, a, b, c, d = figure_5()
    world.subscribe(d, BLACK)
    world.settle()
    world.relay = lambda route, message: None
    world.exchange((a, b), c, d)
    world.run(world.time + T_REP + 0.0001)
    announced = world.cores[d].routing.links[world.links[frozenset((c, d))]].filters
    assert set(announced) == {BLACK.hash}, "and none of others"
    world.subscribe(d, GRAY)
    assert GRAY.hash in announced
    world.settle()
    world.check()
    world, a, b, c, d = figure_5()
    world.exchange((a, b), c, d)
    world.run(world.time + T_REP + 0.01)
    announced = world.cores[d].routing.links[world.links[frozenset((c, d))]].filters
    assert GRAY.hash not in announced, "the gray of B waits for T_s"
    world.subscribe(d, GRAY)
    assert GRAY.hash in announced
    world.settle()
    world.check()


def test_new_ends_time_out_without_activate():
    world, a, b, c, d = figure_5()
    world.relay = lambda route, message: None
    world.exchange((a, b), c, d)
    world.settle()
    assert {(node, fields["cause"], fields["held_filters"]) for node, fields in world.records("link_activated")} == {
        (c, "timeout", 0),
        (d, "timeout", 0),
    }
    world.check()


def test_without_a_path_there_is_no_activate_to_wait_for():
    world, a, b, c, d = figure_5()
    world.exchange((a, b), c, d, name_path=False)
    world.run(world.time + T_REP + 0.01)
    assert {(node, fields["cause"]) for node, fields in world.records("link_activated")} == {
        (c, "no_path"),
        (d, "no_path"),
    }
    world.settle()
    world.check()


def test_activate_fragments_are_reassembled_in_any_order():
    world = TimedWorld(4, [(0, 1), (1, 2), (0, 3)], Informed)
    world.subscribe(3, *[parse(f"x = {number}") for number in range(300)])
    world.settle()
    fragments = []
    world.relay = lambda route, message: fragments.append((route, message))
    world.exchange((1, 0), 2, 3)
    world.run(world.time + T_REP + 0.01)
    fragments = [(route, message) for route, message in fragments if route[0] == 1]
    assert len(fragments) == 5
    assert all(len(wire.encode_message(wire.Routed(route, message))) < 1150 for route, message in fragments)
    for route, message in reversed(fragments):
        world.cores[2].routed_message(route, message)
    assert [fields["held_filters"] for node, fields in world.records("link_activated") if node == 2] == [300]
    world.settle()
    world.check()


def test_invalid_activates_are_dropped_and_bounded():
    world, a, b, c, d = figure_5()
    core = world.cores[c]
    handler = core.reconciler.routed_handlers[wire.InformedActivate]
    handler((7, c), wire.InformedActivate((1, 2, 3), 0, 1, ()))
    assert core.drops == ["bad_path"]
    for link_token in range(200):
        handler((1, c), wire.InformedActivate((1, 2, link_token), 0, 2, ()))
    assert len(core.reconciler.new_end.reassemblies) <= 64


@pytest.mark.parametrize(("subscription_timer", "extraneous"), [(0.02, 3), (0.15, 0)])
def test_short_t_s_announces_extraneous_subscriptions(subscription_timer, extraneous):
    """T_u + t_prop < T_s + t_rep: figure 20's step."""
    a, b, c, d, s = range(5)
    world = TimedWorld(
        5, [(a, b), (b, d), (a, c), (a, s)], ignoring_flush(Informed), subscription_timer=subscription_timer
    )
    world.subscribe(s, GRAY)
    world.settle()
    world.clear()
    world.exchange((a, b), c, d)
    world.settle()
    assert world.messages["SUB"] == 2 + extraneous  # D to C, C to A, A to S
    world.check()


# ---- rules that do not affect the final tables
RED = parse('kind = "red"')
BY_FLUSH = [Notified, Informed, ReconfigurationPath]


def causes(world):
    return [(node, fields["cause"]) for node, fields in world.records("unsubscriptions_processed")]


# ---- FLUSH
def test_piggybacked_flush_crosses_each_link_once():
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
    assert set(sent.values()) == {1}
    assert world.messages["SUB_FLUSH"] > 0


def test_sub_with_a_repeated_flush_is_applied():
    world = figure_6(Notified, flush="piggyback")
    reconfiguration_id = LinkId(A, B, 77)
    core = world.cores[G]
    for far, subscription in ((B, GRAY), (D, BLACK)):
        core.receive(world.links[frozenset((G, far))], wire.SubFlush((subscription,), None, reconfiguration_id))
    assert BLACK.hash in core.routing.table.filters_of(world.links[frozenset((G, D))])


@pytest.mark.parametrize("protocol", BY_FLUSH)
def test_flush_may_precede_loss_detection(protocol):
    world = figure_6(protocol)
    reconfiguration_id = world.links[frozenset((A, B))]
    world.cores[A].receive(world.links[frozenset((A, E))], wire.Flush(reconfiguration_id, ()))
    world.cut(A, B)
    assert causes(world) == [(A, "flush")]


# ---- pending unsubscriptions
@pytest.mark.parametrize("protocol", BY_FLUSH)
def test_abandoned_link_is_processed_immediately(protocol):
    world = figure_6(protocol)
    reconfiguration_id = world.cut(A, B)
    world.script.abandon(reconfiguration_id, [A])
    world.run(world.time)
    assert causes(world) == [(A, "abandoned")]


# ---- ACTIVATE
def test_fragment_index_out_of_range_is_dropped():
    world = figure_6(Informed)
    core = world.cores[C]
    reconfiguration_id = LinkId(A, B, 77)
    for index in (0, 2):
        core.reconciler.routed_handlers[wire.InformedActivate](
            (A, C), wire.InformedActivate(reconfiguration_id, index, 2, ())
        )
    assert core.drops == ["bad_path"]
    assert not core.reconciler.new_end.reassemblies[reconfiguration_id].complete


def activated(*only):
    """Return D of figure 6 and its new link to C, activated with this P."""
    world = figure_6(Informed)
    world.relay = lambda route, message: None
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP + LINK / 2)
    link = world.links[frozenset((C, D))]
    world.cores[D].reconciler.new_end.activate(link, only, "informed")
    return world, world.cores[D], link


def test_filter_without_subscribers_is_not_tagged():
    _, core, link = activated(RED.hash)
    core.routing.handle_sub(next(iter(core.routing.links)), [RED], None)
    assert RED.hash in core.routing.links[link].filters


def test_t_s_ends_with_its_link():
    world, core, link = activated(BLACK.hash)
    assert BLACK.hash not in core.routing.links[link].filters
    world.cut(C, D)
    world.settle()
    assert not world.records("subscriptions_released")


def test_activate_carries_p_after_an_early_flush():
    world = figure_6(Informed)
    announced = []
    world.relay = lambda route, message: announced.append((route, message))
    reconfiguration_id = world.cut(A, B)
    core = world.cores[A]
    core.receive(world.links[frozenset((A, E))], wire.Flush(reconfiguration_id, ()))
    assert causes(world) == [(A, "flush")]
    core.reconciler.replaced(
        reconfiguration_id, reconfiguration_id, LinkId(C, D, 77), (A, E, F, C, D, G, B), "old_near"
    )
    assert announced == [((A, E, F, C), wire.InformedActivate(reconfiguration_id, 0, 1, (BLACK.hash,)))]
