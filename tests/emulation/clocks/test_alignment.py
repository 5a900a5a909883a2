"""Alignment of clocks with arbitrary offsets and drift."""

import math
import random
import re
from itertools import combinations, permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation.clocks.alignment import (
    DATAGRAMS,
    MACHINE,
    ONE_WAY,
    REFERENCE,
    WALL,
    Clock,
    NoSuchWalk,
    Observations,
    align,
)
from roamcast.extensions.deployment import lint
from roamcast.extensions.deployment.suspend import Suspensions
from tests.support.inputs.clocks import WALL_CLOCK, A, B, C, Field, field_of, meet, random_walk


def test_two_drifting_clocks_are_aligned():
    field = Field({(0, 5): (0.0, 1.0), (1, 9): (300.0, 1 + 40e-6)}, until=3600)  # 130 ms apart at the end
    field.talk((0, 5), (1, 9))
    field.talk((1, 9), (0, 5))
    clocks = align(field.incarnations).clocks
    assert clocks[0, 5].method == REFERENCE
    assert clocks[1, 9].method == DATAGRAMS
    assert max(field.errors(clocks).values()) < min(0.02, clocks[1, 9].error + 0.005)


@pytest.mark.parametrize("until", [20, 70, 600])
@pytest.mark.parametrize("ppm", [80, -80])
def test_drift_is_corrected_up_to_both_ends_of_a_walk(until, ppm):
    field = Field({A: (0.0, 1.0), B: (1.0, 1 + ppm * 1e-6)}, until=until)
    for a, b in permutations(field.clocks):
        field.talk(a, b, every=0.5, delay=0.0005, jitter=0.001)
    clocks = align(field.incarnations).clocks
    assert field.errors(clocks)[B] < 0.0003
    assert clocks[B].error < 0.0012


def test_a_clock_that_stops_early_is_not_bent_by_one_that_drifts_on():
    field = Field({A: (0.0, 1.0), B: (1.0, 1 + 80e-6), C: (2.0, 1 - 15e-6)}, until=130)
    for a, b in permutations(field.clocks, 2):
        delay = 0.001 if {a, b} == {A, C} else 0.0003  # so the best path from A to C leads through B
        field.talk(a, b, every=0.5, delay=delay, jitter=0.0005, span=(0, 55 if C in (a, b) else math.inf))
    clocks = align(field.incarnations).clocks
    for t in range(2, 55):
        assert clocks[C].run_time(field.local_time(C, t)) == pytest.approx(t, abs=0.0003)


def test_over_several_hops_and_incarnations_the_most_accurate_path_is_taken():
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
    clocks = align(field.incarnations).clocks
    assert all(clock.method in (REFERENCE, DATAGRAMS) for clock in clocks.values())
    assert max(field.errors(clocks).values()) < 0.01  # avoids the path with 500 ms of uncertainty


def test_one_way_and_isolated_nodes_are_aligned():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (100.0, 1.0), (2, 1): (200.0, 1.0)}, until=1000)
    field.talk((0, 1), (1, 1), delay=0.003)
    for name, (start, _) in field.clocks.items():
        field.incarnations[name].wall_offsets = [1_700_000_000 + start + (0.7 if name == (2, 1) else 0.0)]
    clocks = align(field.incarnations).clocks
    assert [clocks[name].method for name in sorted(clocks)] == [REFERENCE, ONE_WAY, WALL]
    errors = field.errors(clocks)
    assert errors[1, 1] < 0.02
    assert errors[2, 1] == pytest.approx(0.7, abs=0.02)
    assert math.isnan(clocks[2, 1].error)


def test_events_align_where_no_datagram_was_recorded():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (7.0, 1.0)}, until=600)
    for k in range(20):
        for a, b in (((0, 1), (1, 1)), ((1, 1), (0, 1))):
            field.incarnations[b].deliveries[a].append(
                (field.local_time(a, 10.0 + 25 * k), field.local_time(b, 10.004 + 25 * k))
            )
    clocks = align(field.incarnations).clocks
    assert clocks[1, 1].method == DATAGRAMS
    assert max(field.errors(clocks).values()) < 0.005


