"""Small scenarios: those of tests/data/scenarios, and a chain for tests of warnings."""

from pathlib import Path

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.topologies.scenario.inheritance import merge, override_layer

SCENARIOS = Path(__file__).parents[2] / "data" / "scenarios"
CHAIN = {"run": {"duration": 60}, "mobility": {"positions": [[0, 0], [100, 0], [200, 0]]}}


def chain(overrides: dict) -> topologies.Scenario:
    """Return a scenario of three hosts in a row for 60 s, with values under dotted keys."""
    return topologies.build(merge(CHAIN, override_layer(overrides, CHAIN, "test")))


def flow(subscribe: dict | None = None, **publish) -> dict:
    """Return overrides with which host 0 publishes to all every 5 s. None removes a key of the publication."""
    publish = {"hosts": [0], "every": 5, "event": {"a": 2}} | publish
    return {
        "workload.subscribe": [{"filter": "a > 1"} | (subscribe or {})],
        "workload.publish": [{key: value for key, value in publish.items() if value is not None}],
    }


def codes(scenario: topologies.Scenario) -> list[str]:
    """Return the codes of a scenario's warnings."""
    return [warning.code for warning in runner.warnings(scenario)]
