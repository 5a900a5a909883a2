"""The JSON and CSV files of `analyse --out`."""

import csv
import json
import math

import pytest

from roamcast.analysis import AnalysisError
from roamcast.analysis.definitions.registry import METRICS
from roamcast.analysis.report import means, out_file
from roamcast.analysis.report.text import Summary
from roamcast.diagnostics import Diagnostic


@pytest.fixture
def summary():
    blank = {metric.key: 0 for metric in METRICS}
    return Summary(
        "park",
        [{**blank, "ratio": 0.8, "latency_median": 0.00125}, {**blank, "ratio": 1.0, "latency_median": math.nan}],
        seeds=[3, 8],
    )


def test_the_json_file_has_every_metric_by_seed(tmp_path, summary):
    means.write({"": summary}, tmp_path / "m.json")
    document = json.loads((tmp_path / "m.json").read_text())
    rows = {row["key"]: row for row in document["metrics"]}
    assert document["seeds"] == [3, 8]
    assert {m.key for m in METRICS} == rows.keys()
    ratio = rows["ratio"]
    assert (ratio["mean"], ratio["n"], ratio["values"]) == (pytest.approx(0.9), 2, {"3": 0.8, "8": 1.0})
    # the t quantile for 1 degree of freedom (12.706) times the standard error (0.1), clipped to [0, 1]
    assert ratio["half_width"] == pytest.approx(1.2706, rel=1e-4)
    assert (ratio["low"], ratio["high"]) == (0, 1)
    assert (ratio["better"], rows["bytes_per_delivery"]["better"], rows["expected"]["better"]) == (
        "higher",
        "lower",
        None,
    )
    latency = rows["latency_median"]
    assert (latency["n"], latency["half_width"], latency["values"]) == (1, None, {"3": 0.00125, "8": None})


def test_the_csv_file_has_a_column_per_seed(tmp_path, summary):
    means.write({"": summary}, tmp_path / "m.csv")
    with open(tmp_path / "m.csv", newline="") as file:
        rows = {row["key"]: row for row in csv.DictReader(file)}
    assert (rows["ratio"]["seed 3"], rows["ratio"]["seed 8"], rows["ratio"]["n"]) == ("0.8", "1.0", "2")
    assert rows["latency_median"]["seed 8"] == rows["latency_median"]["half_width"] == ""


@pytest.mark.parametrize("name, message", [("m.txt", "json or .csv"), ("none/m.csv", "no folder")])
def test_unsuitable_names_are_refused(tmp_path, name, message):
    with pytest.raises(AnalysisError, match=message):
        out_file.check_name(tmp_path / name, means.FORMATS)


def test_each_of_several_settings_has_its_label_its_verdicts_and_its_notes(tmp_path):
    safe = {"twice": 0, "unpublished": 0, "unsubscribed": 0}
    notes = [Diagnostic("congestion", "", "full")]
    summaries = {
        "old": Summary("park", [safe | {"ratio": 0.5}], notes, invalid=["late"]),
        "new": Summary("road", [safe | {"ratio": 0.75, "twice": 1}]),
    }
    for name in ("m.json", "m.csv"):
        means.write(summaries, tmp_path / name)
    fields = ("setting", "title", "correct", "invalid_because", "notes")
    assert [[document[key] for key in fields] for document in json.loads((tmp_path / "m.json").read_text())] == [
        ["old", "park", True, ["late"], ["full [congestion]"]],
        ["new", "road", False, [], []],
    ]
    with open(tmp_path / "m.csv", newline="") as file:
        rows = [(row["setting"], row["key"], row["mean"], row["notes"]) for row in csv.DictReader(file)]
    assert rows[:2] == [("old", "ratio", "0.5", "NOT VALID: late\nfull [congestion]"), ("old", "twice", "0.0", "")]
    assert rows[4] == ("new", "ratio", "0.75", "")