@pytest.mark.extended
@given(
    st.dictionaries(
        st.integers(0, 9).map(lambda node: (node, 1 + node % 3)),  # a node never has two incarnations at once
        st.tuples(st.floats(0, 500), st.floats(-5e-5, 5e-5)),
        min_size=1,
        max_size=6,
    ),
    st.integers(0, 10**6),
)
def test_time_zero_is_the_first_start_and_clock_errors_are_within_their_bounds(result, seed):
    field = Field({name: (start, 1 + drift) for name, (start, drift) in result.items()}, until=1000, seed=seed)
    for name, (start, _) in field.clocks.items():
        field.incarnations[name].wall_offsets = [WALL_CLOCK + start]
    for a in field.clocks:
        for b in field.clocks:
            if a[0] != b[0] and field.rng.random() < 0.6:
                field.talk(a, b, every=15.0)
    clocks = align(field.incarnations).clocks
    assert clocks.keys() == field.incarnations.keys()
    firsts = [clocks[name].run_time(incarnation.first) for name, incarnation in field.incarnations.items()]
    assert min(firsts) == pytest.approx(0.0, abs=1e-6)
    errors = field.errors(clocks)
    for name, clock in clocks.items():
        if clock.method == DATAGRAMS:  # between two estimates the clocks drift by a little more
            assert errors[name] <= clock.error + 0.05


@pytest.mark.parametrize("seed", range(8))
def test_error_bounds_hold_during_intermittent_contacts(seed):
    rng = random.Random(seed)
    field = Field({(node, 1): (0.0, 1 + rng.uniform(-2e-5, 2e-5)) for node in range(5)}, until=3600, seed=seed)
    meetings = [(a, b, rng.uniform(0, 3000)) for a, b in combinations(field.clocks, 2)]
    for a, b, start in meetings:
        for one, other in ((a, b), (b, a)):
            field.talk(one, other, delay=0.001, jitter=0.0005, span=(start, start + 600))
    clocks = align(field.incarnations).clocks
    for a, b, start in meetings:
        for t in range(int(start) + 90, int(start) + 510, 20):
            apart = clocks[a].run_time(field.local_time(a, t)) - clocks[b].run_time(field.local_time(b, t))
            assert abs(apart) <= clocks[a].error + clocks[b].error < 0.015


def check_latency_errors(seed):
    """Compare the error of each latency in a random walk with the bounds of both clocks, and return those bounds."""
    bounds = []
    incarnations, events = random_walk(seed)
    clocks = align(incarnations).clocks
    for a, b, published, came, delay in events:
        if {a, b} <= clocks.keys() and {clocks[a].method, clocks[b].method} <= {REFERENCE, DATAGRAMS}:
            bounds.append(clocks[a].error + clocks[b].error)
            assert abs(clocks[b].run_time(came) - clocks[a].run_time(published) - delay) <= bounds[-1], seed
    return bounds


@pytest.mark.expensive
def test_latency_errors_are_within_the_bounds_of_both_clocks():
    bounds = [bound for seed in range(40) for bound in check_latency_errors(seed)]
    assert len(bounds) > 1000
    assert sorted(bounds)[len(bounds) // 2] < 0.02  # and not because the bounds are useless


@pytest.mark.seeds(expensive=1)
def test_the_latency_errors_of_a_random_walk(seed):
    check_latency_errors(seed)


def test_an_event_that_comes_long_after_the_last_meeting_widens_the_bound():
    field = Field({(0, 1): (0.0, 1 + 30e-6), (1, 1): (0.0, 1.0)}, until=3600)
    for a, b in (((0, 1), (1, 1)), ((1, 1), (0, 1))):
        field.talk(a, b, jitter=0.001, span=(0, 100))
    assert align(field.incarnations).clocks[1, 1].error < 0.005
    field.incarnations[1, 1].deliveries[0, 1].append(
        (field.local_time((0, 1), 3500), field.local_time((1, 1), 3500.005))
    )
    clocks = align(field.incarnations).clocks
    assert 0.09 < field.errors(clocks)[1, 1] < clocks[1, 1].error


@pytest.mark.parametrize("seed", range(4))
def test_a_clock_that_is_slewed_gets_a_bound_that_holds(seed):
    field = Field({(0, 1): (0.0, 1 + 5e-4), (1, 1): (0.0, 1.0)}, until=600, seed=seed)
    for a, b in permutations(field.clocks):
        field.talk(a, b, every=16.0, jitter=0.001)
    clocks = align(field.incarnations).clocks
    assert field.errors(clocks)[1, 1] < clocks[1, 1].error


def test_bounds_from_two_meetings_allow_for_the_drift_between_them():
    field = Field({(0, 1): (0.0, 1 + 2e-6), (1, 1): (0.0, 1.0)}, until=3600)
    field.talk((1, 1), (0, 1), delay=0.003, jitter=1e-5, span=(3000, 3030))
    field.talk((0, 1), (1, 1), delay=0.003, jitter=1e-5, span=(0, 30))
    assert align(field.incarnations).clocks[1, 1].error > 0.1


def test_an_incarnation_that_heard_only_replayed_datagrams_is_excluded():
    incarnations = two_node_walk().incarnations
    incarnations[0, 7] = Observations(first=0.0, last=590.0, heard={(1, 1): list(incarnations[0, 1].heard[1, 1])})
    assert align(incarnations).excluded.keys() == {(0, 7)}


def test_empty_input_gives_no_clocks():
    assert align({}) == ({}, {}, {}, [], 0, {})


# ---- corrupt records


def two_node_walk(seed: int = 1, until: float = 600.0, both: bool = True) -> Field:
    """Return a walk of two nodes that are always in range."""
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (5.0, 1 + 20e-6)}, until=until, seed=seed)
    field.talk((0, 1), (1, 1))
    if both:
        field.talk((1, 1), (0, 1))
    return field


