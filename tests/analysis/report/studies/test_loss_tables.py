"""The tables of a study's budget and of its losses by reason."""

import math

from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.report.studies import loss_tables
from tests.analysis.support.summaries import samples


def texts(block):
    return [" ".join(" ".join([row.label, *map(str, row.cells)]).split()) for row in block]


def test_losses_are_each_runs_share_of_its_expected_pairs_with_the_most_frequent_reason_first():
    old = [{"expected": 10, "lost_late": 1, "lost_radio": 1}, {"expected": 100, "lost_late": 30}, {"expected": 0}]
    groups = [RunGroup("old", samples(old)), RunGroup("new", samples([{"expected": 50, "lost_radio": 5}]))]
    table = loss_tables.reasons(groups)
    assert table.headings == ["late", "radio"]
    assert texts(table.blocks[0]) == ["old 20.0 % 5.0 %", "new 0.0 % 10.0 %"]
    assert table.notes[1] == "late: delivered after the deadline"
    assert loss_tables.reasons([RunGroup("", samples([{"expected": 5}]))]).headings == []


def test_the_budget_has_the_parts_that_cost_something_and_no_zero_for_what_was_not_measured():
    tree = [{"budget_lost_search": 3, "budget_delay_detection": 2.0}, {"budget_lost_search": 4}]
    mqtt = [{"budget_lost_search": math.nan, "budget_delay_search": math.nan, "budget_lost_unknown": 9}]
    table = loss_tables.budget([RunGroup("tree", samples(tree)), RunGroup("mqtt", samples(mqtt))])
    assert table.headings == ["detection", "search", "unknown"]
    lost, delay = map(texts, table.blocks)
    assert lost == ["lost pairs, tree 0 3.5 0", "lost pairs, mqtt 0 - 9"]
    assert delay == ["summed delay, tree 1.00 s 0 ms 0 ms", "summed delay, mqtt 0 ms - 0 ms"]
    assert loss_tables.budget([RunGroup("", samples([1.0]))]).headings == []
