"""`advise`: the variants that it chooses, and their ranking."""

from dataclasses import replace
from pathlib import Path

import pytest

import roamcast
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.definitions.reasons import CAUSES
from roamcast.experiments.studies import advice, engine, variants
from roamcast.topologies.scenario import study
from tests.analysis.support.summaries import samples
from tests.support.command import here
from tests.support.inputs.study import run_in_turn

# The upper relay crashes, and OLSR waits for missing hellos before it takes the lower way.
RELAY = """
run = { duration = 42, warm_up = 22, deadline = 2, grace = 1 }
hosts.count = 5
mobility = { model = "static", positions = [[0, 0], [90, 40], [180, 0], [45, -80], [135, -80]] }
radio.range = 100
node = { strategy = "olsr", olsr_link_reports = false }
workload.flows = { pairs = [[0, 2]], at = 20, every = 0.25 }
faults = [{ at = 28, host = 1, action = "crash" }]
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("advice")
    (folder / "relay.toml").write_text(RELAY)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(engine, "run_all", run_in_turn)
        patch.chdir(folder)
        yield folder


@pytest.fixture(scope="module")
def results(folder):
    return roamcast.advise("relay.toml", seeds="1-2")


def chosen(name, parts=(), **node):
    draft = advice.Draft.read(Path(name), {"node": node}).with_seeds("1")
    return {variant.label: variant.node for variant in advice.suitable_variants(draft, set(parts))}


@pytest.mark.extended
def test_the_remedies_of_the_largest_part_are_tried_and_ranked(results):
    ranked = results.ranking.differences().query("key == 'ratio_all'")
    assert set(ranked["and"]) == {"quicker hellos", "link reports", "default strategy", "shortest paths"}
    assert list(ranked["difference"]) == sorted(ranked["difference"], reverse=True)
    assert ranked["and"].iloc[-1] == "quicker hellos"
    assert ranked["difference"].min() > 0
    assert "the largest cause of losses is detection" in str(results)
    assert (results.outcome.reused, results.outcome.done) == (2, 8)


@pytest.mark.extended
def test_it_writes_an_ordinary_study_with_the_same_verdicts(results, folder):
    def verdicts(report):
        return report.differences().set_index(["and", "key"])[["p_holm", "verdict"]].sort_index()

    assert verdicts(roamcast.load(folder / "studies/relay-advice").compare()).equals(verdicts(results.ranking))
    assert 'id="budget"' in results.report.read_text()


@pytest.mark.extended
def test_the_report_has_the_ranking(results):
    page = results.report.read_text()
    table = page[page.index('id="findings"') :]
    ranked = [one.right.label for one in results.ranking.comparisons]
    assert ranked != [label for label in results.settings() if label in ranked]
    assert ranked == sorted(ranked, key=table.index)
    assert "the largest cause of losses is detection" in page.removesuffix(table)


@pytest.mark.extended
def test_the_command_reuses_the_runs_and_ranks_a_cost_from_the_lowest(results, folder):
    (folder / "own.toml").write_text(
        'base = "relay.toml"\nseeds = "1-2"\n[[settings]]\nlabel = "mine"\n'
        '[[settings]]\nlabel = "default"\nnode.strategy = "adaptive"\n'
        '[[settings]]\nlabel = "reports"\nnode.olsr_link_reports = true\n'
    )
    again = here("advise", "relay.toml", "--seeds", "1-2", cwd=folder)
    assert "0 runs done; 10 results reused" in again.stdout
    assert "link reports: olsr_link_reports = true (aims at detection)" in again.stdout
    own = here("advise", "own.toml", "--metric", "latency_mean", "--seeds", "1", cwd=folder).stdout
    assert own.index("\nreports ") < own.index("\ndefault ")
    assert "Variants" not in own
    assert (folder / "studies/own/report.html").is_file()


@pytest.mark.extended
def test_time_ranks_the_variants_if_nothing_was_lost(folder):
    (folder / "tree.toml").write_text(
        'base = "relay.toml"\nnode.strategy = "subscription"\n[[settings]]\n[[settings]]\nnode.hello_interval = 2\n'
    )
    results = roamcast.advise("tree.toml", seeds=[1])
    assert results.metric == "interruption_time"
    assert "the largest cause of delay" in str(results)


@pytest.mark.extended
def test_a_chosen_metric_ranks_although_the_report_does_not_test_it(folder):
    (folder / "calm.toml").write_text(
        'base = "relay.toml"\nfaults = []\n[[settings]]\n[[settings]]\nnode.olsr_link_reports = true\n'
    )
    results = roamcast.advise("calm.toml", seeds=[1], metric="ratio_all")
    assert "ratio_all" not in set(results.compare().differences()["key"])
    assert results.metric == "ratio_all"
    assert "ratio_all" in set(results.ranking.differences()["key"])


@pytest.mark.extended
def test_durable_subscriptions_are_tried_for_the_events_of_a_short_downtime(folder):
    (folder / "nap.toml").write_text(
        "run = { duration = 24, warm_up = 8, deadline = 10 }\nhosts.count = 2\n"
        "mobility.positions = [[0, 0], [50, 0]]\nworkload.flows = { pairs = [[0, 1]], every = 0.5 }\n"
        'faults = [{ at = 10, host = 1, action = "crash", duration = 2 }]\n'
    )
    results = roamcast.advise("nap.toml", seeds=[1])
    best = results.ranking.differences().query("key == 'ratio_all'").iloc[0]
    assert (best["and"], best["difference"] > 0) == ("durable subscriptions", True)
    assert "the largest cause of losses is subscriber down" in str(results)
    assert "No variant is shown to help." in str(results)  # One seed is no evidence.
    assert "durable subscriptions: workload.catch_up = true (aims at subscriber_down, return)" in str(results)


def test_the_parts_with_most_delay_get_their_remedies_beside_those_with_most_losses():
    budget = {"budget_lost_return": 80, "budget_lost_radio": 1, "budget_delay_search": 9, "budget_delay_routes": 1}
    runs = [replace(run, metrics=budget) for run in samples([0.5])]
    assert advice.large_parts([RunGroup("", runs)]) == {"return", "search"}


def test_a_bad_metric_is_refused_before_a_study_is_announced(tmp_path):
    done = here("advise", "chain-5", "--metric", "repairs", cwd=tmp_path)
    assert (done.stdout, len(done.stderr.splitlines())) == ("", 1)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--metric", "repairs"], '--metric: found "repairs"; give one of ratio,'),
        (["--seeds", "9-1"], "runs backwards"),
        (["--set", "node.helo=1"], "node.helo"),
        (["--set", "middleware.system=mqtt", "--set", "run.world=netns"], "[[settings]]"),
    ],
)
def test_a_mistake_is_refused_before_any_run(tmp_path, options, message):
    done = here("advise", "chain-5", *options, cwd=tmp_path)
    assert (done.returncode, list(tmp_path.iterdir())) == (2, [])
    assert message in done.stderr


def test_only_variants_with_an_effect_are_chosen():
    assert list(chosen("chain-5", ["search"], strategy="aodv")) == [
        "wider first request",
        "default strategy",
        "shortest paths",
        "no backfill",  # of the central broker
    ]
    assert "quicker beacons" not in chosen("chain-5", ["detection"], strategy="flood")
    assert "no handoff" not in chosen("chain-5")
    assert "no repair" not in chosen("chain-5", repair=False)


def test_a_remedy_scales_the_scenarios_own_value_and_a_switch_keeps_its_strategy():
    found = chosen("park-12", ["detection"], hello_interval=3)
    assert found["quicker beacons"] == {"hello_interval": 1.5}
    assert found["no repair"] == {"repair": False, "strategy": "adaptive"}


@pytest.mark.extended
def test_every_remedy_suits_some_strategy():
    offered = set()
    suitable = set()
    for strategy in ("subscription", "aodv", "olsr", "dsdv", "gpsr", "odmrp"):
        draft = advice.Draft.read(Path("chain-5"), {"node.strategy": strategy}).with_seeds("1")
        offered |= {one.label for one in variants.candidates(draft.build().settings[0].scenario, CAUSES)}
        suitable |= {one.label for one in advice.suitable_variants(draft, set(CAUSES))}
    assert offered - suitable == {"no handoff", "link reports"}  # there are no clients, and it is the default


def test_the_study_contributions_has_the_switches():
    draft = advice.Draft.read(Path("contributions"))
    del draft.tables["settings"]
    switches = [one for one in advice.suitable_variants(draft, set()) if one in variants.SWITCHES]
    ours = [setting.scenario for setting in draft.build(switches).settings]
    assert ours == [setting.scenario for setting in study.load("contributions").settings]
