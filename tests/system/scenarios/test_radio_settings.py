"""The effect of a scenario's radio keys in the simulator."""

import math

import numpy as np
import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.emulation.radio.medium import propagation_of


def pair(**radio) -> topologies.Scenario:
    return topologies.build({"run": {"duration": 60}, "mobility": {"positions": [[0, 0], [9, 0]]}, "radio": radio})


def test_shadowing_is_correlated_as_the_docs_say():
    scenario = pair(model="log_distance", coherence=1)
    model = propagation_of(scenario.radio, scenario.movement(), 1)
    values = np.array([model.shadowing(0, 1, k / 8) for k in range(40_000)])
    after_one, after_two = (np.corrcoef(values[lag:], values[:-lag])[0, 1] for lag in (8, 16))
    assert (after_one, after_two) == pytest.approx((1 / math.pi, 0), abs=0.05)


def test_a_flood_sends_no_unicast():
    tables = {"run": {"duration": 12}, "mobility": {"positions": [[0, 0], [100, 0], [200, 0]]}}
    tables |= {"node": {"tree": "none", "strategy": "flood"}, "radio": {"loss": 0.3}}
    tables["faults"] = [{"at": 6, "host": 1, "action": "stop"}, {"at": 7, "host": 1, "action": "start"}]
    counts = []
    observe(topologies.build(tables), lambda t, node, kind, fields: counts.append(fields.get("unicasts")))
    assert set(counts) == {None, 0}


PARK = "run.duration = 60\nhosts.count = 3\nmobility.area = [300, 200]\n"
FLOOD = {"tree": "none", "strategy": "flood"}


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


def prefixed(table, values):
    return {f"{table}.{key}": value for key, value in values.items()}


def test_unicast_settings_do_not_affect_flooding(park):
    def seen(values):
        found = []
        scenario = topologies.load(park, prefixed("node", FLOOD) | {"run.duration": 12, "radio.loss": 0.3} | values)
        observe(scenario, lambda *record: found.append(record))
        return found

    assert seen({"radio.retries": 0, "radio.data_rate": 9e6}) == seen({})
