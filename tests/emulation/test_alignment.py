"""Clocks that begin anywhere and run too fast or too slow are brought together as far as their datagrams tell."""

from __future__ import annotations

import math
import random
import re
from itertools import combinations, permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation.field.clocks.alignment import DATAGRAMS, MACHINE, ONE_WAY, REFERENCE, WALL, Life, align

WALL_CLOCK = 1_700_000_000.0  # unix time at which the fields here begin


class Field:
    """Nodes whose clocks show (time - start) * rate; `talk` lets them hear each other's datagrams."""

    def __init__(self, clocks: dict[tuple[int, int], tuple[float, float]], until: float, seed: int = 1) -> None:
        self.clocks, self.until, self.dice = clocks, until, random.Random(seed)
        self.lives = {name: Life(first=0.0, last=(until - start) * rate) for name, (start, rate) in clocks.items()}

    def shown(self, name, time: float) -> float:
        start, rate = self.clocks[name]
        return (time - start) * rate

    def talk(self, a, b, every: float = 10.0, delay: float = 0.002, jitter: float = 0.02, span=(0, math.inf)) -> None:
        """What `a` sends within `span` is heard by `b`, late by at least `delay`."""
        sender, hearer = self.lives[a], self.lives[b]
        time = max(self.clocks[a][0], self.clocks[b][0], span[0])
        while time < min(self.until, span[1]):
            counter = len(sender.sent) + 1
            sender.sent[counter] = self.shown(a, time)
            hearer.heard[a].append((counter, self.shown(b, time + delay + self.dice.expovariate(1 / jitter))))
            time += self.dice.uniform(0.5, 1.5) * every

    def errors(self, clocks) -> dict:
        """How far each aligned clock is off the reference at most, at any time of its life."""
        chief = next(name for name, clock in clocks.items() if clock.by == REFERENCE)
        found = {}
        for name, clock in clocks.items():
            times = [self.clocks[name][0] + (self.until - self.clocks[name][0]) * k / 50 for k in range(51)]
            found[name] = max(
                abs(clock.run_time(self.shown(name, t)) - clocks[chief].run_time(self.shown(chief, t)))
                for t in times
                if t >= self.clocks[chief][0]
            )
        return found


def test_two_clocks_that_drift_apart_are_brought_together():
    field = Field({(0, 5): (0.0, 1.0), (1, 9): (300.0, 1 + 40e-6)}, until=3600)  # 130 ms apart at the end
    field.talk((0, 5), (1, 9))
    field.talk((1, 9), (0, 5))
    clocks = align(field.lives).clocks
    assert clocks[0, 5].by == REFERENCE and clocks[1, 9].by == DATAGRAMS
    assert max(field.errors(clocks).values()) < min(0.02, clocks[1, 9].wrong + 0.005)


def test_over_several_hops_and_lives_the_surest_way_is_taken():
    field = Field(
        {(0, 1): (0.0, 1.0), (1, 1): (20.0, 1 - 20e-6), (2, 1): (50.0, 1 + 20e-6), (1, 2): (900.0, 1.0)}, until=1800
    )
    for a, b, jitter in (
        ((0, 1), (1, 1), 0.002),
        ((1, 1), (2, 1), 0.002),
        ((0, 1), (2, 1), 0.5),
        ((2, 1), (1, 2), 0.002),
    ):
        field.talk(a, b, jitter=jitter)
        field.talk(b, a, jitter=jitter)
    clocks = align(field.lives).clocks
    assert all(clock.by in (REFERENCE, DATAGRAMS) for clock in clocks.values())
    assert max(field.errors(clocks).values()) < 0.01  # and not by the way that is 500 ms unsure


