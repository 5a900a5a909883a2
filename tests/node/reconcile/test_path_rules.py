"""One broker in each role of a reconfiguration path. Each test takes the same broker through two reconfigurations."""

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.reconcile import MAX_RECONFIGURATIONS
from roamcast.node.reconcile.path import ACK_TIMEOUT, MAX_HOLD, ReconfigurationPath
from tests.node.support.reconcile.figure_6 import BLACK, GRAY, T_U
from tests.node.support.reconcile.lone_broker import LOCAL, LoneBroker

PATH_WAIT = 3.0  # s
ACTIVATE_WAIT = 0.5  # s
ALMOST = 0.9 * PATH_WAIT


@pytest.fixture
def broker():
    return LoneBroker(ReconfigurationPath)


def are_positions_noted(broker, *links):
    """Return whether table digests would wait for everything that has been sent over these links."""
    return all(broker.core.routing.links[link].position == broker.core.sent_position(link) for link in links)


def initiate(broker, *filters):
    """Lose a link with these filters, and reserve the path (LOCAL, 1, 2, 3). Return the lost and the next link."""
    following = broker.add_link(1)
    lost = broker.add_link(3, *filters)
    broker.forget_output()
    broker.lose(lost)
    broker.report(lost, broker.link(1, 2), (LOCAL, 1, 2, 3), "old_near")
    return lost, following


def reserve(broker, path, new_ends):
    """Receive RESERVE as an inner broker of the path, and return the lost, the previous and the next link."""
    index = path.index(LOCAL)
    lost = broker.link(path[0], path[-1])
    new = broker.link(*new_ends)
    links = []
    for neighbor in (path[index - 1], path[index + 1]):
        if {LOCAL, neighbor} == set(new_ends):
            broker.report(lost, new, path, "new_near" if new_ends[0] == LOCAL else "new_far")
            broker.core.gained(new)
            links.append(new)
        else:
            links.append(broker.add_link(neighbor, GRAY))
    broker.forget_output()
    broker.core.receive(links[0], wire.Reserve(lost, new, path))
    assert broker.take() == [(path[index + 1], "Reserve")]
    return lost, *links


ROLES = {
    "head": ((1, LOCAL, 2, 3, 4), (2, 3)),
    "near new end": ((1, LOCAL, 2, 3), (LOCAL, 2)),
    "far new end": ((3, 1, LOCAL, 2), (1, LOCAL)),
    "tail": ((3, 1, LOCAL, 2), (3, 1)),
}


@pytest.mark.parametrize(
    ("role", "after_rec", "at_end"),
    [
        ("head", [(1, "RecAck"), (2, "Rec")], []),
        ("near new end", [(1, "RecAck"), (2, "Sub"), (2, "Rec")], []),
        ("far new end", [(1, "RecAck"), (1, "Unsub"), (2, "Rec")], [(1, "Sub")]),
        ("tail", [(2, "Rec")], [(1, "Flush")]),
    ],
)
def test_each_step_restarts_the_timeout_and_the_last_frees_the_broker(broker, role, after_rec, at_end):
    for _ in range(2):
        lost, previous, following = reserve(broker, *ROLES[role])
        broker.wait(ALMOST)
        broker.core.receive(following, wire.Reserved(lost, ""))
        assert broker.take() == [(1, "Reserved")]
        broker.wait(ALMOST)
        broker.core.receive(previous, wire.Rec(lost, () if role == "tail" else (BLACK,), ()))
        assert broker.take() == after_rec
        assert role == "tail" or are_positions_noted(broker, previous)
        broker.wait(ALMOST)
        if role in ("head", "near new end"):
            assert are_positions_noted(broker, following)
            assert BLACK.hash in broker.core.routing.table.filters_of(following)
            broker.core.receive(following, wire.RecAck(lost))
        else:
            for _ in range(2):
                broker.core.receive(following, wire.Flush(lost, ()))
        assert broker.take() == at_end
        assert not broker.core.routing.reconfiguring
        broker.settle()
        assert not broker.records("path_broken") + broker.records("link_activated")
        broker.close_all()


