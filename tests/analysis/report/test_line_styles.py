"""A protocol keeps its color."""

import re

import pytest

from roamcast.analysis import Results
from roamcast.analysis.report.line_styles import PROTOCOLS, distinguish, of_runs
from tests.analysis.support.summaries import pause_study, samples


def colors(results, **options):
    return [bars[0].get_color() for bars in results.plot("ratio", **options).axes[0].containers]


def test_colors_depend_neither_on_the_order_nor_on_the_kind_of_figure():
    near = Results(pause_study()).where(range=100)
    tree, flooding, mine = colors(near)
    assert [tree, flooding] == [PROTOCOLS["timed"].color, PROTOCOLS["flood"].color]
    assert colors(Results(near.runs[::-1])) == [mine, flooding, tree]
    assert colors(near.where(pause=0)) == [tree, flooding, mine]
    assert colors(Results(pause_study())) == [tree, tree, flooding, flooding, mine, mine]


def test_a_variant_has_its_own_color_and_keeps_it_in_a_selection():
    results = Results(samples([1], {"node.recovery": "none"}) + samples([1], {"node.recovery": "push"}))
    plain, push = colors(results)
    assert plain != push
    assert colors(results.where(recovery="push")) == [push]


def test_lines_of_a_single_protocol_differ_in_color():
    assert len(set(colors(Results(pause_study()).where(label="Tree")))) == 2


@pytest.mark.extended
def test_the_comparison_page_has_the_colors_of_the_figures(tmp_path):
    results = Results(pause_study()).where(range=100)
    results.compare("label").save(tmp_path / "page.html")
    assert set(re.findall(r"stroke: (#\w+)", (tmp_path / "page.html").read_text())) == set(colors(results))


def test_the_variants_of_one_protocol_in_an_ablation_differ_in_color():
    tree, other = PROTOCOLS["timed"], PROTOCOLS["path"]
    styles = distinguish({"all on": tree, "no repair": tree, "no handoff": tree, "other": other})
    assert len({style.color for style in styles.values()}) == 4


def test_the_middleware_precedes_the_strategy_and_a_number_makes_no_variant():
    keys = [
        {"middleware.system": "aodv", "node.strategy": "flood"},
        {"node.strategy": "subscription", "node.reconcile": "path", "node.lease": 1},
        {"node.strategy": "subscription", "node.reconcile": "path", "node.lease": 2},
    ]
    runs = [run for values in keys for run in samples([1], values)]
    assert list(of_runs(runs).values()) == [PROTOCOLS["aodv"], PROTOCOLS["path"], PROTOCOLS["path"]]


def test_lines_of_one_protocol_keep_its_color_and_differ_in_marker():
    tree, other = PROTOCOLS["timed"], PROTOCOLS["path"]
    first, second, third = distinguish({"near": tree, "far": tree, "other": other}).values()
    assert (first.color, second.color, third.color) == (tree.color, tree.color, other.color)
    assert first.marker != second.marker
    assert list(distinguish({"known": tree, "other": other, "mixed": None})) == ["known", "other", "mixed"]
