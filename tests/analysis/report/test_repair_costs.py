"""The report's section on reconciliation."""

from __future__ import annotations

import shutil

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import html
from roamcast.analysis.report.repair_costs import repair_costs
from tests.analysis.support.simulated import link_break


def test_a_repair_has_its_cause_and_with_captures_also_its_traffic(tmp_path):
    path = link_break(tmp_path)
    result = analyse_run(path)
    [repair] = result.tables.read("repairs").to_pylist()
    costs = repair_costs(result)
    assert costs.protocol == result.run.scenario["node"]["reconcile"]
    assert [(row["cause"], row["repairs"], row["median"]) for row in costs.by_cause] == [
        ("radio", 1, repair["seconds"])
    ]
    assert {row["purpose"]: row["bytes"] for row in costs.by_purpose} == {
        purpose: repair[f"{purpose}_bytes"] for purpose in ("control", "reconciliation", "backfill")
    }
    assert [row["id"] for row in costs.costliest] == ["repair-1"]

    shutil.rmtree(next(path.rglob("*.pcap*")).parent)
    result = analyse_run(path)
    costs = repair_costs(result)
    assert (len(costs.by_cause), costs.by_purpose, costs.costliest) == (1, [], [])
    assert "the messages of single repairs are unknown" in html.render(result)
