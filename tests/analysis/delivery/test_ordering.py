"""The ordering check against the definitions, and from records to the report."""

import math
import random
from pathlib import Path

import pyarrow as pa
import pytest

from roamcast import topologies
from roamcast.analysis.delivery import ordering
from roamcast.analysis.delivery.ordering import Step, check
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.quality.checks import check_order
from roamcast.analysis.report import html
from roamcast.analysis.report.text import Summary
from roamcast.topologies.scenario import lint
from tests.analysis.support.rundirs import Log

A, B, C = ((node, 1, "app") for node in range(3))


def history(rng: random.Random) -> list[Step]:
    """Four clients that publish, and receive any earlier event at any time, even twice."""
    clients = [(0, 1, "a"), (0, 1, "b"), (1, 1, "a"), (1, 2, "a")]
    events: list[str] = []
    steps = []
    for t in range(30):
        publishes = not events or rng.random() < 0.35
        if publishes:
            events.append(f"e{t}")
        steps.append(Step(float(t), rng.choice(clients), events[-1] if publishes else rng.choice(events), publishes))
    return steps


def by_definition(required: str, steps: list[Step]) -> dict[tuple[float, str], set[str]]:
    """(time, event) of each first delivery that is out of order -> the events that overtook it."""
    past: dict[str, set[str]] = {}
    for index, step in enumerate(steps):
        if step.publishes:
            own = [
                entry
                for entry in steps[:index]
                if entry.client == step.client and (entry.publishes or required == "causal")
            ]
            past[step.event] = {event for entry in own for event in (entry.event, *past[entry.event])}
    result = {}
    for index, step in enumerate(steps):
        had = {entry.event for entry in steps[:index] if entry.client == step.client and not entry.publishes}
        early = {event for event in had if step.event in past[event]}
        if not step.publishes and step.event not in had and early:
            result[step.t, step.event] = early
    return result


@pytest.mark.parametrize("histories", [12, pytest.param(150, marks=pytest.mark.expensive)])
@pytest.mark.parametrize("required", ["fifo", "causal"])
def test_exactly_the_real_violations_are_reported(required, histories):
    total = 0
    for seed in range(histories):
        steps = history(random.Random(seed))
        expected = by_definition(required, steps)
        result = check(required, sorted(steps, key=lambda step: step.client))  # the order in the hosts' files
        reported = {(entry.t, entry.event): entry.after for entry in result.violations.itertuples()}
        assert reported.keys() == expected.keys(), f"seed {seed}"
        assert not result.unchecked, f"seed {seed}"
        assert all(after in expected[key] for key, after in reported.items()), f"seed {seed}"
        total += len(reported)
    assert total > 2 * histories / 3


def test_records_that_contradict_each_other_are_counted_and_do_not_stop_the_check():
    steps = [
        *(Step(0, A, "b", False), Step(1, A, "a", True)),  # each receives what the other publishes afterwards
        *(Step(0, B, "a", False), Step(1, B, "b", True)),
        *(Step(2, C, "never", False), Step(3, C, "a", False), Step(4, C, "b", False)),
    ]
    result = check("causal", steps)
    assert (result.checked, result.unchecked) == (2, 3)  # "never", and both deliveries of one of the two
    assert "the order of 3 deliveries was not checked" in [*check_order(result)][-1].message


def answer_before_question(tmp_path, order):
    """Host 1 answers host 0, and host 2 gets the answer first. Host 0 restarts as a causally unrelated client."""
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
    log.lines[1].sort(key=lambda line: line[1]["kind"] == "published")  # equal times are ordered by line
    result = analyse_run(log.write(tmp_path / "run"))
    summary = Summary.of_run(result)
    return result, summary.table(), html.render(result)


@pytest.mark.expensive
def test_a_violation_reaches_the_verdict_the_report_and_a_table(tmp_path):
    result, table, page = answer_before_question(tmp_path, "causal")
    reported = "event 0.1.1 at client app of host 2, t = 5.000 s, came after 1.1.1"
    assert "node.order asks for is VIOLATED" in table
    assert reported in table
    assert reported in page
    rows = result.tables.read("misordered").to_pandas()
    assert rows.to_numpy().tolist() == [[5.0, 2, "app", "0.1.1", "1.1.1", "causal", False, True]]


@pytest.mark.expensive
def test_a_causal_violation_still_satisfies_fifo_order(tmp_path):
    result, table, page = answer_before_question(tmp_path, "fifo")
    assert (result.numbers["order_checked"], result.numbers["misordered"]) == (5, 0)
    assert "node.order asks for holds" in table
    assert "FIFO-publisher order, and it holds" in page


@pytest.mark.expensive
def test_no_verdict_without_a_check(tmp_path):
    result, table, page = answer_before_question(tmp_path, "none")
    assert math.isnan(result.numbers["misordered"])
    assert "node.order asks for" not in table
    assert 'id="order"' not in page


def test_check_warns_about_the_limits_of_the_order_guarantee(tmp_path):
    path = tmp_path / "ordered.toml"
    path.write_text(f'base = "{Path(topologies.__file__).with_name("park-12.toml")}"\n[node]\norder = "fifo"\n')
    assert any(warning.key == "node.order" for warning in lint.check(topologies.load(path)))


def test_a_violation_names_the_overtaking_event_and_the_order_that_it_breaks():
    steps = [Step(0, A, event, True) for event in ("first", "question")]
    steps += [Step(1, B, "question", False), Step(2, B, "answer", True), Step(3, B, "first", False, recovered=True)]
    steps += [Step(4, C, "answer", False), Step(5, C, "question", False)]
    result = check("causal", steps)
    assert result.violations.values.tolist() == [
        [3, 1, "app", "first", "question", "fifo", True],
        [5, 2, "app", "question", "answer", "causal", False],
    ]
    assert check("fifo", steps).facts == (4, 1, 1)


@pytest.mark.parametrize(
    ("required", "publishers", "trivial"),
    [("fifo", [A, B], True), ("fifo", [A, A], False), ("fifo", [A], False), ("causal", [A, B], False)],
)
def test_fifo_order_is_trivial_if_several_clients_publish_once_each(required, publishers, trivial):
    assert check(required, [Step(0, client, str(n), True) for n, client in enumerate(publishers)]).trivial == trivial


def test_steps_follow_the_file_order_and_a_restart_creates_new_clients():
    def table(*lines):
        rows = [{"t": 0.0, "node": 0, "line": {"block": 0, "row": n}, "client": "app", "event": "e"} for n in lines]
        return pa.Table.from_pylist(rows)

    tables = {"published": table(3), "delivered": table(1), "node_started": table(0, 2), "forwarded": table(4)}
    assert list(ordering.steps(tables)) == [Step(0, (0, 1, "app"), "e", False), Step(0, (0, 2, "app"), "e", True)]


def test_only_the_events_that_a_publisher_knew_of_precede_its_own():
    last = (3, 1, "app")
    steps = [Step(0, A, "a", True), Step(1, A, "unrelated", True), Step(2, B, "a", False), Step(3, B, "b", True)]
    steps += [Step(4, C, "b", False), Step(5, C, "c", True), Step(6, last, "c", False)]
    steps += [Step(7, last, "a", False), Step(8, last, "unrelated", False)]
    assert check("causal", steps).violations["event"].tolist() == ["a"]
