"""Verdicts, tables and summaries of stored results."""

from dataclasses import replace

import numpy as np
import pytest

from roamcast.experiments.studies import store
from roamcast.extensions.papers.experiments import result_files
from roamcast.extensions.papers.experiments.evaluation import Claim, Table
from roamcast.extensions.papers.experiments.findings import Findings, Judgment, count_verdicts, write_verdicts
from roamcast.extensions.papers.experiments.simulators import OVERLAY
from roamcast.extensions.papers.experiments.verdicts import Condition, about, above
from tests.support.evaluations import ARITHMETIC


def save(folder, params, **changes):
    result = {"cost": params["base"] + params["seed"], "cpu": 1000.0, "code": OVERLAY.code}
    result_files.write(folder / f"{store.key(params)}.json", result | changes)


@pytest.fixture
def folder(tmp_path):
    for params in ARITHMETIC.required_runs():
        save(tmp_path, params)
    return tmp_path


def test_only_a_claim_that_does_not_agree_has_a_cause(folder):
    judgments = Findings(ARITHMETIC, folder).judgments
    assert [(judgment.verdict, judgment.cause) for judgment in judgments] == [
        ("agrees", ""),
        ("unsure", "Too few seeds."),
        ("differs", "Our links are slower."),
        ("differs", "Open: we have not found the cause."),
    ]
    assert count_verdicts(judgments) == "1 agrees, 1 unsure, 2 differs"


def test_conditions_with_the_same_range_are_shown_together_with_the_fewest_seeds():
    conditions = [
        Condition("timed", np.full(3, 21.0), about(20, "%")),
        Condition("notified", np.full(2, 18.0), about(20, "%")),
        Condition("", np.full(3, 4.0), above(1)),
    ]
    judgment = Judgment(Claim("1", "2", "It saves", lambda runs: conditions), conditions)
    assert (judgment.paper, judgment.ours, judgment.seeds) == ("20 %; over 1", "timed 21, notified 18 %; 4", 2)


def test_failed_absent_and_damaged_results_are_missing(folder):
    save(folder, {"base": 10, "seed": 1}, failed="out of memory")
    (folder / f"{store.key({'base': 10, 'seed': 2})}.json").unlink()
    (folder / f"{store.key({'base': 50, 'seed': 3})}.json").write_text("torn")
    findings = Findings(ARITHMETIC, folder)
    assert findings.missing == [
        "base=10 seed=1: out of memory",
        "base=10 seed=2: not there",
        "base=50 seed=3: not there",
    ]
    assert [judgment.seeds for judgment in findings.judgments] == [1, 1, 2, 2]


def test_results_of_other_code_are_counted(folder):
    save(folder, {"base": 10, "seed": 1}, code="older")
    assert Findings(ARITHMETIC, folder).other_code == 1


def test_the_summary_has_the_wrong_entries_only_if_the_simulator_checks_its_tables(folder):
    assert Findings(ARITHMETIC, folder).summary == "6 runs took 100.0 CPU minutes."
    for seed in (1, 2):
        save(folder, {"base": 10, "seed": seed}, wrong=seed)
    assert Findings(ARITHMETIC, folder).summary.endswith("minutes, and left 3 wrong entries in subscription tables.")


def test_a_row_of_a_table_ends_with_its_fewest_seeds(tmp_path):
    table = Table("1", "Delays", lambda runs: {"slow": {"push": np.full(3, 7.0), "pull": np.full(2, 9.0)}})
    [(_, rows)] = Findings(replace(ARITHMETIC, claims=(), tables=(table,)), tmp_path).tables
    assert rows == [["", "push", "pull", "seeds"], ["slow", "7", "9", "2"]]


def test_the_file_of_verdicts_has_the_range_and_the_interval_of_each_condition(folder):
    write_verdicts(folder / "verdicts.csv", [Findings(ARITHMETIC.select(["1"]), folder)])
    assert (folder / "verdicts.csv").read_text().splitlines() == [
        "evaluation,figure,section,claim,quantity,unit,allowed_low,allowed_high,mean,low,high,seeds,verdict",
        "arithmetic,1,2.1,Small is cheap,cost,ms,-inf,20,12,9.51586,14.4841,3,agrees",
        "arithmetic,1,2.2,Small costs ten,cost,ms,7.5,12.5,12,9.51586,14.4841,3,unsure",
    ]
