"""Routing load, airtime and the papers' normalized cost."""

import math

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis.metrics import overhead
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.html import render
from roamcast.analysis.report.text import Summary
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
from tests.analysis.support.captures import decode_bytes
from tests.analysis.support.injections import ROW, burst, scenario
from tests.analysis.support.rundirs import Log


@pytest.mark.parametrize("carrier", ["EVENT", "TAGGED_EVENT", "CHANNEL_FRAGMENT"])
def test_misrouted_events_cost_the_same_whatever_carried_them(carrier):
    sent = pd.DataFrame({"type": ["SUB", carrier], "messages": [2, 3], "filters": [2, math.nan]})
    assert overhead.cost(sent.assign(cost=overhead.normalized(sent, 2)), mesh_routing=False) == 4


@pytest.mark.expensive
def test_the_cost_of_a_run(tmp_path):
    log = Log(3, 30.0, deadline=5.0, world="hwsim")
    log.up(0, 1, 2)
    links = [log.link(0, 1, 1.0), log.link(1, 2, 1.0, down=20.0, nonce=2), log.link(1, 2, 21.0, down=24.0, nonce=3)]
    for number, wanted in ((1, True), (2, False)):
        event = f"0.1.{number}"
        t = 5.0 * number
        log.publish(0, t, event, {"kind": "a"})
        log.add(0, t, "forwarded", event=event, to=[links[0]], **{"from": None})
        log.add(1, t, "forwarded", event=event, to=[links[1]], **{"from": links[0]})
        if wanted:
            log.deliver(2, t, event, 2, t)
    sent = [
        {"type": "SUB", "messages": 3, "bytes": 200, "filters": 7},
        {"type": "FLUSH", "messages": 20, "bytes": 400},
        {"type": "HELLO", "messages": 90, "bytes": 9000},
        {"type": "EVENT", "messages": 8, "bytes": 800},
    ]
    for host in (0, 1):
        log.add(host, 24.0, "traffic", sent=sent, received=[], dropped=[], datagrams_sent=1, datagrams_received=0)
    path = log.write(tmp_path / "run")
    result = analyse_run(path)
    # two hosts' 7 filters and 20 messages without any, and the two misrouted messages of the second event
    assert result.numbers["normalized_cost"] == pytest.approx(2 * (7 + 20 * 0.1) + 2)
    assert result.numbers["cost_per_loss"] == pytest.approx(20 / 2)
    assert result.numbers["misrouted_share"] == 0.5
    assert math.isnan(result.numbers["airtime_share"])  # there are no records from the medium
    report = render(result)
    assert "In all</td><td>20.00</td>" in report
    assert "Per tree link lost</td><td>10.00</td>" in report
    assert "normalized cost per lost link" in Summary.of_run(result).table()
    assert "Radio traffic was not recorded" in report


@pytest.mark.expensive
@pytest.mark.parametrize("payload, fragments", [(0, 0), (2000, 40)])
def test_a_misrouted_event_costs_the_same_in_fragments(tmp_path, payload, fragments):
    tables = scenario(1, ROW[:3], [burst(15, 16, every=0.1) | {"payload": payload}], [1], node={"strategy": "event"})
    metrics = analyse_run(runner.run(topologies.build(tables), tmp_path / "run")).numbers
    assert (metrics["normalized_cost"], metrics["message_fragments"]) == (10, fragments)


@pytest.mark.extended
def test_routing_load_airtime_and_busy_time_on_a_chain_of_three_equal_a_count_by_hand(tmp_path):
    chain = topologies.build(
        {
            "run": {"duration": 15, "warm_up": 10, "deadline": 1},
            "mobility": {"positions": [[0, 0], [100, 0], [200, 0]]},
            "workload": {
                "subscribe": [{"hosts": [2], "filter": "x = 1"}],
                "publish": [{"hosts": [0], "at": 5.25, "every": 0.5, "event": {"x": 1}}],
            },
        }
    )
    path = runner.run(chain, tmp_path / "run")
    result = analyse_run(path)
    frames = [
        frame
        for host in range(3)
        for frame in decode_bytes(tmp_path, (path / f"captures/{host}.pcap").read_bytes()).to_pylist()
        if frame["sender"] == host and 10 <= frame["time"] / 1e9 - result.run.epoch < 14
    ]
    airtime = 0.0
    busy = 0.0
    for frame in frames:
        # 802.11a: a preamble of 20 us, then symbols of 4 us with 24 or 96 bits. An ACK takes 44 us, after a gap of 16.
        bits_per_symbol, gap, ack = (24, 0, 0) if frame["broadcast"] else (96, 16e-6, 44e-6)
        duration = 20e-6 + 4e-6 * math.ceil((22 + 8 * (64 + frame["bytes"])) / bits_per_symbol)
        airtime += duration + ack
        busy += (duration + gap + ack) * (3 if frame["sender"] == 1 else 2)
    expected = {
        "deliveries": 8,
        "routing_load": (len(frames) - 8 * 2) / 8,  # each event crosses two links
        "airtime_share": airtime / 4,
        "airtime_per_delivery": airtime / 8,
        "busy_share": busy / (3 * 4),
    }
    for numbers in (result.numbers, measure_scenario(chain)["numbers"]):
        assert {key: numbers[key] for key in expected} == pytest.approx(expected)
