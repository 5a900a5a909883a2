"""The default node on busy, lossy and slow radios. tests/baseline checks its delivery and latency there."""

from statistics import fmean

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe
from roamcast.node.config import NodeConfig
from tests.support.guest import ROOT, roamcast
from tests.system import repairs

SCENARIOS = ROOT / "topologies/envelope"


def numbers(name: str, overrides: dict) -> dict[str, float]:
    """Simulate a scenario, and return its metrics with `closed_in_range`, the links that were closed in error."""
    scenario = topologies.load(SCENARIOS / f"{name}.toml", overrides)
    collector = MetricsCollector(scenario)
    changes = []

    def record(t: float, node: int, kind: str, fields: dict) -> None:
        collector.record(t, node, kind, fields)
        if kind in repairs.KINDS:
            changes.append({"t": t, "node": node, "kind": kind, **fields})

    observe(scenario, record)
    result = collector.metrics()
    assert result["twice"] == result["unsubscribed"] == 0
    return result | {"closed_in_range": repairs.closed_in_range(changes)}


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("secret", ["", "emulated"])
def test_a_burst_closes_no_link(secret):
    assert numbers("burst", {"run.duration": 19, "run.deadline": 2, "node.secret": secret})["closed_in_range"] == 0


@pytest.mark.expensive
def test_overload_delivers_more_than_flooding():
    def delivered(settings: dict) -> float:
        overload = {"workload.publish_interval": 30 / 400, "run.duration": 16}  # 400 events a second
        return fmean(numbers("load", overload | settings | {"run.seed": seed})["delivered"] for seed in range(1, 5))

    assert delivered({}) > delivered({"node.strategy": "flood"})


@pytest.mark.expensive
def test_one_setting_keeps_links_open_at_five_kilobits_per_second():
    slow = {"radio.base_rate": 5000, "radio.data_rate": 5000, "mobility.speed": 0.01, "workload.publish_interval": 1000}
    times = {"run.duration": 6000, "run.warm_up": 2000, "run.deadline": 1000}
    # At this speed and load, the default strategy would close all links on purpose, to leave the tree.
    result = numbers("park", slow | times | {"node.time_scale": 200, "node.strategy": "subscription"})
    assert result["closed_in_range"] == 0


def test_a_slow_radio_gets_advice():
    assert dict(NodeConfig(base_rate=5000).warnings())["time_scale"].endswith("use about 200")
    assert not list(NodeConfig(base_rate=5000, time_scale=200).warnings())


@pytest.mark.wifi
def test_a_burst_on_the_kernel_wifi_stack(tmp_path):
    path = SCENARIOS / "burst.toml"
    out = tmp_path / "run"
    done = roamcast(tmp_path, "run", path, "--world", "hwsim", "--virtual-time", "--no-analysis", "--out", out)
    assert done.returncode == 0, done.stderr
    run = topologies.load(path).run
    delivered, expected = repairs.delivered(out, *run.window, run.deadline, grace=1.0)
    assert delivered >= 0.99 * expected > 0
    changes = [record for record in repairs.read(out, *repairs.KINDS) if record["t"] < run.duration]
    assert repairs.closed_in_range(changes) == 0
