"""A host runs exactly while it is present and no fault keeps it down."""

import random

import pytest

from roamcast import topologies
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.mobility import Movement, Trajectory
from roamcast.topologies.scenario.inputs.churn import absence_records, churn, is_down
from roamcast.topologies.scenario.schema.faults import HostFault, LinkFault

NEXT = {
    "up": {"stop": "down", "crash": "down", "freeze": "frozen"},
    "frozen": {"stop": "down", "crash": "down", "thaw": "up"},
    "down": {"start": "up"},
}


def state_at(time: float, state: str, changes: list[HostFault]) -> str:
    """Raises KeyError for a transition that is invalid in the current state."""
    for change in changes:
        if change.at <= time:
            state = NEXT[state][change.action]
    return state


def test_any_faults_combine_with_any_presence_intervals():
    draw = random.Random(1)
    for _ in range(500):
        way = Trajectory([0], [[0, 0]], sorted(draw.choices(range(-1, 12), k=2 * draw.randrange(4))))
        times = sorted(draw.sample(range(1, 10), draw.randrange(6)))
        first = draw.choice(["up", "down"]) if times else "up"
        faults = []
        for at in times:
            faults.append(HostFault(at=at, host=0, action=draw.choice(list(NEXT[state_at(at, first, faults)]))))
        found = churn(faults, Movement(["a"], [way], 10))
        states = [state_at(t, "down" if found.late else "up", found.host_changes()) for t in range(10)]
        for t, state in enumerate(states):
            assert (state == "up") == (way.present(t) and state_at(t, first, faults) == "up")
            assert way.present(t) or state == "down"
        assert len({change.at for change in found.host_changes()}) == len(found.host_changes())
        assert found.never_up() == ([] if "up" in states else [0])


def test_a_stay_below_the_time_resolution_does_not_start_the_host():
    assert churn([], Movement(["a"], [Trajectory([0], [[0, 0]], [3, 3 + 1e-9])], 10)).never_up() == [0]


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("first", "last", "faults"),
    [
        (0, 20, [(0, "crash")]),
        (0, 20, [(2, "start"), (2, "stop")]),
        (0, 2, [(2, "start")]),  # at the host's last record
        (1.9999999, 20, [(2, "crash")]),  # on arrival, apart from the rounding of a Unix time
    ],
)
def test_nothing_is_expected_at_a_host_that_goes_down_as_it_starts(tmp_path, first, last, faults):
    (tmp_path / "x.csv").write_text(f"node,time,x,y\n0,0,0,0\n0,20,0,0\n1,{first},50,0\n1,{last},50,0\n")
    tables = {
        "run": {"duration": 20, "warm_up": 0, "deadline": 2},
        "mobility": {"trace": str(tmp_path / "x.csv"), "absent": "down"},
        "workload": {"kinds": 2, "publish_interval": 1},
        "faults": [{"at": at, "host": 1, "action": action} for at, action in faults],
    }
    found = measure_scenario(topologies.build(tables))
    assert found["records"]["published"] > 10
    assert found["numbers"]["expected"] == 0


def test_a_restart_at_the_instant_of_a_start_leaves_the_host_up():
    faults = [HostFault(at=2, host=0, action=action) for action in ("start", "crash", "start")]
    assert churn(faults, Movement(["a"], [Trajectory([0], [[0, 0]])], 10)) == ({0}, [], faults[2:])


def test_each_absence_is_recorded_with_its_length_and_only_the_last_departure_as_final():
    presences = [None, [2, 4, 4, 5, 8, 9], [-1, 3, 7, 20], []]
    movement = Movement("abcd", [Trajectory([0], [[0, 0]], presence) for presence in presences], 10)
    assert [(time, kind, *fields.items()) for time, kind, fields in absence_records(movement)] == [
        (0, "host_absent", ("host", 1), ("seconds", 2)),
        (5, "host_absent", ("host", 1), ("seconds", 3)),
        (9, "host_absent", ("host", 1), ("seconds", 1)),
        (9, "host_left", ("host", 1)),
        (3, "host_absent", ("host", 2), ("seconds", 4)),
        (0, "host_absent", ("host", 3), ("seconds", 10)),
    ]


def test_a_host_is_down_from_the_start_of_a_period_until_just_before_its_end():
    downtime = {1: [(2, 4), (7, 9)]}
    assert [is_down(downtime, 1, time) for time in (1.9, 2, 4, 8)] == [False, True, False, True]
    assert [is_down(downtime, 1, *span) for span in ((4, 6.9), (4, 7), (0, 20))] == [False, True, True]
    assert not is_down(downtime, 0, 3)


def test_arrivals_and_faults_are_kept_apart_and_a_crash_during_a_freeze_continues_its_downtime():
    actions = [(2, "crash"), (3, "start"), (4, "freeze"), (6, "crash")]
    faults = [HostFault(at=at, host=0, action=action) for at, action in actions]
    faults.append(LinkFault(at=7, link=(0, 1), action="cut"))
    schedule = churn(faults, Movement("ab", [Trajectory([0], [[0, 0]], spans) for spans in (None, [1, 5])], 10))
    assert schedule.faults == faults
    assert schedule.presence == [HostFault(at=1, host=1, action="start"), HostFault(at=5, host=1, action="stop")]
    assert schedule.down() == {0: [(2, 3), (4, float("inf"))], 1: [(0, 1), (5, float("inf"))]}
