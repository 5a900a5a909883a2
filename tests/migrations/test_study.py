"""The studies and warehouses of each format open whole and stay untouched. Those of a later one are refused."""

import json
import math
import re
import shutil
import threading
from collections import Counter
from urllib.request import urlopen

import pandas as pd
import pyarrow.parquet as pq
import pytest

import roamcast
from roamcast.analysis.definitions.registry import find_metric
from roamcast.analysis.io import catalog
from roamcast.analysis.io.schema import RUN_TABLES
from roamcast.analysis.live.server import HOST, ReportServer, find_studies, list_runs
from roamcast.analysis.sql import NAMES
from roamcast.cli.commands.serve import render_report
from roamcast.migrations import metrics
from roamcast.migrations.studies import VERSION_KEY
from roamcast.migrations.tables import TABLES, successor_advice, table_names
from tests.migrations.writers import study as writer
from tests.support.command import here
from tests.support.inputs.study import sweep_in_turn
from tests.support.stored import archives, name_of, tiered, unpack, version_of

ARCHIVES = archives("study")
EARLIER = [archive for archive in ARCHIVES if version_of(archive) < TABLES.version]
ENDS_FIRST = [EARLIER[-1], *EARLIER[:-1]]  # CI takes the newest and the oldest
WITH_TABLES = [archive for archive in EARLIER if version_of(archive)]
# From version 22 on, an archive has only a study without records, and `disruptions` have replaced `outages`.
WITH_RECORDS = [archive for archive in WITH_TABLES if version_of(archive) < 22]


def table_of_breaks(archive):
    return "outages" if archive in WITH_RECORDS else "disruptions"


