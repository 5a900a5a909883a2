"""The positions that Mininet-WiFi gets, and their lateness."""

from functools import cache
from types import SimpleNamespace

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast import topologies
from roamcast.emulation.realtime import clock, fidelity, probe
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import Network
from roamcast.emulation.worlds.mininet.updates import MIN_STEP, NetworkEnded, PositionUpdates, Updates
from tests.support import runs
from tests.support.plans import chain_plan


@pytest.mark.extended_after(3)
@pytest.mark.parametrize("name", ["rwp50-ped", "park-12", "split-and-merge", "minute-apart"])
@given(times=st.lists(st.floats(0.0, 120.0), min_size=1, max_size=12))
def test_positions_follow_the_trace_however_late_the_update(name, times):
    movement = _movement(name)
    reported = np.full((len(movement), 3), np.nan)
    updates = PositionUpdates(movement)
    for t in times:  # in any order and with any gaps, since errors do not accumulate
        for host, *place in updates.moved(t):
            reported[host] = place
        at = probe.places(movement, t)
        assert np.abs(reported[:, : at.shape[1]] - at).max() <= MIN_STEP
    assert updates.moved(times[-1]) == []


@cache
def _movement(name):
    return topologies.load(runs.LIBRARY / f"{name}.toml").movement()


@pytest.fixture
def bench(tmp_path, monkeypatch):
    """The `updates` of three hosts in a row, the `driver` at their other end, and a function that goes to a time."""
    machine = SimpleNamespace(monotonic=lambda: 7000.0)
    monkeypatch.setattr(clock, "time", machine)
    scheduler = clock.RealTimeScheduler()
    scheduler.began = 7000.0
    plan = chain_plan(tmp_path)
    channel, driver = Channel.pair()
    plan.network = Network(channel, -1, [], {}, has_medium=False)

    def advance(t):
        machine.monotonic = lambda: 7000.0 + t
        scheduler.advance()
        return list(iter(lambda: driver.receive(0), {}))

    with plan.poll:
        yield SimpleNamespace(updates=Updates(plan, scheduler), driver=driver, advance=advance, stats=plan.positions)
    channel.close()
    driver.close()


def test_updates_that_wait_for_the_driver_become_one_and_an_unanswered_one_is_late(bench):
    bench.updates.step()
    assert bench.advance(0.01) == [{"at": [], "started": []}]
    for t, host in ((0.35, 2), (0.65, 1)):
        bench.updates.started(host)
        assert bench.advance(t) == []
        bench.driver.send({"survey": {"at": t}})
        assert bench.updates.receive() == {"at": t}
        assert bench.advance(t + 0.01) == [{"at": [], "started": [host]}]
    lateness = fidelity.lateness([bench.stats])
    assert (lateness["samples"], lateness["worst"], lateness["worst_from"]) == (4, pytest.approx(0.55, abs=1e-5), 0.1)
    bench.advance(3.45)
    bench.updates.end()
    assert fidelity.lateness([bench.stats])["worst"] == pytest.approx(3.05, abs=1e-5)


def test_a_driver_that_fails_or_dies_ends_the_run(bench):
    bench.driver.send({"failed": "wmediumd has ended"})
    bench.driver.close()
    for reason in ("wmediumd has ended", "was killed"):
        with pytest.raises(NetworkEnded, match=reason):
            bench.updates.receive()


def test_a_move_by_hand_is_found_while_it_lasts_and_the_first_is_noted(bench):
    for t, x in ((1, 200), (2, 210), (3, 220), (4, 200)):
        bench.advance(t)
        moved = bench.updates.moved_by_hand({"places": [[0, 0, 0], [100, 0, 0], [x, 0, 0]]})
        assert moved == ({} if x == 200 else {2: [x, 0, 0]})
    [note] = bench.updates.notes
    assert "moved a station at 2.0 s" in note
