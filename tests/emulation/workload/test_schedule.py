"""The times of publications and subscriptions, with fixed seeds and within statistical bounds."""

import math
import statistics
from collections import Counter
from itertools import pairwise

import pytest

from roamcast import topologies
from roamcast.emulation.workload import plan, schedule
from roamcast.emulation.workload.plan import table_events
from roamcast.topologies.scenario.schema.workload import Publish, Subscribe
from tests.support.inputs.workloads import client_calls, table

SIGMAS = 4.5  # tolerance in standard deviations; the seed was not tuned


def times(end: float = 10_000.0, hosts: int = 1, host: int = 0, seed: int = 1, **keys) -> list[float]:
    row = Publish.model_validate({"event": {"a": 1}, **keys})
    return [event[0] for event in table_events(row, 0, host, host, hosts, seed, end)]


def near(count: float, mean: float) -> bool:
    """Return whether a count of independent events is within SIGMAS of its mean."""
    return abs(count - mean) <= SIGMAS * math.sqrt(mean)


def test_several_hosts_are_never_in_lockstep_unless_asked():
    phases = [times(hosts=20, host=host, every=10.0)[0] for host in range(20)]
    assert len(set(phases)) == 20
    assert all(0 <= phase < 10 for phase in phases)
    assert 2 < statistics.mean(phases) < 8
    assert max(phases) - min(phases) > 5
    for host in range(3):
        found = times(hosts=20, host=host, every=10.0, end=100.0)
        assert all(later - earlier == pytest.approx(10.0) for earlier, later in pairwise(found))
        assert len(found) == 10
    assert {times(hosts=20, host=host, every=10.0, spread=0.0)[0] for host in range(20)} == {0.0}
    assert times(every=10.0, at=3.0)[:2] == [3.0, 13.0]  # a single host starts exactly at `at`


def test_jitter_shifts_each_event_without_accumulating():
    found = times(every=10.0, jitter=0.2, end=10_000.0)
    off = [time - 10.0 * k for k, time in enumerate(found)]
    assert max(map(abs, off)) <= 2.0
    assert statistics.pstdev(off) == pytest.approx(4.0 / math.sqrt(12), rel=0.1)


def test_poisson_has_its_rate_and_memoryless_gaps():
    found = times(process="poisson", every=2.0)
    gaps = [later - earlier for earlier, later in pairwise(found)]
    assert near(len(found), 5000)
    assert near(sum(gap > 2.0 for gap in gaps), len(gaps) / math.e)
    assert statistics.pstdev(gaps) == pytest.approx(2.0, rel=0.1)
    assert times(process="poisson", every=2.0, seed=2) != found == times(process="poisson", every=2.0)


def test_bursts_have_their_size_and_gap():
    found = times(every=10.0, burst=3, gap=0.5, end=30.0)
    assert found == [0.0, 0.5, 1.0, 10.0, 10.5, 11.0, 20.0, 20.5, 21.0]
    assert times(every=1.0, burst=3, gap=0.75, end=3.0) == sorted(
        k + n * 0.75 for k in range(3) for n in range(3) if k + n * 0.75 < 3
    )
    drawn = times(every=10.0, burst={"choice": [1, 11], "weights": [1.0, 1.0]}, gap=0.0)
    assert set(Counter(drawn).values()) == {1, 11}
    assert len(drawn) == pytest.approx(6000, rel=0.05)


@pytest.mark.expensive
def test_nothing_is_published_during_off_periods():
    found = times(every=1.0, on=10.0, off=20.0, end=300.0)
    assert len(found) == 100
    assert all(time % 30.0 < 10.0 for time in found)
    drawn = times(process="poisson", every=0.5, on={"exponential": 30.0}, off={"exponential": 60.0}, end=100_000.0)
    assert len(drawn) == pytest.approx(100_000 / 3 / 0.5, rel=0.1)
    assert max(later - earlier for earlier, later in pairwise(drawn)) > 100
    begins = {times(every=1.0, on=10.0, off=20.0, hosts=8, host=host)[0] for host in range(8)}
    assert max(begins) > 5  # some hosts begin while off


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("on", "off", "share"),
    [
        ({"exponential": 30}, {"exponential": 120}, 0.2),
        (10, {"exponential": 290}, 1 / 30),
        ({"uniform": [1, 19]}, {"choice": [10, 910], "weights": [9, 1]}, 1 / 11),
        ({"walk": [20, 0]}, {"normal": [80, 20]}, 0.2),
    ],
)
def test_as_many_hosts_are_on_at_the_start_as_later(on, off, share):
    hosts = 3000
    row = Subscribe.model_validate({"filter": "a = 1", "on": on, "off": off})
    held = [one for host in range(hosts) for one in schedule.subscription_periods(row, 0, host, hosts, 1, 100.0)]
    for time in (0.0, 15.0, 60.0):
        assert near(sum(one.begin <= time < (one.until or math.inf) for one in held), share * hosts)


@pytest.mark.expensive
def test_the_first_minute_of_hosts_that_pause_has_the_mean_rate():
    keys = {"every": 10.0, "on": {"exponential": 30}, "off": {"exponential": 120}}
    count = sum(len(times(60.0, 3000, host, **keys)) for host in range(3000))
    assert count == pytest.approx(3000 * 60 / 10 / 5, rel=0.1)