@pytest.mark.parametrize("role", ROLES)
@pytest.mark.parametrize("has_begun", [False, True])
def test_each_silent_path_breaks_both_ways_and_activates_the_new_link(broker, role, has_begun):
    for _ in range(2):
        lost, previous, _ = reserve(broker, *ROLES[role])
        if has_begun:
            broker.core.receive(previous, wire.Rec(lost, (), ()))
        broker.wait(ALMOST)
        broker.forget_output()
        broker.wait(PATH_WAIT - ALMOST + 0.01)
        sent = broker.take()
        assert sent[:2] == [(1, "Broken"), (2, "Broken")]
        assert ((1, "Snapshot") in sent) == ((2, "Snapshot") in sent) == has_begun
        assert not broker.core.routing.reconfiguring
        broker.wait(ACTIVATE_WAIT)
        causes = {("near new end", False): ["timeout"], ("far new end", False): ["timeout"]}
        causes["far new end", True] = ["broken"]
        assert broker.recorded("link_activated", "cause") == causes.get((role, has_begun), [])
        broker.close_all()


def test_only_the_remaining_link_hears_that_the_path_has_broken(broker):
    for _ in range(2):
        _, previous, _ = reserve(broker, *ROLES["head"])
        broker.lose(previous)
        assert broker.take() == [(2, "Broken")]
        broker.close_all()


def test_a_path_without_a_next_link_is_refused_and_frees_the_broker(broker):
    previous = broker.add_link(1)
    for _ in range(2):
        lost = broker.link(1, 4)
        broker.core.receive(previous, wire.Reserve(lost, broker.link(2, 3), (1, LOCAL, 2, 3, 4)))
        assert broker.core.take_sent() == [(1, "Reserved", wire.Reserved(lost, "gone"))]


def test_the_near_new_end_waits_for_its_link_and_then_for_the_whole_timeout(broker):
    previous = broker.add_link(1)
    path = (1, LOCAL, 2, 3)
    for _ in range(2):
        lost, new = broker.link(1, 3), broker.link(LOCAL, 2)
        broker.core.receive(previous, wire.Reserve(lost, new, path))
        broker.wait(ALMOST)
        broker.report(lost, new, path, "new_near")
        broker.core.gained(new)
        broker.wait(ALMOST)
        assert broker.take() == [(2, "Reserve")]
        broker.lose(new)
        broker.settle()
        assert broker.take() == [(1, "Broken")]
        assert not broker.records("link_activated")


def test_repeated_reservations_hold_a_new_link_back_only_for_a_limited_time(broker):
    for _ in range(2):
        lost, _, following = reserve(broker, *ROLES["far new end"])
        for _ in range(2 * MAX_HOLD):
            assert not broker.records("link_activated")
            broker.core.receive(following, wire.Reserved(lost, ""))
            broker.wait(PATH_WAIT / 2)
        assert broker.recorded("link_activated", "cause") == ["timeout"]
        broker.close_all()


@pytest.mark.parametrize(
    ("role", "add", "remove"), [("tail", (BLACK,), ()), ("tail", (), (GRAY.hash,)), ("head", (BLACK,), ())]
)
def test_a_rec_that_does_not_belong_to_the_reserved_path_is_only_corrected(broker, role, add, remove):
    for _ in range(2):
        lost, previous, _ = reserve(broker, *ROLES[role])
        if role == "head":
            broker.core.receive(previous, wire.Rec(lost, (), ()))
            broker.take()
        broker.core.receive(previous, wire.Rec(lost, add, remove))
        assert broker.take() == [(1, "RecAck"), (1 if add else 2, "Unsub"), (1, "Snapshot")]
        assert are_positions_noted(broker, previous)
        broker.close_all()