def content(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def stored_tables(warehouse):
    """Return each table of rows as a plain reader gets it."""
    folders = [*warehouse.glob("[a-z]*"), *warehouse.glob("records/*")]
    return {path.name: pd.read_parquet(path) for path in folders if path.name not in (*RUN_TABLES, "records")}


@pytest.fixture
def stored(archive, tmp_path):
    """The content of an archive, which the test must not change."""
    folder = unpack(archive, tmp_path / "stored")
    before = content(folder)
    yield folder
    assert content(folder) == before


@pytest.fixture(scope="module")
def fresh(tmp_path_factory):
    """The same study as in the archives, swept by this code."""
    folder = tmp_path_factory.mktemp("fresh")
    writer.write(folder)
    return folder / "study"


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("archive", ARCHIVES, ids=name_of)
def test_every_stored_number_is_unchanged(archive, stored):
    table = pd.read_csv(stored / "study/runs.csv")
    table.columns = list(metrics.rename(dict.fromkeys(table.columns)))
    keys = list(table.loc[:, "expected":"failed"])[:-1]
    assert all(map(find_metric, keys))
    results = roamcast.load(stored / "study")
    loaded = results.metrics()
    assert (list(loaded["radio_range"]), list(loaded["seed"])) == ([100, 100, 150, 150], [1, 2, 1, 2])
    assert list(loaded["run_duration"]) == [30] * 4
    pd.testing.assert_frame_equal(loaded[keys], table[keys].astype(float), check_exact=True)
    assert list(results.delivery()["ratio"]) == pytest.approx(list(table.groupby("setting")["ratio"].mean()))


@pytest.mark.parametrize("archive", tiered(WITH_TABLES), ids=name_of)
@pytest.mark.parametrize("path", ["study", "study/tables"])
def test_every_stored_row_and_column_is_there(archive, stored, path):
    assert_whole(archive, stored, path)


@pytest.mark.parametrize("archive", tiered(WITH_RECORDS), ids=name_of)
@pytest.mark.parametrize("path", ["kept", "warehouse"])
def test_every_stored_record_is_there(archive, stored, path):
    assert_whole(archive, stored, path)


def assert_whole(archive, stored, path):
    results = roamcast.load(stored / path)
    tables = stored_tables(stored / path if "tables" in path or path == "warehouse" else stored / path / "tables")
    assert {"outcomes", table_of_breaks(archive)} <= tables.keys()
    assert set(tables) - {path.name for path in stored.glob("*/**/records/*")} <= set(table_names(version_of(archive)))
    for name, rows in tables.items():
        loaded = results.to_pandas(name)
        assert Counter(loaded["run_id"]) == Counter(rows["run_id"]), name
        assert set(rows) <= set(loaded), name
    outcomes = results.to_pandas("outcomes")
    counted = outcomes[outcomes["in_window"] & ~outcomes["local"] & ~outcomes["node_down"]].groupby("run_id")
    assert counted["in_time"].mean().to_dict() == {run.run_id: run.metrics["ratio"] for run in results.runs}
    for reason, count in outcomes[~outcomes["local"]]["reason"].value_counts().items():
        assert sum(run.metrics[f"lost_{reason}"] for run in results.runs) == count
    uptime = results.to_pandas("uptime", ["in_window"])
    assert list(uptime["in_window"]) == [True] * 5 * len(results)
    assert len(results.flows())
    if "tree_state" in tables:  # version 10 called it `seeking`
        assert results.to_pandas("tree_state")["repairing"].notna().all()


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("archive", WITH_TABLES, ids=name_of)
def test_a_study_without_records_says_so(archive, stored):
    with pytest.raises(roamcast.AnalysisError, match="kept no records"):
        roamcast.load(stored / "study/tables").to_pandas("published")


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize("archive", ENDS_FIRST, ids=name_of)
def test_explain_repeats_a_run_and_warns_of_the_new_code(archive, stored, tmp_path):
    done = here("explain", stored / "study", "disruptions", "--where", "range=100", "--seed", "1", cwd=tmp_path)
    assert "disruption-1" in done.stdout
    assert "the code has changed since the sweep, so this run differs" in done.stderr


@pytest.mark.parametrize("archive", WITH_RECORDS, ids=name_of)
@pytest.mark.extended
def test_explain_finds_the_disruptions_in_kept_records(archive, stored, tmp_path, spark):
    done = here("explain", stored / "kept", "disruptions", cwd=tmp_path)
    assert "disruption-1" in done.stdout
    assert "Simulating" not in done.stderr


@pytest.mark.expensive_after(3)
@pytest.mark.extended
@pytest.mark.parametrize("archive", ENDS_FIRST, ids=name_of)
def test_the_commands_compare_plot_and_serve_it(archive, stored, tmp_path):
    compared = here("compare", stored / "study", "--metric", "all", "--out", "all.html", cwd=tmp_path)
    assert compared.returncode == 0, compared.stderr
    assert f"as stored in version {version_of(archive)} of the tables" in compared.stdout + compared.stderr
    for words in (["plot", "--out", "figure.svg"], ["analyse", "--full", "--out", "means.csv"]):
        done = here(words[0], stored / "study", *words[1:], cwd=tmp_path)
        assert done.returncode == 0, done.stderr
    names = ["kept", "study", "warehouse"] if archive in WITH_RECORDS else ["study"]
    assert find_studies(stored) == names
    assert [run.ratio for run in list_runs(stored)] == [
        run.metrics["ratio"] for run in roamcast.load(stored / names[0]).runs if run.path
    ]
    with ReportServer(stored, 0, render_report) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        pages = [urlopen(f"http://{HOST}:{server.port}/{name}/report.html").read().decode() for name in names]
        server.shutdown()
    assert all("delivery ratio" in page.lower() for page in pages)


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("archive", EARLIER[::-1], ids=name_of)
def test_queries_find_the_stored_ratios_beside_new_runs(archive, stored, fresh, spark):
    results = roamcast.load([stored / "study", fresh])
    ratios = {run.run_id: run.metrics["ratio"] for run in results.runs}
    assert dict(results.sql("SELECT run_id, ratio FROM runs").collect()) == ratios
    if version_of(archive):
        pairs = "SELECT run_id, avg(int(in_time)) FROM outcomes WHERE in_window AND NOT local GROUP BY ALL"
        assert dict(results.sql(pairs).collect()) == ratios
        assert len(results.chart(over="time").points)
        table = table_of_breaks(archive)
        [[breaks]] = results.sql(f"SELECT count(*) FROM {table} WHERE in_window IS NOT NULL").collect()
        assert breaks >= len(pd.read_parquet(stored / "study/tables" / table)) > 0
    if archive in WITH_RECORDS:
        kept = roamcast.load(stored / "kept")
        assert kept.sql("SELECT ratio FROM delivery_ratio").first().ratio == kept.runs[0].metrics["ratio"]


def test_each_removed_table_names_a_successor_that_exists():
    for name in set(table_names()) - set(NAMES):
        assert re.match(r"its successor is (\w+)", successor_advice(name))[1] in NAMES
    assert [name for name in NAMES if successor_advice(name)] == []


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "successor"), [("outages", "disruptions"), ("Moves", "handoffs"), ("replayed", "backfilled")]
)
def test_a_query_for_a_removed_table_names_its_successor(name, successor, fresh, spark, tmp_path):
    message = f"{name}: no such table; its successor is {successor}"
    results = roamcast.load(fresh)
    for read in (results.table, results.to_pandas):
        with pytest.raises(roamcast.AnalysisError, match=message):
            read(name)
    done = here("sql", fresh, f"SELECT count(*) FROM runs, {name}", cwd=tmp_path)
    assert done.returncode == 2
    assert message in done.stderr


