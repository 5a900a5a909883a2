"""The verdicts on structure-less and semi-probabilistic routing follow the data."""

import pytest

from roamcast import topologies
from roamcast.emulation.reproduction.evaluation import required_runs
from roamcast.emulation.reproduction.papers.mesh import MESH
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.emulation.reproduction.verdicts import judge
from roamcast.topologies.inheritance import override_layer


def test_each_series_is_a_scenario_with_its_own_node():
    scenarios = [topologies.build(override_layer(run, {}, "")) for run in required_runs(MESH, MESH.panels, 1, {})]
    assert len(scenarios) == 21
    assert len({scenario.node.model_dump_json() for scenario in scenarios}) == 7


@pytest.mark.parametrize(
    ("panel", "series", "value", "claim"),
    [
        ("structureless-transmissions", "structureless", 1, 0),
        ("structureless-delivered", "first_copy", -11, 1),
        ("semi_probabilistic-delivered", "deterministic", 1, 2),
        ("semi_probabilistic-airtime", "probabilistic", -1, 3),
        ("structureless-wrong", "structureless", 1, 4),
    ],
)
def test_one_contrary_point_refutes_one_claim(panel, series, value, claim):
    tables = Tables()
    for key in ((one.name, curve.name, x) for one in MESH.panels for curve in one.series for x in one.sweep[1]):
        mean = 50 * ("wrong" not in key[0]) + value * (key == (panel, series, 20))
        tables.points[key] = Point(mean, mean, mean, 3)
    expected = ["differs" if index == claim else "agrees" for index in range(5)]
    assert [verdict.verdict for verdict in judge(MESH.claims, tables)] == expected
