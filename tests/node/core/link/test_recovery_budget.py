"""The share of the time that recovery gets, the order of its turns, and speculation. Times are in seconds."""

from functools import partial

import pytest

from roamcast.node.core.link.channel_load import SATURATION
from roamcast.node.core.link.recovery_budget import CAPACITY
from tests.node.support.recovery.budget_nodes import BudgetHost, report

FRAME = 0.005


class Sender:
    """Always has something to recover, and takes all the airtime that it gets."""

    def __init__(self, host):
        self.host = host
        self.airtime = 0.0
        host.budget.request(self.take_turn)

    def take_turn(self):
        while self.host.budget.has_credit():
            self.host.budget.charge(FRAME)
            self.airtime += FRAME
        self.host.budget.request(self.take_turn)

    def share(self, seconds, **traffic):
        """Return its share of the next `seconds`."""
        before = self.airtime
        self.host.run(seconds, **traffic)
        return (self.airtime - before) / seconds


def steady_share(host, **traffic):
    sender = Sender(host)
    host.run(10, **traffic)
    return sender.share(10, **traffic)


def about(value):
    return pytest.approx(value, rel=0.03)


def test_a_single_sender_may_fill_an_idle_channel():
    assert steady_share(BudgetHost()) == about(1.0)


@pytest.mark.parametrize(("own", "reported", "share"), [(0.375, 0.0, 0.5), (0.0, 0.375, 0.5), (0.3, 0.3, 0.2)])
def test_recovery_gets_the_room_that_fresh_traffic_leaves(own, reported, share):
    host = BudgetHost()
    host.add_neighbors(1, report(fresh=reported))
    assert steady_share(host, broadcasts=own) == about(share)


@pytest.mark.parametrize("neighbors", [2, 8])
def test_recovery_keeps_a_tenth_of_the_room_under_any_load(neighbors):
    host = BudgetHost()
    host.add_neighbors(neighbors, report(fresh=0.6))
    assert steady_share(host) == about(0.1)


@pytest.mark.parametrize(("senders", "together"), [(2, 1.0), (3, 2 / 3), (4, 0.5), (10, 0.5)])
def test_senders_with_backlogs_get_equal_parts_and_many_get_half_of_the_time_together(senders, together):
    host = BudgetHost()
    host.add_neighbors(senders - 1, report(recovery=together / senders))
    assert senders * steady_share(host) == about(together)


@pytest.mark.parametrize("fresh", [0.0, 0.375])
def test_a_backlog_gets_the_room_that_the_other_senders_leave(fresh):
    host = BudgetHost()
    host.add_neighbors(3, report(fresh=fresh / 3, recovery=0.02))
    sender = Sender(host)
    host.run(60)
    assert sender.share(10) == pytest.approx((1 - fresh / SATURATION) * CAPACITY - 3 * 0.02, rel=0.1)
    host.beacons = dict.fromkeys(host.beacons, (report(recovery=CAPACITY / 4),))
    host.run(60)
    assert sender.share(10) == pytest.approx(CAPACITY / 4, rel=0.1)


def test_a_backlog_gets_only_an_equal_part_while_unicasts_need_many_retries():
    host = BudgetHost()
    host.need_retries()
    host.add_neighbors(3, report(recovery=0.02))
    assert steady_share(host) == about(CAPACITY / 4)


def test_a_turn_comes_even_among_many_senders_on_a_saturated_channel():
    host = BudgetHost()
    host.add_neighbors(19, report(fresh=0.6, recovery=0.6))
    turns = []
    host.budget.charge(0.01125)  # four seconds of a share of 0.0025, beyond the saved half second
    host.budget.request(lambda: turns.append(host.now()))
    host.run(5)
    assert turns == [about(4.0)]


def test_neighbors_that_fall_silent_count_as_senders():
    host = BudgetHost()
    host.add_neighbors(3)
    sender = Sender(host)
    host.run(10)
    assert sender.share(1) == about(1.0)
    host.beacons.clear()
    host.run(1)
    assert len(host.neighbors.two_way) == 3
    assert sender.share(0.5) == pytest.approx(0.125, abs=2 * FRAME / 0.5)


def test_a_sender_starts_with_an_equal_part_for_every_neighbor_and_takes_more_while_they_stay_idle():
    host = BudgetHost()
    host.add_neighbors(9)
    sender = Sender(host)
    assert sender.airtime == pytest.approx(0.05 * 0.5, abs=1.01 * FRAME)
    shares = [sender.share(1) for _ in range(6)]
    assert shares[0] < 0.2
    assert shares[0] < shares[1] < shares[2]
    assert shares[-1] == about(1.0)


def test_a_routed_network_has_the_whole_share_under_any_load():
    host = BudgetHost()
    host.monitor.routed = True
    host.add_neighbors(5, report(fresh=0.6, recovery=0.6))
    assert steady_share(host, unicasts=0.9) == about(1.0)


def test_an_unused_share_is_saved_for_half_a_second():
    host = BudgetHost()
    host.run(10)
    assert Sender(host).airtime == about(0.5)