def test_who_was_heard_one_way_only_and_who_by_nobody():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (100.0, 1.0), (2, 1): (200.0, 1.0)}, until=1000)
    field.talk((0, 1), (1, 1), delay=0.003)
    for name, (start, _) in field.clocks.items():
        field.lives[name].walls = [1_700_000_000 + start + (0.7 if name == (2, 1) else 0.0)]
    clocks = align(field.lives).clocks
    assert [clocks[name].by for name in sorted(clocks)] == [REFERENCE, ONE_WAY, WALL]
    errors = field.errors(clocks)
    assert errors[1, 1] < 0.02 and errors[2, 1] == pytest.approx(0.7, abs=0.02)
    assert math.isnan(clocks[2, 1].wrong)


def test_events_align_where_no_datagram_was_recorded():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (7.0, 1.0)}, until=600)
    for k in range(20):
        for a, b in (((0, 1), (1, 1)), ((1, 1), (0, 1))):
            field.lives[b].followed[a].append((field.shown(a, 10.0 + 25 * k), field.shown(b, 10.004 + 25 * k)))
    clocks = align(field.lives).clocks
    assert clocks[1, 1].by == DATAGRAMS and max(field.errors(clocks).values()) < 0.005


@given(
    st.dictionaries(
        st.integers(0, 9).map(lambda node: (node, 1 + node % 3)),  # no node lives twice at once
        st.tuples(st.floats(0, 500), st.floats(-5e-5, 5e-5)),
        min_size=1,
        max_size=6,
    ),
    st.integers(0, 10**6),
)
def test_time_zero_is_the_first_start_and_no_clock_is_further_off_than_it_says(found, seed):
    field = Field({name: (start, 1 + drift) for name, (start, drift) in found.items()}, until=1000, seed=seed)
    for name, (start, _) in field.clocks.items():
        field.lives[name].walls = [WALL_CLOCK + start]
    for a in field.clocks:
        for b in field.clocks:
            if a[0] != b[0] and field.dice.random() < 0.6:
                field.talk(a, b, every=15.0)
    clocks = align(field.lives).clocks
    assert clocks.keys() == field.lives.keys()
    firsts = [clocks[name].run_time(life.first) for name, life in field.lives.items()]
    assert min(firsts) == pytest.approx(0.0, abs=1e-6)
    errors = field.errors(clocks)
    for name, clock in clocks.items():
        if clock.by == DATAGRAMS:  # between two estimates the clocks drift by a little more
            assert errors[name] <= clock.wrong + 0.05


@pytest.mark.parametrize("seed", range(8))
def test_hosts_that_meet_and_part_agree_as_well_as_they_say_while_they_are_in_touch(seed):
    dice = random.Random(seed)
    field = Field({(node, 1): (0.0, 1 + dice.uniform(-2e-5, 2e-5)) for node in range(5)}, until=3600, seed=seed)
    meetings = [(a, b, dice.uniform(0, 3000)) for a, b in combinations(field.clocks, 2)]
    for a, b, start in meetings:
        for one, other in ((a, b), (b, a)):
            field.talk(one, other, delay=0.001, jitter=0.0005, span=(start, start + 600))
    clocks = align(field.lives).clocks
    for a, b, start in meetings:
        for t in range(int(start) + 90, int(start) + 510, 20):
            apart = clocks[a].run_time(field.shown(a, t)) - clocks[b].run_time(field.shown(b, t))
            assert abs(apart) <= clocks[a].wrong + clocks[b].wrong < 0.015


