"""Diagnostics about deliveries, order and clocks."""

import pytest

from roamcast import topologies
from roamcast.analysis.delivery.ordering import Step, check
from roamcast.analysis.io import run as runs
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.quality.checks import check_order
from roamcast.analysis.quality.run_files import check_clocks
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
from tests.analysis.support.rundirs import Log


def notes(log: Log, tmp_path, word: str) -> list[str]:
    return [
        note.message for note in analyse_run(runs.read(log.write(tmp_path / "run"))).diagnostics if word in note.message
    ]


@pytest.mark.extended
@pytest.mark.parametrize(("stays", "leaves", "ratio"), [(True, False, 25), (False, True, 75), (True, True, None)])
def test_brief_subscriptions_get_a_note_if_they_would_change_the_ratio(tmp_path, stays, leaves, ratio):
    """`stays`, `leaves`: whether the event reaches the client that stays, and the three that leave."""
    log = Log(2, 30.0)
    log.up(0, 1)
    log.publish(0, 5.0, "0.1.1", {})
    for client in "abcd":
        log.subscribe(1, 1.0, client, [], "*")
        if stays if client == "a" else leaves:
            log.deliver(1, 5.1, "0.1.1", 1, 5.0, client)
        if client != "a":
            log.add(1, 6.0, "unsubscribed", client=client, filter="*", hash="*")
    messages = notes(log, tmp_path, "3 pairs do not count")
    assert [note.rpartition(" be ")[2] for note in messages] == ([f"{ratio}.0 %"] if ratio else [])


@pytest.mark.extended
@pytest.mark.parametrize(
    ("world", "lost", "noted"), [("field", 29.0, True), ("field", 20.0, False), ("sim", 29.0, False)]
)
def test_links_that_end_with_a_walk_get_a_note(tmp_path, world, lost, noted):
    log = Log(2, 30.0, world=world)
    log.manifest["clocks"] = [{"node": node, "epoch": 1, "method": "machine", "error": 0.0} for node in (0, 1)]
    log.up(0, 1)
    log.link(0, 1, 1.0, 10.0)
    log.link(0, 1, 11.0, lost, nonce=2)
    for node in 0, 1:
        log.add(node, 29.0 + node, "node_stopped", epoch=1)
    assert [note[:6] for note in notes(log, tmp_path, "stopped for good")] == ["1 of 2"] * noted


@pytest.mark.parametrize(
    ("asked", "clients", "noted"), [("fifo", "ab", True), ("fifo", "aa", False), ("causal", "ab", False)]
)
def test_an_order_that_cannot_be_violated_gets_a_note(asked, clients, noted):
    steps = [Step(t, (0, 1, client), f"e{t}", True) for t, client in enumerate(clients)]
    assert any(check_order(check(asked, steps))) == noted


@pytest.mark.extended
@pytest.mark.parametrize(("delivered", "ratios"), [(15.0, []), (15.1, ["50.0 %"])])
def test_a_delivery_to_a_returning_client_counts_only_before_the_deadline(tmp_path, delivered, ratios):
    log = Log(2, 30.0)
    log.up(0, 1)
    log.publish(0, 5.0, "0.1.1", {})
    for client in "ab":
        log.subscribe(1, 1.0, client, [], "*")
    log.deliver(1, 5.1, "0.1.1", 1, 5.0, "a")
    log.add(1, 6.0, "unsubscribed", client="b", filter="*", hash="*")
    log.subscribe(1, 14.0, "b", [], "*")
    log.deliver(1, delivered, "0.1.1", 1, 5.0, "b")
    assert [note.rpartition(" be ")[2] for note in notes(log, tmp_path, "not count")] == ratios


def test_clock_errors_add_up():
    errors = {0: 0.0, 1: 0.002, 2: 0.003, 3: None}
    accuracy, unaligned = check_clocks(
        [{"node": node, "method": "neighbors", "error": errors[node]} for node in errors]
    )
    assert accuracy.level == "info"
    assert "agree to 5.0 ms" in accuracy.message
    assert unaligned.level == "warning"
    assert "nodes 3 could not be aligned" in unaligned.message


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize(("value", "code"), [(2, "nothing-expected"), (1, "congestion")])
def test_measuring_gives_the_warnings_of_the_analysis(tmp_path, value, code):
    burst = {"hosts": [0], "at": 10, "until": 10.1, "every": 0.001, "event": {"a": value}, "payload": 3000}
    scenario = topologies.build(
        {
            "run": {"duration": 15, "warm_up": 5, "grace": 1, "deadline": 2, "capture": False},
            "mobility": {"model": "static", "positions": [[0, 0], [100, 0]]},
            "node": {"channel_queue": 4096},
            "workload": {"subscribe": [{"hosts": [1], "filter": "a = 1"}], "publish": [burst]},
        }
    )
    diagnostics = analyse_run(runner.run(scenario, tmp_path / "run")).diagnostics
    assert measure_scenario(scenario, runner.warnings(scenario))["notes"] == list(map(str, diagnostics))
    assert code in {diagnostic.code for diagnostic in diagnostics}
