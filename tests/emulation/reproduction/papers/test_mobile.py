"""The evaluation of the reconciliation protocols over radio: its scenarios, sweep and verdicts."""

from __future__ import annotations

import csv
import dataclasses
import math

import pytest

from roamcast import topologies
from roamcast.emulation.reproduction import simulators, verdicts
from roamcast.emulation.reproduction.evaluation import required_runs
from roamcast.emulation.reproduction.papers.mobile import MOBILE, normalize
from roamcast.emulation.reproduction.papers.mobile.figures import panels
from roamcast.emulation.reproduction.papers.mobile.quantities import SCALAR
from roamcast.emulation.reproduction.points import Point, Tables, mean
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.studies import store
from roamcast.emulation.studies.backends import MEASURE

SMALL = dataclasses.replace(MOBILE, panels=panels("hosts", "number of hosts", ("hosts", (6, 9)), "hosts", True))


def build(given: dict):
    scenario: dict = {}
    for key, value in given.items():
        section, name = key.split(".")
        scenario.setdefault(section, {})[name] = value
    return topologies.build(scenario)


def test_every_run_is_a_scenario_and_protocols_differ_in_nothing_else():
    runs = required_runs(MOBILE, MOBILE.panels, 2, {})
    assert len(runs) == 2 * 76  # the sweeps share points
    alike: dict[str, set] = {}
    for given in runs:
        assert simulators.backend_for(given) is MEASURE
        scenario = build(given)
        assert scenario.run.window == (8.0, 31.0)
        assert scenario.node.strategy == "flood" or scenario.node.backfill_window == 0
        area = scenario.mobility.area[0] * scenario.mobility.area[1]
        assert area / len(scenario.names) == pytest.approx(12_000, rel=1e-3)
        rest = {key: value for key, value in given.items() if not key.startswith("node.")}
        alike.setdefault(store.key(rest), set()).add(given.get("node.reconcile", given.get("node.strategy")))
    assert sorted(map(len, alike.values())) == [4] * 8 + [6] * 20
    assert all({"strawman", "timed", "informed", "flood"} <= protocols for protocols in alike.values())
    assert MOBILE.baseline(normalize({"run.seed": 1, "protocol": "path"})) == normalize({"run.seed": 1})


@pytest.mark.expensive
def test_the_sweep_produces_the_page(tmp_path):
    found = reproduce(SMALL, tmp_path, seeds=2)
    assert (found.done, found.tables.missing, found.tables.runs) == (2 * 2 * 6, [], 24)
    assert reproduce(SMALL, tmp_path, seeds=2).done == 0
    rows = means(tmp_path / "figure-hosts-delivery.csv")
    assert set(rows) == {
        (name, count)
        for name in ("bound", "strawman", "timed", "notified", "informed", "path", "flood")
        for count in ("6", "9")
    }
    assert all(0 < mean <= rows["bound", count] <= 100 for (_, count), mean in rows.items())
    sent = means(tmp_path / "figure-hosts-bytes.csv")
    assert len({sent[name, "9"] for name in ("strawman", "informed", "flood")}) == 3
    one = next(
        result
        for result in map(store.read, sorted((tmp_path / "results").glob("*.json")))
        if result["parameters"].get("node.reconcile") == "path"
    )
    assert {name for name in SCALAR if SCALAR[name](one) is None} <= {"involved"}
    text = found.page.read_text()
    assert "subscription table matched the one" not in text
    assert "nothing is delivered twice" in text
    assert text.count("<svg") == len([p for p in SMALL.panels if p.drawn])
    safety = next(verdict for verdict in found.verdicts if verdict.figure == "safety")
    assert safety.verdict == "agrees"  # based on the available runs, without the speed sweep
    assert all(name in safety.measured for name in ("strawman 0", "path 0", "flood 0"))


def means(path) -> dict[tuple[str, str], float]:
    with path.open() as file:
        return {(row["series"], row["hosts"]): float(row["mean"]) for row in csv.DictReader(file)}


def test_verdicts_follow_the_data():
    filled = Tables()
    for panel in MOBILE.panels:
        for series in panel.series:
            for x in panel.sweep[1]:
                value = {"gain": 60.0, "involved": 10.0 if series.name == "strawman" else 2.0}.get(panel.quantity, 0.0)
                filled.add(panel.name, series.name, x, [value] * 3)
    said = {verdict.says: verdict.verdict for verdict in verdicts.judge(MOBILE.claims, filled)}
    assert list(said.values()) == ["close", "differs", "agrees", "agrees", "agrees", "agrees"]
    for panel, series, x, value in (
        ("speed-gain", "path", 5, -1.0),
        ("hosts-involved", "timed", 25, 50.0),
        ("speed-misrouted", "timed", 20, 9.0),
        ("hosts-wrong", "path", 50, 1.0),
    ):
        filled.add(panel, series, x, [value] * 3)
    again = [verdict.verdict for verdict in verdicts.judge(MOBILE.claims, filled)]
    assert again == ["close", "differs", *["differs"] * 4]


@pytest.mark.parametrize("figure", ["hosts", "speed", "rate", "interest"])
def test_safety_is_judged_whichever_figure_was_run(figure):
    filled = Tables()
    for panel in MOBILE.panels_of((figure,)):
        filled.points.update(
            {(panel.name, series.name, x): Point(0.0, 0.0, 0.0, 3) for series in panel.series for x in panel.sweep[1]}
        )

    def judged():
        claims = [claim for claim in MOBILE.claims if claim[0] == "safety"]
        return {one.figure: one.verdict for one in verdicts.judge(claims, filled)}

    assert judged() == {"safety": "agrees"}
    x = MOBILE.panels_of((figure,))[0].sweep[1][0]
    filled.add(f"{figure}-wrong", "flood", x, [1.0])
    assert judged() == {"safety": "differs"}


def test_a_run_without_a_link_loss_gives_no_data_point_for_involved_brokers():
    counted = {"parameters": {"hosts.count": 4}, "involved": []}
    assert SCALAR["involved"](counted) is None
    assert SCALAR["involved"](counted | {"involved": [2, 4]}) == pytest.approx(75.0)
    assert math.isnan(mean([]).mean)
