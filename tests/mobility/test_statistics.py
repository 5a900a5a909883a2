"""Statistics of movements, against BonnMotion's values, a graph search and cases worked out by hand."""

import functools
import re

import numpy as np
import pytest
from scipy.sparse.csgraph import connected_components

from roamcast import mobility
from roamcast.mobility import Movement, Trajectory, statistics
from roamcast.mobility.contacts import CONTACT
from tests.support.inputs.traces import TRACES

REFERENCE = TRACES / "reference"
MOVING = ("gm25", "manh30", "rpgm40", "rwp100_strip", "rwp3d_15", "rwp50_ped", "ssrwp30")
DETAILED = ("manh30", "rwp3d_15", "rwp50_ped")
RANGES = (100, 250)


@functools.cache
def trace(name: str) -> Movement:
    return mobility.read(TRACES / "bonnmotion" / f"{name}.movements.gz")


@functools.cache
def network(name: str, radius: int) -> statistics.Network:
    return statistics.network(trace(name), radius, 0.0, trace(name).duration)


def bonnmotions_partitions(movement: Movement, found: statistics.Network) -> float:
    """Our mean, with the error that BonnMotion's has: it overlooks the break of a link that existed at time 0 until a
    newer link breaks in the same partition. Its partitions over time do not have this error."""
    links = found.contacts.copy()
    end = movement.duration
    i, j, up, down = (links[field] for field in CONTACT.names)
    overlooked = np.where(up == 0, down, np.inf)
    down[up == 0] = end
    for t, host in sorted(zip(down[found.complete()].tolist(), i[found.complete()])):
        if overlooked.min() < t:
            graph = np.zeros((len(movement),) * 2)
            now = (up < t) & (t <= down)
            graph[i[now], j[now]] = 1
            partition = connected_components(graph, directed=False)[1]
            noticed = (overlooked < t) & (partition[i] == partition[host])
            down[noticed] = t
            overlooked[noticed] = np.inf
    late = statistics.network(Movement(movement.names, movement.trajectories, end, links=links), np.inf, 0.0, end)
    return late.over_time(late.partitions).mean


@pytest.mark.expensive_after(7)
@pytest.mark.extended_after(4)
@pytest.mark.parametrize("radius", RANGES)
@pytest.mark.parametrize("name", [*MOVING, "static20"])
def test_means_and_counts_match_bonnmotion(name, radius):
    rows = re.findall(r'"(.+)" +(\S+) +(\S+)', (REFERENCE / f"{name}.stats").read_text())
    theirs = {key: float(values[RANGES.index(radius)]) for key, *values in rows}
    found = network(name, radius)
    ours = {
        "avg. degree": found.over_time(found.degree()).mean,
        "avg. num. of partitions": bonnmotions_partitions(trace(name), found),
        "avg. link duration": statistics.spread(found.durations()).mean,
        "total links": len(found.contacts),
        "link breaks": found.complete().sum(),
        "avg. number of link changes": found.contacts_per_pair().mean(),
    }
    if name in MOVING:
        ours["avg. time to link break"] = found.durations()[found.complete()].mean()
    assert ours == pytest.approx({key: theirs[key] for key in ours}, rel=1e-9)


@pytest.mark.parametrize("name", MOVING)
def test_the_mean_speed_matches_bonnmotion(name):
    theirs = re.search(r"average node speed = (\S+)", (REFERENCE / f"{name}.stats").read_text())[1]
    alone = [Movement("a", [one], one.times[-1]) for one in trace(name).trajectories]  # it ignores a final pause
    ours = np.mean([statistics.legs(one, 0.0, one.duration).speeds().mean for one in alone])
    assert ours == pytest.approx(float(theirs), rel=1e-9)


@pytest.mark.parametrize("name", DETAILED)
def test_link_durations_and_inter_contact_times_match_bonnmotion(name):
    found = network(name, 100)
    durations, gaps = (np.loadtxt(REFERENCE / f"{name}.{kind}_100.txt.gz") for kind in ("ld", "ict"))
    assert np.sort(found.durations()) == pytest.approx(np.sort(durations), abs=1e-8)
    assert np.sort(found.inter_contact_times()) == pytest.approx(np.sort(gaps[:, 1]), abs=1e-8)


