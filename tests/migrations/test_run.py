"""The runs of every release open whole, and those of a later one are refused."""

import json
import re
import shlex
import shutil
import subprocess
import sys
import threading
import tomllib
from collections import Counter
from urllib.request import urlopen

import pytest

import roamcast
from roamcast import topologies
from roamcast.analysis.captures import pcap
from roamcast.analysis.captures.messages import read_messages
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import analysing, run_tables
from roamcast.analysis.io.wire import wire_of
from roamcast.analysis.live import server
from roamcast.analysis.live.run import follow_run
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.spark import distributed
from roamcast.analysis.tracing.captures import captured_transmissions
from roamcast.emulation import runner
from roamcast.migrations.runs import RUN, SCHEMA_FILE
from roamcast.migrations.tables import TABLES
from roamcast.node.host import settings
from tests.analysis.support.captures import decode_frames
from tests.support import stored
from tests.support.command import here
from tests.support.machines.mounts import own_mounts

ARCHIVES = stored.archives("run")
RATIOS = ("expected", "delivered", "ratio", "bound", "ratio_to_bound", "local_ratio")
RECORDS = ("world.jsonl", "nodes/*.jsonl")


def contents(folder):
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def lines_of(path):
    return [line for pattern in RECORDS for file in path.glob(pattern) for line in file.read_bytes().splitlines()]


class Sample:
    """An archive's run, which has been analysed again."""

    def __init__(self, archive, folder):
        self.path = stored.unpack(archive, folder) / "sample"
        self.numbers = json.loads((self.path / "summary.json").read_bytes())["numbers"]
        self.files = {name: data for name, data in contents(self.path).items() if name.name != "summary.json"}
        self.result = analyse_run(self.path, report=True)


@pytest.fixture(scope="module", params=stored.tiered(ARCHIVES), ids=stored.name_of)
def sample(request, tmp_path_factory):
    return Sample(request.param, tmp_path_factory.mktemp("stored"))


@pytest.fixture
def current(tmp_path):
    return stored.unpack(ARCHIVES[-1], tmp_path) / "sample"


def test_every_line_is_a_record(sample):
    assert sum(sample.result.ingest.counts.values()) == len(lines_of(sample.path))


def test_the_ratios_are_those_that_were_stored(sample):
    results = roamcast.load(sample.path)
    [numbers] = results.metrics().to_dict("records")
    assert {key: numbers[key] for key in RATIOS} == {key: sample.numbers[key] for key in RATIOS}
    assert not results.warnings
    assert contents(sample.path).items() >= sample.files.items()


@pytest.mark.parametrize("archive", stored.tiered(ARCHIVES), ids=stored.name_of)
def test_opening_a_run_keeps_the_results_of_its_release(archive, tmp_path):
    path = stored.unpack(archive, tmp_path) / "sample"
    (path / "report.html").write_text("earlier")
    (path / "tables/outcomes").mkdir(parents=True)
    (path / "tables/outcomes/part.parquet").write_text("earlier")
    results = {name: data for name, data in contents(path).items() if name.stem in ("summary", "report", "part")}
    summary = json.loads((path / "summary.json").read_bytes())
    version = summary.get("rules", 0)
    for _ in range(2):
        with analysing(read(path)):
            result = analyse_run(path)
    kept = {folder.name: contents(folder) for folder in path.glob("results-*")}
    is_current = (version, read(path).manifest["roamcast"]) == (TABLES.version, roamcast.__version__)
    assert kept == ({} if is_current else {f"results-v{version}": results})
    if version == 10:
        [warning] = [item for item in result.diagnostics if item.code == "earlier-format"]
        assert "no value for airtime_share" in warning.message
        assert "results-v10/summary.json" in warning.hint


