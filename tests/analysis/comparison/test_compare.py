"""Which settings are compared, the verdicts, and the printed and saved tables."""

import json
import math

import pandas as pd
import pytest

from roamcast.analysis import AnalysisError, Results, load
from roamcast.analysis.comparison.confidence import holm
from roamcast.analysis.io import study_table
from tests.analysis.support.summaries import samples, write_grid
from tests.support.command import here

PATH = {"node.reconcile": "path"}


def compare(left, right, metric="ratio", first_seed=1):
    return Results(samples(left, {}, metric) + samples(right, PATH, metric, first_seed)).compare(metrics="all")


def rows(report):
    return report.differences().set_index("key")


def labels(report):
    return [(pair.left.label, pair.right.label) for pair in report.comparisons]


def test_equal_seeds_are_paired():
    report = compare([0.8, 0.9, 1.0], [0.81, 0.92, 1.03])
    ratio = rows(report).loc["ratio"]
    assert labels(report) == [("timed", "path")]
    assert "paired t" in str(report)
    assert (ratio.left, ratio.left_half) == pytest.approx((0.9, 4.30265 * 0.1 / math.sqrt(3)), rel=1e-5)
    assert (ratio["difference"], ratio.p_holm) == pytest.approx((0.02, 1 - math.sqrt(12 / 14)))
    assert "lost_late" not in rows(report).index


def test_different_seeds_use_the_welch_test():
    text = str(compare([0.8, 0.9, 1.0], [0.5, 0.6, 0.7], first_seed=2))
    assert "Welch" in text
    assert "seeds 1, 2, 3 | 2, 3, 4" in text
    assert "the seeds 2, 3: compare only these" in text


def test_worlds_are_compared_at_each_point_of_the_grid():
    def pairs(*settings):
        keys = [{"run.world": world, "node.reconcile": reconcile} for world, reconcile in settings]
        return labels(Results([run for values in keys for run in samples([0.8, 0.9], values, "ratio")]).compare())

    grid = [("sim", "timed"), ("mininet", "timed"), ("sim", "path"), ("mininet", "path")]
    assert pairs(*grid) == [("sim, timed", "mininet, timed"), ("sim, path", "mininet, path")]
    assert pairs(*grid[:3]) == [("sim, timed", "mininet, timed"), ("sim, timed", "sim, path")]


def test_verdicts():
    left = [{"hops_mean": 2, "repairs": 4, "merges": 1, "latency_p95": 1, "latency_p99": 10}] * 5
    right = [
        {"hops_mean": 2 + e / 2, "repairs": 5, "merges": 3 + e, "latency_p95": 1.1 + e, "latency_p99": 10 + 9 * e}
        for e in (0, 0.1, -0.1, 0.05, -0.05)
    ]
    report = compare(left, right)  # t = 0 within 3.5 %, none, 56.6, 2.83 (p = 0.047), and 0 within 12.6 %
    verdicts = ["similar", "constant", "differs", "inconclusive", "inconclusive", "equal"]
    assert list(rows(report).verdict[[*left[0], "bound"]]) == verdicts
    assert "for 4 tests" in str(report)


def test_a_large_difference_with_a_wide_interval_is_inconclusive(monkeypatch):
    monkeypatch.setenv("COLUMNS", "1000")  # a narrower table is transposed
    text = str(compare([1, 1, 1], [0.9, 0.78, 0.66]))
    assert "78.0 [48.2, 100.0] ?" in text
    assert "? inconclusive" in text


def test_delivery_ratios_are_similar_only_within_one_point():
    assert rows(compare([1, 1, 1], [1, 0.999, 1])).verdict["ratio"] == "similar"
    assert rows(compare([1, 1, 1], [1, 0.98, 1])).verdict["ratio"] == "inconclusive"


def test_a_study_gives_one_table_with_a_row_per_setting(tmp_path):
    write_grid(tmp_path)
    report = load(tmp_path).compare(metrics=["ratio", "host_churn"])
    settings = [f"{label}: uptime={uptime}" for uptime in (20, 30, 60) for label in ("old", "new")]
    lines = str(report).splitlines()
    assert [line[:14] for line in lines if line.startswith(("old", "new"))] == settings
    assert sum("(%)" in line for line in lines) == 1
    table = report.to_pandas()
    assert list(table.setting) == settings
    assert list(table.ratio.diff()[1::2]) == pytest.approx(list(table.ratio_difference[1::2]))
    assert table.ratio_verdict[::2].isna().all()


