"""Outcomes of a hand-written run whose every answer is known."""

import pandas as pd
import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log

ALL = [("kind", "=", ["a"])]


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    """Five hosts in a row 0-1-2-3-4, host 5 alone, host 6 dies. 100 s, deadline 10 s, grace 2 s."""
    log = Log(7, 100.0, grace=2.0, window=[10.0, 90.0])
    log.up(*range(7))
    log.add(-1, 55.0, "host_down", host=6, cause="crash")
    log.up(6, t=70.0, epoch=2)
    for i in range(4):
        log.contact(i, i + 1, 0.0)
    log.contact(5, 0, 48.0, 50.0)  # a contact for carrying, without a tree link
    log.add(-1, 0.0, "radio_up", **{"from": 5, "to": 4})  # one-way, and nothing comes from 5
    log.contact(4, 6, 0.0)
    links = {i: log.link(i, i + 1, 1.0, nonce=i + 1) for i in (0, 2, 3)}
    links[1] = log.link(1, 2, 1.0, down=64.0, nonce=2)
    links[4] = log.link(4, 6, 1.0, down=58.0, nonce=5)
    again = log.link(1, 2, 66.0, nonce=99)
    for host in (0, 4, 5, 6):
        log.subscribe(host, 5.0, "app", ALL, "aa")
    log.subscribe(6, 70.0, "app", ALL, "aa")
    log.subscribe(3, 33.0, "late", ALL, "aa")  # after the grace of event 2
    log.add(3, 41.0, "unsubscribed", client="late", hash="aa")  # before the deadline of event 2b

    def forward(event: str, t: float, *hops: tuple[int, str]) -> None:
        for host, link in hops:
            log.add(host, t, "forwarded", event=event, to=[link], **{"from": None})

    def event(number: int, t: float) -> str:
        log.publish(0, t, f"0.1.{number}", {"kind": "a"})
        log.deliver(0, t, f"0.1.{number}", 0, t)
        return f"0.1.{number}"

    route = [(0, links[0]), (1, links[1]), (2, links[2]), (3, links[3]), (4, links[4])]
    first = event(1, 20.0)  # comes to 4 and 6; 5 is partitioned
    forward(first, 20.0, *route)
    log.deliver(4, 20.25, first, 4, 20.0)
    log.deliver(6, 20.75, first, 5, 20.0)
    second = event(2, 34.0)  # full queue at 2
    forward(second, 34.0, (0, links[0]), (1, links[1]))
    log.add(2, 34.0, "forwarded", event=second, to=[links[2]], **{"from": links[1]})
    log.add(2, 34.1, "event_dropped", event=second, link=links[2], reason="overflow")
    third = event(3, 45.0)  # 5 could have had it at 48 by carrying; 1 did not know it was wanted
    forward(third, 45.0, (0, links[0]))
    log.deliver(1, 45.0, third, 1, 45.0, client="spy")  # nobody subscribed here: wrong, and a sign of arrival
    fourth = event(4, 52.0)  # 6 dies before the deadline; 4 gets it twice, late both times
    forward(fourth, 52.0, *route[:4])
    log.deliver(4, 63.0, fourth, 4, 52.0)
    log.deliver(4, 63.5, fourth, 4, 52.0)
    fifth = event(5, 62.0)  # link 1-2 breaks at 64 with it
    forward(fifth, 62.0, *route[:2])
    log.add(1, 64.0, "event_dropped", event=fifth, link=links[1], reason="link_lost")
    sixth = event(6, 65.0)  # published while the tree is in two
    assert sixth
    seventh = event(7, 85.0)  # sent over the last link, never seen
    forward(seventh, 85.0, (0, links[0]), (1, again), (2, links[2]), (3, links[3]))
    event(8, 95.0)  # outside the window
    log.deliver(4, 30.0, "9.9.9", 1, 30.0)  # never published
    log.add(4, 87.0, "duplicate", event=first, link=links[3])
    return analyse_run(log.write(tmp_path_factory.mktemp("run") / "run"))


@pytest.fixture(scope="module")
def outcomes(result):
    return result.tables.read("outcomes").to_pandas().set_index(["event", "node"]).sort_index()


def reason(outcomes, number: int, node: int) -> str:
    return outcomes.loc[(f"0.1.{number}", node), "reason"]