@pytest.mark.extended
def test_a_read_only_copy_opens_with_its_stored_results_and_a_warning(current, spark):
    delivered = roamcast.load(current).metrics().delivered[0]
    tables = run_tables(read(current))
    marker = tables.marker()
    tables.commit(**marker | {"inputs": marker["inputs"].partition("@")[0]})  # as 0.4.0 wrote it
    program = "import roamcast, sys; r = roamcast.load(sys.argv[1]); print(r.metrics().delivered[0], *r.warnings)"
    script = 'mount --bind "$1" "$1" && mount -o remount,ro,bind "$1" && exec "$2" -c "$3" "$1"'
    output = subprocess.check_output(own_mounts(script, current, sys.executable, program), text=True)
    assert float(output.split()[0]) == delivered
    assert "the code of the analysis has changed" in output


def test_repairs_and_handoffs_have_their_messages(sample):
    results = roamcast.load(sample.path)
    for table in ("repairs", "handoffs"):
        assert results.to_pandas(table)["control_messages"].min() > 0
    assert "ACTIVATE" in here("explain", "sample", "repair-1", cwd=sample.path.parent).stdout
    assert "MOVE_IN" in here("explain", "sample", "handoff-1", cwd=sample.path.parent).stdout


def test_the_losses_repairs_and_handoffs_have_their_disruptions(sample):
    results = roamcast.load(sample.path)
    disruptions = results.to_pandas("disruptions")
    lost = results.to_pandas("outcomes").query("not local and not in_time")
    assert {"formed", "repair", "handoff", "restart"} <= set(disruptions["outcome"])
    assert disruptions["lost_pairs"].sum() == lost["disruption"].count() == len(lost) > 0
    for table in ("repairs", "handoffs"):
        assert results.to_pandas(table)["disruption"].isin(disruptions["id"]).all()


def test_an_event_has_its_transmissions(sample):
    results = roamcast.load(sample.path)
    outcomes = results.to_pandas("outcomes")
    event = outcomes[outcomes["hops"] > 1]["event"].min()
    assert results.trace(event)["message"].notna().any()  # the nodes' records do not name it


def test_the_captures_hold_the_messages_that_the_nodes_counted(sample):
    """The captures are read without their run, by the version in each datagram."""
    captured = Counter()
    for host in (0, 6):  # a broker and the roaming client
        packets = pcap.read_packets(pcap.FileSplit(sample.path / "captures" / f"{host}.pcap"))
        for frame in (frame for batch in decode_frames(packets, "") for frame in batch.to_pylist()):
            assert frame["malformed"] is None
            if frame["sender"] == host:
                captured.update(message["type"] for message in frame["messages"])
    counted = Counter()
    traffic = roamcast.load(sample.path).to_pandas("traffic")
    for items in traffic[traffic["node"].isin([0, 6])]["sent"]:
        counted.update({item["type"]: item["messages"] for item in items})
    assert captured == counted


def test_a_capture_is_dissected(sample):
    done = here("capture", "dissect", "captures/6.pcap", cwd=sample.path)
    assert done.returncode == 0
    assert all(
        " Roamcast " in line and "Raw" not in line and "malformed" not in line for line in done.stdout.splitlines()
    )
    assert "DATA(HAND_OUT" in done.stdout


def test_the_server_lists_the_run_and_draws_its_map(sample):
    with server.ReportServer(sample.path.parent, 0) as httpd:
        threading.Thread(target=httpd.serve_forever, args=(0.02,)).start()
        with urlopen(f"http://127.0.0.1:{httpd.port}/") as response:
            page = response.read().decode()
        httpd.shutdown()
    assert "sample/report.html" in page
    assert follow_run(sample.path).data()["hosts"][6]["parent"] >= 0  # the broker of the roaming client


def test_the_stored_scenario_runs_again_and_configures_a_node(sample):
    file = sample.path / "scenario.toml"
    node = tomllib.loads(file.read_text())["node"]
    scenario = topologies.load(file)
    assert not runner.warnings(scenario)
    assert scenario.node.strategy == node["strategy"]
    assert scenario.node.backfill_window == node.get("replay_window", scenario.node.backfill_window)
    assert settings.read(file).config.reconcile == "informed"


