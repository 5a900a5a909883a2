"""Delay, jitter, goodput and path stretch on a run that is small enough to compute by hand."""

import pyarrow as pa
import pytest

from roamcast.analysis.metrics.flows import by_flow, flow_facts
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log
from tests.analysis.support.streams import stream


@pytest.mark.extended
def test_the_end_to_end_metrics_by_hand(tmp_path):
    log = Log(3, 30.0)  # a window of 20 s, and a deadline of 10 s
    log.up(0, 1, 2)
    log.contact(0, 1, 0.0)
    log.contact(1, 2, 0.0)
    for host in range(3):
        log.subscribe(host, 0.0, "app", [("value", ">", [0])], "a" * 16)
    arrivals = [  # by host: delay and hops. Neither the local nor the late delivery counts.
        {0: (0.0, 0), 1: (0.1, 1), 2: (1.0, 2)},
        {1: (0.4, 2), 2: (11.0, 2)},
        {1: (0.2, 1), 2: (0.3, 3)},
    ]
    for number, by_host in enumerate(arrivals, 1):
        log.publish(0, float(number), f"0.1.{number}", {"value": 1})
        log.lines[0][-1][1]["bytes"] = 100 * number
        for host, (delay, hops) in by_host.items():
            log.deliver(host, number + delay, f"0.1.{number}", hops, float(number))
    result = analyse_run(log.write(tmp_path / "run"))
    numbers = result.numbers
    assert numbers["ratio"] == 5 / 6
    assert numbers["latency_mean"] == pytest.approx((0.1 + 0.4 + 0.2 + 1.0 + 0.3) / 5)
    assert numbers["jitter"] == pytest.approx((0.3 + 0.2 + 0.7) / 3)
    assert numbers["goodput"] == 8 * (2 * 100 + 200 + 2 * 300) / 20
    assert numbers["path_stretch"] == pytest.approx((1 + 2 + 1 + 2 / 2 + 3 / 2) / 5)
    flows = by_flow(result.tables.read("outcomes"), result.run.window, result.run.grace)
    assert flows.drop(columns=["client", "kind", "ratio_all"]).values.tolist() == [
        # Three events, a second apart, make a flow of 3 s.
        # source, node, expected, delivered, ratio, goodput, mean delay, its 95th percentile, jitter, hops
        pytest.approx([0, 1, 3, 3, 1, 8 * 600 / 3, 0.7 / 3, 0.38, (0.3 + 0.2) / 2, 4 / 3]),
        pytest.approx([0, 2, 3, 2, 2 / 3, 8 * 400 / 3, 0.65, 0.965, 0.7, 2.5]),
    ]


def test_two_clients_of_one_host_are_separate_flows():
    common = {"source": 0, "node": 1, "payload": 0, "node_down": False, "hops": 1, "distance": 1, "recovered": False}
    rows = [
        common | {"client": client, "published": published, "latency": latency}
        for client in ("a", "b")
        for published, latency in [(1.0, 0.5), (2.0, 1.5)]
    ]
    assert flow_facts(pa.Table.from_pylist(rows), (0.0, 10.0), 0.0).jitter == 1.0


@pytest.mark.extended
def test_the_links_of_roaming_clients_are_hops(tmp_path):
    log = stream({}, [(0, 1, 0.0), (1, 3, 0.0), (2, 3, 0.0)], hosts=4)  # The nodes count the one link from 1 to 3.
    log.scenario["workload"] = {"roam": [0, 2]}
    numbers = analyse_run(log.write(tmp_path / "run")).numbers
    assert (numbers["hops_mean"], numbers["path_stretch"]) == (3, 1)
