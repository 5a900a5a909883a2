"""The registry is well-formed, and computes metrics from facts."""

import math
from collections import Counter

import numpy as np
import pytest

from roamcast.analysis.comparison.confidence import Estimate
from roamcast.analysis.definitions import facts
from roamcast.analysis.definitions.registry import BY_KEY, FORMS, METRICS, compute_metrics
from roamcast.analysis.delivery.loss_causes import DROPS, REASONS
from roamcast.analysis.report.text import Summary, format_estimate


def test_metrics_are_well_formed():
    assert max(Counter(metric.key for metric in METRICS).values()) == 1
    assert max(Counter((metric.section, metric.label) for metric in METRICS).values()) == 1
    for metric in METRICS:
        assert metric.key.isidentifier()
        assert metric.label
        assert metric.form in FORMS
        assert metric.description
        assert not metric.description.endswith(".")
        assert metric.shown in ("always", "known", "some", "never")
    sections = list(dict.fromkeys(metric.section for metric in METRICS))
    assert [metric.section for metric in METRICS] == sorted((metric.section for metric in METRICS), key=sections.index)


def test_metrics_by_hand():
    metrics = compute_metrics(
        facts.Delivered(8, 6, 7.0, 0, np.arange(101) / 100, 12.0, 0), facts.Sent(5, 20, 1000, 200.0)
    )
    assert (metrics["ratio"], metrics["bound"], metrics["ratio_to_bound"], metrics["hops_mean"]) == (
        6 / 8,
        7 / 8,
        6 / 7,
        2.0,
    )
    assert (metrics["latency_median"], metrics["latency_p95"], metrics["latency_p99"]) == (0.5, 0.95, 0.99)
    assert (metrics["messages_per_delivery"], metrics["bytes_per_delivery"], metrics["bytes_per_host_second"]) == (
        4,
        200,
        5,
    )
    assert "twice" not in metrics
    assert "repairs" not in metrics
    shape = compute_metrics(facts.Shape(np.array([4, 6, 0]), np.array([4, 3, 0])))
    assert shape == {"tree_share": 0.7, "whole_share": pytest.approx(2 / 3)}


def test_a_ratio_with_a_zero_denominator_is_nan():
    metrics = compute_metrics(facts.Delivered(0, 0, 0, 0, None, math.nan, 0), facts.Sent(0, math.nan, math.nan, 0.0))
    assert all(
        math.isnan(metrics[key])
        for key in (
            "ratio",
            "bound",
            "ratio_to_bound",
            "latency_median",
            "hops_mean",
            "messages_per_delivery",
            "bytes",
            "bytes_per_host_second",
        )
    )
    assert metrics["expected"] == 0
    unknown = compute_metrics(facts.Delivered(4, 2, math.nan, 0, None, math.nan, 0), unknown=(facts.Roaming,))
    assert unknown["ratio"] == 0.5
    assert math.isnan(unknown["bound"])
    assert math.isnan(unknown["roam_moves"])


def test_each_loss_cause_has_a_metric():
    metrics = compute_metrics(facts.Lost({"radio": 3}))
    assert metrics == {f"lost_{reason}": 3 if reason == "radio" else 0 for reason in REASONS}
    assert {reason for reason, _ in DROPS.values()} <= REASONS.keys()


def test_metric_names_are_meaningful_without_their_heading():
    assert BY_KEY["latency_median"].name == "median latency"
    assert BY_KEY["ratio"].name == "packet delivery ratio"
    assert BY_KEY["latency_mean"].name == "mean end-to-end delay"
    assert BY_KEY["lost_stale_route"].name == "lost, stale route"
    assert BY_KEY["hops_mean"].name == "hops, mean"


@pytest.mark.parametrize("form", FORMS)
def test_every_number_format_works_for_one_run_and_for_several(form):
    assert format_estimate(Estimate(0.5, 0.0, 1), form)
    assert "±" in format_estimate(Estimate(0.5, 0.25, 3), form)
    assert format_estimate(Estimate(math.nan, 0.0, 0), form) == "-"
    zeros = dict.fromkeys(BY_KEY, 0.0)
    assert {row[1] for row in Summary("", [zeros]).rows()} == {
        metric.label for metric in METRICS if metric.shown in ("always", "known")
    }
