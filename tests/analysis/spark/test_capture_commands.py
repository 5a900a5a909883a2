"""`roamcast capture frames`, `roamcast capture ingest` and the SQL views, on simulated runs."""

import json
import os
import shutil
from contextlib import nullcontext
from pathlib import Path
from unittest import mock

import pandas as pd
import pyarrow as pa
import pytest

from roamcast import topologies
from roamcast.analysis.captures import checks, store, text
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.captures.pcap import FILE_HEADER
from roamcast.analysis.captures.summary import CaptureSummary
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.spark import capture_commands, capture_jobs, capture_views, pcap_source
from roamcast.analysis.spark.scheduling import RunStatus
from roamcast.emulation import runner
from roamcast.emulation.addresses import ipv4
from roamcast.emulation.capture import pcap
from roamcast.node import wire
from tests.analysis.support import captures as build
from tests.analysis.support.rundirs import Log
from tests.analysis.support.simulated import link_break
from tests.support.command import here

CHAIN = Path(topologies.__file__).with_name("chain-5.toml")
HEADERS = 42  # bytes of Ethernet, IPv4 and UDP
RUNS = {
    "plain": {},
    "keyed": {"node.secret": "emulated"},
    "dsss": {"radio.standard": "802.11b"},
    "limited": {"run.capture_limit": 3000},
    "damaged": {},
}
SNIFFED = build.pcap([build.radiotap(1, build.hello(1, 1))], 127)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("captures")
    for name, overrides in RUNS.items():
        runner.run(topologies.load(CHAIN, {"run.duration": 30, "run.window": [5, 15], **overrides}), folder / name)
    os.truncate(folder / "damaged/captures/4.pcap", FILE_HEADER + 5)
    (folder / "1.pcap").write_bytes(SNIFFED)
    return folder


@pytest.fixture(scope="module")
def ingested(spark, folder):
    result = here("capture", "ingest", "plain", "damaged", cwd=folder)
    assert result.returncode == 0, result.stderr
    return result


@pytest.fixture(scope="module")
def output(ingested, folder):
    """Run `frames` once on stored frames, captures of runs and a file. Return a reader of its tables."""
    result = here("capture", "frames", *RUNS, "1.pcap", "--out", "out", cwd=folder)
    assert result.returncode == 0, result.stderr
    assert result.stdout.endswith("All rows: out\n")
    assert result.stdout.count(" of Roamcast, ") == len(RUNS) + 1
    assert result.stdout.count("Frames against records: not compared") == 1  # the run with the size limit
    return lambda run, table: pd.read_parquet(next(folder.glob(f"out/{run}*/{table}.parquet")))


def beacons(run, sender, host):
    """Return the counters of the sender's broadcast beacons in the host's capture."""
    frames = [frame for _, frame in pcap.read(run / f"captures/{host}.pcap") if frame.startswith(b"\xff" * 6)]
    datagrams = [wire.decode(frame[HEADERS:], authenticated=run.name == "keyed") for frame in frames]
    return {
        datagram.counter
        for datagram in datagrams
        if datagram.sender.node == sender and any(message.name in ("HELLO", "BEAT") for message in datagram.messages)
    }


@pytest.mark.expensive
@pytest.mark.parametrize("run", ["plain", "keyed", "dsss"])
def test_frames_agree_with_the_records_of_a_chain(folder, output, run):
    def records(kind):
        return Warehouse(folder / run / "tables").read(kind).to_pandas()

    assert output(run, "disagreements").empty
    assert output(run, "malformed").empty
    hearing = output(run, "hearing")
    assert len(hearing) == 8
    assert (abs(hearing.receiver.astype(int) - hearing.sender) == 1).all()
    assert (hearing.beacons > 20).all()
    if run != "dsss":  # At 1 Mbit/s, a first or last beacon may collide, which leaves no gap.
        for link in hearing.itertuples():
            sent = beacons(folder / run, link.sender, link.sender)
            assert link.beacons_missed == len(sent - beacons(folder / run, link.sender, link.receiver))
    assert output(run, "hidden")[["a", "b"]].to_numpy().tolist() == [[0, 2], [1, 3], [2, 4]]
    sent = pd.DataFrame(list(records("traffic").sent.explode().dropna())).groupby("type")[["messages", "bytes"]].sum()
    airtime = output(run, "airtime").set_index("type")
    medium = records("radio_traffic").sum(numeric_only=True)
    assert airtime[["messages", "bytes"]].to_dict() == sent.to_dict()
    assert airtime.first_attempt_airtime.sum() == pytest.approx(medium.airtime - medium.retry_airtime, rel=0.001)
    assert airtime.airtime.isna().all()  # Ethernet captures lack the retries
    events = output(run, "events")
    assert set(events.event) == set(records("delivered").event)
    assert set(map(tuple, events.reached)) == {(1, 2, 3, 4)}