@pytest.mark.extended
@pytest.mark.parametrize("archive", tiered(EARLIER), ids=name_of)
def test_a_sweep_or_an_analysis_into_it_is_refused_with_a_way_that_works(archive, stored, fresh, tmp_path):
    refusal = f"has version {version_of(archive)} of the format .* writes version {TABLES.version}"
    with pytest.raises(roamcast.AnalysisError, match=f"{refusal}.* another `out=`, and then give both"):
        sweep_in_turn(stored / "study.toml", stored / "study")
    if archive in WITH_RECORDS:
        with pytest.raises(roamcast.AnalysisError, match=f"{refusal}.* give a new warehouse"):
            roamcast.analyse(fresh, stored / "warehouse")
    both = roamcast.load([stored / "study", fresh])
    assert list(both.delivery()["runs"]) == [2] * 4
    assert {"packet", "delivery"} <= set(str(both.compare()).split())  # the heading may wrap
    assert both.charts()


@pytest.mark.extended
@pytest.mark.parametrize("archive", tiered(EARLIER), ids=name_of)
def test_a_new_warehouse_takes_all_of_it_and_keeps_two_definitions_apart(archive, stored, fresh, tmp_path):
    old, new = roamcast.load(stored / "study"), roamcast.load(fresh)
    for _ in range(2):
        roamcast.analyse([stored / "study", fresh], tmp_path / "all")
    collected = stored_tables(tmp_path / "all")
    for name, rows in stored_tables(stored / "study/tables").items():
        own = collected[name][collected[name]["run_id"].isin([run.run_id for run in old.runs])]
        assert (len(own), set(rows) - set(own)) == (len(rows), set()), name
    redefined = {22: "hops_mean", 23: "ratio_all"}.get(version_of(archive), "bytes_reconcile")
    earlier = metrics.key_of_definition(redefined, version_of(archive))
    for runs in (pd.read_parquet(tmp_path / "all/runs"), roamcast.load([stored / "study", fresh]).to_pandas("runs")):
        runs = runs.set_index("run_id")
        assert runs["ratio"].to_dict() == {run.run_id: run.metrics["ratio"] for run in old.runs + new.runs}
        for key, results in ((earlier, old), (redefined, new)):
            assert runs[key].dropna().to_dict() == {run.run_id: run.metrics[redefined] for run in results.runs}
    sides = old.where(range=100).compare(new.where(range=100), metrics=["ratio", redefined])
    assert "the earlier ones are kept apart" in str(sides)
    assert "node.handoff" not in str(sides)  # a setting that earlier releases lacked
    assert roamcast.load(tmp_path / "all").where(study=roamcast.load(tmp_path / "all").runs[0].study).chart("ratio")


