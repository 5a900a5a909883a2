"""Restarts and duplicate node ids. The peer is node 2 in epoch 5 after 4, heard at 10 s, with a timeout of 5 s."""

import pytest

from roamcast.node.core.link.discovery.binding import Binding
from roamcast.node.core.link.discovery.neighbor import Neighbor
from roamcast.node.types import Peer
from tests.node.support.lossy_air import LoneHost


def entry(epoch=5, source=b"a"):
    neighbor = Neighbor(Peer(2, epoch), 100, 10.0, 0.5, source)
    neighbor.previous_epoch = 4
    return neighbor


def bound(silence=0, established=True, **config):
    host = LoneHost(**config)
    host.wait(10 + silence)
    return host, Binding(host, lambda _: established), entry()


def conflicts(host):
    return [record["epochs"] for record in host.recorded("identity_conflict")]


@pytest.mark.parametrize(("established", "timeout"), [(True, 5), (False, 1.625)])
def test_another_address_takes_over_only_after_a_timeout(established, timeout):
    host, binding, old = bound(timeout, established)
    assert not binding.takes_over(entry(6, b"b"), old)
    host.wait(0.01)
    assert binding.takes_over(entry(6, b"b"), old)


@pytest.mark.parametrize("epoch", [3, 6])
def test_a_lower_or_higher_epoch_takes_over_at_once_and_the_replaced_one_stays_out(epoch):
    _, binding, old = bound()
    new = entry(epoch)
    assert binding.takes_over(new, old)
    assert not binding.takes_over(entry(), new)


@pytest.mark.parametrize(
    ("epoch", "claimed", "resumed", "expected"),
    [(5, 101, 103, []), (6, 101, 103, [[5, 6]]), (5, 101, 101, [[5, 5]]), (5, 100, 103, [[5, 5]])],
    ids=["the same sender", "another epoch", "a clone in step", "a clone that lags"],
)
def test_a_peer_may_leave_its_address_and_return(epoch, claimed, resumed, expected):
    host, binding, old = bound()
    assert not binding.takes_over(Neighbor(Peer(2, epoch), claimed, 10.0, 0.5, b"b"), old)
    for counter in (resumed, resumed + 1):
        assert binding.accept(old, counter)
        host.wait(1)
    assert conflicts(host) == expected


def test_a_peer_that_keeps_sending_after_a_claim_is_in_conflict():
    host, binding, old = bound()
    binding.takes_over(entry(6, b"b"), old)
    host.wait(0.5)
    binding.takes_over(entry(7, b"c"), old)
    assert binding.accept(old, 101)
    assert conflicts(host) == []
    host.wait(0.01)
    assert binding.accept(old, 102)
    assert conflicts(host) == [[5, 6]]


@pytest.mark.parametrize(
    ("silence", "conflict", "takeover"), [(1, False, False), (1.1, True, False), (5, True, False), (5.1, True, True)]
)
def test_four_datagrams_of_the_previous_epoch_are_a_conflict_unless_the_restart_was_recent(silence, conflict, takeover):
    host, binding, old = bound(silence)
    assert [binding.takes_over(entry(4), old) for _ in range(8)] == [False, False, False, takeover] * 2
    assert conflicts(host) == [[4, 5]] * conflict


@pytest.mark.parametrize(("silence", "accepted"), [(5, False), (5.1, True)])
def test_an_old_counter_restarts_the_backfill_window_only_after_a_timeout(silence, accepted):
    _, binding, old = bound(silence)
    assert [binding.accept(old, counter) for counter in (1, 1, 2)] == [accepted, False, accepted]


def test_with_a_key_the_challenge_decides():
    _, binding, old = bound(secret="emulated")
    assert binding.accept(old, 1)
    assert binding.takes_over(entry(4, b"b"), old)


@pytest.mark.parametrize("in_order", [False, True])
def test_a_repeated_beacon_number_is_stale_in_a_late_datagram_and_a_conflict_in_a_new_one(in_order):
    host, binding, old = bound()
    assert not binding.is_stale_hello(old, 7)
    old.count_beacon(7, 0.5, 3)
    old.accept_counter(101 if in_order else 99)
    assert binding.is_stale_hello(old, 7) != in_order
    assert conflicts(host) == [[5, 5]] * in_order


@pytest.mark.parametrize(("epoch", "counter", "needed"), [(1, 0, 4), (1, 1, 1), (2, 0, 1)])
def test_the_own_id_is_a_conflict_unless_it_can_be_an_echo(epoch, counter, needed):
    host, binding, _ = bound()
    for count in range(1, 9):
        host.wait(60)
        binding.own_id_heard(epoch, counter)
        assert conflicts(host) == [[1, epoch]] * (count // needed)


def test_a_hello_after_a_wrongly_assumed_wrap_is_no_conflict():
    host, binding, old = bound()
    old.count_beacon(32, 0.5, 3)
    old.count_beacon(old.expand_sequence(1, 20), 0.5, 3)
    assert not binding.is_stale_hello(old, 34)
    assert conflicts(host) == []