def a_stroll(seed: int) -> tuple[dict, list]:
    """Lives that meet and part at random, lose datagrams, and relay events; their crystals warm up. Also the events:
    (publisher, subscriber, when it was published and when it came by their clocks, the true delay)."""
    dice, until = random.Random(seed), 1800
    names = [(node, 1) for node in range(dice.randint(2, 6))]
    crystals = {name: (dice.uniform(0, 60), dice.uniform(-4e-5, 4e-5), dice.uniform(-1e-6, 1e-6)) for name in names}

    def shown(name, t: float) -> float:
        start, rate, warming = crystals[name]
        return start + t * (1 + rate) + warming * t * t / until

    lives = {name: Life(first=shown(name, 0), last=shown(name, until)) for name in names}
    starts = {pair: [dice.uniform(-200, until) for _ in range(dice.randint(1, 3))] for pair in combinations(names, 2)}
    meetings = {pair: [(t, t + dice.uniform(20, 500)) for t in times] for pair, times in starts.items()}
    least, loss, events = {name: dice.uniform(1e-4, 2e-3) for name in names}, dice.uniform(0, 0.5), []

    def near(a, t: float) -> list:
        return [b for b in names if any(up <= t <= down for up, down in meetings.get((min(a, b), max(a, b)), ()))]

    for a in names:
        for counter, t in enumerate(range(dice.randrange(32), until, 32)):
            lives[a].sent[counter] = shown(a, t)
            for b in near(a, t):
                if dice.random() > loss:
                    lives[b].heard[a].append((counter, shown(b, t + least[a] + dice.expovariate(2000))))
    for t in sorted(dice.uniform(0, until) for _ in range(dice.choice((20, 200)))):
        way, delay = [dice.choice(names)], 0.0
        while onward := [b for b in near(way[-1], t) if b not in way]:
            delay += least[way[-1]] + dice.expovariate(500)
            way.append(dice.choice(onward))
            events.append((way[0], way[-1], shown(way[0], t), shown(way[-1], t + delay), delay))
            lives[way[-1]].followed[way[0]].append(events[-1][2:4])
    return lives, events


@pytest.mark.parametrize("seeds", [range(40), pytest.param(range(40, 1000), marks=pytest.mark.slow)])
def test_no_delay_is_further_off_than_its_two_clocks_say(seeds):
    bounds = []
    for seed in seeds:
        lives, events = a_stroll(seed)
        clocks = align(lives).clocks
        for a, b, published, came, delay in events:
            if {a, b} <= clocks.keys() and {clocks[a].by, clocks[b].by} <= {REFERENCE, DATAGRAMS}:
                bounds.append(clocks[a].wrong + clocks[b].wrong)
                assert abs(clocks[b].run_time(came) - clocks[a].run_time(published) - delay) <= bounds[-1], seed
    assert len(bounds) > 1000 and sorted(bounds)[len(bounds) // 2] < 0.02  # and not because the bounds are useless


def test_an_event_that_comes_long_after_the_last_meeting_widens_the_bound():
    field = Field({(0, 1): (0.0, 1 + 30e-6), (1, 1): (0.0, 1.0)}, until=3600)
    for a, b in (((0, 1), (1, 1)), ((1, 1), (0, 1))):
        field.talk(a, b, jitter=0.001, span=(0, 100))
    assert align(field.lives).clocks[1, 1].wrong < 0.005
    field.lives[1, 1].followed[0, 1].append((field.shown((0, 1), 3500), field.shown((1, 1), 3500.005)))
    clocks = align(field.lives).clocks
    assert 0.09 < field.errors(clocks)[1, 1] < clocks[1, 1].wrong


@pytest.mark.parametrize("seed", range(4))
def test_a_clock_that_is_slewed_gets_a_bound_that_holds(seed):
    field = Field({(0, 1): (0.0, 1 + 5e-4), (1, 1): (0.0, 1.0)}, until=600, seed=seed)
    for a, b in permutations(field.clocks):
        field.talk(a, b, every=16.0, jitter=0.001)
    clocks = align(field.lives).clocks
    assert field.errors(clocks)[1, 1] < clocks[1, 1].wrong


def test_bounds_from_two_meetings_allow_for_the_drift_between_them():
    field = Field({(0, 1): (0.0, 1 + 2e-6), (1, 1): (0.0, 1.0)}, until=3600)
    field.talk((1, 1), (0, 1), delay=0.003, jitter=1e-5, span=(3000, 3030))
    field.talk((0, 1), (1, 1), delay=0.003, jitter=1e-5, span=(0, 30))
    assert align(field.lives).clocks[1, 1].wrong > 0.1


def test_a_life_that_heard_an_earlier_life_with_the_same_epoch_is_not_of_the_walk():
    lives = a_walk().lives
    lives[0, 7] = Life(first=0.0, last=590.0, heard={(1, 1): list(lives[0, 1].heard[1, 1])})
    assert align(lives).left_out.keys() == {(0, 7)}


def test_nobody_needs_no_clock():
    assert align({}) == ({}, {}, {}, [], 0, {})


# ---- records that are wrong


def a_walk(seed: int = 1, until: float = 600.0, both: bool = True) -> Field:
    """Two that hear each other all the time."""
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (5.0, 1 + 20e-6)}, until=until, seed=seed)
    field.talk((0, 1), (1, 1))
    if both:
        field.talk((1, 1), (0, 1))
    return field


