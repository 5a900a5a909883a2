"""The exported rows of a comparison."""

import json
import math
import subprocess
import sys

import pandas as pd
import pytest

from roamcast.analysis import Results
from roamcast.analysis.comparison.confidence import holm
from tests.analysis.support.summaries import samples, write_grid
from tests.support.command import ENVIRONMENT

HALF = 4.302653 / math.sqrt(3)  # of the interval of three values, in standard deviations


@pytest.fixture(scope="module")
def report():
    left = samples([{"bytes": size, "jitter": 1.0} for size in (100, 101, 102)], {"churn.uptime": math.inf})
    right = [{"bytes": size, "jitter": jitter} for size, jitter in ((110, 1.0), (113, 2.0), (116, 4.0))]
    runs = left + samples(right, {"churn.uptime": 60.0}, invalid_because=["too slow"])
    return Results(runs).compare(metrics=["bytes", "jitter"])


def test_each_setting_has_its_own_interval_and_the_corrected_test(report):
    baseline, other = report.to_pandas().to_dict("records")
    assert [other[key] for key in ("setting", "baseline", "repetitions")] == ["uptime=60", baseline["setting"], 3]
    columns = ["bytes", "bytes_low", "bytes_high", "bytes_difference"]
    assert [baseline[key] for key in columns] == pytest.approx([101, 101 - HALF, 101 + HALF, math.nan], nan_ok=True)
    assert [other[key] for key in columns] == pytest.approx([113, 113 - 3 * HALF, 113 + 3 * HALF, 12])
    differences = report.differences()
    assert [other["bytes_p"], other["jitter_p"]] == holm(list(differences["p"]))
    assert (other["bytes_verdict"], other["jitter_verdict"]) == ("differs", "inconclusive")
    assert list(differences.loc[0, ["of", "and"]]) == [baseline["setting"], "uptime=60"]


def test_the_files_have_both_sides_and_the_warnings(report, tmp_path):
    for name in ("c.json", "c.csv"):
        report.save(tmp_path / name)
    document = json.loads((tmp_path / "c.json").read_text())
    [comparison] = document["comparisons"]
    warnings = document["notes"]
    assert (document["scenario"], document["tested"], document["valid"]) == ("park", 2, False)
    assert (comparison["right"]["label"], comparison["right"]["seeds"]) == ("uptime=60", [1, 2, 3])
    assert comparison["settings"] == {"churn.uptime": ["inf", 60]}
    corrected = 2 * HALF * 6.205347 / 4.302653  # Student's t with 2 degrees of freedom, at 97.5 % and at 95 %
    expected = {"left": 101, "left_half": HALF, "right": 113, "right_half": 3 * HALF, "right_runs": 3, "runs": 3}
    expected |= {"difference": 12, "low": 12 - corrected, "high": 12 + corrected}
    assert {key: comparison["numbers"][0][key] for key in expected} == pytest.approx(expected)
    assert ["NOT VALID" in warning for warning in warnings] == [True] * 3
    assert pd.read_csv(tmp_path / "c.csv")["notes"][0].splitlines() == warnings
    assert report.to_latex().startswith(f"% warning: {warnings[0]}\n")


@pytest.mark.extended
def test_a_comparison_as_text_imports_neither_pandas_nor_the_schema_of_scenarios(tmp_path):
    write_grid(tmp_path)
    program = (
        "import sys, roamcast.analysis as analysis;"
        "str(analysis.load(sys.argv[1]).where(uptime=20).compare());"
        "print({'pandas', 'pydantic'} & set(sys.modules))"
    )
    assert subprocess.check_output([sys.executable, "-c", program, tmp_path], env=ENVIRONMENT, text=True) == "set()\n"
