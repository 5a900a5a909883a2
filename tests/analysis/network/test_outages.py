"""Outages, by hand and by brute force, and the Kaplan-Meier estimator."""

from __future__ import annotations

import math
import random

import numpy as np
import pandas as pd
import pytest
from scipy import stats
from scipy.sparse import coo_array
from scipy.sparse.csgraph import connected_components

from roamcast.analysis.network.outages import find_outages, outage_facts, survival
from roamcast.analysis.network.uptime import departures

END = 100.0


def frame(rows: list[tuple], *columns: str) -> pd.DataFrame:
    return pd.DataFrame(rows, columns=columns)


def outages_of(
    tree: list[tuple], radio: list[tuple], uptime: list[tuple] = (), closings: list[tuple] = ()
) -> pd.DataFrame:
    """tree: (link, i, j, up, down); radio: (i, j, up, down); uptime: (node, up, down); closings: (node, link, t)."""
    incarnations = frame(list(uptime) or [(host, 0.0, END) for host in range(9)], "node", "up", "down")
    return find_outages(
        frame(tree, "link", "i", "j", "up", "down"),
        frame(radio, "i", "j", "up", "down"),
        incarnations,
        END,
        departures(incarnations, frame([], "node", "t"), END),
        frame(list(closings), "node", "link", "t"),
    )


def only(result: pd.DataFrame) -> tuple:
    assert len(result) == 1
    row = result.iloc[0]
    return row["outcome"], row["seconds"], row["lost"], row["noticed"]


TRIANGLE = [(0, 1, 0.0, 20.0), (0, 2, 0.0, END), (1, 2, 0.0, END)]


def test_repair_time_starts_at_the_radio_loss_and_not_at_its_detection():
    tree = [("a", 0, 1, 1.0, 23.0), ("b", 0, 2, 1.0, END), ("c", 1, 2, 23.5, END)]
    assert only(outages_of(tree, TRIANGLE)) == ("joined", 3.5, 20.0, 23.0)


def test_a_tree_link_without_a_radio_link_does_not_end_an_outage():
    tree = [("a", 0, 1, 1.0, 23.0), ("b", 0, 2, 1.0, 30.0), ("c", 1, 2, 23.5, END)]
    radio = [(0, 1, 0.0, 20.0), (0, 2, 0.0, 22.0), (1, 2, 0.0, END), (0, 3, 0.0, END), (2, 3, 0.0, END)]
    result = outages_of(tree, radio)
    assert result["outcome"].tolist() == ["ended", "ended"]  # 0 keeps its link to 2 open, but cannot hear it
    assert result["seconds"].tolist() == [80.0, 78.0]


def test_a_radio_partition_excludes_or_censors_an_outage():
    tree = [("a", 0, 1, 1.0, 23.0)]
    assert only(outages_of(tree, [(0, 1, 0.0, 20.0)]))[:2] == ("no_path", 0.0)
    radio = [(0, 1, 0.0, 20.0), (0, 2, 0.0, 24.0), (1, 2, 0.0, END), (1, 2, 0.0, END)]
    assert only(outages_of(tree, radio))[:2] == ("path_lost", 4.0)
    radio += [(0, 3, 22.0, END), (2, 3, 22.0, END)]  # an alternative path appears in time
    assert only(outages_of(tree, radio))[:2] == ("ended", 80.0)


def test_the_radio_may_come_back_first():
    radio = [(0, 1, 0.0, 20.0), (0, 1, 21.5, 40.0), *TRIANGLE[1:]]
    result = outages_of([("a", 0, 1, 1.0, 43.0), ("b", 0, 2, 42.0, END), ("c", 1, 2, 42.5, END)], radio)
    assert result["outcome"].tolist() == ["returned", "joined"]
    assert result["seconds"].tolist() == [1.5, 2.5]