@pytest.mark.parametrize("name", DETAILED)
def test_degree_and_partitions_over_time_match_bonnmotion(name):
    found = network(name, 100)
    for kind, ours in (("nodedeg", found.degree()), ("part", found.partitions)):
        times, theirs = np.loadtxt(REFERENCE / f"{name}.stats_100.{kind}.gz").T
        assert ours[np.searchsorted(found.times, times + 1e-8) - 1] == pytest.approx(theirs)


@pytest.mark.parametrize("seed", range(10))
def test_partitions_of_a_contact_trace_equal_those_of_a_graph_search(seed):
    """Whole seconds make many changes coincide, and give some contacts no length."""
    draw = np.random.default_rng(seed)
    count = 4 + 3 * seed
    rows = [(i, j, up := draw.integers(40), up + draw.integers(12)) for i in range(count) for j in range(i + 1, count)]
    links = np.array(rows, CONTACT).view(np.recarray)
    movement = Movement(list(map(str, range(count))), [Trajectory([0], [[0, 0]])] * count, 50, links=links)
    found = statistics.network(movement, np.inf, 2.0, 48.0)
    for t, partitions, total in zip(found.times, found.partitions, found.links):
        graph = np.zeros((count, count))
        graph[links.i, links.j] = (links.up <= t) & (t < links.down)
        assert (partitions, total) == (connected_components(graph, directed=False)[0], graph.sum())


@pytest.mark.parametrize(
    ("times", "duration", "period"),
    [
        ([0, 60, 90], 100, (0, 100)),
        ([-20, -10, 90], 100, (0, 100)),
        ([0, 0, 0], 0, (0, 1)),
        ([1e9, 1e9 + 5, 1e9 + 9], 1e9 + 9, (1e9, 1e9 + 9)),
        ([1e9, 1e9 + 5, 1e9 + 9], 9, (1e9, 1e9 + 9)),
        ([0, 1e9, 1e9 + 9], 1e9 + 9, (1e9, 1e9 + 9)),
    ],
)
def test_the_period_leaves_out_the_decades_before_a_trace_in_unix_time(times, duration, period):
    assert statistics.period(Movement("a", [Trajectory(times, [[0, 0], [0, 0], [5, 0]])], duration)) == period


@pytest.mark.parametrize("zero", [0.0, 1.7e9])
def test_absent_hosts_do_not_count(zero):
    stands = Trajectory([zero], [[0, 0]], np.add([0, 80], zero))
    passes = Trajectory(np.add([0, 100], zero), [[-100, 0], [100, 0]], np.add([[20, 45], [55, 70]], zero))
    never = Trajectory([zero], [[5, 5]], [])
    movement = Movement("abc", [stands, passes, never], zero + 100)
    found = statistics.network(movement, 20.0, zero, zero + 100)
    assert found.times - zero == pytest.approx([0, 20, 40, 45, 55, 60, 70, 80, 100])
    assert found.partitions.tolist() == [1, 2, 1, 1, 1, 2, 1, 0]
    assert found.over_time(found.partitions) == pytest.approx((110 / 80, 1, 1, 1, 2, 2))
    assert found.over_time(found.degree()).mean == pytest.approx(10 / 80)
    assert found.inter_contact_times() == pytest.approx([10])
    assert found.contacts_per_host(3).tolist() == [2, 2, 0]
    legs = statistics.legs(movement, zero, zero + 100)
    assert legs.area().tolist() == [[-60, 0], [40, 0]]
    assert (legs.speeds(), legs.paused()) == ((80 / 120, 0, 0, 0, 2, 2), 80 / 120)


def test_quantiles_follow_the_weights_and_a_value_without_weight_does_not_count():
    found = statistics.spread(np.array([9.0, 1, 99, 4, 2, 7]), np.array([1.0, 1, 0, 8, 4, 6]))
    assert found == (4.6, 1, 2, 4, 7, 9)


@pytest.mark.parametrize(
    ("duration", "start", "expected"), [(60.9, 10, 50), (60.9, 60.5, 0.4), (60, 60, None), (0, 0, None)]
)
def test_a_run_replays_the_whole_seconds_that_remain(duration, start, expected):
    assert statistics.run_duration(Movement("a", [Trajectory.fixed((0, 0))], duration), start) == expected


def test_a_contact_trace_reaches_back_to_its_first_contact():
    contacts = np.array([(0, 1, -3, 5), (1, 2, -8, -6)], dtype=CONTACT)
    assert statistics.before_zero(Movement.of_contacts("abc", contacts, 9)) == 8
