"""Selfish hosts and other settings of single hosts, from the scenario to the results."""

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
from tests.support.command import here
from tests.support.inputs.scenarios import SCENARIOS, chain

SELFISH_RELAY = {
    "run": {"duration": 20, "warm_up": 8, "deadline": 6, "capture": False},
    "hosts.1.node.selfish": True,
    "workload.flows.pairs": [[0, 1], [0, 2], [1, 2]],
}
RELAY_LOSS = {(0, 2, "selfish", "selfish host 1 did not pass it on")}


def losses(result):
    outcomes = result.tables.read("outcomes").to_pandas()
    lost = outcomes[~outcomes["in_time"]]
    return set(lost[["source", "node", "reason", "detail"]].itertuples(index=False, name=None))


def test_a_relay_with_its_own_flood_probability_loses_half_of_the_events():
    assert measure_scenario(topologies.load(SCENARIOS / "selfish-relay.toml"))["numbers"]["ratio"] == 0.5


def test_a_setting_that_must_be_equal_gives_one_error(tmp_path):
    shown = here("run", SCENARIOS / "selfish-relay.toml", "--set", "hosts.1.node.strategy=flood", cwd=tmp_path)
    [error] = shown.stderr.splitlines()
    assert "must be equal on all hosts" in error
    assert shown.returncode == 2


@pytest.mark.extended
@pytest.mark.expensive_after(2)
@pytest.mark.parametrize(
    "keys",
    [
        {},
        {"node.strategy": "flood"},
        {"node.strategy": "mpl"},
        {"node.strategy": "shortest_path"},
        {"node.strategy": "aodv"},
        {"node.strategy": "odmrp"},
        {"node.strategy": "colored", "node.diameter": 2},
        {"node.carry": "epidemic"},
        {"node.carry": "spray_and_wait"},
        {"node.recovery": "combined"},
        {"node.recovery": "push"},
        {"workload.catch_up": True},
        {"workload.payload": 4000},
    ],
    ids=str,
)
def test_a_selfish_relay_publishes_and_receives_but_passes_nothing_on(tmp_path, keys):
    result = analyse_run(runner.run(chain(SELFISH_RELAY | keys), tmp_path / "run"))
    assert losses(result) == RELAY_LOSS
    assert result.numbers["ratio"] == pytest.approx(2 / 3, abs=0.05)


@pytest.mark.extended
@pytest.mark.parametrize("strategy, lost", [("flood", set()), ("subscription", RELAY_LOSS)])
def test_a_detour_around_a_selfish_relay_helps_only_without_the_tree(tmp_path, strategy, lost):
    detour = {
        "mobility.positions": [[0, 0], [100, 0], [200, 0], [100, 50]],
        "faults": [{"at": 5, "host": 3, "action": "start"}],
        "node.strategy": strategy,
        "node.overhearing": False,
    }
    assert losses(analyse_run(runner.run(chain(SELFISH_RELAY | detour), tmp_path / "run"))) == lost