@pytest.mark.expensive
def test_a_day_has_its_highest_rate_at_noon():
    row = {"process": "poisson", "every": 1.0, "day": 1000.0, "night": 0.25}
    found = times(end=20_000.0, **row)
    by_hour = Counter(int(time % 1000 // 250) for time in found)
    assert near(len(found), 20_000)
    depth = 0.6  # (1 - 0.25) / (1 + 0.25)
    day = 5000 * (1 + depth * 2 / math.pi)
    night = 5000 * (1 - depth * 2 / math.pi)
    assert near(by_hour[1] + by_hour[2], 2 * day)
    assert near(by_hour[0] + by_hour[3], 2 * night)
    shifted = Counter(int(time % 1000 // 500) for time in times(end=20_000.0, noon=250.0, **row))
    assert shifted[0] > 2 * shifted[1]
    # a periodic process has the same mean
    assert len(times(end=20_000.0, every=1.0, day=1000.0)) == pytest.approx(20_000, abs=2)


def test_extra_attributes_change_no_times_and_other_hosts_change_no_draws():
    plain = Publish(event={"a": 1}, every=5.0, process="poisson")
    more = Publish.model_validate(
        {"event": {"a": 1, "b": {"normal": [0, 1]}}, "every": 5.0, "process": "poisson", "payload": {"uniform": [1, 9]}}
    )
    lines = [
        [line for line in client_calls(table(publish=(row,)), hosts=3) if isinstance(line[2], dict)]
        for row in (plain, more)
    ]
    assert [line[:2] for line in lines[0]] == [line[:2] for line in lines[1]]
    alone = client_calls(table(publish=(more,)), hosts=3, down=(0, 2))
    assert [line for line in lines[1] if line[1] == 1] == [line for line in alone if isinstance(line[2], dict)]


def test_clients_come_and_go_by_rate():
    row = Subscribe.model_validate(
        {"filters": ["a = 1", "b = 1", "c = 1"], "pick": 1, "on": {"exponential": 20.0}, "off": {"exponential": 10.0}}
    )
    lines = [line for line in client_calls(table(subscribe=(row,)), hosts=20, end=10_000.0) if str(line[2])[0] in "+-"]
    began = sum(line[2].startswith("+") for line in lines)
    assert began == pytest.approx(20 * 10_000 / 30, rel=0.1)
    assert all(
        near(count, began / 3) for count in Counter(line[2] for line in lines if line[2].startswith("+")).values()
    )
    own = [line for line in lines if line[1] == 3]
    assert [line[2][0] for line in own[:6]] == ["+", "-", "+", "-", "+", "-"]
    assert all(earlier[2][1:] == later[2][1:] for earlier, later in zip(own[::2], own[1::2]))
    held = sum(later[0] - earlier[0] for earlier, later in zip(own[::2], own[1::2]))
    assert held == pytest.approx(10_000 * 2 / 3, rel=0.15)


def test_each_host_picks_its_own_filters_and_keeps_them():
    row = Subscribe.model_validate({"filters": [f"a = {k}" for k in range(50)], "pick": 3})
    lines = client_calls(table(subscribe=(row,)), hosts=5)
    picked = [frozenset(line[2] for line in lines if line[1] == host and line[2].startswith("+")) for host in range(5)]
    assert all(len(one) == 3 for one in picked)
    assert len(set(picked)) == 5


@pytest.mark.parametrize(("every", "on", "off"), [(0.7, 0.9, 0.1), (1.0, 0.3, 0.7), (0.2, 0.3, 0.7)])
def test_times_do_not_drift_over_many_short_spans(every, on, off):
    row = {"at": 0.1, "every": every, "on": on, "off": off, "until": 590, "burst": 3, "event": {"a": 1}, "hosts": [0]}
    tables = {"run": {"duration": 600}, "mobility": {"positions": [[0, 0], [1, 1]]}, "workload": {"publish": [row]}}
    times = [event[0] for _, _, event in plan.all_events(topologies.build(tables))]
    assert len(times) > 100
    assert times == [round(time, 1) for time in times]


@pytest.mark.parametrize(("keys", "times"), [
    ({"every": 0.7, "until": 2.1}, [0, 0.7, 1.4]),
    ({"burst": 9, "gap": 0.3, "until": 0.9}, [0, 0.3, 0.6]),
    ({"every": 0.3, "on": 0.9, "off": 1.2}, [0, 0.3, 0.6, 2.1, 2.4, 2.7]),
])  # fmt: skip
def test_rounding_does_not_admit_an_event_due_exactly_at_the_end(keys, times):
    assert list(schedule.publication_times(Publish(event={"a": 1}, **keys), 0, 0, 0, 1, 1, 4.0)) == times


def test_a_single_subscriber_starts_on_and_its_last_period_ends_with_the_table():
    def periods(**keys):
        row = Subscribe.model_validate({"filter": "a = 1", "at": 5, "on": 10, "off": 3, **keys})
        return [period[:2] for period in schedule.subscription_periods(row, 0, 0, 1, 1, 35.0)]

    assert periods() == [(5, 15), (18, 28), (31, None)]
    assert periods(until=25) == [(5, 15), (18, 25)]


def test_events_are_closest_at_noon_and_keep_their_mean_rate_over_a_day():
    found = times(every=1.0, day=48.0, night=0.25, end=48.0)
    gaps = {later - earlier: earlier for earlier, later in pairwise(found)}
    assert len(found) == pytest.approx(48, abs=1)
    assert gaps[min(gaps)] == pytest.approx(24, abs=1)
    assert min(gaps) / max(gaps) == pytest.approx(0.25, abs=0.03)
