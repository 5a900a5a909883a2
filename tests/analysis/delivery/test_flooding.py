"""Runs without a tree: events are broadcast, over one-way links too, and are lost by the radio, not by a repair."""

import math

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.html import render
from roamcast.analysis.report.text import Summary
from tests.analysis.support.rundirs import Log


@pytest.fixture(scope="module")
def flooded(tmp_path_factory):
    """Host 0 floods; it is heard by 1 over a one-way link, 1 by 2 both ways; 3 meets 2 later; 4 is alone."""
    log = Log(5, 60.0, deadline=10.0)
    log.scenario["node"] = {"tree": "none", "strategy": "flood"}
    log.up(*range(5))
    log.add(-1, 0.0, "radio_up", **{"from": 0, "to": 1})
    log.contact(1, 2, 0.0)
    log.contact(2, 3, 24.0)
    for host in range(1, 5):
        log.subscribe(host, 1.0, "app", [("kind", "=", ["a"])], "aa")
    for number, (t, heard) in enumerate(((10.0, (1, 2)), (20.0, (1,)), (30.0, (1, 2, 3)), (31.0, ())), 1):
        log.publish(0, t, f"0.1.{number}", {"kind": "a"})
        for hops, host in enumerate(heard, 1):
            log.deliver(host, t + 0.01 * hops, f"0.1.{number}", hops, t)
        for hops, host in enumerate((0, *heard) if heard else ()):  # the last event is never sent
            log.add(host, t + 0.01 * hops, "event_sent", event=f"0.1.{number}", recipient=None)
    log.deliver(4, 10.5, "0.1.1", 4, 10.0)  # over a link that was not recorded
    return analyse_run(log.write(tmp_path_factory.mktemp("flood") / "run"))


@pytest.fixture(scope="module")
def outcomes(flooded):
    return flooded.tables.read("outcomes").to_pandas().set_index(["event", "node"]).sort_index()


@pytest.mark.extended
def test_the_physical_bound_uses_one_way_links(flooded, outcomes):
    assert outcomes.loc[[("0.1.1", 1), ("0.1.1", 2)], "bound"].tolist() == [10.0, 10.0]
    assert outcomes.loc[("0.1.2", 3), "bound"] == 24.0  # carried from 20 to 24 s
    # 0.1.1 comes to two hosts, the others to three each; partitions are of two-way links
    assert flooded.numbers["bound"] == pytest.approx(11 / 16)
    assert flooded.contacts[["i", "j"]].to_numpy().tolist() == [[1, 2], [2, 3]]
    early = flooded.shape[flooded.shape["t"] < 20]
    assert set(early["partitions"]) == {4}


def test_a_delivery_beyond_the_bound_gets_a_warning(flooded):
    assert flooded.numbers["beyond_bound"] == 1
    assert any(note.startswith("1 deliveries are beyond the physical bound") for note in flooded.notes)


def test_loss_causes(outcomes):
    lost = outcomes["reason"].dropna().to_dict()
    assert lost == {
        ("0.1.1", 3): "partitioned",
        ("0.1.2", 2): "radio",
        ("0.1.2", 3): "no_end_to_end_path",
        ("0.1.2", 4): "partitioned",
        ("0.1.3", 4): "partitioned",
        ("0.1.4", 1): "not_forwarded",
        ("0.1.4", 2): "not_forwarded",
        ("0.1.4", 3): "not_forwarded",
        ("0.1.4", 4): "partitioned",
    }
    assert outcomes.loc[("0.1.2", 2), "detail"] == "broadcast in range of the subscriber's host, and not received"


@pytest.mark.extended
def test_the_output_has_no_tree_section(flooded):
    assert math.isnan(flooded.numbers["tree_share"])
    assert math.isnan(flooded.numbers["normalized_cost"])
    summary = Summary.of_run(flooded)
    assert not [row for row in summary.rows() if row[0] == "Tree" or row[1].startswith("normalized cost")]
    assert "beyond the bound" in summary.table()
    report = render(flooded)
    assert 'id="tree"' not in report
    assert "#reconciliation" not in report
    assert '<h2 id="overhead">' in report


def test_duplicates_are_unknown(flooded):
    assert math.isnan(flooded.numbers["duplicates"])


@pytest.mark.extended
def test_only_a_loss_that_needs_a_weak_link_is_blamed_on_it_and_stays_within_the_bound(tmp_path):
    log = Log(3, 30.0, deadline=2.0)
    log.scenario["node"] = {"tree": "none", "strategy": "flood"}
    log.up(0, 1, 2)
    log.contact(0, 1, 0.0)
    log.contact(0, 2, 0.0)
    log.contact(1, 2, 20.0)
    for t, kind in [(0.0, "radio_weak"), (10.0, "radio_strong"), (14.0, "radio_weak")]:
        log.add(-1, t, kind, **{"from": 0, "to": 1})
    log.subscribe(1, 0.0, "app", [], "a" * 16)
    reasons = {5.0: "weak_link", 9.0: "radio", 15.0: "weak_link", 21.0: "radio"}
    for number, t in enumerate(reasons, 1):
        log.publish(0, t, f"0.1.{number}", {})
        log.add(0, t, "event_sent", event=f"0.1.{number}", recipient=None)
    result = analyse_run(log.write(tmp_path / "run"))
    assert {row["published"]: row["reason"] for row in result.tables.read("outcomes").to_pylist()} == reasons
    assert result.numbers["bound"] == 1
