"""The tables `hosts` and `attributes`, the view `failure_delivery`, and the guide's queries over them."""

import math
from collections import Counter

import pytest

from roamcast.analysis import load
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log
from tests.support import pages

QUERIES = dict(pages.files("how-to/analyse/analysis.md"))
OUTAGES = [(1, 20.25, 23.0), (1, 50.0, 51.5), (2, 31.0, 35.0), (0, 88.0, None)]  # host, down, and up again


def write_chain(path):
    """Host 0 publishes twice a second. Host 3 misses the alarms that follow the relay's crashes."""
    log = Log(4, 100.0, deadline=2.0)
    log.scenario["hosts"]["names"] = ["Küche", "relay", "ann", "ben"]
    log.scenario["groups"] = {"near": {"hosts": [1, 2]}}
    log.up(*range(4))
    for host in range(3):
        log.contact(host, host + 1, 0.0)
    for host in (2, 3):
        log.subscribe(host, 0.0, "app", [("level", "exists", [])], "a" * 16)
    for epoch, (host, down, up) in enumerate(OUTAGES, 2):
        log.add(-1, down, "host_down", host=host, cause="crash")
        if up:
            log.up(host, t=up, epoch=epoch)
    log.subscribe(2, 35.0, "app", [("level", "exists", [])], "a" * 16)
    log.publish(0, 0.1, "0.1.1", {"unwanted": 1})
    log.publish(0, 0.2, "0.1.2", {"level": 0.5, "phone": 4917612345000, "on": True, "key": b"\1", "room": "Küche"})
    for step in range(1, 175):
        t, event, is_alarm = step / 2, f"0.1.{step + 2}", step % 2
        log.publish(0, t, event, {"level": "alarm" if is_alarm else 1})
        if not 31 <= t <= 35:
            log.deliver(2, t + 0.01, event, 2, t)
        if not (is_alarm and (20 < t < 23 or 50 < t < 52)):
            log.deliver(3, t + 0.02, event, 3, t)
    return log.write(path)


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    path = write_chain(tmp_path_factory.mktemp("chain") / "run")
    analyse_run(path)
    return load(path)


def test_hosts_have_their_names_and_groups(results):
    hosts = results.to_pandas("hosts").fillna("")
    rows = list(zip(hosts["node"], hosts["host_name"], hosts["host_group"]))
    assert rows == [(0, "Küche", ""), (1, "relay", "near"), (2, "ann", "near"), (3, "ben", "")]


@pytest.mark.extended
def test_exactly_the_events_with_outcomes_have_attributes(results):
    attributes = results.to_pandas("attributes")
    assert set(attributes["event"]) == set(results.to_pandas("outcomes")["event"])
    own = attributes[attributes["event"] == "0.1.2"].set_index("attribute")
    texts = {"level": "0.5", "phone": "4917612345000", "on": "true", "key": "01", "room": "Küche"}
    assert own["value"].to_dict() == texts
    assert own["number"].dropna().to_dict() == {"level": 0.5, "phone": 4917612345000}


@pytest.mark.extended
def test_the_guide_groups_delivery_by_group_and_attribute(results, spark):
    ratios = {(row.host_group, row.level): row.ratio for row in results.sql(QUERIES["by-level.sql"]).collect()}
    assert ratios[None, "alarm"] == pytest.approx(1 - 5 / 87)
    assert ratios[None, "1"] == ratios["near", "alarm"] == 1


@pytest.mark.extended
def test_each_pair_counts_for_every_failure_near_it(results, spark):
    pairs, delivered = Counter(), Counter()
    for pair in results.to_pandas("outcomes").itertuples():
        for host, down, _ in OUTAGES:
            role = {pair.source: "publisher", pair.node: "subscriber"}.get(host, "other")
            if -10 <= (second := math.floor(pair.published - down)) < 60:
                pairs[host, down, role, second] += 1
                delivered[host, down, role, second] += pair.in_time
    rows = results.table("failure_delivery").collect()
    found = {(row.failed_host, row.failed, row.role, row.second): (row.expected_all, row.delivered_all) for row in rows}
    assert found == {key: (count, delivered[key]) for key, count in pairs.items()}
    assert {(row.failed, row.downtime) for row in rows} == {(20.25, 2.75), (50, 1.5), (31, 4), (88, None)}
    [while_down] = [row for row in rows if (row.role, row.second) == ("subscriber", 1)]
    assert (while_down.ratio, while_down.ratio_all) == (None, 0)

    curve = dict(results.sql(QUERIES["after-a-crash.sql"]).collect())
    assert curve[-1] == 1 > curve[0]
