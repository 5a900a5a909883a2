"""A run says when and why its network left the tree."""

from html import unescape

import pandas as pd
import pytest

from roamcast.analysis import api
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.analysis.quality.incidents import check_tree_departure
from roamcast.analysis.report import html
from roamcast.analysis.report.text import Summary
from roamcast.emulation.observe import observe
from tests.analysis.support.rundirs import Log
from tests.support.inputs.scenarios import chain

SENTENCE = (
    "the network left the tree at 13 s, because radio links broke too often (first at host h2); "
    'to study the tree, keep it with node.strategy = "subscription"'
)


def messages(*changes):
    table = pd.DataFrame(changes, columns=["t", "node", "cause", "neighbor"]).assign(mode="broadcast")
    return [note.message for note in check_tree_departure(table, {})]


@pytest.mark.extended
def test_the_summary_and_the_report_say_it_without_a_warning(tmp_path):
    log = Log(3, 30.0, deadline=5.0, ignore_warnings=["nothing-expected", "missing-records", "truncated-records"])
    log.up(*range(3))
    log.add(2, 13.2, "mode_changed", mode="broadcast", cause="breaks", neighbor=None)
    log.add(1, 13.9, "mode_changed", mode="broadcast", cause="breaks", neighbor=2)
    result = analyse_run(log.write(tmp_path / "run"))
    summary = Summary.of_run(result)
    assert not summary.warnings
    assert f"Routing      {SENTENCE}" in summary.table(brief=True).splitlines()
    assert summary.table().count(SENTENCE) == 1
    assert f"Routing: {SENTENCE}." in unescape(html.render(result))


@pytest.mark.extended
def test_several_seeds_share_one_line(tmp_path):
    for seed in (1, 2, 3):
        log = Log(3, 30.0, deadline=5.0)
        log.scenario["run"]["seed"] = seed
        log.up(*range(3))
        if seed > 1:
            log.add(2, 10.0 + seed, "mode_changed", mode="broadcast", cause="breaks", neighbor=None)
        analyse_run(log.write(tmp_path / f"seed-{seed}"))
    [line] = api.load(sorted(tmp_path.iterdir())).summary().routing
    assert line.startswith("2 of 3 runs gave up the tree. With seed 2, for example, the network left the tree at 12 s")


@pytest.mark.extended
def test_a_run_without_records_says_it_too():
    scenario = chain({})
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    collector.record(13.2, 1, "mode_changed", {"mode": "broadcast", "cause": "load", "neighbor": None})
    [sentence] = Summary("", [collector.metrics()], collector.diagnostics()).routing
    assert "at 13 s, because the tree saturated the channel" in sentence


def test_nothing_is_said_if_the_network_stays_on_the_tree():
    assert messages() == []


def test_the_first_node_that_decided_is_named_even_if_a_follower_seems_earlier():
    [message] = messages((9.0, 5, "load", None), (6.0, 1, "losses", 4), (7.0, 4, "losses", None))
    assert message.endswith("at 7 s, because links lost too many beacons (first at host 4)")


def test_the_first_follower_is_named_if_the_decision_is_not_on_record():
    [message] = messages((8.0, 2, "load", 1), (6.0, 1, "load", 4))
    assert message.endswith("at 6 s, because the tree saturated the channel (first at host 1)")