def test_links_that_close_for_other_reasons_cause_no_outage():
    assert outages_of([("a", 0, 1, 1.0, 15.0)], TRIANGLE).empty  # closed while its radio worked
    assert outages_of([("a", 0, 1, 1.0, 20.0)], TRIANGLE, [(0, 0.0, END), (1, 0.0, 20.0), (2, 0.0, END)]).empty
    assert outages_of([("a", 0, 2, 1.0, END)], TRIANGLE).empty  # both last to the end


@pytest.mark.extended
@pytest.mark.parametrize("seed", range(6))
def test_random_cases_agree_with_brute_force(seed):
    rng = random.Random(seed)
    hosts = rng.randint(5, 8)

    def spans(count: int, longest: float) -> list[tuple]:
        result = {}
        for _ in range(count):
            i, j = sorted(rng.sample(range(hosts), 2))
            up = rng.uniform(0.0, 90.0)
            if all(down < up or up + longest < start for start, down in result.get((i, j), [])):
                result.setdefault((i, j), []).append((up, min(up + rng.uniform(1.0, longest), END)))
        return [(i, j, up, down) for (i, j), held in result.items() for up, down in held]

    radio = spans(200, 25.0)
    tree = [
        (f"l{k}", i, j, up, min(END, down + rng.uniform(0.0, 9.0)))
        for k, (i, j, up, down) in enumerate(rng.sample(radio, len(radio) // 2))
    ]

    def connected(edges: list[tuple], t: float, i: int, j: int) -> bool:
        """From `t` until the next change."""
        pairs = np.array([(a, b) for a, b, up, down in edges if up <= t < down] or [(0, 0)])
        graph = coo_array((np.ones(len(pairs)), pairs.T), shape=(hosts, hosts))
        labels = connected_components(graph, directed=False)[1]
        return labels[i] == labels[j]

    working = [
        (i, j, max(up, a), min(down, b)) for _, i, j, up, down in tree for x, y, a, b in radio if (x, y) == (i, j)
    ]
    changes = sorted({t for _, _, up, down in [*radio, *working] for t in (up, down)})
    result = outages_of(tree, radio)
    assert len(result) > 8
    for row in result[result["outcome"] != "returned"].itertuples():
        outcome = "ended"
        at = END
        for t in [t for t in changes if row.lost <= t < END]:
            if connected(working, t, row.i, row.j):
                outcome = "joined"
                at = t
                break
            if not connected(radio, t, row.i, row.j):
                outcome = "path_lost" if t > row.lost else "no_path"
                at = t
                break
        assert (row.outcome, row.seconds) == (outcome, at - row.lost)
    for row in result[result["outcome"] == "returned"].itertuples():
        assert any((i, j) == (row.i, row.j) and abs(row.lost + row.seconds - up) < 1e-9 for i, j, up, _ in radio)


def test_the_estimate_uses_censored_durations():
    # by hand: 5 at risk at 1 s, 4 at 2 s, 2 at 4 s
    left = survival(np.array([1.0, 2.0, 3.0, 4.0, 5.0]), np.array([True, True, False, True, False]))
    assert left == pytest.approx([4 / 5, 3 / 5, 3 / 5, 3 / 10, 3 / 10])
    # equal durations: two completed, one censored
    assert survival(np.array([1.0, 1.0, 1.0]), np.array([True, False, True])) == pytest.approx([1 / 3] * 3)


@pytest.mark.parametrize("seed", range(4))
def test_the_estimate_matches_scipy(seed):
    rng = np.random.default_rng(seed)
    seconds = np.sort(rng.integers(1, 30, 60)).astype(float)
    joined = rng.random(60) < 0.7
    expected = stats.ecdf(stats.CensoredData.right_censored(seconds, ~joined)).sf.evaluate(seconds)
    assert survival(seconds, joined) == pytest.approx(expected)


def test_outage_facts():
    outages = frame(
        [
            ("a", 0, 1, 10.0, 10.5, 1.0, "joined"),
            ("b", 0, 1, 20.0, 21.5, 2.0, "joined"),
            ("c", 0, 1, 30.0, 30.5, 3.0, "path_lost"),
            ("d", 0, 1, 40.0, 41.0, 4.0, "joined"),
            ("e", 0, 1, 50.0, math.nan, 5.0, "ended"),
            ("f", 0, 1, 60.0, 61.0, 0.0, "no_path"),
            ("g", 0, 1, 70.0, math.nan, 0.5, "returned"),
        ],
        "link",
        "i",
        "j",
        "lost",
        "noticed",
        "seconds",
        "outcome",
    )
    outages["cause"] = ["radio", "crash", "stop", "radio", "radio", "crash", "radio"]
    result = outage_facts(outages)
    assert result.departures == 2
    assert (result.counted, result.censored, result.no_path, result.returned) == (5, 2, 1, 1)
    assert result.median == 4.0
    assert math.isnan(result.p95)
    assert result.worst == 5.0
    assert result.prompt == pytest.approx(2 / 5)
    assert result.noticed == 0.75
    nothing = outage_facts(outages[:0])
    assert nothing.counted == 0
    assert math.isnan(nothing.median)
    assert math.isnan(nothing.prompt)
    assert math.isnan(nothing.worst)


@pytest.mark.parametrize("last, prompt", [("path_lost", math.nan), ("ended", math.nan), ("joined", 1.0)])
def test_the_prompt_share_is_undefined_after_early_censoring(last, prompt):
    outages = frame([(10.0, 10.1, 0.2, "joined"), (20.0, 20.1, 0.3, last)], "lost", "noticed", "seconds", "outcome")
    assert outage_facts(outages.assign(cause="radio")).prompt == pytest.approx(prompt, nan_ok=True)


def test_an_end_that_goes_down_has_not_noticed_the_loss():
    radio = [(0, 1, 0.0, 20.0), (0, 2, 0.0, END), (1, 2, 0.0, 20.1)]
    result = outages_of([("a", 0, 1, 1.0, 20.1)], radio, [(0, 0.0, END), (1, 0.0, 20.1), (2, 0.0, END)])
    assert only(result)[0] == "path_lost"
    assert math.isnan(only(result)[3])


def test_a_host_that_goes_down_leaves_a_gap_for_each_neighbor_but_one():
    star = [(f"to {leaf}", 0, leaf, 1.0, 20.0) for leaf in (1, 2, 3, 4)]
    tree = [*star, ("b", 1, 2, 21.0, END), ("c", 2, 3, 22.5, END)]
    radio = [*(link[1:] for link in star), (1, 2, 0.0, END), (2, 3, 0.0, END)]
    result = outages_of(tree, radio, [(0, 0.0, 20.0)], closings=[(1, "to 1", 20.75), (2, "to 2", 20.5)])
    assert result[["link", "i", "j", "cause", "departed", "noticed", "seconds", "outcome"]].to_numpy().tolist() == [
        ["to 2", 1, 2, "crash", 0, 20.5, 1.0, "joined"],
        ["to 3", 1, 3, "crash", 0, 20.75, 2.5, "joined"],
        ["to 4", 1, 4, "crash", 0, 20.75, 0.0, "no_path"],
    ]


def test_adjacent_hosts_that_go_down_together_leave_one_gap_between_the_survivors():
    chain = [(str(host), host, host + 1, 1.0, 20.0) for host in range(3)]
    radio = [*(link[1:] for link in chain), (0, 3, 0.0, END)]
    result = outages_of([*chain, ("new", 0, 3, 21.0, END)], radio, [(1, 0.0, 20.0), (2, 0.0, 20.0)])
    assert result[["i", "j", "seconds", "outcome"]].to_numpy().tolist() == [[0, 3, 1.0, "joined"]]


def test_a_departure_is_orderly_if_its_own_incarnation_recorded_a_stop_before_the_end():
    uptime = frame([(0, 0.0, 10.0), (0, 10.0, 20.0), (0, 30.0, END)], "node", "up", "down")
    stops = frame([(0, 10.0), (0, END)], "node", "t")
    assert departures(uptime, stops, END) == {(0, 10.0): "stop", (0, 20.0): "crash"}
