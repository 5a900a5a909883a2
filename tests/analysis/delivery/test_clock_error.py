"""In a field run, latencies are accurate to the clock error, and withheld if that has no bound."""

import json
import math

import pandas as pd
import pytest

from roamcast.analysis import load
from roamcast.analysis.io.run import MeasurementConfig
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.html import render
from roamcast.analysis.report.text import Summary
from roamcast.extensions.deployment.collect import collect
from roamcast.node.config import NodeConfig
from tests.analysis.support import field_runs
from tests.analysis.support.rundirs import Log
from tests.support.command import here
from tests.support.inputs.field_logs import HASH, WALK, WANTED, record, write

CLOCK_ZERO = {0: 0.0, 1: -5.5, 2: 3.25}  # true time at which each node's clock began; node 1 lives longest
SECONDS = 40


def delay(source: int, to: int, k: int) -> float:
    """Return the true latency of the k-th event in s.

    It is asymmetric, and at least 20 ms to and from node 1, and 8 ms between nodes 0 and 2.
    """
    return (0.02 if 1 in (source, to) else 0.008) + 0.002 * (k % 30) + (0.001 if source < to else 0.0)


def write_logs(folder, nodes=(0, 1, 2)):
    logs = {
        node: [
            record(0, node, "node_started", epoch=100, version="1"),
            record(0, node, "clock", unix_time=WALK + CLOCK_ZERO[node] + node),
            record(0.1, node, "subscribed", client="a", filter='kind = "walk"', hash=HASH, constraints=WANTED),
        ]
        for node in nodes
    }
    for k in range(10, 10 + SECONDS):
        for source in nodes:
            t = k + source / 4
            event = f"{source}.100.{k - 9}"
            logs[source].append(
                record(
                    t - CLOCK_ZERO[source],
                    source,
                    "published",
                    client="a",
                    event=event,
                    bytes=0,
                    attributes=[{"name": "kind", "value": {"s": "walk"}}],
                )
            )
            for node in set(nodes) - {source}:
                logs[node].append(
                    record(
                        t + delay(source, node, k) - CLOCK_ZERO[node],
                        node,
                        "delivered",
                        client="a",
                        event=event,
                        hops=1,
                        published=t - CLOCK_ZERO[source],
                        recovered=False,
                    )
                )
    for node in nodes:
        logs[node] = [
            *sorted(logs[node], key=lambda entry: entry["t"]),
            record(70 - CLOCK_ZERO[node] + (node == 1), node, "node_stopped", epoch=100),
        ]
    return write(folder, **{f"n{node}": records for node, records in logs.items()})


def outcomes(run):
    pairs = pd.read_parquet(run / "tables" / "outcomes")
    return pairs[~pairs.local & ~pairs.node_down]


@pytest.mark.expensive
def test_latencies_below_the_clock_error_are_kept_and_the_error_is_stated(tmp_path):
    collect([write_logs(tmp_path / "cards")], tmp_path / "run", NodeConfig())
    errors = {
        clock["node"]: clock["error"]
        for clock in json.loads((tmp_path / "run" / "manifest.json").read_text())["clocks"]
    }
    assert errors[1] == 0.0
    assert 0.015 < errors[0] < 0.025
    assert 0.015 < errors[2] < 0.025
    result = analyse_run(tmp_path / "run")
    pairs = outcomes(tmp_path / "run")
    assert len(pairs) > 100
    assert pairs.in_time.all()
    keys = zip(pairs.source, pairs.node, pairs.event, strict=True)
    true_latency = pd.Series(
        [delay(source, node, int(event.split(".")[2]) + 9) for source, node, event in keys], index=pairs.index
    )
    measured = pairs.delivered - pairs.published
    assert pairs.clocks_apart.tolist() == pytest.approx(
        [errors[source] + errors[node] for source, node in zip(pairs.source, pairs.node, strict=True)]
    )
    # as bounded, and not by luck
    assert ((measured - true_latency).abs() <= pairs.clocks_apart + 1e-6).all()
    assert (measured - true_latency).abs().max() > 1e-4
    assert (pairs.clocks_apart > measured).sum() > 10
    assert pairs.latency.tolist() == pytest.approx(measured.tolist())
    numbers = result.numbers
    assert numbers["latency_withheld"] == 0
    assert numbers["delivered"] == len(pairs)
    assert numbers["latency_median"] == pytest.approx(measured.median(), abs=1e-9)
    assert f"clocks agree to {1000 * (errors[0] + errors[2]):.1f} ms" in (report := render(result))
    assert f"The clock error is ±&nbsp;{1000 * (errors[0] + errors[2]):.1f}" in report


