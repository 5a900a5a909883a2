"""The built-in models in a scenario: keys, BonnMotion's names, errors and warnings."""

import tomllib

import pytest

from roamcast import topologies
from roamcast.mobility.models import MODELS
from roamcast.topologies.scenario.schema_errors import describe_key
from tests.support.inputs.scenarios import codes

AREA = {"x": 300, "y": 200}


def build(model, keys=AREA):
    return topologies.build(
        {"run": {"duration": 60, "seed": 7}, "hosts": {"count": 6}, "mobility": {"model": model, **keys}}
    )


@pytest.mark.parametrize("name", MODELS)
def test_every_model_works_with_its_defaults_and_survives_being_written(name):
    scenario = build(name)
    expected = MODELS[name](area=(300, 200)).movement(6, 60, seed=7)
    assert (scenario.movement().positions(30) == expected.positions(30)).all()
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario
    assert codes(scenario) == []


def test_bonnmotion_parameter_names_are_equivalent_to_ranges():
    theirs = build("random_waypoint", AREA | {"minspeed": 1, "maxspeed": 3, "maxpause": 9})
    assert theirs == build("random_waypoint", {"area": [300, 200], "speed": [1, 3], "pause": [0, 9]})
    assert describe_key("mobility.maxspeed", topologies.Scenario)[0] == "m/s"


@pytest.mark.parametrize(
    ("model", "keys", "expected"),
    [
        ("rpgm", {"x": 3}, "x: found no y; give both"),
        ("rpgm", {"area": ["300", 200]}, 'area[0]: found "300"; expected a number'),
        ("rpgm", AREA | {"speed": [1, 2], "maxspeed": 3}, "maxspeed: found speed as well; give either speed or"),
        ("rpgm", AREA | {"maxspeed": True}, "maxspeed: found true; expected a number"),
        ("rpgm", AREA | {"minspeed": 3}, "minspeed: found 3 to 1.5"),
        ("rpgm", AREA | {"maxdist": 100}, "maxdist: found 100; expected less than half"),
        ("rpgm", AREA | {"nn": 3}, "nn: found an unknown key; use hosts.count"),
        ("rpgm", AREA | {"ignore": 1e9}, "a shorter ignore"),
        ("RPGM", {"area": [9, 9]}, 'did you mean "rpgm"?'),
        ("random_walk", AREA | {"maxpause": 1}, 'it is for model = "random_waypoint" or "random_direction" or "rpgm"'),
        ("random_walk", AREA | {"mode": "s", "minspeed": 0}, "minspeed: found a minimum speed of 0"),
        ("random_walk", AREA | {"modeDelta": 1e-6}, "modeDelta: found a movement that takes about 3.6e+08 steps"),
        ("manhattan_grid", AREA | {"minspeed": 1}, 'did you mean "minSpeed"?'),
        ("manhattan_grid", AREA | {"minSpeed": 2}, "meanSpeed: found 1; expected minSpeed (2) or more"),
        ("manhattan_grid", AREA | {"pauseProb": 0.9}, "expected a sum of 1 or less"),
        ("static_grid", AREA | {"columns": 7}, "columns: found 7; expected at most the number of hosts (6)"),
    ],
)
def test_errors_name_the_key_as_it_was_written(model, keys, expected):
    with pytest.raises(topologies.ScenarioError) as caught:
        build(model, keys)
    [problem] = caught.value.problems
    assert expected in problem


@pytest.mark.parametrize(
    ("model", "keys", "code"),
    [
        ("random_direction", {"ignore": 10}, "mobility-model"),
        ("gauss_markov", {"ignore": 0}, "mobility-model"),
        ("random_walk", {"x": 1e6}, "isolated-hosts"),
        ("static_grid", {"x": 9000}, "isolated-hosts"),
    ],
)
def test_warnings_about_parameters(model, keys, code):
    assert codes(build(model, AREA | keys)) == [code]