@pytest.mark.parametrize("columns, rows_per_setting", [("200", 1), ("30", 2)])
def test_a_narrow_terminal_gets_the_intervals_below_the_means(monkeypatch, columns, rows_per_setting):
    monkeypatch.setenv("COLUMNS", columns)
    text = str(Results(samples([0.5, 0.51]) + samples([0.4, 0.42], PATH)).compare(metrics="ratio"))
    assert text[text.index("\ntimed") : text.index("\npath")].count("\n") == rows_per_setting


def test_two_versions_of_a_plugin_are_numbered_and_no_hash_is_shown():
    versions = [samples([0.5, 0.6], {"parts.odmrp": digit * 12}) for digit in "a7"]
    report = Results(versions[0] + versions[1]).compare()
    assert labels(report) == [("odmrp 1", "odmrp 2")]
    assert "differ in the content of odmrp." in str(report)
    assert "aaaa" not in str(report) + report.to_latex()


@pytest.mark.filterwarnings("error::RuntimeWarning")
@pytest.mark.parametrize(
    "left, right, text",
    [
        ([0.2, math.nan, 0.4], [0.3, 0.5, 0.6], "(2 of 3 runs)"),
        ([0.2], [0.3, math.nan, 0.6, math.nan], "(2 of 4 runs)"),
        ([math.nan, math.nan], [math.nan, 9.5], "9.50 (1 of 2 runs)"),
        ([1.51], [0.0018], " 1.80"),
        ([0.8], [0.5], "One run per setting cannot tell"),
    ],
)
def test_the_table_shows_missing_and_small_values(left, right, text):
    assert text in str(compare(left, right, "latency_median"))


def test_runs_with_churn_are_compared_with_runs_without():
    results = Results(samples([1, 0.9]) + samples([0.8, 0.6], {"churn.uptime": 60.0, "churn.downtime": 10.0}))
    for report in (results.compare(), results.compare("churn_uptime")):
        assert labels(report) == [("no churn", "uptime=60")]
        assert not report.diagnostics
        assert "differ in churn.uptime, churn.downtime." in str(report)


def test_comparing_by_a_key_holds_the_others_fixed_and_applies_holm_to_all(tmp_path):
    write_grid(tmp_path)
    report = load(tmp_path).compare("reconcile")
    assert labels(report) == [(f"old: uptime={uptime}", f"new: uptime={uptime}") for uptime in (20, 30, 60)]
    ratio = rows(report).loc["ratio"]
    assert list(ratio.p_holm) == holm(list(ratio.p))
    assert list(ratio["difference"]) == pytest.approx([0.02] * 3)
    assert labels(load(tmp_path).compare()) == labels(report)


def test_confounders_and_settings_without_a_partner_are_reported():
    base = samples([1])
    far = samples([1], PATH | {"radio.range": 200.0})
    assert "also differ in radio.range" in str(Results(base + far).compare("reconcile"))
    assert "no partner for path, range=200" in str(Results(base + samples([1], PATH) + far).compare("reconcile"))
    with pytest.raises(AnalysisError, match="run.world: no two settings differ in this alone"):
        Results(base + far).compare("world")


def test_equal_settings_need_explicit_sides():
    before, after = Results(samples([1, 1, 1])), Results(samples([1, 1, 0], invalid_because=["90 ms late"]))
    with pytest.raises(AnalysisError, match="`other=`"):
        before.compare()
    report = before.compare(other=after)
    assert labels(report) == [("left", "right")]
    assert not report.valid
    assert "90 ms late" in str(report)
    with pytest.raises(AnalysisError, match="node.reconcile: found timed and path on one side"):
        before.compare(other=Results(after.runs + samples([1], PATH)))


def test_failed_runs_of_a_study_leave_the_other_seeds_paired(tmp_path):
    table = write_grid(tmp_path)
    table.rows[-1] = table.rows[-1]._replace(numbers={}, failed="died")
    study_table.write(tmp_path, table)
    report = load(tmp_path).where(uptime=60).compare()
    ratio = rows(report).loc["ratio"]
    assert ratio.runs == 2
    assert ratio["difference"] == pytest.approx(ratio.right - ratio.left) == pytest.approx(0.015)
    assert "new: uptime=60, seed 3: died" in str(report)


