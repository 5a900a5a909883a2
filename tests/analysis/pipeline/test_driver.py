"""The analysis of one run in this process."""

import json
import multiprocessing
import random
import re
import signal

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support import reference
from tests.analysis.support.crashes import crashing
from tests.analysis.support.in_memory import values
from tests.analysis.support.ingest import tiny_run
from tests.analysis.support.rundirs import Log, network


def warnings(result) -> str:
    return "\n".join(result.tables.read("warnings")["message"].to_pylist())


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("name", reference.NAMES)
def test_outcomes_and_metrics_equal_those_of_the_previous_code(tmp_path, name):
    path = reference.extract(name, tmp_path)
    reference.assert_reproduced(path, analyse_run(path).tables)


@pytest.mark.expensive
@pytest.mark.parametrize("after", ["uptime", "outcomes", "runs"])
def test_a_killed_analysis_keeps_the_earlier_results(tmp_path, after):
    path = tiny_run(tmp_path / "run")
    tables = analyse_run(path).tables
    warehouse = Warehouse(path / "tables")
    expected = warehouse.read("outcomes")
    process = multiprocessing.get_context("fork").Process(target=analyse_run, args=(path, crashing(tables, after)))
    process.start()
    process.join(120)
    assert process.exitcode == -signal.SIGKILL
    assert tables.draft.files(after)
    assert warehouse.read("outcomes") == expected
    assert tables.is_current(read(path))
    assert (path / "summary.json").exists()
    analyse_run(path)
    assert not tables.staging.exists()
    assert warehouse.read("outcomes") == expected


@pytest.mark.extended
def test_a_study_keeps_derived_tables_with_typed_settings(tmp_path):
    churn = {"uptime": 60.0, "distribution": "pareto", "hosts": ["h1"]}
    path = tiny_run(tmp_path / "run", seed=4, churn=churn)
    warehouse = Warehouse(tmp_path / "study")
    files = set(path.rglob("*"))
    analyse_run(path, warehouse.partition("a"), setting="fast", keep_records=False)
    expected = {"run_id": "a", "setting": "fast", "seed": 4, "ratio": 0.5, "node_retransmission": True}
    expected |= {"churn_uptime": 60.0, "churn_distribution": "pareto", "churn_hosts": '["h1"]'}
    expected |= {"mobility_area": [600.0, 600.0]}
    assert warehouse.read("runs", list(expected)).to_pylist() == [expected]
    assert (len(warehouse.read("outcomes")), len(warehouse.read("published"))) == (2, 0)
    assert set(path.rglob("*")) == files


@pytest.mark.expensive
def test_an_interrupted_run_with_a_torn_line_and_a_missing_file(tmp_path):
    path = tiny_run(tmp_path / "run")
    (path / "manifest.json").write_text(json.dumps({"outcome": "interrupted", "ended": 18.0}))
    (path / "nodes" / "2.jsonl").rename(path / "nodes" / "2 copy.jsonl")
    with open(path / "nodes" / "1.jsonl", "a") as file:
        file.write('{"t":11.0,"node":1,"kind":"future"}\n{"t":12.0,"node":1,"kind":"delivered","cli')
    result = analyse_run(path, report=True)
    summary = json.loads((path / "summary.json").read_text())
    assert (summary["numbers"]["expected"], summary["numbers"]["delivered"], summary["window"]) == (1, 1, [0, 13])
    for text in ("torn last line", "future (1)", "no records of 1 of 3 hosts (h2)", "ended after 18 s of 20 s"):
        assert text in warnings(result)
        assert text in (path / "report.html").read_text()


@pytest.mark.extended
def test_a_run_without_records(tmp_path):
    result = analyse_run(Log(2, 20.0).write(tmp_path / "run"), report=True)
    assert result.numbers["expected"] == 0
    assert "no records" in warnings(result)


@pytest.mark.extended
def test_a_killed_run_ends_with_its_last_record(tmp_path):
    path = tiny_run(tmp_path / "run")
    (path / "manifest.json").write_text(json.dumps({"outcome": "running", "ended": 0.0}))
    (path / "world.jsonl").unlink()
    result = analyse_run(path)
    assert result.run.ended == 10.1
    assert "no physical bound" in warnings(result)


@pytest.mark.extended
def test_an_invalid_run_is_marked_in_every_output(tmp_path):
    log = Log(2, 20.0)
    log.manifest["fidelity"] = {"valid": False, "invalid_because": ["host h1 stalled"]}
    path = log.write(tmp_path / "run")
    assert analyse_run(path, report=True).tables.read("runs")["valid"].to_pylist() == [False]
    assert all("host h1 stalled" in (path / name).read_text() for name in ("summary.json", "report.html"))


@pytest.mark.extended
@pytest.mark.parametrize(("file_lost", "unrecorded", "unpublished"), [(False, 5, 1), (True, 12, 0)])
def test_publications_without_a_record_are_counted(tmp_path, file_lost, unrecorded, unpublished):
    log = Log(2, 60.0, deadline=5.0)
    log.up(0, 1)
    log.subscribe(1, 1.0, "app", [], "00")
    for number in (1, 2, 3, 6, 7, 8, 10):
        log.publish(0, 10.0 + number, f"0.1.{number}", {})
        log.deliver(1, 10.1 + number, f"0.1.{number}", 1, 10.0 + number)
    log.deliver(1, 22.1, "0.1.12", 1, 22.0)
    path = log.write(tmp_path / "run")
    if file_lost:
        (path / "nodes" / "0.jsonl").unlink()
    result = analyse_run(path)
    assert (result.numbers["unrecorded"], result.numbers["unpublished"]) == (unrecorded, unpublished)
    assert f"{unrecorded} publications are not on record" in warnings(result)