@pytest.mark.extended
def test_only_the_definitions_that_differ_between_the_loaded_runs_are_kept_apart(tmp_path):
    by_version = {version_of(archive): archive for archive in ARCHIVES}
    studies = [unpack(by_version[version], tmp_path / str(version)) / "study" for version in (13, 16, 18)]
    first, second, third = (run.metrics for run in roamcast.load(studies).runs[::4])
    assert {"bytes_v13", "bound_v16", "outage_count", "ratio"} <= first.keys()
    assert {"bytes", "bound_v16", "outage_count", "ratio"} <= second.keys()
    assert {"bytes", "bound", "outage_count", "ratio"} <= third.keys()
    assert not {"bytes", "bound"} & first.keys()
    assert find_metric("bytes_v13").form == find_metric("bytes").form
    assert not math.isnan(roamcast.load(studies).delivery(metrics="bytes_v13")["bytes_v13"][0])


def test_a_study_of_another_release_is_not_swept_again(fresh, tmp_path):
    study = shutil.copytree(fresh, tmp_path / "study")
    for path in study.glob("tables/_commits/*.json"):
        path.write_text(json.dumps(json.loads(path.read_text()) | {"version": "0.0.9"}))
    before = content(study)
    with pytest.raises(roamcast.AnalysisError, match="was made by Roamcast 0.0.9"):
        sweep_in_turn(fresh.parent / "study.toml", study)
    assert content(study) == before


@pytest.mark.parametrize("part", ["runs.parquet", "tables/_format", "tables/_commits"])
def test_a_later_format_is_refused_and_left_untouched(fresh, tmp_path, part):
    study = shutil.copytree(fresh, tmp_path / "study")
    later = TABLES.version + 1
    commands = [["compare", "study"], ["sweep", fresh.parent / "study.toml", "--out", "study"]]
    if part == "runs.parquet":
        table = pq.read_table(study / part).select(["ratio"])
        pq.write_table(table.replace_schema_metadata({VERSION_KEY: str(later)}), study / part)
    elif part == "tables/_format":
        (study / part).write_text(f"{later}\n")
        commands += [["plot", "study/tables"], ["analyse", fresh, "--warehouse", "study/tables"]]
    else:
        min((study / part).iterdir()).write_text(json.dumps({"schema_version": later}))
    before = content(study)
    for words in commands:
        done = here(*words, cwd=tmp_path)
        assert done.returncode == 2, words
        assert f"found version {later} of the format" in done.stderr
        assert f"reads up to version {TABLES.version}" in done.stderr
    assert content(study) == before


@pytest.mark.extended_after(3)
@pytest.mark.parametrize("archive", ARCHIVES, ids=name_of)
def test_a_table_of_runs_tells_its_version_without_its_study(archive, tmp_path):
    (tmp_path / "alone").mkdir()
    shutil.copy(unpack(archive, tmp_path) / "study/runs.parquet", tmp_path / "alone")
    runs, _ = catalog.read_study(tmp_path / "alone")
    version = 16 if version_of(archive) == 18 else version_of(archive)  # the two have the same columns
    assert [run.marker["schema_version"] for run in runs] == [version] * 4


@pytest.mark.extended
def test_reading_a_kept_run_loses_neither_its_report_nor_the_tables_of_its_study(tmp_path, spark):
    study = unpack(WITH_RECORDS[-1], tmp_path) / "kept"
    [run] = study.glob("runs/*")
    tables = content(study / "tables")
    [loaded] = roamcast.load(run, spark=spark).runs
    assert loaded.report == run / "report.html"
    assert content(study / "tables") == tables


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("archive", EARLIER, ids=name_of)
def test_the_later_metrics_are_null_columns_of_runs(archive, stored):
    runs = roamcast.load(stored / "study").to_pandas("runs", ["ratio", "interruption_worst_min"])
    assert (runs["ratio"].notna().all(), runs["interruption_worst_min"].isna().all()) == (True, True)


@pytest.mark.parametrize("archive", [archive for archive in ARCHIVES if version_of(archive) >= 22], ids=name_of)
def test_explain_warns_that_earlier_disruptions_do_not_show_the_cost(archive, stored):
    done = here("explain", "study", cwd=stored)
    assert done.returncode == 0
    lacks_routes = version_of(archive) == 22
    assert ("no rows for broken routes" in done.stderr) == lacks_routes
    assert not lacks_routes or "costliest" not in done.stdout
