"""Node settings and batteries of single hosts and groups."""

import tomllib

import pytest

from roamcast import topologies
from roamcast.topologies.scenario.errors import ScenarioError
from tests.support.inputs.scenarios import chain, codes

GROUP = {"groups.weak": {"hosts": [1, 2], "battery": 20, "node": {"cache_bytes": 5000, "selfish": True}}}


def test_a_host_overrides_its_group_which_overrides_all_hosts():
    scenario = chain(GROUP | {"hosts.battery": 10, "hosts.2": {"battery": 30, "node": {"cache_bytes": 9000}}})
    settings = scenario.node_settings(range(3)).values()
    assert [(own["cache_bytes"], own["selfish"]) for own in settings] == [(2 << 20, False), (5000, True), (9000, True)]
    assert scenario.batteries == {0: 10, 1: 20, 2: 30}
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario


def test_a_shared_setting_may_be_repeated_and_the_secret_is_not_saved():
    scenario = chain({"node.secret": "a private passphrase", "hosts.1.node.secret": "a private passphrase"})
    assert "private passphrase" not in scenario.to_toml()


@pytest.mark.parametrize(
    "keys, message",
    [
        ({"hosts.1.node.strategy": "flood"}, 'hosts.1.node.strategy: found "flood" with node.strategy = "adaptive"'),
        (GROUP | {"groups.weak.node.carry": "epidemic"}, r"groups.weak.node.carry: .*equal on all hosts.* \[node\]"),
        ({"hosts.1.node.secret": "hush"}, "hosts.1.node.secret: found another key; this setting must be equal"),
        ({"hosts.1.node.data_rate": 1e6}, r"only in \[radio\]"),
        ({"hosts.1.node.selfsh": True}, 'hosts.1.node.selfsh: found an unknown key; did you mean "selfish"'),
        ({"hosts.1.selfish": True}, 'did you mean "node.selfish"'),
        ({"hosts.1.node.flood_probability": 2}, "hosts.1.node.flood_probability: found 2; expected 1 or less"),
        ({"hosts.1.node.parameters.x": 2}, "hosts.1.node.parameters.x: found an unknown parameter"),
        ({"hosts.1.node": "yes"}, "hosts.1.node: found .*expected true or false"),
        ({"hosts.7.node.selfish": True}, "expected an id from 0 to 2"),
        (GROUP | {"groups.weak.node.hello_up": 9}, "groups.weak.node.hello_up: found 9; .*hello_window"),
        ({"hosts.1.battery": 0}, "hosts.1.battery: found 0; expected above 0"),
    ],
)
def test_an_invalid_setting_gives_one_error(keys, message):
    with pytest.raises(ScenarioError, match=message) as caught:
        chain(keys)
    assert len(caught.value.problems) == 1


def test_a_setting_without_effect_gives_a_warning():
    assert codes(chain({"hosts.1.node.flood_probability": 0})) == ["unused-key"]


def test_a_hosts_settings_are_checked_together_with_those_of_its_group():
    group = {"groups.g": {"hosts": [1, 2], "node": {"hello_window": 16}}}
    assert chain(group | {"hosts.1.node.hello_up": 15}).node_settings([1])[1]["hello_up"] == 15
    with pytest.raises(ScenarioError, match="hosts.ann.node.hello_up: found 15"):
        chain(group | {"hosts.names": ["ann", "ben", "cy"], "hosts.ann.node.hello_up": 15})
