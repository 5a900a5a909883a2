"""Paths, placements and settings as users write them by hand, from the file to the delivery ratio."""

import tomllib

import numpy as np
import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.mobility.models import MODELS
from tests.support.command import here
from tests.support.inputs.scenarios import SCENARIOS, codes
from tests.support.inputs.traces import TRACES, read, refusal, x_at


def load(name, overrides=()):
    return topologies.load(SCENARIOS / f"{name}.toml", dict(overrides))


def test_a_host_that_walks_out_of_range_keeps_its_losses():
    scenario = load("walk-away")
    assert codes(scenario) == []
    assert measure_scenario(scenario)["numbers"]["ratio"] == pytest.approx(0.175, abs=0.02)


def test_a_host_whose_log_ends_early_is_named_unless_the_user_has_chosen(tmp_path):
    rows = [f"desk,{t},0,0\n" for t in range(71)] + [f"walker,{t},{t},0\n" for t in range(21)]
    (tmp_path / "log.csv").write_text("node,time,x,y\n" + "".join(rows))
    log = {"mobility.trace": str(tmp_path / "log.csv")}
    [warning] = runner.warnings(load("walk-away", log))
    assert (warning.code, '"walker"' in warning.message, '"desk"' in warning.message) == ("absent-hosts", True, False)
    for choice in ("down", "stay"):
        assert codes(load("walk-away", log | {"mobility.absent": choice})) == []


@pytest.mark.parametrize(("options", "warns"), [({}, True), ({"absent": "down"}, False)])
def test_vehicles_enter_and_leave(options, warns):
    scenario = topologies.build({"mobility": {"trace": str(TRACES / "fcd/sumo30.fcd.xml.xz"), **options}})
    assert scenario.downtime()
    assert ("absent-hosts" in codes(scenario)) == warns


def test_a_run_outlasts_the_paths_of_hosts_that_stay():
    scenario = load("walk-back")
    assert (codes(scenario), x_at(scenario.movement(), 25, 59, host=1)) == ([], [400, 50])


def test_a_table_without_times_places_still_hosts():
    scenario = load("still-hosts")
    assert scenario.movement().positions(29).tolist() == [[0, 0], [90, 20], [180, 0], [260, 40]]
    assert codes(scenario) == []
    assert codes(load("still-hosts", {"radio.range": 92})) == ["isolated-hosts"]


def test_inspect_proposes_a_usable_run_for_still_hosts():
    shown = here("trace", "inspect", "still-hosts.csv", cwd=SCENARIOS).stdout
    assert codes(topologies.build(tomllib.loads(shown[shown.index("[run]") :]))) == []


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("node,x,y\na,0,0\nb,30,0\n", {}),
        ("Name;X (km);Y (km);Z\na;0;0;0\nb;0.03;0;0\n", {}),
        ("x y host\n0 0 a\n30 0 b\n", {}),
        ("a,0,0\nb,30,0\n", {"format": "csv", "columns": "node,x,y"}),
        ("id,lat,lon\na,0,10\nb,0,10.00027\n", {}),
        ("node,time,x,y\na,,0,0\nb,0,0,0\nb,10,30,0\n", {}),
    ],
)
def test_still_hosts_in_other_spellings(tmp_path, text, options):
    movement = read(tmp_path, text, **options)
    first, second = movement.positions(20)
    assert (movement.names, np.linalg.norm(second - first)) == (["a", "b"], pytest.approx(30, abs=0.1))


def test_a_second_position_without_a_time_is_refused(tmp_path):
    assert refusal(tmp_path, "node,wann,x,y\na,0,0,0\na,5,9,0\n").startswith("trace:3: found a second position of")


def test_each_village_keeps_its_hosts():
    paths = load("two-villages").movement().trajectories
    for members, low, high in ((paths[1:6], (0, 0), (100, 100)), (paths[6:], (600, 0), (700, 100))):
        points = np.concatenate([path.points for path in members])
        assert (points >= low).all()
        assert (points <= high).all()


@pytest.mark.parametrize("model", MODELS)
def test_a_rectangle_shifts_any_model_and_survives_saving(tmp_path, model):
    def group(area):
        return load("two-villages", {"groups.east.mobility": {"model": model, "area": area}})

    (tmp_path / "saved.toml").write_text(group([-600, 50, -300, 250]).to_toml())
    shifted = topologies.load(tmp_path / "saved.toml").movement().positions(30)[6:]
    assert shifted == pytest.approx(group([300, 200]).movement().positions(30)[6:] + np.array([-600, 50]))


def test_groups_with_areas_need_no_other_area():
    groups = {"west": {"count": 2, "mobility": {"area": [50, 80]}}}
    groups["east"] = {"count": 2, "mobility": {"area": [60, -10, 90, 40]}}
    assert topologies.build({"run": {"duration": 60}, "groups": groups}).mobility.area == (0, -10, 90, 80)


def test_an_inverted_rectangle_is_refused():
    with pytest.raises(topologies.ScenarioError, match=r"groups.east.mobility.area: .*x_min, y_min, x_max, y_max"):
        load("two-villages", {"groups.east.mobility.area": [600, 0, 100, 100]})


@pytest.mark.parametrize(("distance", "expected"), [(40, ["isolated-hosts"]), (29, ["isolated-hosts"]), (20, [])])
def test_hosts_beyond_the_range_that_check_prints_are_isolated(distance, expected):
    assert codes(load("steep-path-loss", {"mobility.positions": [[k * distance, 0] for k in range(3)]})) == expected


def test_pairs_without_a_path_loss_in_an_event_log_get_a_warning():
    assert codes(load("partial-path-loss")) == ["unlisted-links"]


@pytest.mark.extended
def test_each_event_counts_until_the_run_ends_if_the_deadline_is_longer():
    assert codes(load("long-deadline")) == []
    shorter = {"run.duration": 300, "run.window": [0, 300], "run.grace": 0, "workload.flows.every": 30}
    scenario = load("long-deadline", shorter)
    assert measure_scenario(scenario)["numbers"]["expected"] == scenario.expected_events == 60
