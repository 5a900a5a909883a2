"""Reconfiguration path: the messages of figure 6, the race of section IV-C.2, refusals and broken paths."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.reconcile import MAX_RECONFIGURATIONS, head_end_index
from roamcast.node.reconcile.path import ReconfigurationPath
from roamcast.node.reconcile.reservation import PathState
from roamcast.node.types import LinkId
from tests.node.support.reconcile import histories
from tests.node.support.reconcile.faulty_reconcilers import MUTANTS
from tests.node.support.reconcile.figure_6 import (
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
    X,
    figure_6,
    ignoring_flush,
    processed,
    watch,
)
from tests.node.support.reconcile.timed_world import LINK, T_REP, TimedWorld

HEAD, TAIL = (A, E, F, C), (D, G, B)


def test_head_end_index():
    new = LinkId(1, 2, 5)
    assert head_end_index((0, 1, 2, 3), new) == 1
    assert head_end_index((3, 2, 1), new) == 1
    assert head_end_index((0, 2, 3, 1), new) is None
    assert head_end_index((), new) is None


def test_figure_6_moves_the_entries_of_the_lost_link_onto_the_path():
    world = figure_6(ReconfigurationPath)
    world.exchange((A, B), C, D)
    world.settle()
    world.check()
    assert world.messages["REC"] == 6
    assert world.messages["REC_ACK"] == 4  # 3 on the head, 1 over the new link
    assert world.messages["RESERVE"] == world.messages["RESERVED"] == 6
    # only the path is involved
    assert world.involved == {*HEAD, *TAIL}
    assert world.messages["SUB"] == 1  # C announces gray to D
    assert world.messages["UNSUB"] == 2  # B withdraws A's filter, as far as D
    assert [fields["path"] for _, fields in world.records("path_reserved")] == [[*HEAD, *TAIL]]
    assert [node for node, _ in world.records("path_done")] == [D]


def test_duration_is_determined_by_messages_not_timers():
    world = figure_6(ReconfigurationPath)
    start = world.time
    world.exchange((A, B), C, D)
    done = []
    record = world.cores[D].env.record
    world.cores[D].env.record = lambda kind, **fields: (
        kind == "path_done" and done.append(world.time - start),
        record(kind, **fields),
    )
    world.settle()
    assert done == [pytest.approx(T_REP + (6 + 6 + 6 + 2) * LINK)]  # RESERVE, RESERVED, REC, FLUSH to D


def test_step_8_announces_concurrent_subscriptions():
    world = figure_6(ReconfigurationPath)
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP / 2)
    world.subscribe(S, parse("x = 1"))
    world.cores[D].clients.unsubscribe("c", GRAY)
    world.subscribe(X, parse("x = 2"))
    world.settle()
    world.check()
    assert [node for node, _ in world.records("path_done")] == [D]


@pytest.mark.extended_after(34)
@pytest.mark.parametrize("moment", range(24))
@pytest.mark.parametrize("node", [E, F, D, G])
def test_subscription_change_at_any_moment(node, moment):
    world = figure_6(ReconfigurationPath)
    world.subscribe(F, BLACK)
    world.settle()
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP + moment * LINK + LINK / 2)
    for subscription in (GRAY, BLACK):
        clients = world.cores[node].clients
        (clients.unsubscribe if subscription.hash in clients._subscriptions_of("c") else clients.subscribe)(
            "c", subscription
        )
    world.settle()
    world.check()


RACE = """\
subscribe 3 one 0
subscribe 1 one 0
step 0
step 0
step 0
step 0
step 0
cut 0-3.00000003
replace 0-3.00000003 0 3 2 3 named
step 0
step 0
step 0
step 0
step 0
step 0
step 0
step 0
step 0
step 0
step 0
step 0
step 0
step 0
unsubscribe 1 one 0"""


@pytest.mark.parametrize("protocol", [ReconfigurationPath, MUTANTS["PathThatLosesTheIgnoreTable"]])
def test_an_unsub_that_crosses_rec_is_ignored(protocol):
    """Section IV-C.2: 1 unsubscribes while REC is on its way from 0. Without the table, 0 loses its route."""
    one = histories.History(4, [(0, 1), (1, 2), (0, 3)], protocol)
    one.replay(RACE)
    assert any(type(message) is wire.Rec for queue in one.world.queues.values() for message in queue)
    one.settle()
    if protocol is ReconfigurationPath:
        one.check_tables()
    else:
        with pytest.raises(AssertionError, match="0 holds"):
            one.check_tables()


# ---- reservations
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
def test_a_late_rec_ack_restores_the_entry_that_a_crossing_unsub_removed(forwarding):
    edges = [(1, 0), (2, 1), (3, 2), (4, 3), (5, 2)]
    one = histories.History(6, edges, ReconfigurationPath, forwarding=forwarding, flush="broadcast")
    one.replay("subscribe 0 one 1\nsubscribe 0 one 0\nsubscribe 5 one 0")
    one.settle()
    one.replay("cut 1-2.00000002\nreplace 1-2.00000002 1 2 0 4 named")
    while not one.under_way():
        one.do("step", 0)
    one.do("unsubscribe", 0, "one", 0)
    initiator = one.world.cores[1]
    initiator.timers[-1].run()  # ACK_TIMEOUT
    assert not initiator.routing.has_unconfirmed(one.world.script.neighbors[1][0])
    one.settle()
    one.check_tables()


def test_one_of_two_overlapping_paths_falls_back():
    world = figure_6(ReconfigurationPath)
    world.exchange((A, B), C, D)
    world.exchange((S, G), S, D)  # at the same time; both paths have D and G
    world.settle()
    world.check()
    refused = world.records("path_refused")
    assert len(refused) == 1
    assert refused[0][1]["reason"] in ("busy", "gone")
    assert len(world.records("path_done")) == 1
    assert {fields["cause"] for _, fields in world.records("link_activated")} <= {"informed", "refused"}


def test_refusal_makes_both_old_ends_fall_back():
    world = figure_6(ReconfigurationPath)
    other = PathState(LinkId(D, S, 77), LinkId(G, S, 78), (S, G, D), 1, 0, world.links[frozenset((S, G))])
    world.run(world.time + T_REP)
    world.cores[G].reconciler.reservation.acquire(other)
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP + 0.1)
    assert [fields["reason"] for _, fields in world.records("path_refused")] == ["busy"]
    assert {(node, fields["cause"]) for node, fields in world.records("link_activated")} == {
        (C, "informed"),
        (D, "informed"),
    }
    assert {fields["cause"] for _, fields in world.records("unsubscriptions_processed")} == {"flush"}
    world.settle()
    world.check()


def test_refusal_may_precede_the_report_of_the_new_link():
    world = figure_6(ReconfigurationPath)
    held = []
    notify, world._notify = (
        world._notify,
        lambda node, name, arguments: (
            held.append((node, name, arguments)) if arguments[-1] == "old_far" else notify(node, name, arguments)
        ),
    )
    world.script.notify = world._notify
    world.cores[A].reconciler.reservation.acquire(PathState(LinkId(A, X, 77), LinkId(A, E, 78), (A, E, X), 0, 0, None))
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP + 0.01)
    assert [node for node, fields in world.records("link_activated")] == [C]
    ((node, name, arguments),) = held
    notify(node, name, arguments)
    world.run(world.time + 0.01)
    assert {(node, fields["cause"]) for node, fields in world.records("link_activated")} == {
        (C, "informed"),
        (D, "informed"),
    }
    world.settle()
    world.check()


def test_oversized_padd_falls_back():
    world = TimedWorld(4, [(0, 1), (1, 2), (0, 3)], ReconfigurationPath)
    capacity = wire.MAX_FILTER_STEPS // wire.filter_steps(parse("x = 0"))
    world.subscribe(3, *[parse(f"x = {number}") for number in range(capacity // 2)])
    world.cores[0].attach("d")
    for number in range(capacity // 2, capacity + 1):
        world.cores[0].clients.subscribe("d", parse(f"x = {number}"))
    world.settle()
    world.exchange((1, 0), 2, 3)
    world.settle()
    assert [fields["reason"] for _, fields in world.records("path_refused")] == ["large"]
    world.check()


def test_invalid_reservations_are_refused():
    world = figure_6(ReconfigurationPath)
    core = world.cores[E]
    link = world.links[frozenset((A, E))]
    reconfiguration_id = (A, B, 3)
    new = (C, D, 9)
    for path in ((), (A,), (E, A), (A, F, E), (A, E, E, C, D, B), (A, E, F, C, G, B), (A, E, F, C, D, X)):
        core.take_sent()
        core.receive(link, wire.Reserve(reconfiguration_id, new, path))
        assert core.take_sent() == [(A, "Reserved", wire.Reserved(reconfiguration_id, "unknown"))]
    core.receive(link, wire.Rec(reconfiguration_id, (BLACK,), ()))  # never reserved: A's assumption is corrected
    core.receive(link, wire.RecAck(reconfiguration_id))
    core.receive(link, wire.Broken(reconfiguration_id, True))
    core.receive(link, wire.Reserved(reconfiguration_id, ""))
    assert E in world.script.neighbors[A]
    assert core.take_sent()[0][1] == "RecAck"


# ---- paths that break
def break_at(world, at, cut):
    """Replace A - B by C - D, and cut another link of the path `at` seconds later."""
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP + at)
    return world.cut(*cut)


@pytest.mark.extended_after(34)
@pytest.mark.parametrize("cut", [(A, E), (E, F), (F, C), (C, D), (D, G), (G, B)])
@pytest.mark.parametrize("at", [LINK / 2 + LINK * k for k in range(20)])
def test_broken_path_leaves_correct_tables(cut, at):
    world = figure_6(ReconfigurationPath)
    lost = break_at(world, at, cut)
    world.settle()
    world.check()
    near, far = next(world.script.choices(lost, 9))
    world.replace(lost, near, far)
    world.settle()
    world.check()
    assert not any(core.reconciler.reservation or core.reconciler.new_end for core in world.cores)


def test_links_of_a_broken_path_exchange_snapshots_once_rec_has_begun():
    world = figure_6(ReconfigurationPath)
    break_at(world, (6 + 6 + 2.5) * LINK, (D, G))  # REC is between F and C
    world.settle()
    world.check()
    assert {node for node, fields in world.records("path_broken") if fields["begun"]} == {C}
    sent = {
        (core.local.node, link.other_end(core.local.node))
        for core in world.cores
        for links, message in core.sent
        if type(message) is wire.Snapshot
        for link in links
    }
    assert sent >= {(F, C), (C, F), (C, D), (D, C)}
    assert not world.records("table_resynced")  # they found nothing wrong


def test_path_broken_before_rec_falls_back():
    world = figure_6(ReconfigurationPath)
    break_at(world, 2.5 * LINK, (E, F))
    world.settle()
    world.check()
    assert [fields["reason"] for _, fields in world.records("path_refused")] == ["broken"]
    assert not world.messages["REC"]
    assert not world.messages["SNAPSHOT"]


def test_new_ends_time_out_after_a_broken_path():
    world = figure_6(ReconfigurationPath)
    world.relay = lambda route, message: None  # ACTIVATE and the refusal get lost
    break_at(world, 5.5 * LINK, (E, F))  # RESERVE has passed C and D
    world.run(world.time + world.cores[C].config.activate_wait + 0.1)  # long before the link's overall wait limit
    assert {(node, fields["cause"]) for node, fields in world.records("link_activated")} == {
        (C, "timeout"),
        (D, "timeout"),
    }
    world.settle()
    world.check()


def test_snapshot_crossing_rec_keeps_assumed_entries():
    world = figure_6(ReconfigurationPath)
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP + 12.5 * LINK)  # REC is on its way from A to E
    link = world.links[frozenset((A, E))]
    assert world.cores[A].routing.has_unconfirmed(link)
    world.cores[E].routing.send_snapshot(link)
    world.settle()
    world.check()
    assert not world.records("table_resynced")


def test_reassemblies_for_unopened_links_are_bounded():
    """The first fragment of an ACTIVATE is evicted before the second arrives."""
    world = figure_6(ReconfigurationPath)
    reconciler = world.cores[C].reconciler
    routed = reconciler.routed_handlers
    reassemblies = reconciler.new_end.reassemblies
    routed[wire.InformedActivate]((A, C), wire.InformedActivate((A, B, 1), 0, 2, ()))
    for link_token in range(2, MAX_RECONFIGURATIONS + 12):
        reconfiguration_id = LinkId(A, C, link_token)
        path = (A, D, C)
        routed[wire.PathRefused](path, wire.PathRefused(reconfiguration_id))
        reconciler.replaced(reconfiguration_id, reconfiguration_id, LinkId(C, D, link_token), path, "old_far")
    routed[wire.InformedActivate]((A, C), wire.InformedActivate((A, B, 1), 1, 2, ()))
    assert len(reassemblies) == MAX_RECONFIGURATIONS
    assert not reassemblies[LinkId(A, B, 1)].complete
    routed[wire.InformedActivate]((A, C), wire.InformedActivate((A, B, 1), 0, 2, ()))
    assert len(reassemblies) == MAX_RECONFIGURATIONS
    assert reassemblies[LinkId(A, B, 1)].complete


# ---- single steps
def test_far_old_end_replies_after_detecting_the_loss():
    world = figure_6(ReconfigurationPath)
    core = world.cores[B]
    reconfiguration_id = world.links[frozenset((A, B))]
    core.take_sent()
    core.receive(world.links[frozenset((B, G))], wire.Reserve(reconfiguration_id, (C, D, 77), (A, E, F, C, D, G, B)))
    assert core.take_sent() == []
    world.cut(A, B)
    assert core.take_sent() == [(G, "Reserved", wire.Reserved(reconfiguration_id, ""))]


def test_unexpected_rec_applies_pdel_and_triggers_a_snapshot():
    world = figure_6(ReconfigurationPath)
    core = world.cores[E]
    link = world.links[frozenset((A, E))]
    assert BLACK.hash in core.routing.table.filters_of(link)
    core.take_sent()
    core.receive(link, wire.Rec((A, B, 77), (), (BLACK.hash,)))
    assert BLACK.hash not in core.routing.table.filters_of(link)
    assert [kind for far, kind, _ in core.take_sent() if far == A] == ["RecAck", "Snapshot"]


def test_far_new_end_unsubscribes_stale_filters_of_padd():
    """Step 4: S unsubscribes after the link broke, so Padd is stale."""
    world = figure_6(ReconfigurationPath)
    world.exchange((A, B), C, D)
    world.run(world.time + T_REP / 2)
    world.cores[S].clients.unsubscribe("c", BLACK)
    world.settle()
    assert [node for node, _ in world.records("path_done")] == [D]
    world.check()


def test_corrections_follow_rec_ack():
    """Step 1c: the sender of REC ignores earlier corrections. Here a filter of E covers Padd."""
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


def test_without_a_path_t_u_counts_from_the_loss():
    world = figure_6(ignoring_flush(ReconfigurationPath))
    watch(world)
    world.exchange((A, B), C, D, name_path=False)
    world.run(world.start + T_REP + T_U)
    assert processed(world) == {A: ("timer", T_U)}


def test_after_a_refusal_t_u_counts_from_the_loss():
    world = figure_6(ignoring_flush(ReconfigurationPath))
    watch(world)
    world.cores[G].reconciler.reservation.acquire(
        PathState(LinkId(D, G, 77), LinkId(B, D, 78), (D, B, G), 1, 0, world.links[frozenset((B, G))])
    )
    world.exchange((A, B), C, D)
    world.run(world.start + T_REP + T_U)
    assert [fields["reason"] for _, fields in world.records("path_refused")] == ["busy"]
    assert processed(world) == {A: ("timer", T_U), B: ("timer", T_U)}
