"""Means over seeds, their confidence intervals, and the printed table."""

import math

import pytest

from roamcast.analysis.definitions.registry import METRICS
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.quality.run_files import check_fidelity
from roamcast.analysis.report.text import (
    Summary,
    align,
    costliest_disruption,
    format_estimate,
    format_seconds,
    format_value,
    run_title,
)
from roamcast.diagnostics import Diagnostic
from roamcast.emulation.realtime import virtual
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log


def numbers(**overrides: float) -> dict[str, float]:
    return {**{metric.key: 0 for metric in METRICS}, **overrides}


def test_one_run_shows_its_numbers():
    table = Summary(
        "park", [numbers(expected=1200, ratio=0.5, latency_median=0.0123, lost_radio=3, bound=math.nan)]
    ).table()
    lines = table.splitlines()
    assert lines[0] == "park"
    assert any("1,200" in line for line in lines)
    assert any("50.0 %" in line for line in lines)
    assert any("12.3 ms" in line for line in lines)
    assert any("Lost" in line and "radio" in line for line in lines)
    assert "overflow" not in table
    assert any("physical bound" in line and " - " in line for line in lines)


def test_the_brief_table_has_repairs_and_handoffs_only_if_there_were_any():
    def rows(**counts: float) -> dict[str, str]:
        return {label: value for _, label, value, _ in Summary("park", [numbers(**counts)]).brief_rows()}

    assert {"repairs": "61", "handoffs": "22"}.items() <= rows(repairs=61, roam_moves=22).items()
    assert not rows().keys() & {"repairs", "handoffs"}


def test_several_runs_show_mean_and_interval():
    summary = Summary("park", [numbers(ratio=0.8), numbers(ratio=0.9), numbers(ratio=1.0)])
    mean, half, runs = summary.estimate("ratio")
    # t quantile of 2 degrees of freedom, 4.3027, times 0.1 / sqrt(3)
    assert (mean, runs) == (pytest.approx(0.9), 3)
    assert half == pytest.approx(4.30265 * 0.1 / math.sqrt(3), rel=1e-4)
    assert format_estimate(summary.estimate("ratio"), "share") == "90.0 [65.2, 100.0] %"  # no share is above 1
    lines = Summary("park", summary.numbers, seeds=[4, 7, 12]).table().splitlines()
    assert [line for line in lines if " 7: packet delivery ratio 90.0 %" in line]


def test_an_interval_stays_within_the_possible_values():
    summary = Summary("park", [numbers(latency_p95=x, fade_mean=x) for x in (0.01, 0.02, 0.03)])
    assert format_estimate(summary.estimate("latency_p95"), "seconds") == "20.0 [0.0, 44.8] ms"
    assert summary.estimate("fade_mean").interval("gain") == pytest.approx((-0.00484, 0.04484), abs=1e-5)


@pytest.mark.parametrize(
    "time, text",
    [
        (0.00125, "1.25 ms"),
        (0.0123, "12.3 ms"),
        (0.1234, "123 ms"),
        (0.9996, "1.00 s"),
        (1.234, "1.23 s"),
        (61.25, "61.2 s"),
        (1234.4, "1,234 s"),
        (0.0, "0 ms"),
        (0.00000125, "0.001 ms"),
    ],
)
def test_a_time_has_three_significant_digits(time, text):
    assert format_seconds(time) == text


def test_runs_that_lack_a_number_do_not_count_in_its_mean():
    summary = Summary("park", [numbers(latency_median=0.2), numbers(latency_median=math.nan)])
    assert summary.estimate("latency_median") == (0.2, 0.0, 1)
    assert summary["latency_median"] == 0.2


def test_a_broken_safety_property_is_reported():
    assert "VIOLATED" in Summary("park", [numbers(), numbers(twice=1)]).table()
    assert "holds" in Summary("park", [numbers()]).table()


def test_the_brief_table_shows_violations_and_leaves_the_reasons_to_the_full_one():
    summary = Summary("park", [numbers(twice=1, lost_radio=3)])
    for rows, lost in ((summary.brief_rows(), []), (summary.rows(), [("radio", "3")])):
        assert [row[1:3] for row in rows if row[0] == "Lost"] == lost
        assert ("delivered twice", "1") in [row[1:3] for row in rows]


def test_churn_adds_rows_to_the_brief_table_and_keeps_latency_and_bytes():
    calm, churning = (
        {row[1] for row in Summary("park", [{m.key: 1.0 for m in METRICS} | {"host_churn": rate}]).brief_rows()}
        for rate in (0.0, 0.5)
    )
    assert churning - calm == {
        "ratio, all subscribers",
        "host churn",
        "link churn",
        "wait after a return",
        "ratio after a return",
        "latency, all pairs, 95th perc.",
    }
    assert calm - churning == {"delivered in time"}


def test_virtual_time_is_a_note_that_only_the_full_table_shows():
    fidelity = virtual.annotate({"notes": ["wlan0 was removed"]})
    summary = Summary("park", [numbers()], list(check_fidelity(fidelity)))
    assert summary.warnings == ["wlan0 was removed [recording-problem]"]
    assert "note: " in summary.table()
    assert "note: " not in summary.table(brief=True)


@pytest.mark.parametrize(("bound", "meaning"), [(1.0, "a radio path connected the two"), (math.nan, "perhaps out of")])
def test_a_loss_is_explained_as_far_as_the_radio_links_are_known(bound, meaning):
    assert meaning in Summary("park", [numbers(bound=bound, lost_separate_trees=3)]).table()


SAFE = {"twice": 0, "unpublished": 0, "unsubscribed": 0}