def wronged(field: Field, hearer, sender, wrong: float, share: float = 0.5) -> Field:
    """One record of what `hearer` heard of `sender` is `wrong` s off."""
    heard = field.lives[hearer].heard[sender]
    at = int(len(heard) * share)
    counter, t = heard[at]
    heard[at] = counter, t + wrong
    return field


@pytest.mark.parametrize("wrong", [-1e6, -3600.0, -30.0, -1.0, -0.2, 0.2, 30.0, 1e6])
@pytest.mark.parametrize("who", [0, 1])
def test_one_record_that_is_wrong_moves_no_clock(wrong, who):
    sound = align(a_walk().lives).clocks
    hearer, sender = ((0, 1), (1, 1))[:: 1 if who else -1]
    found = align(wronged(a_walk(), hearer, sender, wrong).lives)
    for name, clock in sound.items():
        assert all(abs(clock.run_time(t) - found.clocks[name].run_time(t)) < 0.02 for t in range(0, 600, 10))
    if -1000 < wrong < 0:  # what comes too late contradicts nothing, nor what was heard at a time without others
        ((pair, (count, worst)),) = found.disagreeing.items()
        assert pair == ((0, 1), (1, 1)) and count == 1 and worst == pytest.approx(-wrong, abs=0.3)


@pytest.mark.parametrize("wrong", [-1e6, -30.0, -5.0])
def test_nor_where_one_heard_the_other_and_not_the_other_way_round(wrong):
    sound = align(a_walk(both=False).lives).clocks
    found = align(wronged(a_walk(both=False), (1, 1), (0, 1), wrong).lives)
    assert found.clocks[1, 1].by == ONE_WAY and found.disagreeing[(0, 1), (1, 1)][0] == 1
    assert found.clocks[1, 1].run_time(300.0) == pytest.approx(sound[1, 1].run_time(300.0), abs=0.02)


def test_several_that_are_wrong_are_thrown_out_as_long_as_most_are_right():
    field = a_walk(until=1800.0)
    for share in (0.1, 0.3, 0.31, 0.6, 0.9):
        wronged(field, (1, 1), (0, 1), -30.0, share)
    found = align(field.lives)
    assert found.disagreeing[(0, 1), (1, 1)][0] == 5 and max(field.errors(found.clocks).values()) < 0.03


def test_clocks_that_drift_for_days_agree_with_themselves():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (0.0, 1 + 80e-6)}, until=2 * 86400.0)  # 14 s apart at the end
    for a, b in (((0, 1), (1, 1)), ((1, 1), (0, 1))):
        field.talk(a, b, every=30.0)
    found = align(field.lives)
    assert found.disagreeing == {} and max(field.errors(found.clocks).values()) < 0.05


# ---- lives that heard nobody