@pytest.mark.extended
def test_spark_reads_the_records_and_the_frames_of_all_releases(spark, tmp_path):
    paths = [stored.unpack(archive, tmp_path / stored.name_of(archive)) / "sample" for archive in ARCHIVES]
    ratios = sorted(json.loads((path / "summary.json").read_bytes())["numbers"]["ratio"] for path in paths)
    oldest = read(paths[0])
    distributed.analyse_large_run(spark, oldest, run_tables(oldest))
    results = roamcast.analyse(paths, spark=spark)
    assert {warning.code for warning in results.warnings} == {"earlier-format", "mixed-runs"}
    assert sorted(row.ratio for row in results.sql("SELECT ratio FROM runs").collect()) == ratios
    query = "SELECT count(DISTINCT run_id) FROM {}"
    for source in ("device_attached", "frames WHERE messages[0].type = 'ATTACH'"):
        assert results.sql(query.format(source)).first()[0] == len(paths)
    done = here("capture", "frames", *paths, cwd=tmp_path)
    assert (done.returncode, "warning" in done.stdout + done.stderr) == (0, False)


@pytest.mark.extended
def test_captures_decode_by_the_schema_that_their_run_carries(current):
    """This code knows neither the version of the datagrams nor the name of their message."""
    schema = json.loads((current / SCHEMA_FILE).read_bytes())
    prefix = b"Rc" + bytes([schema["header"]["version"]])
    schema["header"]["version"] = 200
    schema["messages"]["GREETING"] = schema["messages"].pop("HELLO")
    (current / SCHEMA_FILE).write_text(json.dumps(schema))
    for capture in current.glob("captures/*.pcap"):
        no_checksum = bytes(2)  # of UDP
        capture.write_bytes(
            re.sub(b"(?s).." + re.escape(prefix), no_checksum + b"Rc" + bytes([200]), capture.read_bytes())
        )
    dissected = here("capture", "dissect", "captures/6.pcap", cwd=current).stdout
    assert ("GREETING" in dissected, "malformed" in dissected) == (True, False)
    assert read_messages(read(current), ["GREETING"], [(0, 5)])

    shutil.copy(current / "captures/6.pcap", current.parent)
    done = here("capture", "dissect", "6.pcap", cwd=current.parent)
    assert done.returncode == 2
    assert "found version 200 of" in done.stderr


@pytest.mark.extended
def test_a_collision_without_a_logged_interferer_stays_a_collision(tmp_path):
    """The first releases wrote such logs in the world netns."""
    path = stored.unpack(stored.STORED / "run" / "0-b0c97a53.tar.xz", tmp_path) / "sample"
    analyse_run(path)
    event = roamcast.load(path).to_pandas("outcomes").query("hops > 1")["event"].min()
    first = captured_transmissions(read(path), event)[0]
    row = {"t": first.start, "from": first.sender, "to": None, "try": 1, "delivered": [], "lost": [5], "collided": [4]}
    (path / "captures" / "medium.jsonl").write_text(json.dumps(row) + "\n")
    assert "collided at 4 with another frame; faded at 5" in here("explain", "sample", event, cwd=tmp_path).stdout


def test_a_damaged_schema_is_named(current):
    (current / SCHEMA_FILE).write_text('{"header": ')
    with pytest.raises(AnalysisError, match=f"{SCHEMA_FILE}: not in the form"):
        wire_of(read(current))


@pytest.mark.parametrize(
    "command",
    [
        "analyse sample",
        "explain sample",
        "sql sample 'SELECT 1'",
        "compare sample",
        "capture frames sample",
        "capture ingest sample",
        "capture dissect sample/captures/0.pcap",
        "run sample/scenario.toml",
    ],
)
def test_a_newer_run_is_refused_and_left_untouched(current, command):
    manifest = json.loads((current / "manifest.json").read_bytes())
    (current / "manifest.json").write_text(json.dumps(manifest | {"format": RUN.version + 1}))
    before = contents(current.parent)
    done = here(*shlex.split(command), cwd=current.parent)
    assert done.returncode == 2
    assert f"found version {RUN.version + 1} of the format of a run" in done.stderr
    assert f"up to version {RUN.version};" in done.stderr
    assert contents(current.parent) == before
