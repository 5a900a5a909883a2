"""The check of order against the definitions themselves, and from the records to the verdict."""

from __future__ import annotations

import math
import random
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.analysis.delivery.ordering import Step, check
from roamcast.analysis.driver import analyse_run
from roamcast.analysis.io import run as runs
from roamcast.analysis.quality.checks import check_order
from roamcast.analysis.report import html
from roamcast.analysis.report.text import Summary
from roamcast.topologies import lint
from tests.analysis.support.rundirs import Log

A, B, C = ((node, 1, "app") for node in range(3))


def history(chance: random.Random) -> list[Step]:
    """Four clients that publish, and receive any earlier event at any time, even twice."""
    clients = [(0, 1, "a"), (0, 1, "b"), (1, 1, "a"), (1, 2, "a")]
    events: list[str] = []
    steps = []
    for t in range(30):
        publishes = not events or chance.random() < 0.35
        if publishes:
            events.append(f"e{t}")
        steps.append(
            Step(float(t), chance.choice(clients), events[-1] if publishes else chance.choice(events), publishes)
        )
    return steps


def by_definition(asked: str, steps: list[Step]) -> dict[tuple[float, str], set[str]]:
    """(time, event) of each first delivery that is out of order -> the events that overtook it."""
    past: dict[str, set[str]] = {}
    for at, step in enumerate(steps):
        if step.publishes:
            own = [one for one in steps[:at] if one.client == step.client and (one.publishes or asked == "causal")]
            past[step.event] = {event for one in own for event in (one.event, *past[one.event])}
    found = {}
    for at, step in enumerate(steps):
        had = {one.event for one in steps[:at] if one.client == step.client and not one.publishes}
        early = {event for event in had if step.event in past[event]}
        if not step.publishes and step.event not in had and early:
            found[step.t, step.event] = early
    return found


@pytest.mark.extended
@pytest.mark.parametrize("asked", ["fifo", "causal"])
def test_every_violation_is_named_and_no_other(asked):
    total = 0
    for seed in range(150):
        steps = history(random.Random(seed))
        right = by_definition(asked, steps)
        found = check(asked, sorted(steps, key=lambda step: step.client))  # as they stand in the hosts' files
        named = {(one.t, one.event): one.after for one in found.violations.itertuples()}
        assert named.keys() == right.keys() and not found.unchecked, f"seed {seed}"
        assert all(after in right[key] for key, after in named.items()), f"seed {seed}"
        total += len(named)
    assert total > 100


def test_records_that_contradict_each_other_are_counted_and_do_not_stop_the_check():
    steps = [
        *(Step(0, A, "b", False), Step(1, A, "a", True)),  # each receives what the other publishes afterwards
        *(Step(0, B, "a", False), Step(1, B, "b", True)),
        *(Step(2, C, "never", False), Step(3, C, "a", False), Step(4, C, "b", False)),
    ]
    found = check("causal", steps)
    assert (found.checked, found.unchecked) == (2, 3)  # "never", and both deliveries of one of the two
    assert "the order of 3 deliveries was not checked" in [*check_order(found)][-1].message


def answer_before_question(tmp_path, order):
    """Host 1 answers host 0, and host 2 gets the answer first. Host 0 restarts; its new client owes the old nothing."""
    log = Log(3, 40.0)
    log.scenario["node"]["order"] = order
    log.up(0, 1, 2)
    log.up(0, t=10.0, epoch=2)
    for host in (1, 2):
        log.subscribe(host, 0.0, "app", [("kind", "=", ["a"])], "aa")
    for host, t, event in ((0, 1.0, "0.1.1"), (1, 3.0, "1.1.1"), (0, 6.0, "0.1.2"), (0, 11.0, "0.2.1")):
        log.publish(host, t, event, {"kind": "a"})
    for host, t, event in (
        (1, 3.0, "0.1.1"),
        (2, 4.0, "1.1.1"),
        (2, 5.0, "0.1.1"),
        (2, 12.0, "0.2.1"),
        (2, 13.0, "0.1.2"),
    ):
        log.deliver(host, t, event, 1, 0.0)
    log.lines[1].sort(key=lambda line: line[1]["kind"] == "published")  # in one instant: the lines decide
    whole = analyse_run(runs.read(log.write(tmp_path / "run")))
    summary = Summary("", [whole.numbers], whole.notes)
    return whole, summary.table(), html.render(whole)


@pytest.mark.extended
def test_a_violation_reaches_the_verdict_the_report_and_a_table(tmp_path):
    whole, table, page = answer_before_question(tmp_path, "causal")
    named = "event 0.1.1 at client app of host 2, t = 5.000 s, came after 1.1.1"
    assert "order (node.order) VIOLATED" in table and named in table and named in page
    rows = whole.tables.read("misordered").to_pandas()
    assert rows.to_numpy().tolist() == [[5.0, 2, "app", "0.1.1", "1.1.1", "causal", False]]


@pytest.mark.extended
def test_the_same_run_keeps_the_order_of_each_publisher(tmp_path):
    whole, table, page = answer_before_question(tmp_path, "fifo")
    assert (whole.numbers["order_checked"], whole.numbers["misordered"]) == (5, 0)
    assert "order (node.order) holds" in table and "FIFO-publisher order, and it holds" in page


@pytest.mark.extended
@pytest.mark.parametrize("order", ["none", "total"])
def test_no_verdict_without_a_check(tmp_path, order):
    whole, table, page = answer_before_question(tmp_path, order)
    assert math.isnan(whole.numbers["misordered"]) and "order (node.order)" not in table and 'id="order"' not in page
    assert ("no order is checked" in table) == (order == "total")


def test_check_says_how_far_the_promise_goes(tmp_path):
    path = tmp_path / "ordered.toml"
    path.write_text(f'base = "{Path(topologies.__file__).with_name("park-12.toml")}"\n[node]\norder = "fifo"\n')
    assert any(warning.key == "node.order" for warning in lint.check(topologies.load(path)))
