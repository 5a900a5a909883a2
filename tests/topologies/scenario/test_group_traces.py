"""Groups with traces of their own."""

import numpy as np
import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.topologies.scenario.errors import ScenarioError

FILES = {
    "walkers.movements": "0 0 0 60 60 0\n0 0 9 60 60 9\n",
    "street.csv": "node,time,x,y\na,0,0,0\nb,0,120,0\n",
    "cars.fcd.csv": "timestep_time;vehicle_id;vehicle_x;vehicle_y\n0;0;300;5\n10;0;400;5\n10;1;700;5\n60;1;200;5\n",
    "ann.csv": "time,lat,lon\n2026-05-01T10:00:00Z,48,11\n2026-05-01T10:01:00Z,48,11\n",
    "bus.csv": "time,lat,lon\n2026-05-01T09:59:30Z,48,11\n2026-05-01T10:01:30Z,48.004,11\n",
    "late.csv": "time,lat,lon\n2026-05-01T12:00:00Z,48,11\n2026-05-01T12:01:00Z,48,11\n",
    "met.contacts": "a b 0 60\n",
}
CARS = 'groups.cars.mobility.trace = "cars.fcd.csv"\n'


@pytest.fixture
def load(tmp_path):
    def load(text):
        for name, content in (FILES | {"x.toml": text}).items():
            (tmp_path / name).write_text(content)
        return topologies.load(tmp_path / "x.toml")

    return load


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("others", "names"),
    [
        ('mobility.trace = "walkers.movements"', ["0", "1", "cars:0", "cars:1"]),
        ('mobility.trace = "street.csv"', ["a", "b", "0", "1"]),
        ("hosts.count = 2\nmobility.area = [99, 99]", ["0", "1", "cars:0", "cars:1"]),
        ('groups.walkers.mobility.trace = "walkers.movements"', ["0", "1", "cars:0", "cars:1"]),
    ],
)
def test_cars_from_one_tool_meet_hosts_from_another_and_the_run_repeats(load, tmp_path, others, names):
    scenario = load(f"{others}\n{CARS}")
    movement = scenario.movement()
    assert (scenario.names, scenario.run.duration) == (names, 60)
    assert movement.positions(10)[2:].tolist() == [[400, 5], [700, 5]]
    assert scenario.downtime()[3] == [(0, 10)]
    run = runner.run(scenario, tmp_path / "run")
    down = scenario.downtime()
    (tmp_path / "cars.fcd.csv").unlink()
    again = topologies.load(run / "scenario.toml")
    assert (again.names, again.downtime()) == (names, down)
    assert np.array_equal(again.movement().positions(10), movement.positions(10))


def test_a_group_may_take_some_of_the_hosts_or_name_its_members(load):
    base = f'mobility.trace = "street.csv"\n{CARS}'
    assert load(f"{base}groups.cars.count = 1").names == ["a", "b", "0"]
    assert load(f'{base}groups.cars.hosts = ["b"]').movement().positions(5).tolist() == [[0, 0], [350, 5]]


def test_traces_with_dates_and_degrees_share_their_clock_and_their_plane(load):
    ann, bus = load('mobility.trace = "ann.csv"\ngroups.bus.mobility.trace = "bus.csv"').movement().positions(0)
    assert bus - ann == pytest.approx([0, 111.2], abs=0.1)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ('groups.g.mobility.trace = "none.csv"', "groups.g.mobility.trace: .*no such file"),
        ('groups.g.mobility.trace = "met.contacts"', "give a trace of positions"),
        ('groups.g.mobility.trace = "late.csv"', "12:00:00 .* but a movement from"),
        (f"{CARS}groups.cars.count = 3", "2 hosts for a group of 3"),
        (f"{CARS}groups.cars.mobility.start = 30", "groups.cars.mobility.trace lasts 30 s"),
    ],
)
def test_a_trace_that_does_not_fit_its_group_is_refused(load, text, problem):
    with pytest.raises(ScenarioError, match=problem):
        load(f'mobility.trace = "ann.csv"\n{text}')
