"""The default node on busy, lossy and slow radios. bench_busy_channel.py measures more seeds and scenarios."""

from __future__ import annotations

from statistics import fmean, median

import pytest

from roamcast import topologies
from roamcast.node.config import NodeConfig
from tests.bench.protocols.bench_busy_channel import NORMAL_LATENCY, PROTOCOLS, SCENARIOS, simulate
from tests.support.guest import roamcast
from tests.system import repairs


def numbers(row: str, overrides: dict | None = None) -> dict[str, float]:
    result = simulate(row, overrides or {})
    assert result["twice"] == result["unsubscribed"] == 0
    return result


def test_a_burst_closes_no_link_and_leaves_no_backlog():
    result = numbers("burst", {"run.duration": 19, "run.deadline": 2})
    assert result["ratio_to_bound"] >= 0.99
    assert result["closed_in_range"] == 0


@pytest.mark.extended
def test_latency_is_normal_five_seconds_after_a_burst_with_a_group_key():
    result = numbers("burst-keyed")
    control = numbers("burst-control", {"node.secret": "emulated"})
    assert result["ratio_to_bound"] >= 0.99
    assert result["closed_in_range"] == 0
    assert result["early_p95"] <= NORMAL_LATENCY * control["early_p95"]


@pytest.mark.extended
@pytest.mark.parametrize(("row", "target"), [("load-50", 0.99), ("gray-zone", 0.99)])
def test_delivery(row, target):
    assert numbers(row)["ratio_to_bound"] >= target


@pytest.mark.extended
def test_backfill_covers_a_link_that_stalls_for_seconds_before_it_closes():
    assert numbers("gray-zone", {"run.seed": 3})["ratio_to_bound"] >= 0.99


@pytest.mark.extended
def test_fading_parents_are_left_before_events_have_to_wait():
    results = [numbers("fading-100", {"run.seed": seed}) for seed in (1, 2, 3)]
    assert min(result["ratio_to_bound"] for result in results) >= 0.99
    # One weak tree link that stays can delay a twentieth of a short run's deliveries.
    assert median(result["latency_p95"] for result in results) < 0.06


@pytest.mark.extended
def test_fast_hosts_on_a_busy_channel():
    assert fmean(numbers("broch", {"run.seed": seed})["ratio_to_bound"] for seed in (1, 2)) >= 0.9


@pytest.mark.extended
def test_overload_delivers_more_than_flooding():
    short = {"run.duration": 16}
    assert numbers("load-400", short)["goodput"] > numbers("load-400", short | PROTOCOLS["flood"])["goodput"]


@pytest.mark.extended
def test_one_setting_adapts_the_node_to_five_kilobits_per_second():
    slow = {"radio.base_rate": 5000, "radio.data_rate": 5000, "mobility.speed": 0.01, "workload.publish_interval": 1000}
    times = {"run.duration": 6000, "run.warm_up": 2000, "run.deadline": 1000}
    result = numbers("park", slow | times | {"node.time_scale": 200})
    assert result["ratio_to_bound"] >= 0.99
    assert result["closed_in_range"] == 0
    assert result["latency_median"] < 10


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