@pytest.mark.parametrize("is_new_end", [False, True])
def test_the_far_old_end_unsubscribes_at_each_rec_and_ignores_a_later_refusal(broker, is_new_end):
    path = (1, 2, LOCAL)
    broker.add_link(4, GRAY)
    for _ in range(2):
        lost = broker.add_link(1, BLACK)
        new = broker.link(LOCAL, 2) if is_new_end else broker.link(1, 2)
        previous = new if is_new_end else broker.add_link(2)
        broker.forget_output()
        broker.lose(lost)
        broker.report(lost, new, path, "old_far")
        if is_new_end:
            broker.report(lost, new, path, "new_far")
            broker.core.gained(new)
        broker.core.receive(previous, wire.Reserve(lost, new, path))
        broker.core.receive(previous, wire.Rec(lost, (), ()))
        assert (4, "Unsub") in broker.take()
        assert broker.recorded("unsubscriptions_processed", "cause") == ["rec"]
        assert len(broker.records("path_done")) == is_new_end
        assert not broker.core.routing.reconfiguring
        broker.core.routed_message(path, wire.PathRefused(lost))
        broker.core.receive(previous, wire.Flush(lost, ()))
        assert not broker.routed + broker.take()
        broker.lose(previous)


def test_the_far_old_end_falls_back_once_and_only_for_a_refusal_along_its_path(broker):
    path = (1, 2, 3, LOCAL)
    for _ in range(2):
        broker.add_link(3)
        lost = broker.add_link(1, BLACK)
        broker.lose(lost)
        broker.report(lost, broker.link(2, 3), path, "old_far")
        broker.core.routed_message((1, 3, LOCAL), wire.PathRefused(lost))
        assert not broker.routed
        for _ in range(2):
            broker.core.routed_message(path, wire.PathRefused(lost))
        assert broker.routed == [((LOCAL, 3), wire.InformedActivate(lost, 0, 1, (BLACK.hash,)))]
        broker.close_all()
    assert broker.core.drops == ["bad_path"] * 2


@pytest.mark.parametrize(("is_refused_first", "cause"), [(True, "informed"), (False, "refused")])
def test_an_old_end_that_is_also_the_new_end_activates_its_link_at_each_refusal(broker, is_refused_first, cause):
    path = (1, 2, LOCAL)
    for _ in range(2):
        lost, new = broker.add_link(1), broker.link(LOCAL, 2)
        broker.lose(lost)
        broker.report(lost, new, path, "new_far", "old_far")
        if is_refused_first:
            broker.core.routed_message(path, wire.PathRefused(lost))
        broker.core.gained(new)
        if not is_refused_first:
            broker.core.routed_message(path, wire.PathRefused(lost))
        assert broker.recorded("link_activated", "cause") == [cause]
        broker.close_all()


def test_the_initiator_waits_for_each_acknowledgement_for_a_limited_time(broker):
    for is_acknowledged in (False, True, False):
        lost, following = initiate(broker, BLACK)
        broker.core.receive(following, wire.Reserved(lost, ""))
        assert broker.take() == [(1, "Reserve"), (1, "Rec")]
        if is_acknowledged:
            broker.core.receive(following, wire.RecAck(lost))
        broker.wait(ACK_TIMEOUT - 0.01)
        assert broker.core.routing.has_unconfirmed(following) != is_acknowledged
        broker.wait(0.02)
        assert not broker.core.routing.has_unconfirmed(following)
        broker.core.receive(following, wire.Unsub((BLACK.hash,)))
        broker.core.receive(following, wire.RecAck(lost))
        assert (BLACK.hash in broker.core.routing.table.filters_of(following)) != is_acknowledged
        broker.close_all()


def watch_timers(broker, watched_delay):
    """Return a set that holds the broker's timers of one delay, from their start until they expire or are cancelled."""
    running = set()

    def call_later(delay, action):
        def expire():
            running.discard(action)
            action()

        def cancel():
            running.discard(action)
            timer.cancel()

        if delay == watched_delay:
            running.add(action)
        timer = broker.call_later(delay, expire)
        return SimpleNamespace(cancel=cancel)

    broker.core.env.call_later = call_later
    return running