@pytest.mark.expensive
def test_missing_frames_are_reported(ingested, output):
    assert set(output("damaged", "disagreements").node) == {4}
    missing = output("damaged", "disagreements").set_index("what")
    assert 0 < missing.records["HELLO messages sent"] < missing.records["HELLO bytes sent"]
    assert missing.frames["HELLO messages sent"] == missing.frames["HELLO bytes sent"] == 0
    for warning in ("datagrams sent (nodes 4)", "events delivered from other hosts (nodes 4)", "malformed, in 4.pcap"):
        assert ingested.stderr.count(warning) == 1


@pytest.mark.parametrize(("frames", "warnings"), [(9, 1), (11, 0)])
def test_frames_sent_after_the_last_traffic_record_give_no_warning(frames, warnings):
    table = pa.Table.from_pylist([{"node": 1, "what": "datagrams sent", "records": 10, "frames": frames}])
    assert len(list(checks.check_disagreements(table))) == warnings


@pytest.mark.expensive
def test_a_numbered_file_outside_a_run_is_treated_as_a_sniffer_capture(output):
    assert output("captures", "hearing").receiver.tolist() == ["capture 1"]


def test_rotated_files_are_one_capture_and_a_damaged_one_refuses_nothing(tmp_path):
    for name, content in {"walk.pcap": SNIFFED, "walk.pcap1": b""}.items():
        (tmp_path / name).write_bytes(content)
    [captures] = capture_commands.find_capture_sets(sorted(tmp_path.iterdir()))
    assert [capture.name for capture in captures.captures] == ["walk", "walk"]


@pytest.mark.expensive
def test_frames_are_stored_until_a_capture_changes(ingested, folder, tmp_path):
    run = shutil.copytree(folder / "damaged", tmp_path / "damaged")
    status, *warnings = capture_commands.ingest([run], lambda: pytest.fail("needs no Spark"))
    assert "nothing has changed" in status
    assert warnings
    assert set(warnings) <= set(ingested.stderr.splitlines())
    (run / "captures/4.pcap").write_bytes(SNIFFED)
    assert store.read_marker(*capture_commands.find_capture_sets([run])) is None


@pytest.mark.expensive
def test_the_airtime_view_equals_the_full_analysis(spark, folder, output, monkeypatch):
    monkeypatch.setattr(pcap_source, "BUCKET_BYTES", 30_000)  # the command had one bucket for each run
    ids = {
        captures.run.path.name: captures.run_id
        for captures in capture_commands.find_capture_sets([folder / run for run in RUNS])
    }
    view = capture_views.view(spark, "airtime", {ids[run]: folder / run for run in RUNS}).toPandas()
    for run in RUNS:
        actual = view[view.run_id == ids[run]].drop(columns="run_id").set_index("type")
        pd.testing.assert_frame_equal(actual, output(run, "airtime").set_index("type"), check_like=True)


@pytest.mark.expensive
def test_the_tables_of_a_run_do_not_depend_on_the_groups_of_nodes_and_events(spark, folder, output, monkeypatch):
    monkeypatch.setattr(capture_jobs, "GROUP_BYTES", 10_000)
    runs = "damaged", "dsss"  # with stored frames and without
    sets = capture_commands.find_capture_sets([folder / run for run in runs])
    for run, summary in zip(runs, capture_jobs.summarize(spark, sets), strict=True):
        assert summary.captures.size > 5 * capture_jobs.GROUP_BYTES
        for name, table in summary.tables.items():
            pd.testing.assert_frame_equal(text.sort_table(name, table).to_pandas(), output(run, name))


@pytest.mark.expensive
def test_the_frames_view_has_the_time_of_each_run_and_the_hosts(spark, tmp_path):
    starts = {"early": 1_000, "late": 1_800_000_000}  # s since 1970
    for name, start in starts.items():
        link_break(tmp_path / name)
        manifest = tmp_path / name / "run/manifest.json"
        manifest.write_text(json.dumps(json.loads(manifest.read_text()) | {"epoch": start}))
    view = capture_views.view(spark, "frames", {name: tmp_path / name / "run" for name in starts})
    frames = view.select("run_id", "time", "t", "capture", "host", "destination", "broadcast", "recipient").toPandas()
    assert list(frames["t"]) == pytest.approx(list(frames["time"] / 1e9 - frames["run_id"].map(starts)), abs=1e-5)
    assert list(frames["host"]) == list(frames["capture"].astype(int))
    assert frames["recipient"].isna().equals(frames["broadcast"])
    unicasts = frames[~frames["broadcast"]]
    assert unicasts["recipient"].nunique() > 2
    assert [str(ipv4(int(host))) for host in unicasts["recipient"]] == list(unicasts["destination"])
    assert "Aggregate" not in view.where("t > 1").select("sender")._jdf.queryExecution().optimizedPlan().toString()