@pytest.mark.expensive
@pytest.mark.parametrize("seed", [1, 2])
def test_randomly_damaged_records_still_give_a_report(tmp_path, seed):
    rng = random.Random(seed)
    path = network(8, 60.0, seed).write(tmp_path / "run")

    def damage(line: bytes) -> bytes:
        record = json.loads(line)
        record[rng.choice(list(record))] = rng.choice([None, [], {}, "x", -1, 10**6, 1e300, True, 2**70])
        return rng.choice([line + b"\n" + line, line[:-9], rng.randbytes(30), json.dumps(record).encode()])

    for file in sorted(path.rglob("*.jsonl")):
        lines = file.read_bytes().splitlines()
        file.write_bytes(b"\n".join(damage(line) if rng.random() < 0.1 else line for line in lines))
    result = analyse_run(path, report=True)
    assert 0 < result.numbers["ratio"] < 1
    assert "are not records" in warnings(result)


@pytest.mark.expensive
def test_markup_in_names_and_records_is_escaped_in_the_report(tmp_path):
    markup = "</script><script>alert(1)</script><img src=x>"
    log = network(6, 60.0, 3, name=markup)
    log.scenario["hosts"]["names"] = [f"{markup}{host}" for host in range(6)]
    log.manifest |= {"outcome": "failed", "reason": markup, "fidelity": {markup: markup, "invalid_because": [markup]}}
    path = log.write(tmp_path / "run")
    for file in path.rglob("*.jsonl"):
        file.write_text(re.sub(r'"(client|s|reason|type|version|cause)":"', rf"\g<0>{markup}", file.read_text()))
    analyse_run(path, report=True)
    page = (path / "report.html").read_text()
    assert "&lt;/script&gt;" in page
    assert "<script>alert" not in page
    assert "<img src=x" not in page


def test_an_unwritable_warehouse_gives_one_error(tmp_path):
    path = tiny_run(tmp_path / "run")
    (path / "tables").touch()
    with pytest.raises(AnalysisError, match=f"^{path}/tables.*: Not a directory$"):
        analyse_run(path)


@pytest.mark.extended
def test_a_killed_run_of_a_study_is_committed_with_its_origin_its_shorter_window_and_its_findings(tmp_path):
    log = Log(2, 60.0, name="walk", seed=7, warm_up=5.0, grace=1.0, deadline=4.0)
    log.scenario["node"]["order"] = "fifo"
    written, files = {"churn.trace": "day-{seed}.csv"}, {"churn.trace": "day-7.csv"}
    log.manifest = {"roamcast": "1.2", "commit": "abc", "as_written": written, "input_files": files}
    log.manifest |= {"trace": "walk.csv", "fidelity": {"invalid_because": ["too slow"]}}
    log.up(0, 1)
    log.contact(0, 1, 0.0)
    log.subscribe(1, 1.0, "app", [], "all")
    for number, published, delivered in [(1, 10.0, 12.0), (2, 11.0, 11.5), (3, 37.0, 39.0), (4, 38.0, 38.5)]:
        log.publish(0, published, f"0.1.{number}", {})
        log.deliver(1, delivered, f"0.1.{number}", 1, published)
    for host in (0, 1):
        log.add(host, 40.0, "node_stopped", epoch=1)
    log.deliver(1, 20.0, "0.1.2", 1, 11.0)  # a second time, which violates safety
    path = log.write(tmp_path / "runs/s7")
    tables = Warehouse(tmp_path / "tables").partition("s7")
    result = analyse_run(path, tables, study="grid", setting="near", keep_records=False)
    marker = tables.marker()
    expected = {"path": None, "study": "grid", "setting": "near", "hosts": 2, "version": "1.2", "commit": "abc"}
    expected |= {"outcome": "killed", "scenario": log.scenario, "as_written": written, "input_files": files}
    assert {key: marker[key] for key in expected} == expected
    assert marker["provenance"] == written | {"mobility.trace": "walk.csv"}
    summary = json.loads((path / "summary.json").read_text())
    expected = {"scenario": "walk", "world": "sim", "seed": 7, "window": [5, 36], "grace": 1, "deadline": 4}
    expected |= {"ended": 40, "correct": False, "invalid_because": ["too slow"]}
    assert {key: summary[key] for key in expected} == expected
    assert summary == marker["summary"]
    assert (summary["numbers"]["delivered"], summary["numbers"]["roam_moves"]) == (2, None)
    misordered = tables.read("misordered").to_pandas()
    assert values(misordered, "event after in_window") == [("0.1.1", "0.1.2", True), ("0.1.3", "0.1.4", False)]
    assert tables.read("warnings").to_pylist() == [warning.to_dict() for warning in result.diagnostics] != []
    assert tables.is_current(read(path))
    assert not tables.sources("delivered")
    assert not (path / "report.html").exists()
