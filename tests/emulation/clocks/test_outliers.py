"""With replayed or predicted datagrams, clocks stay accurate or their error bounds widen."""

import math
import random

import pytest

from roamcast.emulation.clocks.alignment import DATAGRAMS, align
from roamcast.emulation.clocks.outliers import first_and_last, informative_windows, reject_outliers
from tests.support.inputs.clocks import A, B, C, Field, field_of, meet, random_walk


def forge(field: Field, a, b, late, span=(0, math.inf), times: int = 1, instead: bool = False) -> None:
    """Make `b` receive the counters that `a` sends within `span`, each delayed by `late()` s.

    With `instead`, the forged samples replace the genuine ones.
    """
    start, rate = field.clocks[a]
    sent = {
        counter: at
        for counter, t in field.incarnations[a].sent.items()
        if span[0] <= (at := t / rate + start) < span[1]
    }
    heard = [one for one in field.incarnations[b].heard[a] if not (instead and one[0] in sent)]
    heard += [(n, field.local_time(b, at + late() + k / 1000)) for n, at in sent.items() for k in range(times)]
    field.incarnations[b].heard[a] = sorted(heard, key=lambda one: one[1])


def send_unheard(field: Field, *names, span=(0, math.inf)) -> None:
    """Make the nodes send datagrams that nobody receives."""
    for name in names:
        sent = field.incarnations[name].sent
        for t in range(max(span[0], 20), min(span[1], 900), 10):
            sent[len(sent) + 1] = field.local_time(name, t)


def max_error(field: Field) -> float:
    """Return the largest clock error in s. Assert that a large error is within its bound and reported as a conflict."""
    result = align(field.incarnations)
    errors = field.errors(result.clocks)
    for name, clock in result.clocks.items():
        assert errors[name] < 0.05 or (result.conflicts and not errors[name] > clock.error), (
            name,
            errors[name],
            clock.error,
        )
    return max(errors.values())


@pytest.mark.parametrize(("a", "b"), [(A, B), (B, A)])
@pytest.mark.parametrize("lead", [0.5, 30.0])
def test_a_counter_that_is_sent_many_times_has_one_vote(a, b, lead):
    field = field_of(A, B)
    meet(field, A, B)
    forge(field, a, b, lambda: -lead, span=(400, 415), times=200)
    assert max_error(field) < 0.05


@pytest.mark.parametrize(("a", "b"), [(A, B), (B, A)])
@pytest.mark.parametrize("scatter", [0.0, 5.0])
def test_a_few_two_way_samples_outweigh_predicted_counters(a, b, scatter):
    field = field_of(A, B)
    meet(field, A, B, span=(400, 460))
    send_unheard(field, a)
    forge(field, a, b, lambda: -10 - field.rng.uniform(0, scatter))
    assert max_error(field) < 0.05


def test_consistent_samples_outweigh_forged_ones_that_replace_one_direction():
    field = field_of(A, B)
    field.talk(A, B, every=3.0)
    field.talk(B, A, every=20.0)
    forge(field, A, B, lambda: -field.rng.uniform(5, 60), instead=True)
    assert max_error(field) < 0.05
    assert align(field.incarnations).conflicts.keys() == {(A, B)}


@pytest.mark.parametrize("shift", [0.3, 20.0])
@pytest.mark.parametrize("span", [(100, 300), (700, 900)], ids=["meanwhile", "long after"])
def test_a_self_consistent_forged_contact_widens_the_bound(shift, span):
    field = field_of(A, B)
    meet(field, A, B, span=(20, 60))
    send_unheard(field, A, B, span=span)
    forge(field, A, B, lambda: -shift, span)
    forge(field, B, A, lambda: shift, span)
    max_error(field)
    result = align(field.incarnations)
    assert result.conflicts[A, B] >= shift
    assert not result.clocks[B].error < shift


@pytest.mark.parametrize("span", [(20, 200), (700, 900)], ids=["meanwhile", "long after"])
def test_a_forged_contact_between_strangers_is_checked_against_other_contacts(span):
    field = field_of(A, B, C)
    meet(field, A, C, span=(0, 200))
    meet(field, C, B, span=(0, 200))
    send_unheard(field, A, B, span=span)
    forge(field, A, B, lambda: -0.8, span)
    forge(field, B, A, lambda: 0.8, span)
    assert max_error(field) > 0.5


def test_one_way_samples_cannot_distinguish_early_from_late():
    field = field_of(A, B)
    field.talk(A, B)
    forge(field, A, B, lambda: -20.0, span=(400, 440))
    assert max_error(field) > 19


@pytest.mark.parametrize("seed", range(25))
def test_bounds_hold_for_any_forgery_beside_a_genuine_contact(seed):
    rng = random.Random(seed)
    field = field_of(A, B, C)
    for pair in ((A, B), (B, C)):
        meet(field, *pair, span=(start := rng.uniform(20, 700), start + rng.choice((70, 600))))
    send_unheard(field, A, B, C)
    shift = rng.choice((0.5, 3.0, 100.0))
    scatter = rng.choice((0.0, 0.2, 10.0))
    span = (start := rng.uniform(0, 700), start + rng.choice((30, 900)))
    (a, b) = rng.sample((A, B, C), 2)
    forge(field, a, b, lambda: -shift - rng.uniform(0, scatter), span, rng.choice((1, 5)), rng.random() < 0.3)
    if rng.random() < 0.6:
        forge(field, b, a, lambda: shift + scatter, span)
    max_error(field)


def test_one_wrong_record_among_many_true_ones_costs_no_accuracy():
    field = field_of(A, B)
    meet(field, A, B)
    field.incarnations[B].heard[A].append((40, field.incarnations[B].heard[A][39][1] - 30))
    result = align(field.incarnations)
    assert not result.conflicts
    assert result.clocks[B].method == DATAGRAMS
    assert result.clocks[B].error < 0.05


def test_consistent_walks_have_no_conflicts():
    assert not any(align(random_walk(seed)[0]).conflicts for seed in range(20))


def test_a_counter_keeps_its_first_reception_and_a_much_later_last_one():
    heard = [(1, 50.0), (1, 10.0), (1, 30.0), (2, 20.1), (2, 20.0), (3, 5.0)]
    assert first_and_last(heard) == [(1, 10.0), (1, 50.0), (2, 20.0), (3, 5.0)]


def test_a_window_counts_unless_a_neighbor_on_either_side_implies_tighter_bounds():
    tops = {0: 0.1, 1: 0.001, 2: 0.1, 3: 0.6, 4: 0.0, 50: 0.53}
    floors = {0: -0.1, 1: -0.001, 2: -0.1, 3: 0.5, 50: 0.4}
    assert informative_windows(tops, floors, 60.0, rate_error=1e-5) == [1, 3, 50]


def test_a_queued_event_and_a_stall_in_the_middle_give_no_bound_in_either_direction():
    def samples(delay):
        return [(0, delay), (10, delay + 5), (20, delay), (30, delay + 5)], [(1, delay + 0.5), (21, delay + 3)]

    upper, lower, rejected, uncertainty = reject_outliers(samples(7.25), samples(-6.75))
    assert upper == [(0, 7.25), (1, 7.75), (20, 7.25), (30, 12.25)]  # the clock may have jumped at the end
    assert (lower, rejected, uncertainty) == ([(0, 6.75), (1, 6.25), (20, 6.75), (30, 1.75)], [], 0)
