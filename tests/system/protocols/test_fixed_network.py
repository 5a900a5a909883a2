"""The fixed tree in scenarios."""

from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.node.host.recording.journal_replay import replay
from tests.support.command import here
from tests.support.runs import of_kind, run

CHAIN = Path(topologies.__file__).with_name("chain-5.toml")


@pytest.mark.parametrize(
    ("given", "seeds"),
    [([], "10.0.0.1, 10.0.0.2, 10.0.0.3"), (["e", 1, "192.0.2.1:99"], "10.0.0.5, 10.0.0.2, 192.0.2.1:99")],
)
def test_seeds_are_hosts_or_addresses(given, seeds):
    assert topologies.load(CHAIN, {"node.tree": "fixed", "node.seeds": given}).node.seeds == seeds


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("node.max_degree=1", "node.max_degree: found 1"),
        ("node.seeds=[7]", "7, which is not a host"),
        ('node.seeds=["10.0.0.300"]', "IPv4 addresses"),
        ("node.make_before_break=on", "exchanges links"),
    ],
)
def test_a_bad_setting_gets_one_error(setting, message, tmp_path):
    result = here("check", CHAIN, "--set", "node.tree=fixed", "--set", setting, cwd=tmp_path)
    assert result.returncode == 2, result.stderr
    assert message in result.stderr, result.stderr
    assert result.stderr.count("\n") == 1, result.stderr


def test_the_simulator_routes_between_hosts_that_are_out_of_range(tmp_path):
    settings = {"node__tree": "fixed", "node__seeds": ["a", "10.9.9.9"], "node__max_degree": 5}
    out = run(CHAIN, tmp_path / "run", run__duration=13, run__warm_up=5, run__deadline=1, run__journal=True, **settings)
    assert [record["parent"] for record in of_kind(out, "adopted")] == [0] * 4
    assert [record["node"] for record in of_kind(out, "delivered")] == [4] * 3
    assert {record["address"] for record in of_kind(out, "seed_unreachable")} == {"10.9.9.9:4710"}
    replayed = [record for record in replay(out / "journals/0.journal") if record["kind"] == "traffic"]
    assert replayed == [record for record in of_kind(out, "traffic") if record["node"] == 0]