def corrupt_sample(field: Field, receiver, sender, error: float, share: float = 0.5) -> Field:
    """Shift one of `receiver`'s samples of `sender` by `error` s."""
    heard = field.incarnations[receiver].heard[sender]
    at = int(len(heard) * share)
    counter, t = heard[at]
    heard[at] = counter, t + error
    return field


@pytest.mark.parametrize("error", [-1e6, -3600.0, -30.0, -1.0, -0.2, 0.2, 30.0, 1e6])
@pytest.mark.parametrize("who", [0, 1])
def test_a_single_outlier_does_not_shift_any_clock(error, who):
    sound = align(two_node_walk().incarnations).clocks
    receiver, sender = ((0, 1), (1, 1))[:: 1 if who else -1]
    result = align(corrupt_sample(two_node_walk(), receiver, sender, error).incarnations)
    for name, clock in sound.items():
        assert all(abs(clock.run_time(t) - result.clocks[name].run_time(t)) < 0.02 for t in range(0, 600, 10))
    if -1000 < error < 0:  # late samples, and samples far from all others, contradict nothing
        ((pair, (count, worst)),) = result.outliers.items()
        assert pair == ((0, 1), (1, 1))
        assert count == 1
        assert worst == pytest.approx(-error, abs=0.3)


@pytest.mark.parametrize("error", [-1e6, -30.0, -5.0])
def test_a_one_way_outlier_moves_no_clock(error):
    sound = align(two_node_walk(both=False).incarnations).clocks
    result = align(corrupt_sample(two_node_walk(both=False), (1, 1), (0, 1), error).incarnations)
    assert result.clocks[1, 1].method == ONE_WAY
    assert result.outliers[(0, 1), (1, 1)][0] == 1
    assert result.clocks[1, 1].run_time(300.0) == pytest.approx(sound[1, 1].run_time(300.0), abs=0.02)


def test_a_minority_of_outliers_is_discarded():
    field = two_node_walk(until=1800.0)
    for share in (0.1, 0.3, 0.31, 0.6, 0.9):
        corrupt_sample(field, (1, 1), (0, 1), -30.0, share)
    result = align(field.incarnations)
    assert result.outliers[(0, 1), (1, 1)][0] == 5
    assert max(field.errors(result.clocks).values()) < 0.03


def test_days_of_drift_produce_no_outliers():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (0.0, 1 + 80e-6)}, until=2 * 86400.0)  # 14 s apart at the end
    for a, b in (((0, 1), (1, 1)), ((1, 1), (0, 1))):
        field.talk(a, b, every=30.0)
    result = align(field.incarnations)
    assert result.outliers == {}
    assert max(field.errors(result.clocks).values()) < 0.05


# ---- incarnations that heard nobody


