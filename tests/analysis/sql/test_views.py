"""SQL over hand-made runs, whose counts are known."""

import json
import math

import numpy as np
import pytest
from scipy import stats

from roamcast import mobility
from roamcast.analysis import AnalysisError, load
from roamcast.analysis.metrics.bins import bins_table
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log
from tests.support.command import here


def write_chain(seed, path):
    """Write a run of five hosts in a row, in which host 0 publishes every second from 10.5 to 39.5 s.

    Host 3 moves at 1 m/s, and receives events only with seed 1. Its tree link breaks at 20 and 30 s. Host 4 moves at
    4 m/s, leaves the radio range at 15 s, and receives nothing.
    """
    log = Log(5, 60.0, seed=seed, deadline=5.0)
    log.scenario["node"]["hello_interval"] = 1.0
    log.up(*range(5))
    trajectories = [
        mobility.Trajectory(np.array([0.0, 60.0]), np.array([[100.0 * host, 0.0], [100.0 * host + 60.0 * speed, 0.0]]))
        for host, speed in enumerate((0.0, 0.0, 0.0, 1.0, 4.0))
    ]
    log.movement = mobility.Movement([str(host) for host in range(5)], trajectories, 60.0)
    for i in range(3):
        log.contact(i, i + 1, 0.0)
        log.link(i, i + 1, 1.0, 20.0 if i == 2 else None)
    log.contact(3, 4, 0.0, 15.0)
    log.link(2, 3, 21.0, 30.0, nonce=2)
    log.link(2, 3, 31.0, nonce=3)
    for node in range(1, 5):
        log.subscribe(node, 0.0, "app", [("kind", "=", ["walk"])], "a" * 16)
    for k, t in enumerate(np.arange(10.0, 40.0) + 0.5, 1):
        log.publish(0, float(t), f"0.1.{k}", {"kind": "walk"})
        for node in range(1, 4):
            if node != 3 or seed == 1:
                log.deliver(node, float(t) + 0.01 * node, f"0.1.{k}", node, float(t))
    return log.write(path)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("chains")
    for seed in (1, 2, 3):
        analyse_run(write_chain(seed, folder / f"s{seed}"))
    return folder


@pytest.fixture(scope="module")
def results(folder, spark):
    return load(folder)


@pytest.fixture(scope="module")
def bins(results):
    return results.to_pandas("delivery_bins")


def test_sql_gives_each_runs_delivery_ratio(results):
    query = "SELECT seed, avg(int(in_time)) FROM expected_deliveries JOIN runs USING (run_id) GROUP BY ALL"
    assert dict(results.sql(query).collect()) == {1: 0.75, 2: 0.5, 3: 0.5}


def test_the_last_time_bin_includes_the_end_of_the_window():
    rows = [row for row in bins_table(5.3, 10.4).to_pylist() if row["dimension"] == "time"]
    assert [row["low"] for row in rows] == [5.3, 6.3, 7.3, 8.3, 9.3, 10.3]
    assert (rows[-1]["bin"], rows[-1]["high"]) == ("10.3 to 10.4", math.inf)


@pytest.mark.expensive
@pytest.mark.parametrize(
    "dimension, column, expected",
    [
        ("distance", "expected", {"1": 30, "2": 30, "3": 30, "4": 5, "no path": 25}),
        ("distance", "bound", {"1": 1, "2": 1, "3": 1, "4": 1, "no path": 0}),
        ("distance", "latency_median", {"1": 0.01, "2": 0.02, "3": 0.03}),
        ("distance", "hops_mean", {"1": 1, "2": 2, "3": 3}),
        ("speed", "delivered", {"0 to 0.5": 60, "0.5 to 1.5": 30, "3 to 7": 0}),
        ("change", "expected", {"none before": 40, "0.5 to 1": 8, "1 to 2": 8, "2 to 5": 24, "5 to 10": 40}),
        ("hosts_down", "expected", {"0": 120}),
        ("publisher_start", "expected", {"10 to 30": 80, "30 and more": 40}),
        ("time", "expected", {f"{start} to {start + 5}": 20 for start in range(10, 40, 5)}),
    ],
)
def test_bins_follow_the_movement_the_radio_and_the_tree(results, bins, dimension, column, expected):
    rows = bins[(bins.run_id == results.runs[0].run_id) & (bins.dimension == dimension)]
    assert rows.set_index("bin")[column].dropna().to_dict() == pytest.approx(expected)


@pytest.mark.extended
def test_charts_over_bins_have_intervals_over_seeds(results):
    point = results.chart(over="speed").points.set_index("x").loc["0.5 to 1.5"]
    half_width = stats.t.ppf(0.975, 2) * stats.sem([1, 0, 0])
    assert (point["mean"], point["high"], point["runs"]) == pytest.approx((1 / 3, min(1 / 3 + half_width, 1), 3))
    with pytest.raises(AnalysisError, match="bytes: not available over speed; give one of expected"):
        results.chart("bytes", over="speed")