def test_the_command_writes_json_and_csv(tmp_path):
    write_grid(tmp_path)
    for name in ("x.json", "x.csv"):
        assert here("compare", ".", "--where", "churn.uptime=60", "--out", name, cwd=tmp_path).returncode == 0
    document = json.loads((tmp_path / "x.json").read_text())
    table = pd.read_csv(tmp_path / "x.csv")
    [comparison] = document["comparisons"]
    assert comparison["test"] == "paired t"
    assert comparison["settings"] == {"node.reconcile": ["timed", "path"]}
    assert list(table.setting) == ["old", "new"]
    assert list(table.ratio) == pytest.approx([row["ratio"] for row in document["table"]])
    assert table.ratio_p[1] == pytest.approx(comparison["numbers"][0]["p_holm"])
    for name in ("x.txt", "runs.csv"):
        result = here("compare", ".", "--out", name, cwd=tmp_path)
        assert (result.returncode, result.stdout) == (2, "")


def test_only_the_main_metrics_are_tested_unless_others_are_named():
    right = [{"ratio": 0.9, "merges": 3}, {"ratio": 0.8, "merges": 4}]
    results = Results(samples([1, 1]) + samples(right, PATH))
    main = [
        "ratio",
        "bound",
        "interruption_time",
        "latency_mean",
        "latency_p95",
        "airtime_per_delivery",
        "routing_load",
        "bytes_per_delivery",
    ]
    assert list(rows(results.compare()).index) == main
    assert results.compare().comparisons[0].test_count == 1
    assert results.compare(metrics="all").comparisons[0].test_count == 2
    assert list(rows(results.compare(metrics=["merges", "bytes"])).index) == ["merges", "bytes"]
    with pytest.raises(AnalysisError, match="merge: unknown metric; give one such as merges"):
        results.compare(metrics="merge")


def test_the_command_writes_latex(tmp_path):
    write_grid(tmp_path)
    assert (
        here("compare", ".", "--by", "label", "--metric", "host_churn", "--out", "x.tex", cwd=tmp_path).returncode == 0
    )
    rows = [line.split(" & ")[:2] for line in (tmp_path / "x.tex").read_text().splitlines() if " & " in line]
    assert rows[:4] == [["mean uptime (s)", ""], ["20", "old"], ["", "new"], ["30", "old"]]
    assert len(rows) == 7


def test_latex_is_escaped():
    results = Results(samples([0.5, 0.6]) + samples([0.4, 0.5], {"node.reconcile": "a_b&c"}))
    assert [line for line in results.compare(metrics="ratio").to_latex().splitlines() if line[0] != "%"] == [
        r"\begin{tabular}{lr}",
        r"\toprule",
        r"reconciliation & \shortstack[r]{packet delivery \\ ratio (\%)} \\",
        r"\midrule",
        r"timed & 55.0 {\scriptsize [0.0, 100.0]} \\",
        r"a\_b\&c & 45.0$^{!}$ {\scriptsize [0.0, 100.0]} \\",
        r"difference & $-$10.0 \\",
        r"\bottomrule",
        r"\end{tabular}",
    ]


def test_unpaired_sides_keep_all_their_seeds_and_count_as_the_smaller_one():
    runs = samples([0.1, 0.2, 0.6]) + samples([0.5, 0.7], PATH)
    ratio = rows(Results(runs).compare(metrics="ratio")).loc["ratio"]
    assert (ratio.left, ratio.right, ratio.runs, ratio.left_runs) == pytest.approx((0.3, 0.6, 2, 3))


@pytest.mark.parametrize(("right", "verdict"), [([104, 104.1, 103.9], "differs"), ([99, 96, 101], "inconclusive")])
def test_a_small_but_sure_difference_differs_and_either_end_of_the_interval_can_forbid_similarity(right, verdict):
    report = Results(samples([100] * 3, {}, "bytes") + samples(right, PATH, "bytes")).compare(metrics="bytes")
    assert rows(report).verdict["bytes"] == verdict


def test_a_comparison_adds_the_metrics_of_its_keys_and_a_strategys_counters():
    numbers = [{"reconciliation_bytes": size, "counter_tries": size} for size in (1.0, 2.0)]
    report = Results(samples(numbers) + samples(numbers, PATH)).compare()
    assert list(rows(report).index[-2:]) == ["reconciliation_bytes", "counter_tries"]
