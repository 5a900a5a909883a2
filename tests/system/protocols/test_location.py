"""Areas from the scenario to the metrics."""

import math

import pytest

from roamcast import topologies
from roamcast.node.filters.location.locator import Locator
from tests.support.inputs.scenarios import chain, codes, flow
from tests.support.observed import run

SHORT = {"run.duration": 24, "run.warm_up": 9, "run.deadline": 3}
EAST = [150, -10, 250, 10]  # contains host 2 of the chain


@pytest.mark.expensive_after(14)
@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("workload", "pairs"),
    [
        (flow(area=EAST), {(0, 2)}),
        (flow(radius=100), {(0, 0), (0, 1)}),
        (flow({"area": EAST, "hosts": [0]}, hosts=[1, 2], spread=1), {(2, 0)}),
    ],
    ids=["to an area", "to a radius", "from an area"],
)
@pytest.mark.parametrize(
    "settings",
    [
        {"node.location_tables": True},
        {"node.location_tables": True, "node.location_margin": 5, "workload.roam": [2]},
        {"node.advertisements": "on"},
        {"node.strategy": "structureless"},
        {"node.strategy": "flood", "workload.roam": [2]},
        {"node.signatures": True, "node.secret": "emulated"},
    ],
    ids=str,
)
def test_exactly_the_hosts_in_the_area_are_expected_and_served(settings, workload, pairs):
    metrics, records = run(chain(SHORT | workload | settings))
    assert {(int(fields["event"][0]), node) for _, node, fields in records["delivered"]} == pairs
    assert (metrics["expected"], metrics["ratio"], metrics["unsubscribed"], metrics["twice"]) == (3, 1, 0, 0)


def test_a_delivery_outside_the_area_violates_safety(monkeypatch):
    monkeypatch.setattr(Locator, "is_addressed", lambda *_: True)
    assert run(chain(SHORT | flow(area=EAST, at=10)))[0]["unsubscribed"] == 6


@pytest.mark.expensive
def test_deliveries_to_moving_hosts_agree_with_the_trace():
    scenario = topologies.build(
        {
            "run": {"duration": 30, "warm_up": 5, "deadline": 1},
            "hosts": {"count": 8},
            "mobility": {"area": [250, 250], "speed": [5, 10]},
            "radio": {"range": 400},
            "node": {"location_tables": True, "location_margin": 10},
            "workload": {"kinds": 1, "subscriptions": 1, "publish_interval": 2, "radius": 100, "until": 28},
        }
    )
    (metrics, records) = run(scenario)
    paths = scenario.movement().trajectories
    delivered = {(fields["event"], node) for _, node, fields in records["delivered"]}
    for t, source, fields in records["published"]:
        for host, path in enumerate(paths):
            distance = math.dist(path.position(t), paths[source].position(t))
            if t > 5 and abs(distance - 100) > 1.5:
                assert ((fields["event"], host) in delivered) == (distance < 100)
    assert metrics["expected"] > 100
    assert metrics["ratio"] == 1
    assert metrics["unsubscribed"] == 0


@pytest.mark.parametrize("workload", [flow(area=[9, 0, 1, 5]), flow({"area": [9, 0, 1, 5]})])
def test_an_inverted_area_gets_one_error(workload):
    with pytest.raises(topologies.ScenarioError, match=r"area: found \[9, 0, 1, 5\], which is inverted") as error:
        chain(workload)
    assert str(error.value).endswith("such as [1, 0, 9, 5]")
    assert "\n" not in str(error.value)


@pytest.mark.parametrize(
    ("overrides", "expected"),
    [
        (flow({"area": [0, 0, 1, 1]}, area=EAST), []),
        (flow({"area": EAST}), ["unmatched-filter"]),
        (flow(area=[48.1, 11.5, 48.2, 11.6]), ["unmeasured-events"]),
        (flow(area=EAST) | {"node.location_tables": True, "node.recovery": "push"}, ["unused-key"]),
    ],
)
def test_warnings(overrides, expected):
    assert codes(chain(overrides)) == expected
