"""The rules of the account, in seeded random scenarios with churn, partitions and roaming clients."""

import math
import re
from collections import defaultdict

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis import load
from roamcast.analysis.definitions.reasons import CAUSE_OF_REASON, CAUSES, REASONS
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.analysis.disruptions.oracle import random_scenario, reach, rows
from tests.support.pages import DOCS

# One of each kind: trees, the default, shortest paths, flooding, carrying, and reactive and proactive routing.
NODES = (
    *({"strategy": "subscription"}, {"strategy": "olsr"}, {}, {"strategy": "aodv"}, {"strategy": "shortest_path"}),
    *({"strategy": "flood"}, {"preset": "published"}, {"carry": "epidemic"}, {"strategy": "odmrp"}),
)
KEYS = {
    "budget": ["part"],
    "loss_causes": ["reason"],
    "disruptions": ["id"],
    "outcomes": ["event", "node", "client", "published"],
    "interruptions": ["interruption"],
    "runs": [],
}


def analysed(seed, folder):
    scenario = random_scenario(seed)
    scenario["run"] |= {"duration": 30, "capture": False}
    scenario["node"] = dict(NODES[seed % len(NODES)])
    scenario["workload"]["catch_up"] = seed % 18 in (2, 9)
    if scenario["node"].get("strategy") in ("aodv", "olsr", "odmrp"):  # the workload that they were designed for
        scenario["workload"] = {"flows": [{"count": 4, "every": 0.3}]}
    return analyse_run(runner.run(topologies.build(scenario), folder / f"s{seed}"))


def physics(result):
    """Return a function that finds by brute force what kept a publisher from its subscriber at some time."""
    contacts = rows(result, "contacts", "i j up down")
    lives = rows(result, "uptime", "node up down")
    clients = set(result.run.roaming)

    def obstacle(source, node, t):
        if not any(host == node and up <= t < down for host, up, down in lives):
            return "subscriber_down"
        relays = set(result.run.hosts) - clients | {source, node}
        edges = [(i, j) for i, j, up, down in contacts if up <= t < down and {i, j} <= relays and {i, j} - clients]
        return None if node in reach(source, edges) else "out_of_range"

    return obstacle


@pytest.mark.seeds(1, extended=2, expensive=200)
def test_the_pieces_of_each_wait_add_up_to_it_and_have_the_true_causes(tmp_path, seed):
    result = analysed(seed, tmp_path)
    obstacle = physics(result)
    episodes = {row["id"]: row for row in result.tables.read("disruptions").to_pylist()}
    by_pair = defaultdict(list)
    for piece in result.tables.read("waits").to_pylist():
        by_pair[piece["event"], piece["node"], piece["client"]].append(piece)
    assert result.numbers["expected_all"] > 0

    for pair in result.tables.read("outcomes").to_pylist():
        pieces = by_pair.pop((pair["event"], pair["node"], pair["client"]), [])
        assert bool(pieces) == (not pair["local"] and (not pair["in_time"] or pair["held_up"] is not None))
        if not pieces:
            assert pair["part"] is pair["disruption"] is None
            continue
        end = pair["delivered"] if pair["in_time"] else pair["published"] + result.run.deadline
        assert [piece["began"] for piece in pieces] == [pair["published"], *(piece["ended"] for piece in pieces[:-1])]
        assert sum(piece["seconds"] for piece in pieces) == pytest.approx(end - pair["published"], abs=1e-4)
        [decisive] = [piece for piece in pieces if piece["decisive"]]
        if pair["delivered"] is None and pair["reason"] in CAUSE_OF_REASON:
            allowed = {CAUSE_OF_REASON[pair["reason"]], "return" if pair["bound"] else "out_of_range"}
            if allowed & {"detection", "search"}:
                allowed |= {"detection", "search"}
            assert decisive["cause"] in allowed
        had_a_path = any(piece["cause"] not in ("out_of_range", "subscriber_down") for piece in pieces)
        if not pair["in_time"] and pair["bound"] is not None and had_a_path:
            assert decisive["cause"] != "out_of_range"
        for piece in pieces:
            assert piece["cause"] in CAUSES
            assert piece["ended"] > piece["began"]
            truth = obstacle(pair["source"], pair["node"], piece["began"])
            if truth or piece["cause"] == "out_of_range":
                assert piece["cause"] == truth or (piece is decisive and pair["bound"])
                assert piece["interruption"] is None
            if piece["disruption"]:
                assert episodes[piece["disruption"]]["in_window"]
    assert not by_pair

    numbers = result.numbers
    assert result.budget["lost_pairs"].sum() == pytest.approx(numbers["expected_all"] * (1 - numbers["ratio_all"]))
    assert result.budget["lost_expected_pairs"].sum() == numbers["expected"] - numbers["delivered"]
    for table, column in (("interruptions", "seconds"), ("disruptions", "protocol_seconds")):
        for least, observed, most in rows(result, table, f"{column}_min {column} {column}_max"):
            assert observed is None or 0 <= least <= observed + 2e-6 <= (math.inf if most is None else most) + 4e-6


def manual_queries():
    """Return the table and the text of each query in the manual, and those that it describes for the bounds."""
    page = (DOCS / "how-to/analyse/waits.md").read_text()
    queries = re.findall(r'```sql title="(\w+)"\n(.*?)```', page, re.DOTALL)
    assert {table for table, _ in queries} == KEYS.keys()
    _, of_durations = queries[-1]
    for end, column in (("min", "seconds_min"), ("max", "coalesce(seconds_max, 1e30)")):
        query = of_durations.replace("seconds AS duration", f"{column} AS duration")
        queries.append(("runs", re.sub(r"AS (interruption_\w+)", rf"AS \1_{end}", query)))
    return queries


@pytest.mark.parametrize(
    "seeds",
    [pytest.param(range(9), marks=pytest.mark.extended), pytest.param(range(9, 200), marks=pytest.mark.expensive)],
)
@pytest.mark.usefixtures("spark")
def test_the_manuals_sql_gives_every_derived_table_and_metric(tmp_path, seeds):
    for seed in seeds:
        analysed(seed, tmp_path)
    results = load(tmp_path)
    runs = results.to_pandas("runs").set_index("run_id")
    for table, query in manual_queries():
        keys = ["run_id", *KEYS[table]]
        summed = results.sql(query).toPandas().set_index(keys).sort_index()
        stored = results.to_pandas(table).set_index(keys).sort_index()[summed.columns]
        numbers = summed.select_dtypes("float").columns
        summed[numbers] = summed[numbers].mask(summed[numbers] > 1e15)
        assert len(summed) >= len(seeds) / 2
        others = stored.drop(summed.index)
        assert (others.isna() | others.eq(0)).all(axis=None), table
        is_hidden = stored.loc[summed.index].isna() & summed.eq(0) & (table == "budget")
        pd.testing.assert_frame_equal(summed.mask(is_hidden), stored.loc[summed.index], check_dtype=False, atol=1e-4)

    budget = results.to_pandas("budget").set_index(["part", "run_id"])
    losses = results.to_pandas("loss_causes").pivot(index="run_id", columns="reason", values="lost")
    sums = {f"lost_{reason}": losses.get(reason, 0 * runs["expected"]) for reason in REASONS}
    for cause in CAUSES:
        sums[f"budget_lost_{cause}"] = budget.loc[cause, "lost_pairs"]
        sums[f"budget_delay_{cause}"] = budget.loc[cause, "delay_seconds"]
    pd.testing.assert_frame_equal(pd.DataFrame(sums).loc[runs.index], runs[list(sums)], check_dtype=False)