def with_isolated_node(wall: float | None, until: float = 600.0, first: float = 0.0) -> dict:
    """Return a walk with correct wall clocks, and an isolated incarnation of node 2 with this wall clock."""
    incarnations = two_node_walk(until=until).incarnations
    incarnations[0, 1].wall_offsets, incarnations[1, 1].wall_offsets = [WALL_CLOCK] * 2, [WALL_CLOCK + 5.0] * 2
    incarnations[2, 7] = Observations(first=first, last=until, wall_offsets=[] if wall is None else [wall] * 2)
    return incarnations


@pytest.mark.parametrize(
    ("wall", "says"),
    [
        (12.0, "its wall clock said 1970-01-01 00:00"),
        (1_600_000_000.0, "its wall clock said 2020-09-13 12:26"),
        (WALL_CLOCK - 86400.0, r"its wall clock \(2023-11-13 22:13\) puts it outside the walk"),
        (WALL_CLOCK - 601.0, "outside the walk"),
        (WALL_CLOCK + 700.0, "outside the walk"),
        (1.9e9, "outside the walk"),
        (None, "it recorded no wall clock"),
    ],
)
@pytest.mark.parametrize("until", [75.0, 600.0])
def test_an_isolated_node_with_an_implausible_clock_is_left_out(wall, says, until):
    incarnations = with_isolated_node(wall, until)
    result = align(incarnations)
    assert result.clocks.keys() == {(0, 1), (1, 1)}
    assert result.clocks == align({n: incarnations[n] for n in result.clocks}).clocks
    if until == 600.0:
        assert result.excluded.keys() == {(2, 7)}
        assert re.match(
            rf"it exchanged no datagram with the others, and {says}|it exchanged no datagram .*{says}",
            result.excluded[2, 7],
        )


def test_an_isolated_node_is_excluded_even_if_it_ran_longest():
    incarnations = with_isolated_node(12.0)
    incarnations[2, 7].last = 90_000.0
    assert align(incarnations).excluded.keys() == {(2, 7)}


def test_an_isolated_node_is_aligned_by_a_plausible_wall_clock():
    result = align(with_isolated_node(WALL_CLOCK + 60.0))
    assert result.clocks[2, 7].method == WALL
    assert result.excluded == {}
    assert result.clocks[2, 7].run_time(0.0) == pytest.approx(60.0, abs=0.02)


def test_isolated_nodes_with_overlapping_wall_clocks_are_kept():
    wall_offsets = {
        (0, 1): 12.0,
        (1, 1): WALL_CLOCK,
        (2, 1): WALL_CLOCK + 50.0,
        (3, 1): WALL_CLOCK - 1e7,
        (4, 1): WALL_CLOCK + 9.0,
    }
    result = align(
        {name: Observations(first=0.0, last=300.0, wall_offsets=[wall]) for name, wall in wall_offsets.items()}
    )
    assert result.excluded.keys() == {(0, 1), (3, 1)}
    assert result.clocks[2, 1].run_time(0.0) == 50.0


def test_two_unset_wall_clocks_do_not_confirm_each_other():
    result = align({name: Observations(first=0.0, last=300.0, wall_offsets=[12.0]) for name in ((0, 1), (1, 1))})
    assert len(result.clocks) == len(result.excluded) == 1


def test_one_wrong_wall_clock_reading_changes_no_time():
    incarnations = with_isolated_node(WALL_CLOCK + 60.0)
    for place in range(4):
        wall_offsets = [WALL_CLOCK + 60.0] * 3
        wall_offsets.insert(place, 1.9e9)
        incarnations[2, 7].wall_offsets = wall_offsets
        assert align(incarnations).clocks[2, 7].run_time(0.0) == pytest.approx(60.0, abs=0.02)


def test_a_wall_clock_that_was_set_counts_with_its_new_value():
    incarnations = with_isolated_node(None)
    incarnations[2, 7].wall_offsets = [12.0, 12.0, WALL_CLOCK + 60.0, WALL_CLOCK + 60.1]
    assert align(incarnations).clocks[2, 7].run_time(0.0) == pytest.approx(60.0, abs=0.2)


