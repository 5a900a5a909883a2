"""A group's name wherever hosts are listed."""

import pytest

from roamcast import topologies
from roamcast.topologies.scenario.errors import ScenarioError

BASE = """
run.duration = 20
hosts.names = ["ann", "ben", "cy"]
mobility.area = [300, 300]
groups.phones.count = 2
groups.roof.hosts = ["cy", "ann"]
"""
LISTS = [
    "workload.hosts = HOSTS",
    "workload.roam = HOSTS",
    "workload.flows.hosts = HOSTS",
    "workload.flows.to = HOSTS",
    "workload.subscribe = [{ hosts = HOSTS, count = 1, filter = 'a = 1' }]",
    "workload.publish = [{ hosts = HOSTS, event = { a = 1 } }]",
    "churn = { uptime = 9, downtime = 2, hosts = HOSTS }",
    "faults = [{ at = 3, action = 'corrupt', hosts = HOSTS }]\nnode.strategy = 'subscription'",
]


@pytest.fixture
def load(tmp_path):
    def load(text):
        (tmp_path / "scenario.toml").write_text(BASE + text)
        return topologies.load(tmp_path / "scenario.toml")

    return load


@pytest.mark.parametrize("line", LISTS)
def test_a_group_stands_for_its_members(load, line):
    def with_hosts(hosts):
        return load(line.replace("HOSTS", hosts))

    assert with_hosts('["roof", "ben"]') == with_hosts('["cy", "ann", "ben"]')
    assert with_hosts('"phones"') == with_hosts('["phones3", "phones4"]')


def test_a_group_can_be_the_seeds(load):
    assert (
        load('node = { tree = "fixed", seeds = ["roof", "192.0.2.1"] }').node.seeds == "10.0.0.3, 10.0.0.1, 192.0.2.1"
    )


def test_a_host_takes_precedence_over_a_group_of_its_name(load):
    assert load('groups.ann.hosts = ["ben"]\nworkload.hosts = ["ann"]').workload.hosts == (0,)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('workload.hosts = ["roof", "rof"]', 'hosts[1]: found "rof", which is no host or group; did you mean "roof"?'),
        ('workload.hosts = ["bem"]', 'found "bem", which is not a host; did you mean "ben"?'),
        ('workload.flows.pairs = [["roof", "ben"]]', 'found "roof", which is a group; give a single host here'),
        ('workload.hosts = ["roof", "cy"]', 'found host 2 ("cy") twice'),
    ],
)
def test_a_wrong_name_gets_one_error(load, text, message):
    with pytest.raises(ScenarioError) as error:
        load(text)
    [problem] = error.value.problems
    assert message in problem