def with_a_loner(wall: float | None, until: float = 600.0, first: float = 0.0) -> dict:
    """The walk by right wall clocks, and a life of node 2 that exchanged nothing with it, by this wall clock."""
    lives = a_walk(until=until).lives
    lives[0, 1].walls, lives[1, 1].walls = [WALL_CLOCK] * 2, [WALL_CLOCK + 5.0] * 2
    lives[2, 7] = Life(first=first, last=until, walls=[] if wall is None else [wall] * 2)
    return lives


@pytest.mark.parametrize(
    ("wall", "says"),
    [
        (12.0, "its wall clock said 1970-01-01 00:00"),
        (1_600_000_000.0, "its wall clock said 2020-09-13 12:26"),
        (WALL_CLOCK - 86400.0, r"by its wall clock \(2023-11-13 22:13\) it ended 24 h before they began"),
        (WALL_CLOCK - 601.0, "it ended 1 s before they began"),
        (WALL_CLOCK + 700.0, "it began 1.. s after they ended"),
        (1.9e9, "it began 2,315 days after they ended"),
        (None, "it recorded no wall clock"),
    ],
)
@pytest.mark.parametrize("until", [75.0, 600.0])
def test_a_life_that_heard_nobody_and_whose_clock_cannot_be_believed_is_left_out(wall, says, until):
    lives = with_a_loner(wall, until)
    found = align(lives)
    assert found.clocks.keys() == {(0, 1), (1, 1)} and found.clocks == align({n: lives[n] for n in found.clocks}).clocks
    if until == 600.0:
        assert found.left_out.keys() == {(2, 7)}
        assert re.match(
            rf"it exchanged no datagram with the others, and {says}|it exchanged no datagram .*{says}",
            found.left_out[2, 7],
        )


def test_it_is_no_matter_which_life_is_the_longest():
    lives = with_a_loner(12.0)
    lives[2, 7].last = 90_000.0
    assert align(lives).left_out.keys() == {(2, 7)}


def test_a_life_that_heard_nobody_is_placed_by_a_clock_that_puts_it_into_the_walk():
    found = align(with_a_loner(WALL_CLOCK + 60.0))
    assert found.clocks[2, 7].by == WALL and found.left_out == {}
    assert found.clocks[2, 7].run_time(0.0) == pytest.approx(60.0, abs=0.02)


def test_of_many_who_all_heard_nobody_those_are_taken_whose_clocks_agree():
    walls = {
        (0, 1): 12.0,
        (1, 1): WALL_CLOCK,
        (2, 1): WALL_CLOCK + 50.0,
        (3, 1): WALL_CLOCK - 1e7,
        (4, 1): WALL_CLOCK + 9.0,
    }
    found = align({name: Life(first=0.0, last=300.0, walls=[wall]) for name, wall in walls.items()})
    assert found.left_out.keys() == {(0, 1), (3, 1)} and found.clocks[2, 1].run_time(0.0) == 50.0


def test_a_clock_that_stood_still_confirms_no_other_that_did():
    found = align({name: Life(first=0.0, last=300.0, walls=[12.0]) for name in ((0, 1), (1, 1))})
    assert len(found.clocks) == len(found.left_out) == 1


def test_one_look_at_the_wall_clock_that_is_wrong_moves_nothing():
    lives = with_a_loner(WALL_CLOCK + 60.0)
    for place in range(4):
        walls = [WALL_CLOCK + 60.0] * 3
        walls.insert(place, 1.9e9)
        lives[2, 7].walls = walls
        assert align(lives).clocks[2, 7].run_time(0.0) == pytest.approx(60.0, abs=0.02)


def test_a_clock_that_was_set_is_taken_as_it_was_set():
    lives = with_a_loner(None)
    lives[2, 7].walls = [12.0, 12.0, WALL_CLOCK + 60.0, WALL_CLOCK + 60.1]
    assert align(lives).clocks[2, 7].run_time(0.0) == pytest.approx(60.0, abs=0.2)