@pytest.mark.expensive
def test_the_number_of_jobs_does_not_grow_with_the_runs(spark, folder):
    context = spark.sparkContext
    jobs = []
    for count in (2, 40):
        context.setJobGroup(f"airtime of {count}", "")
        view = capture_views.view(spark, "airtime", {str(index): folder / "limited" for index in range(count)})
        assert len({row.run_id for row in view.collect()}) == count
        jobs.append(len(context.statusTracker().getJobIdsForGroup(f"airtime of {count}")))
    assert jobs[0] == jobs[1] > 0


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("capture ingest nothing", "no such folder"),
        ("capture ingest run run", "given twice"),
        ("capture frames run", "has no captures"),
        ("capture frames empty", "not a run directory"),
        ("capture frames gone.pcap", "gone.pcap: no such file; give a capture"),
        ("capture frames text.pcap", "not a capture"),
        ("capture frames walk.pcap walk.cap", "have the same name"),
        ("capture frames walk.pcap --out empty", "exists already"),
        ("capture frames walk.pcap --out no/folder", "there is no folder"),
    ],
)
def test_bad_arguments_give_a_one_line_error_before_any_work(tmp_path, command, error):
    Log(2, 30.0).write(tmp_path / "run")
    (tmp_path / "empty").mkdir()
    for name, content in {"text.pcap": b"not a capture", "walk.pcap": SNIFFED, "walk.cap": SNIFFED}.items():
        (tmp_path / name).write_bytes(content)
    result = here(*command.split(), cwd=tmp_path)
    assert result.returncode == 2
    assert error in result.stderr
    assert result.stderr.count("\n") == 1
    assert not (tmp_path / "run" / "tables").exists()


def test_ingest_reports_each_run_and_decodes_again_only_with_keys(tmp_path, monkeypatch):
    run = build.field_run(tmp_path, {"0.pcap": SNIFFED, "1.pcap": SNIFFED, "2.pcap.xz": b""})
    bare, damaged = (Log(2, 30.0).write(tmp_path / name) for name in ("bare", "damaged"))
    statuses = [
        RunStatus(damaged, "failed", "no events"),
        RunStatus(run.path, "unchanged"),
        RunStatus(bare, "analysed"),
    ]
    keys = []

    def summarize(spark, sets, **options):
        [captures] = sets
        keys.append(captures.secrets)
        summary = mock.Mock(CaptureSummary, captures=captures, counts=(1200, 1100, 3))
        difference = {"node": 1, "what": "datagrams sent", "records": 10, "frames": 9}
        summary.tables = {
            "malformed": pa.table({"file": ["1.pcap"]}),
            "disagreements": pa.Table.from_pylist([difference]),
        }
        return [summary]

    def ingest(secrets=()):
        lines = []
        with pytest.raises(AnalysisError, match="^no events$"):
            lines += capture_commands.ingest([damaged, run.path, bare], lambda: None, secrets)
        return lines

    monkeypatch.setattr(capture_commands, "analyse_runs", lambda session, runs: statuses)
    monkeypatch.setattr(capture_commands, "running_jobs", nullcontext)
    monkeypatch.setattr(capture_jobs, "summarize", summarize)
    first, *warnings, last = lines = ingest()
    assert first == f"{run.path}: records, and 1,200 frames of 2 captures"
    assert last == f"{bare}: records, and no captures"
    texts = "2.pcap.xz", "3 of 1,200 frames are malformed, in 1.pcap", "10 recorded, 9 captured"
    assert all(part in warning for part, warning in zip(texts, warnings, strict=True))
    assert ingest() == [f"{run.path}: nothing has changed since it was ingested", *warnings, last]
    assert ingest((b"key",)) == lines
    assert keys == [(), (b"key",)]


@pytest.mark.parametrize("names", [["a"], ["a", "b"]])
def test_the_written_tables_are_sorted_and_only_several_sets_get_subfolders(tmp_path, names):
    reports = []
    for name in names:
        summary = mock.Mock(CaptureSummary, captures=CaptureSet(name, []))
        summary.tables = {"events": pa.table({"event": ["late", name], "first": [9.0, 1.0]})}
        reports.append((summary, [name, "a note"]))
    capture_commands._write_tables(reports, tmp_path / "out")
    assert os.listdir(tmp_path) == ["out"]
    for name in names:
        folder = tmp_path / "out" / (name if len(names) > 1 else "")
        assert (folder / "notes.txt").read_text() == f"{name}\na note\n"
        assert pd.read_parquet(folder / "events.parquet")["event"].tolist() == [name, "late"]


def test_a_numbered_file_is_a_sniffers_capture_and_follows_the_runs(tmp_path):
    run = build.field_run(tmp_path, {"1.pcap": SNIFFED})
    sets = capture_commands.find_capture_sets([run.path / "captures/1.pcap", run.path])
    assert [[(capture.name, capture.host) for capture in one.captures] for one in sets] == [
        [("1", 1)],
        [("capture 1", None)],
    ]


def test_a_view_of_frames_needs_a_run_with_captures(tmp_path):
    with pytest.raises(AnalysisError, match="the view airtime needs captures"):
        capture_views.view(None, "airtime", {"a": build.field_run(tmp_path, {}).path, "b": tmp_path / "discarded"})
