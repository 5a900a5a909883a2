"""Virtual time: order, timers, bounds."""

from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation.scheduler import Clock


@given(st.lists(st.floats(0.0, 100.0)))
def test_actions_run_in_time_order_with_ties_in_scheduling_order(times):
    clock = Clock()
    ran = []
    for number, time in enumerate(times):
        clock.call_at(time, lambda number=number: ran.append((clock.now(), number)))
    clock.run(100.5)
    assert ran == sorted((time, number) for number, time in enumerate(times))
    assert clock.actions == len(times)
    assert clock.now() == 100.5


def test_an_action_due_at_the_end_waits_for_the_next_run():
    clock = Clock()
    ran = []
    clock.call_at(5.0, lambda: ran.append(clock.now()))
    clock.run(5.0)
    assert ran == []
    clock.run(6.0)
    assert ran == [5.0]


def test_an_action_scheduled_in_the_past_runs_now():
    clock = Clock()
    ran = []
    clock.call_at(5.0, lambda: clock.call_at(1.0, lambda: ran.append(clock.now())))
    clock.run(10.0)
    assert ran == [5.0]


def test_cancelled_timers_and_timers_of_stopped_nodes_do_not_fire():
    clock = Clock()
    ran = []
    living = SimpleNamespace(alive=True)
    dying = SimpleNamespace(alive=True)
    clock.timer(living, 1.0, lambda: ran.append("kept"))
    clock.timer(living, 1.0, lambda: ran.append("cancelled")).cancel()
    clock.timer(dying, 2.0, lambda: ran.append("dead"))
    clock.call_at(1.5, lambda: setattr(dying, "alive", False))
    late = clock.timer(living, 3.0, lambda: ran.append("late"))
    clock.run(10.0)
    late.cancel()  # harmless
    assert ran == ["kept", "late"]


def test_cancelled_timers_do_not_pile_up():
    clock = Clock()
    owner = SimpleNamespace(alive=True)
    kept = []
    for number in range(50_000):
        timer = clock.timer(owner, 1000.0 + number, lambda number=number: kept.append(number))
        if number % 1000:
            timer.cancel()
    assert len(clock._heap) < 15_000
    clock.run(100_000.0)
    assert kept == list(range(0, 50_000, 1000))


def test_stopping_ends_a_run_between_two_actions():
    clock = Clock()
    ran = []

    def act() -> None:
        ran.append(clock.now())
        clock.stopping = len(ran) == 3
        clock.call_at(clock.now() + 1.0, act)

    clock.call_at(0.0, act)
    clock.run(100.0)
    assert ran == [0.0, 1.0, 2.0]
    assert clock.now() == 2.0


def test_a_timer_counts_from_now_and_its_owner_is_blamed_for_its_error():
    clock = Clock()
    quiet, failing = SimpleNamespace(alive=True), SimpleNamespace(alive=True)
    ran = []
    clock.run(100.0)
    for delay in (2.0, -5.0):
        clock.timer(quiet, delay, lambda: ran.append(clock.now()))
    clock.timer(failing, 3.0, lambda: 1 / 0)
    clock.call_at(200.0, print)
    with pytest.raises(ZeroDivisionError):
        clock.run(300.0)
    assert (ran, clock.failed_owner is failing, clock.due()) == ([100.0, 102.0], True, 200.0)
    clock.clear()
    assert (clock.due(), clock.actions) == (None, 3)
