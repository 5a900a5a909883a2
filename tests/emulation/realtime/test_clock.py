"""The real-time scheduler."""

import time

from roamcast.emulation.realtime.clock import RealTimeScheduler


def test_actions_run_in_order_at_their_own_times_and_lateness_is_reported():
    late = []
    ran = []
    scheduler = RealTimeScheduler(late.append)
    for at in (0.02, 0.01, 0.03, 0.01):
        scheduler.call_at(at, lambda at=at: ran.append((at, scheduler.now())))
    scheduler.call_at(0.02, lambda: scheduler.call_at(0.025, lambda: ran.append((0.025, scheduler.now()))))
    assert scheduler.now() == 0.0
    assert scheduler.due() == 0.01
    scheduler.began = time.monotonic() - 1.0  # everything is a second overdue
    scheduler.advance()
    assert ran == [(0.01, 0.01), (0.01, 0.01), (0.02, 0.02), (0.025, 0.025), (0.03, 0.03)]
    assert len(late) == 6
    assert all(0.96 < seconds < 30 for seconds in late)
    assert 1.0 <= scheduler.now() <= scheduler.elapsed()
    assert scheduler.due() is None


def test_time_never_goes_back_and_nothing_is_early():
    scheduler = RealTimeScheduler(lambda seconds: None)
    scheduler.began = time.monotonic()
    ran = []
    scheduler.call_at(1000.0, lambda: ran.append("early"))
    scheduler.advance()
    now = scheduler.now()
    scheduler.call_at(now - 5.0, lambda: ran.append(scheduler.now()))  # an action in the past runs now
    scheduler.advance()
    assert ran == [now]
    scheduler.began -= 10.0
    scheduler.advance(until=8.0)
    assert scheduler.now() == 8.0