def test_no_wall_clock_puts_a_life_where_another_of_its_node_is():
    """The second life of node 0 heard nobody, and began with the clock as it stood when the first did."""
    lives = with_a_loner(None)
    del lives[2, 7]
    lives[0, 2] = Life(first=0.0, last=50.0, walls=[WALL_CLOCK + 10.0] * 2)
    found = align(lives)
    assert found.clocks.keys() == {(0, 1), (1, 1)}
    assert found.left_out == {
        (0, 2): "it exchanged no datagram with the others, and its wall clock puts it at the "
        "time of another life of its node"
    }


def on_one_machine(field: Field, *names) -> None:
    for name in names:
        start, rate = field.clocks[name]
        field.lives[name].machine, field.lives[name].zero = "one", 5000.0 + start * rate


def test_nodes_on_one_machine_share_its_clock_whatever_they_heard():
    field = Field({(node, 1): (3.7 * node, 1.0) for node in range(4)}, until=60)
    field.talk((0, 1), (1, 1))
    on_one_machine(field, *field.lives)
    clocks = align(field.lives).clocks
    assert sorted((clock.by, clock.wrong) for clock in clocks.values()) == [(MACHINE, 0)] * 3 + [(REFERENCE, 0)]
    assert max(field.errors(clocks).values()) < 1e-9


def test_nodes_on_a_second_machine_drift_together():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (30.0, 1 + 40e-6), (2, 1): (90.0, 1 + 40e-6)}, until=3600)
    field.talk((0, 1), (1, 1))
    field.talk((1, 1), (0, 1))
    on_one_machine(field, (1, 1), (2, 1))
    clocks = align(field.lives).clocks
    assert clocks[2, 1].by == DATAGRAMS and max(field.errors(clocks).values()) < 0.02


def test_a_shared_clock_that_the_datagrams_contradict_is_ignored():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (3.0, 1.0)}, until=300)
    field.talk((0, 1), (1, 1))
    field.talk((1, 1), (0, 1))
    on_one_machine(field, *field.lives)
    field.lives[1, 1].zero += 2.0
    assert align(field.lives).clocks[1, 1].by == DATAGRAMS


def test_two_walks_on_one_machine_stay_apart():
    lives = {(node, day): Life(0.0, 60.0, machine="one", zero=86400.0 * day) for node in (0, 1) for day in (1, 2)}
    assert [walk.lives for walk in align(lives).walks] == [[(0, 1), (1, 1)], [(0, 2), (1, 2)]]


def test_a_slow_event_alone_in_its_minute_does_not_move_a_clock_that_earlier_minutes_place():
    a, b = (0, 1), (1, 1)
    field = Field({a: (0.0, 1.0), b: (5.0, 1 + 20e-6)}, until=300)
    field.talk(a, b, jitter=0.001, span=(0, 170))
    field.talk(b, a, jitter=0.001, span=(0, 230))
    field.lives[b].followed[a].append((field.shown(a, 209.0), field.shown(b, 209.6)))  # it waited for a repair
    clocks = align(field.lives).clocks
    assert max(field.errors(clocks).values()) < 0.01 and clocks[b].wrong < 0.02


def test_a_meeting_that_only_a_replayed_event_bounds_does_not_override_an_earlier_good_one():
    a, b, c = (0, 1), (1, 1), (2, 1)
    field = Field({a: (0.0, 1.0), b: (5.0, 1 + 20e-6), c: (9.0, 1 - 20e-6)}, until=600)
    for one, other in ((a, b), (b, a)):
        field.talk(one, other, jitter=0.001)
    for one, other in ((a, c), (c, a)):
        field.talk(one, other, jitter=0.001, span=(0, 150))
    field.talk(c, b, jitter=0.001, span=(400, 415))
    field.lives[c].followed[b].append((field.shown(b, 395.0), field.shown(c, 399.4)))
    clocks = align(field.lives).clocks
    assert max(field.errors(clocks).values()) < 0.02 and clocks[c].wrong < 0.05