@pytest.mark.expensive
def test_loss_causes_equal_the_metrics_and_include_zeros(results):
    causes = results.to_pandas("loss_causes")
    metrics = results.metrics().set_index("run_id")
    assert len(causes) == 3 * causes.reason.nunique()
    assert causes.lost.min() == 0
    assert all(row.lost == metrics.loc[row.run_id, f"lost_{row.reason}"] for row in causes.itertuples())
    assert causes.groupby("run_id").share.sum().to_dict() == pytest.approx((1 - metrics.ratio).to_dict())


@pytest.mark.expensive
def test_queries_keep_their_own_runs_and_leave_the_callers_views_alone(results, folder):
    query = "WITH few AS (SELECT seed, '{}' FROM runs) SELECT seed FROM few ORDER BY seed DESC -- from frames"
    single = load(folder / "s2").sql(query)
    results.spark.range(7).createTempView("runs")
    try:
        assert [row.seed for row in results.sql(query).collect()] == [3, 2, 1]
        assert results.spark.table("runs").count() == 7
        assert single.collect() == [(2,)]
    finally:
        results.spark.catalog.dropTempView("runs")


@pytest.mark.extended
def test_text_stays_text_in_a_query_and_in_its_csv(results, folder):
    query = "SELECT 'a${x}b' AS a, '=1+1' AS b, -1 AS c"
    assert here("sql", "s1", "--format", "csv", query, cwd=folder).stdout == "a,b,c\na${x}b,'=1+1,-1\n"


@pytest.mark.expensive
def test_the_command_prints_a_table_csv_or_json(results, folder):
    query = "SELECT world, count(*) AS n FROM published p, runs r WHERE p.run_id = r.run_id GROUP BY ALL;"
    table, csv, lines = (
        here("sql", "s*", query, "--format", name, cwd=folder).stdout for name in ("table", "csv", "json")
    )
    assert (table, csv, json.loads(lines)) == ("world   n\nsim    90\n", "world,n\nsim,90\n", {"world": "sim", "n": 90})
    assert "since_change" in here("sql", ".", "DESCRIBE outcomes", cwd=folder).stdout
    listed = here("sql", ".", "show tables", "--format", "csv", cwd=folder).stdout.split()
    assert listed.index("published,records") < listed.index("runs,table") < listed.index("loss_causes,view")
    assert here("sql", ".", "SELECT device FROM handoffs", cwd=folder).stdout == "device\n"


@pytest.mark.parametrize(
    ("arguments", "advice"), [((".", "mine.sql"), "`< mine.sql`"), (("SELECT 1",), "before the query")]
)
def test_a_misplaced_query_is_refused(tmp_path, arguments, advice):
    (tmp_path / "mine.sql").write_text("SELECT 1")
    result = here("sql", *arguments, cwd=tmp_path)
    assert result.returncode == 2
    assert advice in result.stderr


@pytest.mark.expensive
def test_piped_queries_go_on_after_an_error(results, folder):
    script = """
        CREATE VIEW mine AS SELECT seed FROM runs;  -- s1 and s2
        CREATE VIEW mine AS SELECT nope FROM runs;
        SELECT 1 / (node - node) FROM outcomes; SELECT sum(seed) AS seeds
        FROM mine
    """
    result = here("sql", "s1", "s2", cwd=folder, stdin=script)
    errors = [line for line in result.stderr.splitlines() if line.startswith("roamcast: ")]
    assert (result.returncode, result.stdout, len(errors)) == (2, "seeds\n    3\n", 2), result.stderr
    assert here("sql", "s1", "--format", "csv", cwd=folder, stdin="SELECT 1 AS a;").stdout == "a\n1\n"
    assert here("sql", "s1", "--format", "csv", "SELECT 2 AS b", cwd=folder).stdout == "b\n2\n"


@pytest.mark.expensive_after(4)
@pytest.mark.extended
@pytest.mark.parametrize(
    "query, message",
    [
        ("SELEC 1", "Syntax error"),
        ("SELECT ration FROM runs", "`ratio`"),
        ("SELECT * FROM outcome", '`outcome` cannot be found. The query "SHOW TABLES"'),
        ("SELECT 1 / (node - node) FROM outcomes", "Division by zero"),
        ("SELECT * FROM airtime", "captures"),
    ],
)
def test_a_bad_query_gives_a_one_line_error(results, folder, query, message):
    result = here("sql", ".", query, cwd=folder)
    assert (result.returncode, result.stdout, result.stderr.count("\n")) == (2, "", 1)
    assert message in result.stderr