@pytest.mark.extended
@pytest.mark.parametrize("unbounded", [{"method": "wall clock", "error": None}, {"method": "one way", "error": 0.001}])
def test_an_unbounded_clock_error_withholds_all_latencies_of_its_node(tmp_path, unbounded):
    collect([write_logs(tmp_path / "cards")], tmp_path / "run", NodeConfig())
    path = tmp_path / "run" / "manifest.json"
    manifest = json.loads(path.read_text())
    [clock] = [clock for clock in manifest["clocks"] if clock["node"] == 2]
    clock |= unbounded
    path.write_text(json.dumps(manifest))
    notes = analyse_run(tmp_path / "run").notes
    pairs = outcomes(tmp_path / "run")
    of_two = (pairs.source == 2) | (pairs.node == 2)
    assert pairs.latency[of_two].isna().all()
    assert pairs.latency[~of_two].notna().any()
    assert pairs.in_time.all()
    assert any("the clocks of nodes 2 have no bound" in note for note in notes)


def test_no_latency_is_withheld_if_the_nodes_share_a_clock():
    rules = MeasurementConfig((0.0, 1.0), 0.0, 1.0, True, False, True)
    assert rules.max_clock_offset(0, 1) is None
    assert rules._replace(clocks={0: 0.1, 1: 0.2}).max_clock_offset(0, 1) == pytest.approx(0.3)
    assert math.isinf(rules._replace(clocks={0: 0.1}).max_clock_offset(0, 1))
    assert rules._replace(clocks={0: 0.1}).max_clock_offset(0, 0) is None


def device_in_the_loop(path, delays, error=0.0028):
    """Write a run in which the device, host 1, publishes each second. `delays` has each event's deliveries."""
    log = Log(2, 30.0, world="netns")
    log.manifest["clocks"] = [
        {"node": 0, "method": "reference", "error": 0.0},
        {"node": 1, "epoch": 100, "method": "ssh", "error": error},
    ]
    log.up(0, 1)
    log.contact(0, 1, 0.0)
    log.subscribe(0, 0.0, "app", *field_runs.WANTED)
    field_runs.publish(log, 1, range(1, len(delays) + 1))
    for k, own in enumerate(delays, 1):
        for seconds in own:
            log.deliver(0, k + seconds, f"1.100.{k}", 1, float(k))
    return log.write(path)


@pytest.mark.extended
def test_a_delivery_that_is_early_within_the_clock_error_is_safe_and_has_no_latency(tmp_path):
    result = analyse_run(device_in_the_loop(tmp_path / "run", [[0.002], [-0.0007], [-0.0027], [0.004]]))
    assert Summary.of_run(result).correct
    assert result.numbers["beyond_bound"] == 0
    assert outcomes(tmp_path / "run").latency.tolist() == pytest.approx([0.002, 0, 0, 0.004])


@pytest.mark.extended
@pytest.mark.parametrize(("delays", "violated"), [([-0.0029], "unpublished"), ([-0.0007, 0.0001], "twice")])
def test_the_clock_error_excuses_no_real_violation(tmp_path, delays, violated):
    result = analyse_run(device_in_the_loop(tmp_path / "run", [[0.002], delays]))
    assert {violation.name: violation.deliveries for violation in result.violations if violation.deliveries} == {
        violated: 1
    }


@pytest.mark.expensive
@pytest.mark.parametrize(("delays", "code"), [([-0.0007], 0), ([0.001, 0.002], 1)])
def test_only_a_real_violation_fails_the_command(tmp_path, spark, delays, code):
    result = here("analyse", device_in_the_loop(tmp_path / "run", [[0.002], delays]), cwd=tmp_path)
    assert result.returncode == code
    assert ("Safety is VIOLATED" in result.stdout) == bool(code)


@pytest.mark.extended
def test_each_latency_is_shown_with_the_largest_clock_error(tmp_path):
    results = [analyse_run(device_in_the_loop(tmp_path / str(error), [[0.002]], error)) for error in (0.0028, 0.0061)]
    assert [result.numbers["clock_error"] for result in results] == [0.0028, 0.0061]
    for summary, note in (
        (Summary.of_run(results[0]), "clock error ± 2.80 ms"),
        (Summary("both", [result.numbers for result in results]), "clock error ± 6.10 ms"),
    ):
        qualified = [label for _, label, _, explanation in summary.brief_rows() if note in explanation]
        assert qualified == ["mean end-to-end delay", "median", "95th percentile"]
    assert "clock error" not in Summary("simulated", [results[0].numbers | {"clock_error": math.nan}]).table()


@pytest.mark.extended
def test_explain_and_compare_state_the_clock_error(tmp_path):
    paths = [device_in_the_loop(tmp_path / str(error), [[-0.0007], [0.002]], error) for error in (0.0028, 0.0061)]
    (paths[1] / "scenario.toml").write_text((paths[1] / "scenario.toml").read_text().replace("150.0", "200.0"))
    for path in paths:
        analyse_run(path)
    assert "delivered after 0 ms ± 2.80 ms" in here("explain", paths[0], "1.100.1", cwd=tmp_path).stdout
    assert "delivered after 2.00 ms ± 6.10 ms" in here("explain", paths[1], "1.100.2", cwd=tmp_path).stdout
    assert "have a clock error of ± 6.10 ms" in str(load(paths).compare())