def test_wall_clocks_never_make_two_incarnations_of_a_node_overlap():
    """The second incarnation of node 0 heard nobody, and started with the same wall clock time as the first."""
    incarnations = with_isolated_node(None)
    del incarnations[2, 7]
    incarnations[0, 2] = Observations(first=0.0, last=50.0, wall_offsets=[WALL_CLOCK + 10.0] * 2)
    result = align(incarnations)
    assert result.clocks.keys() == {(0, 1), (1, 1)}
    assert result.excluded == {
        (0, 2): "it exchanged no datagram with the others, and by its wall clock node 0 would run twice at once"
    }


def on_one_machine(field: Field, *names) -> None:
    for name in names:
        start, rate = field.clocks[name]
        field.incarnations[name].machine = "one"
        field.incarnations[name].zero = 5000.0 + start * rate


def test_nodes_on_one_machine_share_its_clock_whatever_they_heard():
    field = Field({(node, 1): (3.7 * node, 1.0) for node in range(4)}, until=60)
    field.talk((0, 1), (1, 1))
    on_one_machine(field, *field.incarnations)
    clocks = align(field.incarnations).clocks
    assert sorted((clock.method, clock.error) for clock in clocks.values()) == [(MACHINE, 0)] * 3 + [(REFERENCE, 0)]
    assert max(field.errors(clocks).values()) < 1e-9


def test_nodes_on_a_second_machine_drift_together():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (30.0, 1 + 40e-6), (2, 1): (90.0, 1 + 40e-6)}, until=3600)
    field.talk((0, 1), (1, 1))
    field.talk((1, 1), (0, 1))
    on_one_machine(field, (1, 1), (2, 1))
    clocks = align(field.incarnations).clocks
    assert clocks[2, 1].method == DATAGRAMS
    assert max(field.errors(clocks).values()) < 0.02


def test_a_shared_clock_that_the_datagrams_contradict_is_ignored():
    field = Field({(0, 1): (0.0, 1.0), (1, 1): (3.0, 1.0)}, until=300)
    field.talk((0, 1), (1, 1))
    field.talk((1, 1), (0, 1))
    on_one_machine(field, *field.incarnations)
    field.incarnations[1, 1].zero += 2.0
    assert align(field.incarnations).clocks[1, 1].method == DATAGRAMS


def test_two_walks_on_one_machine_stay_apart():
    incarnations = {
        (node, day): Observations(0.0, 60.0, machine="one", zero=86400.0 * day) for node in (0, 1) for day in (1, 2)
    }
    assert [walk.members for walk in align(incarnations).walks] == [[(0, 1), (1, 1)], [(0, 2), (1, 2)]]


def test_a_single_delayed_event_does_not_shift_an_aligned_clock():
    a, b = (0, 1), (1, 1)
    field = Field({a: (0.0, 1.0), b: (5.0, 1 + 20e-6)}, until=300)
    field.talk(a, b, jitter=0.001, span=(0, 170))
    field.talk(b, a, jitter=0.001, span=(0, 230))
    field.incarnations[b].deliveries[a].append(
        (field.local_time(a, 209.0), field.local_time(b, 209.6))
    )  # it waited for a repair
    clocks = align(field.incarnations).clocks
    assert max(field.errors(clocks).values()) < 0.01
    assert clocks[b].error < 0.02


def test_a_replayed_event_does_not_override_an_earlier_accurate_contact():
    a, b, c = (0, 1), (1, 1), (2, 1)
    field = Field({a: (0.0, 1.0), b: (5.0, 1 + 20e-6), c: (9.0, 1 - 20e-6)}, until=600)
    for one, other in ((a, b), (b, a)):
        field.talk(one, other, jitter=0.001)
    for one, other in ((a, c), (c, a)):
        field.talk(one, other, jitter=0.001, span=(0, 150))
    field.talk(c, b, jitter=0.001, span=(400, 415))
    field.incarnations[c].deliveries[b].append((field.local_time(b, 395.0), field.local_time(c, 399.4)))
    clocks = align(field.incarnations).clocks
    assert max(field.errors(clocks).values()) < 0.02
    assert clocks[c].error < 0.05


def replay(field: Field, a, b, published: float, late: float) -> None:
    field.incarnations[b].deliveries[a].append((field.local_time(a, published), field.local_time(b, published + late)))


def notes(incarnations) -> list[str]:
    return list(lint.check_clocks(align(incarnations), Suspensions(incarnations, {})))