def test_expected_deliveries(outcomes):
    pairs = set(outcomes.index)
    assert {(e, n) for e, n in pairs if e == "0.1.1"} == {("0.1.1", n) for n in (0, 4, 5, 6)}
    assert ("0.1.2", 3) not in pairs  # subscribed later than grace before it, and left before the deadline
    assert not [e for e, _ in pairs if e == "0.1.8"]  # outside the window
    assert outcomes["local"].to_dict() == {(e, n): n == 0 for e, n in pairs}


def test_hosts_that_were_down_are_counted_separately(outcomes, result):
    down = set(outcomes.index[outcomes["node_down"]])
    # 6 is down from 55 to 70: events 3 (45-55 is up to the very end), 4, 5 and 6
    assert down == {("0.1.4", 6), ("0.1.5", 6), ("0.1.6", 6)}
    assert result.numbers["node_down"] == 3
    assert outcomes.loc[list(down), "reason"].notna().all()
    assert [reason(outcomes, number, 6) for number in (4, 5, 6)] == ["link_broke", *["subscriber_down"] * 2]


def test_counts_and_latency(result):
    n = result.numbers
    assert (n["expected"], n["delivered"]) == (18, 2)  # 4 and 5 seven times each, 6 with events 1, 2, 3, 7
    assert n["latency_median"] == pytest.approx(0.5)
    assert n["hops_mean"] == 4.5
    assert n["local_expected"] == 7
    assert n["local_ratio"] == 1.0
    # 5 can be reached only by what is published in the 10 s before its contact ends: events 3 and 4 (not: 52 > 50)
    assert n["bound"] == pytest.approx(12 / 18)
    assert n["ratio_to_bound"] == pytest.approx(2 / 12)


@pytest.mark.extended
def test_reasons(outcomes):
    assert reason(outcomes, 1, 5) == "partitioned"
    assert reason(outcomes, 2, 4) == reason(outcomes, 2, 6) == "overflow"
    assert reason(outcomes, 3, 4) == "stale_route"
    assert reason(outcomes, 3, 5) == "no_end_to_end_path"
    assert outcomes.loc[("0.1.3", 5), "detail"].startswith("hosts not connected")
    assert reason(outcomes, 4, 4) == "late"
    assert reason(outcomes, 5, 4) == "link_broke"
    assert outcomes.loc[("0.1.5", 4), "detail"].startswith("a link broke while")
    assert reason(outcomes, 6, 4) == "separate_trees"  # no host has recorded a search for a parent
    assert reason(outcomes, 7, 4) == "radio"
    assert outcomes.loc[("0.1.3", 5), "bound"] == 48.0


def test_events_are_counted_by_their_kind(outcomes, result):
    assert set(outcomes["kind"]) == {"a"}
    assert result.breakdown.kinds[["kind", "expected", "delivered"]].to_dict("list") == {
        "kind": ["a"],
        "expected": [18],
        "delivered": [2],
    }


def test_every_loss_has_a_reason(outcomes, result):
    lost = outcomes[~outcomes["in_time"] & ~outcomes["node_down"]]
    assert lost["reason"].notna().all()
    assert outcomes[outcomes["in_time"]]["reason"].isna().all()
    n = result.numbers
    assert sum(v for k, v in n.items() if k.startswith("lost_")) == n["expected"] - n["delivered"]


def test_safety(result):
    violations = {v.name: v for v in result.violations}
    assert violations["twice"].deliveries == 1
    assert "0.1.4" in violations["twice"].examples[0]
    assert violations["unpublished"].deliveries == 1
    assert "9.9.9" in violations["unpublished"].examples[0]
    assert violations["unsubscribed"].deliveries == 1
    assert "spy" in violations["unsubscribed"].examples[0]
    assert result.numbers["duplicates"] == 1


def test_distance_counts_radio_hops_at_publication(outcomes):
    assert outcomes.loc["0.1.1", "distance"].dropna().to_dict() == {0: 0, 4: 4, 6: 5}
    assert pd.isna(outcomes.loc[("0.1.3", 5), "distance"])  # reachable only by carrying


def test_since_change_counts_from_the_last_closed_tree_link(outcomes):
    since_change = outcomes.xs(4, level="node")["since_change"]  # links end at 55 s and 64 s
    assert since_change.dropna().to_dict() == {"0.1.5": 7.0, "0.1.6": 1.0, "0.1.7": 21.0}


@pytest.mark.extended
def test_speed_is_null_without_a_trace(outcomes):
    assert outcomes["speed"].isna().all()