def words(table):
    return [" ".join(line.split()) for line in table.splitlines()]


def test_the_brief_table_has_the_setup_the_flows_the_verdicts_and_the_warnings():
    notes = [
        Diagnostic("left-tree", "", "it left"),
        Diagnostic("congestion", "", "full"),
        Diagnostic("healing", "", "ok"),
    ]
    flows = [["from, to", "ratio"], ["a to b", "1"]]
    parts = {"invalid": ["too late"], "setup": ["x", "y"], "flows": flows, "disruption": "first\nsecond"}
    summary = Summary("park", [SAFE | {"latency_median": 0.02, "latency_p95": 3.0, "misordered": 2}], notes, **parts)
    *lines, validity, warning = words(summary.table(brief=True))
    assert lines == [
        "park",
        "Setup x; y",
        "Latency median 20.0 ms",
        "95th percentile 3.00 s",
        "By flow from, to ratio",
        "a to b 1",
        "Routing it left",
        "Verdict Safety holds: no event was delivered twice, without being published, or without a subscription.",
        "The order that node.order asks for is VIOLATED; the report has examples.",
    ]
    assert validity.startswith("Validity NOT VALID: ")
    assert "too late" in validity
    assert warning == "warning: full [congestion]"
    assert words(summary.table())[-8:-6] == ["Costliest first", "second"]
    assert words(summary.table(with_warnings=False))[-2:] == [validity, "note: ok [healing]"]


@pytest.mark.parametrize(("count", "brief", "shown"), [(5, True, True), (6, True, False), (6, False, True)])
def test_only_the_full_table_lists_more_than_five_flows(count, brief, shown):
    assert ("By flow" in Summary("", [SAFE], flows=[["a", "b"]] * (1 + count)).table(brief)) == shown


def test_a_row_says_how_many_runs_have_it_how_wrong_clocks_may_be_and_where_the_bound_is_from():
    runs = [
        {"bound": 1.0, "latency_median": 0.5, "hops_mean": 1.0, "clock_error": 0.002},
        {"bound": 1.0, "latency_median": math.nan, "hops_mean": 1.0, "clock_error": 0.007},
    ]
    rows = Summary("", runs, [Diagnostic("observed-bound", "", "")]).rows()
    assert [(label, explanation) for _, label, _, explanation in rows] == [
        ("observed bound", "from the contacts that the nodes observed"),
        ("median", "only 1 of 2 runs have it; clock error ± 7.00 ms"),
        ("hops, mean", ""),
    ]


@pytest.mark.parametrize(
    ("metrics", "has_churn"),
    [
        ({"ratio": 0.9, "ratio_all": 0.9, "expected": 5, "expected_all": 5}, False),
        ({"ratio": 0.9, "ratio_all": 0.8}, True),
        ({"expected": 0, "expected_all": 5}, True),
        ({"expected": 0, "expected_all": 0}, False),
    ],
)
def test_a_host_that_was_down_before_the_window_is_churn_too(metrics, has_churn):
    assert Summary("", [metrics]).has_churn == has_churn


def test_the_costliest_disruption_is_that_with_the_most_avoidable_losses_and_then_delay():
    def row(name, lost, avoidable, delay, protocol_seconds=0.5):
        cost = {"lost_pairs": lost, "lost_expected_pairs": 2, "delayed_pairs": 1, "protocol_seconds": protocol_seconds}
        crash = {"id": name, "kind": "host", "cause": "crash", "host": 1, "broke": 8.0, "seconds": 50.0}
        avoided = {"avoidable_pairs": avoidable, "avoidable_delay": delay}
        return dict.fromkeys(arrow_schema("disruptions").names) | crash | cost | avoided

    rows = [row("a", 90, 0, 0.0), row("b", 2, 0, 7.0), row("c", 9, 3, 0.0), row("d", 2, 2, 9.0)]
    assert costliest_disruption(rows, {1: "ann"}).splitlines() == [
        "c: host ann crashed at 8.0 s; the protocol took 500 ms",
        "pairs: 9 lost (7 in or near their host's downtime), 1 delayed; 3 of the losses were avoidable",
    ]
    assert costliest_disruption(rows[:2], {}).endswith("pairs: 2 lost, 1 delayed; none of the losses were avoidable")
    assert costliest_disruption(rows[:1], {}) == ""
    without_links = row("e", 2, None, None, protocol_seconds=None)
    assert costliest_disruption([without_links], {}) == "e: host 1 crashed at 8.0 s\npairs: 2 lost, 1 delayed"


def test_the_title_of_a_run_has_its_real_end_and_each_setting_of_the_measurement():
    log = Log(1, 60.0, seed=7, warm_up=5.0, grace=2.0, world="netns")
    log.scenario["middleware"] = {"system": "mqtt"}
    assert run_title(run_of(log, ended=41.26)) == (
        "made: 1 host with mqtt, 41.3 s, in real time (netns), seed 7; "
        "events published 5-50 s, grace 2 s, deadline 10 s"
    )
    assert "on real nodes (desk replay)" in run_title(run_of(log, manifest={"fidelity": {"desk": {"skew_ms": 1}}}))


def test_values_have_their_units_and_stand_flush_right():
    given = [(1200, "count"), (2.5, "count"), (2500, "bitrate"), (1.5, "energy"), (-61.2, "power")]
    assert [format_value(*one) for one in given] == ["1,200", "2.5", "2.50 kbit/s", "1.500 J", "-61 dBm"]
    assert align([["a", "1"], ["bcd", "234"]]) == ["a      1", "bcd  234"]