def test_turns_come_in_the_order_of_asking_and_an_action_that_asks_again_keeps_its_place():
    host = BudgetHost()
    turns = []

    def take_turn(name):
        turns.append((name, host.now()))
        host.budget.charge(1.0)

    actions = {name: partial(take_turn, name) for name in "abcd"}
    for name in "abcdb":
        host.budget.request(actions[name])
    assert turns == [("a", 0.0)]
    host.run(5)
    assert turns[1:] == [(name, pytest.approx(at, abs=0.07)) for name, at in zip("bcd", (0.5, 1.5, 2.5), strict=True)]


def test_a_refund_restores_the_credit_but_lets_no_action_overtake_a_waiting_one():
    host = BudgetHost()
    turns = []
    host.budget.charge(10.0)
    host.budget.request(lambda: turns.append("first"))
    assert not host.budget.has_credit()
    host.budget.charge(-10.0)
    assert host.budget.has_credit()
    host.budget.request(lambda: turns.append("second"))
    host.run(0.5)
    assert turns == ["first", "second"]


def test_refunds_save_no_more_than_half_a_second():
    host = BudgetHost()
    host.budget.charge(-10.0)
    assert Sender(host).airtime == about(0.5)


@pytest.mark.parametrize(("fresh", "share"), [(0.0, 1 / 12), (0.375, 1 / 48), (0.6, 1 / 300)])
def test_speculation_gets_a_share_that_falls_with_the_square_of_the_room_and_is_saved_for_two_seconds(fresh, share):
    host = BudgetHost()
    host.add_neighbors(1, report(fresh=fresh))
    host.budget.charge_speculative(3 * share)
    host.wait(0.95)
    assert not host.budget.may_speculate()
    host.wait(0.1)
    assert host.budget.may_speculate()


def test_a_debt_of_recovery_stops_only_floods_and_a_debt_of_speculation_stops_no_recovery():
    indebted, speculating = BudgetHost().budget, BudgetHost().budget
    indebted.charge(1.0)
    speculating.charge_speculative(1.0)
    assert (indebted.may_flood(0.0), indebted.may_speculate()) == (False, True)
    assert (speculating.may_flood(0.0), speculating.has_credit()) == (False, True)


def test_a_flood_needs_its_airtime_beside_the_overheard_ones():
    host = BudgetHost()
    for _ in range(80):
        host.budget.overheard(1000)
    left = 2 / 12 - 80 * host.load.broadcast_airtime(1000)
    assert [host.budget.may_flood(left + margin) for margin in (-1e-6, 1e-6)] == [True, False]


@pytest.mark.parametrize(("fresh", "share"), [(0.0, 1 / 12), (0.375, 1 / 48), (0.6, 1 / 300)])
def test_overheard_floods_are_paid_off_at_the_share_that_the_load_leaves(fresh, share):
    host = BudgetHost()
    host.add_neighbors(1, report(fresh=fresh))
    airtime = host.load.broadcast_airtime(100)
    count = round(3 * share / airtime)
    for _ in range(count):
        host.budget.overheard(100)
    debt = count * airtime / share - 2  # s, beyond the savings
    host.wait(debt - 0.02)
    assert not host.budget.may_flood(0.0)
    host.wait(0.04)
    assert host.budget.may_flood(0.0)


@pytest.mark.parametrize(
    "has_room",
    [
        lambda budget: budget.has_spare_room(),
        lambda budget: budget.may_flood(0.05),
        lambda budget: budget.can_afford(0.5),
    ],
    ids=["has_spare_room", "may_flood", "can_afford"],
)
def test_the_first_question_after_a_change_of_the_load_gets_an_answer_for_the_new_load(has_room):
    host = BudgetHost()
    assert has_room(host.budget)
    host.add_neighbors(1, report(fresh=0.375))
    host.wait(0.25)
    assert not has_room(host.budget)


def test_an_idle_channel_has_room_for_a_flood_that_exceeds_all_savings():
    assert BudgetHost().budget.may_flood(1.0)


def test_overheard_broadcasts_stop_only_floods_and_for_at_most_ten_seconds():
    host = BudgetHost()
    for _ in range(5000):
        host.budget.overheard(1000)
    host.run(9.5)
    assert (host.budget.may_flood(0.0), host.budget.may_speculate(), host.budget.has_credit()) == (False, True, True)
    host.run(1)
    assert host.budget.may_flood(0.0)


def test_a_batch_may_take_the_savings_and_one_second_of_the_share():
    host = BudgetHost()
    host.add_neighbors(1, report(fresh=0.375))  # each of two hosts starts with a share of 0.25, and saves 0.125 s
    assert [host.budget.can_afford(airtime) for airtime in (0.37, 0.38)] == [True, False]
    host.budget.charge(0.25)
    assert [host.budget.can_afford(airtime) for airtime in (0.12, 0.13)] == [True, False]


def test_merely_useful_speculation_leaves_half_of_an_idle_channels_savings():
    budget = BudgetHost().budget
    budget.charge_speculative(0.08)
    assert budget.has_spare_room()
    budget.charge_speculative(0.01)
    assert (budget.has_spare_room(), budget.may_speculate()) == (False, True)


def test_the_rate_of_speculation_follows_the_load():
    host = BudgetHost()
    assert host.budget.speculative_rate() == pytest.approx((2 / 12, 1 / 12))
    host.add_neighbors(1, report(fresh=0.375))
    host.wait(0.25)
    assert host.budget.speculative_rate() == pytest.approx((2 / 48, 1 / 48))
    assert not host.budget.has_spare_room()