def test_the_timers_of_unacknowledged_recs_are_limited_and_all_end():
    broker = LoneBroker(ReconfigurationPath, path_wait=0.05)
    timers = watch_timers(broker, ACK_TIMEOUT)
    for _ in range(2):
        for _ in range(MAX_RECONFIGURATIONS + 2):
            lost, following = initiate(broker, BLACK)
            broker.core.receive(following, wire.Reserved(lost, ""))
            broker.wait(0.06)
            assert broker.core.routing.has_unconfirmed(following)
            broker.lose(following)
        assert len(timers) == MAX_RECONFIGURATIONS
        broker.close_all()
        assert not timers


@pytest.mark.parametrize("has_begun", [False, True])
def test_the_unsubscriptions_of_a_broken_path_wait_for_t_u(broker, has_begun):
    for _ in range(2):
        lost, following = initiate(broker, BLACK)
        broker.core.receive(following, wire.Broken(lost, has_begun))
        broker.wait(T_U - 0.01)
        assert not broker.records("unsubscriptions_processed")
        broker.wait(0.02)
        assert broker.recorded("unsubscriptions_processed", "cause") == ["timer"]
        broker.close_all()


@pytest.mark.parametrize(("forwarding", "share"), [("identity", 1), ("covering", 2)])
def test_a_rec_takes_half_as_many_filters_with_covering(forwarding, share):
    broker = LoneBroker(ReconfigurationPath, forwarding=forwarding)
    most = wire.MAX_FILTER_STEPS // share // wire.filter_steps(parse("x = 0"))
    filters = tuple(parse(f"x = {number}") for number in range(most + 1))
    link = broker.add_link(1)
    for add, drops in ((filters[:most], []), (filters, ["oversize"])):
        broker.core.receive(link, wire.Rec(broker.link(1, 2), add, ()))
        assert broker.core.drops == drops


@pytest.mark.parametrize("reason", ["link", "neighbor", "timeout"])
def test_a_broken_path_is_recorded_with_its_cause_and_refused_along_its_whole_length(broker, reason):
    lost, following = initiate(broker, BLACK)
    if reason == "link":
        broker.lose(following)
    elif reason == "neighbor":
        broker.core.receive(following, wire.Broken(lost, False))
    broker.wait(PATH_WAIT)
    named = {"reconfiguration_id": str(lost)}
    assert broker.records("path_broken") == [(LOCAL, named | {"begun": False, "reason": reason})]
    assert broker.records("path_refused") == [
        (LOCAL, named | {"reason": "timeout" if reason == "timeout" else "broken"})
    ]
    assert broker.routed[0] == ((LOCAL, 1, 2, 3), wire.PathRefused(lost))
    assert ((1, "Broken") in broker.take()) == (reason == "timeout")


@pytest.mark.parametrize(("flush", "recipients"), [("path", [2]), ("broadcast", [2, 4])])
def test_the_far_old_end_sends_its_flush_as_the_setting_says(flush, recipients):
    broker = LoneBroker(ReconfigurationPath, flush=flush)
    path = (1, 2, LOCAL)
    previous, lost = broker.add_link(2), broker.add_link(1)
    broker.add_link(4)
    broker.lose(lost)
    broker.core.receive(previous, wire.Reserve(lost, broker.link(1, 2), path))
    broker.forget_output()
    broker.core.receive(previous, wire.Rec(lost, (), ()))
    message = wire.Flush(lost, path if flush == "path" else ())
    assert broker.core.take_sent() == [(neighbor, "Flush", message) for neighbor in recipients]


def test_a_rec_whose_filters_exceed_one_channel_message_is_dropped(broker):
    filters = tuple(parse(f'x{number} = "{"y" * 1000}"') for number in range(40))
    link = broker.add_link(1)
    for add, drops in ((filters[:39], []), (filters, ["oversize"])):
        broker.core.receive(link, wire.Rec(broker.link(1, 2), add, ()))
        assert broker.core.drops == drops