@pytest.mark.parametrize("meetings", [[], [(0, 100), (500, 900)]])
@pytest.mark.parametrize(("a", "b"), [(A, B), (B, A)])
def test_an_event_that_is_replayed_late_moves_no_clock(meetings, a, b):
    field = field_of(A, B)
    for span in meetings:
        meet(field, a, b, span)
    field.talk(a, b, span=(100, 170))
    field.talk(b, a, span=(250, 550))
    replay(field, a, b, 310, 195)
    assert max(field.errors(align(field.incarnations).clocks).values()) < 0.05
    assert not notes(field.incarnations)


def test_a_receive_only_node_is_aligned_by_datagrams_rather_than_a_late_event():
    field = field_of(A, B, C)
    meet(field, A, B)
    replay(field, A, C, 100, 300)
    [note] = notes(field.incarnations)
    assert note.startswith("node 2, epoch 1: aligned by events alone")
    field.talk(B, C, span=(400, 900))
    clocks = align(field.incarnations).clocks
    assert field.errors(clocks)[C] < 0.05
    assert not notes(field.incarnations)
    assert clocks[C].method == ONE_WAY, "nothing bounds its error"
    assert math.isnan(clocks[C].error), "nothing bounds its error"


@pytest.mark.parametrize("step", [40, -40])
@pytest.mark.parametrize("talk", [meet, Field.talk])
def test_a_clock_that_jumps_between_two_meetings_is_reported(talk, step):
    field = field_of(A, B)
    talk(field, A, B, span=(0, 200))
    field.clocks[B] = 5.0 + step, 1.0
    talk(field, A, B, span=(500, 900))
    [note] = notes(field.incarnations)
    assert re.search(r"nodes 0 and 1: .* 40\.\d+ s", note)


def test_a_host_that_stalls_and_then_reads_its_datagrams_has_a_consistent_clock():
    field = field_of(A, B)
    meet(field, A, B)
    heard = field.incarnations[B].heard[A]
    heard[:] = [(counter, 500.0 if 300 < t < 500 else t) for counter, t in heard]
    assert max(field.errors(align(field.incarnations).clocks).values()) < 0.05
    assert not notes(field.incarnations)


def test_a_whole_group_is_excluded_if_its_wall_clock_is_disproved():
    field = field_of(A, B, C, (0, 2), (3, 2))
    for a, b in ((A, B), (B, C), ((0, 2), (3, 2))):
        meet(field, a, b)
    for incarnation in field.incarnations.values():
        incarnation.wall_offsets = [WALL_CLOCK] * 2
    excluded = align(field.incarnations).excluded
    assert excluded.keys() == {(0, 2), (3, 2)}
    assert "node 0 would run twice" in excluded[3, 2]


def test_consistent_walks_get_notes_only_for_alignment_by_events_alone():
    assert [note for seed in range(20) for note in notes(random_walk(seed)[0]) if "events alone" not in note] == []


def test_a_clock_is_linear_between_its_points_and_constant_beyond_them():
    clock = Clock((10.0, 20.0, 60.0), (1.0, 3.0, 1.0), DATAGRAMS, 0.0)
    assert [clock.run_time(t) for t in (0, 10, 12.5, 30, 60, 99)] == [1, 11, 14, 32.5, 61, 100]


def test_walks_are_numbered_by_their_start_with_undated_ones_last_and_the_largest_is_the_default():
    network = {}
    for epoch, nodes, wall in [(1, 2, []), (2, 3, [WALL_CLOCK + 86400]), (3, 2, [WALL_CLOCK]), (4, 1, [])]:
        for node in range(nodes):  # each starts 10 s before the previous one
            zero = 1e4 * epoch - 10 * node
            network[node, epoch] = Observations(0, 60 - node, wall * (node == 0), machine="one", zero=zero)
    result = align(network)
    assert [(walk.number, walk.members[0][1], walk.start, walk.seconds) for walk in result.walks] == [
        (1, 3, WALL_CLOCK - 10, 70),
        (2, 2, WALL_CLOCK + 86400 - 20, 80),
        (3, 1, None, 70),
    ]
    assert (result.walk, set(align(network, 3).clocks)) == (2, {(0, 1), (1, 1)})
    for number in (0, 4):
        with pytest.raises(NoSuchWalk):
            align(network, number)
