"""Metrics of recovered events."""

import math
import re

import pandas as pd
import pytest

from roamcast.analysis.definitions import registry
from roamcast.analysis.metrics import recovery
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.html import render
from roamcast.analysis.report.text import Summary
from tests.analysis.support.rundirs import Log


def frame(rows):
    return pd.DataFrame(rows, columns=["node", "source", "received_from", "rounds", "seconds"])


SENT = pd.DataFrame(
    {
        "type": ["TAGGED_EVENT", "GOSSIP_ANSWER", "COUNTERS"],
        "family": ["events", "recovery", "recovery"],
        "messages": [5, 2, 3],
        "bytes": [600, 150, 250],
    }
)


def test_metrics():
    recoveries = frame([(1, 0, 0, 1, 0.5), (2, 0, 1, 3, 1.5), (3, 0, 1, 2, 2.5)])
    metrics = registry.compute_metrics(recovery.recovery_facts(recoveries, SENT))
    assert metrics == pytest.approx(
        {
            "recovered_events": 3,
            "recovered_from_source": 1 / 3,
            "recovered_rounds": 2.0,
            "recovered_median": 1.5,
            "recovered_p95": 2.4,
            "recovery_share": 0.4,
        }
    )


def test_a_run_without_recovery_has_no_facts():
    assert recovery.recovery_facts(frame([]), SENT[:1]) is None
    metrics = registry.compute_metrics(recovery.recovery_facts(frame([]), SENT))
    assert metrics["recovered_events"] == 0
    assert metrics["recovery_share"] == 0.4
    assert math.isnan(metrics["recovered_rounds"])


def test_recovered_events_are_grouped_by_supplier():
    rows = recovery.by_supplier(frame([(1, 0, 0, 1, 0.5), (2, 0, 4, 3, 1.0), (3, 0, 4, 2, 2.0), (3, 0, 4, 1, 9.0)]))
    assert rows == [
        {"received_from": 4, "events": 3, "takers": 2, "rounds": 2.0, "seconds": 2.0},
        {"received_from": 0, "events": 1, "takers": 1, "rounds": 1.0, "seconds": 0.5},
    ]


def test_the_list_of_suppliers_is_not_truncated():
    assert len(recovery.by_supplier(frame([(1, 0, received_from, 1, 0.5) for received_from in range(30)]))) == 30


@pytest.mark.expensive
def test_recovered_events_count_as_timely_or_late_deliveries(tmp_path):
    log = Log(4, 40.0, deadline=5.0)
    log.scenario.setdefault("node", {})["retransmission"] = False
    log.up(0, 1, 2, 3)
    links = [log.link(0, 1, 1.0), log.link(1, 2, 1.0, nonce=2), log.link(2, 3, 1.0, nonce=3)]
    for i in range(3):
        log.contact(i, i + 1, 0.0)
    log.subscribe(3, 1.0, "app", [("kind", "=", ["a"])], "aa")
    for number, delay, recovered in ((1, 0.1, False), (2, 2.0, True), (3, 8.0, True), (4, None, False)):
        t = 5.0 + 2 * number
        event = f"0.1.{number}"
        log.publish(0, t, event, {"kind": "a"})
        for host in range(3 if number == 1 else 2):
            log.add(host, t, "forwarded", event=event, to=[links[host]], **{"from": links[host - 1] if host else None})
        if delay is not None:
            log.add(3, t + delay, "delivered", client="app", event=event, hops=3, published=t, recovered=recovered)
        if recovered:
            log.add(3, t + delay, "event_recovered", event=event, received_from=1, rounds=2, seconds=1.5)
    log.add(
        1,
        34.0,
        "traffic",
        sent=[
            {"type": "GOSSIP_ANSWER", "messages": 2, "bytes": 100},
            {"type": "TAGGED_EVENT", "messages": 8, "bytes": 900},
        ],
        received=[],
        dropped=[],
        datagrams_sent=1,
        datagrams_received=0,
    )
    path = log.write(tmp_path / "run")
    result = analyse_run(path)
    assert (result.numbers["expected"], result.numbers["delivered"], result.numbers["lost_late"]) == (4, 2, 1)
    assert result.numbers["recovered_events"] == 2
    assert result.numbers["recovered_in_time"] == 1
    assert result.numbers["recovery_share"] == pytest.approx(0.1)
    pairs = pd.read_parquet(path / "tables" / "outcomes").set_index("event")
    assert pairs.loc["0.1.4", "reason"] == "radio"
    assert "once" in pairs.loc["0.1.4", "detail"]
    assert list(pairs.loc[["0.1.2", "0.1.3"], "recovered"]) == [True, True]
    assert re.search(r"Events recovered by gossip\D*2<", render(result))
    assert "<tr><td>h" in render(result).partition("events given")[2].partition("</table>")[0]
    assert "recovered or backfilled" in Summary.of_run(result).table()


def test_the_recoveries_of_the_window_are_in_order_of_time_with_their_publishers():
    records = pd.DataFrame({"t": [30.0, 9.0, 20.0], "node": [1, 2, 3], "event": ["12.3.4", "5.1.1", "7.2.1"]})
    found = recovery.recoveries(
        {"event_recovered": records.assign(received_from=0, rounds=1, seconds=1.0)}, (10.0, 50.0)
    )
    assert found[["t", "source"]].to_numpy().tolist() == [[20, 7], [30, 12]]
