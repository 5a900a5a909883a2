"""The evaluation of the colored tree: its runs, and that each verdict follows the numbers."""

from __future__ import annotations

import pytest

from roamcast.emulation.reproduction import simulators
from roamcast.emulation.reproduction.evaluation import run_params
from roamcast.emulation.reproduction.papers.layered import LAYERED
from roamcast.emulation.reproduction.papers.layered.figures import PRINTED, scalar
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.emulation.reproduction.verdicts import judge


def test_a_small_run_of_each_panel_has_its_quantity():
    results = {}
    for panel in LAYERED.panels:
        given = run_params(panel, panel.series[0], panel.sweep[1][-1], 1, {}) | {"brokers": 5, "periods": 2}
        result = results.get(str(given)) or results.setdefault(str(given), simulators.execute(given))
        assert "failed" not in result
        assert scalar(panel.quantity, result) >= 0


def verdicts(**changed):
    """Return the verdicts for results that match the thesis, except for the given (series, value) per panel."""
    tables = Tables()
    usual = {"order-exchanges": ("none", 3), "order-fifo": ("none", 1)}
    for panel in LAYERED.panels:
        name, value = (usual | changed).get(panel.name, ("", 0))
        for series in panel.series:
            for x in panel.sweep[1]:
                tables.points[panel.name, series.name, x] = Point(*[value * (series.name == name)] * 3, 2)
    return [one.verdict for one in judge(LAYERED.claims, tables)]


@pytest.mark.parametrize(
    ("panel", "series", "claim"),
    [
        ("healing-late", "the tree", 0),
        *((f"order-{name}", "fifo", 1) for name in ("lost", "twice", "unwanted")),
        *((f"order-{name}", "none", 2) for name in ("unasked", "timeouts")),
        ("order-constant-timeouts", PRINTED, 3),
        ("order-fifo", "fifo", 5),
        ("order-causal", "causal", 6),
        ("delay", "fifo", 7),
    ],
)
def test_one_violation_flips_its_verdict(panel, series, claim):
    assert set(verdicts()) == {"agrees"}
    assert [at for at, one in enumerate(verdicts(**{panel: (series, 0.5)})) if one == "differs"] == [claim]
