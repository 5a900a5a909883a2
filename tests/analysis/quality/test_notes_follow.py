"""Wherever a run's numbers are printed, written or reused, the notes on them follow, and say what is so."""

from __future__ import annotations

import csv
import gzip
import json
import math
import random
import shutil
from pathlib import Path

import pytest
from scapy.layers.dot11 import Dot11, RadioTap
from scapy.packet import Raw

from roamcast import topologies
from roamcast.analysis.captures import pcap, show, signal, store
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.findings import _came, findings
from roamcast.analysis.io import fingerprints, means, study_table, warehouse
from roamcast.analysis.io import run as runs
from roamcast.analysis.metrics.streaming import Tally
from roamcast.analysis.report import figures, server
from roamcast.analysis.report.text import SAFETY, UNSAFE, Summary
from roamcast.analysis.spark.local import Local
from roamcast.analysis.sql import over
from roamcast.analysis.stats import compare, groups, seeds
from roamcast.cli import hosts
from roamcast.cli.commands import dissect
from roamcast.cli.commands.runs import read_run
from roamcast.emulation import runner
from roamcast.emulation.reproduction.points import Tables
from roamcast.emulation.studies.backends import Measure
from roamcast.util.checksums import CHECKSUM_KEY, CHUNK, fingerprint, fingerprint_unpacked, with_checksum
from tests.analysis.captures import test_signals
from tests.analysis.io.test_read_again import analysed, chain
from tests.analysis.stats import test_compare
from tests.analysis.support.rundirs import summarize
from tests.support.command import here

PAIR = {
    "run": {"duration": 20, "warm_up": 5, "grace": 1, "deadline": 2, "capture": False},
    "mobility": {"model": "static", "positions": [[0, 0], [100, 0]]},
}
WANTED = {"subscribe": [{"hosts": [1], "filter": "a = 1"}]}
BURST = [{"hosts": [0], "at": 10, "until": 10.1, "every": 0.001, "event": {"a": 1}, "payload": 3000}]


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    return analysed(chain(tmp_path_factory.mktemp("made") / "run", duration=26))


@pytest.fixture
def path(made, tmp_path):
    path = shutil.copytree(made, tmp_path / "run")
    (path / "report.html").touch()
    return path


def edit(path: Path, name: str = "manifest.json", **keys: object) -> None:
    """As if the file had been written with these keys."""
    content = json.loads((path / name).read_text()) | keys
    (path / name).write_text(json.dumps(with_checksum(content) if CHECKSUM_KEY in content else content))


def notes_in(file: Path) -> str:
    with file.open(newline="") as opened:
        return "".join(row["notes"] for row in csv.DictReader(opened))


@pytest.mark.extended
@pytest.mark.parametrize(
    "more, said",
    [
        ({"workload": WANTED}, "nothing was expected"),
        ({"workload": WANTED | {"publish": BURST}, "node": {"channel_queue": 4096}}, "full channel queues refused"),
    ],
)
def test_a_measured_run_has_the_notes_of_its_analysis(tmp_path, more, said):
    scenario = topologies.build(PAIR | more)
    measured = Measure().run(scenario, list(map(str, runner.warnings(scenario))))["notes"]
    assert measured == findings(Local(), runs.read(runner.run(scenario, tmp_path / "run"))).notes
    assert any(note.startswith(said) for note in measured)


def test_a_measured_run_says_what_it_violates_and_what_it_does_not_check():
    tally = Tally(topologies.build(PAIR | {"node": {"order": "fifo"}}))
    tally.record(1.0, 1, "delivered", {"event": "0.1.1", "client": "a", "hops": 1})
    tally.record(1.0, 1, "corrupted", {})
    tally.record(1.0, 1, "event_rejected", {"reason": "unsigned"})
    tally.record(1.0, -1, "radio_overflow", {"host": 1, "frames": 3})
    text = "\n".join(tally.notes(tally.numbers()))
    for said in (
        f"{UNSAFE}: 1 unpublished",
        "fifo is not checked",
        "tables is not checked",
        "unsigned (1)",
        "3 frames",
    ):
        assert said in text


@pytest.mark.extended
def test_measure_and_batch_print_and_keep_these_notes(tmp_path):
    keys = {"run.duration": 20, "run.warm_up": 5, "hosts.count": 2, "mobility.area": [9, 9], "workload.kinds": 0}
    (tmp_path / "a.toml").write_text("".join(f"{key} = {value}\n" for key, value in keys.items()))
    done = here("run", "a.toml", "--measure", "--json", cwd=tmp_path)
    notes = json.loads(done.stdout)["notes"]
    assert notes[-1].startswith("nothing was expected")
    assert done.stderr.splitlines() == [f"warning: {note}" for note in notes]
    assert Measure()(keys)["notes"] == notes  # a run of a batch


def test_an_evaluation_counts_the_runs_with_notes():
    found = Tables()
    found.runs, found.noted, found.unsafe = 9, 2, 1
    assert [note[:19] for note in found.notes] == ["1 of 9 runs VIOLATE", "2 of 9 runs have no"]


def test_csv_files_have_the_notes(tmp_path):
    unsafe = dict.fromkeys(SAFETY, 1.0)
    means.write(Summary("", [unsafe], ["a, note"], invalid=["too slow"]), tmp_path / "means.csv")
    assert notes_in(tmp_path / "means.csv") == f"{UNSAFE}\nNOT VALID: too slow\na, note"
    paths = test_compare.both(tmp_path, [0.8], [0.9])
    edit(paths[0], "summary.json", notes=["a, note"])
    compare.write(compare.compare(paths), tmp_path / "sides.csv")
    assert "a, note" in notes_in(tmp_path / "sides.csv")
    study = study_table.Table([], [study_table.Row("a", {}, 1, {"ratio": 0.5, **unsafe})])
    (tmp_path / "figure.csv").write_text(figures._csv(figures.chart(study, "ratio")))
    assert notes_in(tmp_path / "figure.csv").startswith("safety is VIOLATED in 1 of 1 runs")


def test_compare_keeps_the_levels_of_stored_notes(tmp_path):
    paths = test_compare.both(tmp_path, [0.8], [0.9])
    edit(paths[0], "summary.json", notes=["harmless", "serious"], infos=["harmless"])
    done = here("compare", *paths, cwd=tmp_path)
    [warning] = done.stderr.splitlines()
    assert warning.startswith("warning: ") and warning.endswith("serious")
    assert "harmless" in done.stdout and "serious" not in done.stdout


@pytest.mark.extended
def test_ingest_and_frames_say_what_they_left_out(path, tmp_path):
    with (path / "nodes" / "1.jsonl").open("a") as file:
        file.write("rubbish\n")
    (path / "captures" / "4.pcap").rename(path / "captures" / "9.pcap")
    edit(path, epoch="late")
    run = runs.read(path)
    printed = "\n".join(show.texts(Local(), run, [], tmp_path / "out"))
    written = (tmp_path / "out" / "notes.txt").read_text()
    for text in (printed, written, store.told(run, store.ingest(Local(), run)), store.unchanged(run)):
        assert "1 lines of the logs are not records" in text and "files were changed" in text
    assert "this run does not have (9)" in written and "times are in s since 1970" in written
    assert signal.captured(run)[1][0].endswith("reads it as that of a host 9")
    (path / "captures" / "9.pcap").unlink()
    assert "does not match the captures any more" in warehouse.notes(run)[0]


def test_runs_of_other_settings_that_began_in_one_second_are_two(made, path):
    with (path / "scenario.toml").open("a") as file:
        file.write("# other\n")
    store.check([runs.read(made), runs.read(path)], "")


@pytest.mark.parametrize(
    "change, stale",
    [
        (lambda path: edit(path, outcome="failed"), True),
        (lambda path: (path / "trace.movements.gz").write_bytes(gzip.compress(b"0 0 0\n")), True),
        (lambda path: shutil.copy(path / "captures" / "0.pcap", path / "captures" / "1.air.pcap"), True),
        (lambda path: shutil.rmtree(path / "captures"), False),
    ],
)
def test_an_analysis_is_of_the_files_that_it_read(path, change, stale):
    assert groups._summary(runs.read(path), ()) is not None
    change(path)
    assert (groups._summary(runs.read(path), ()) is None) == stale
    [listed], _ = server.listed(path.parent)
    assert (listed.state.startswith("changed since"), listed.ratio == "–", listed.good) == (stale, stale, not stale)


def test_the_list_of_runs_counts_their_notes(path):
    edit(path, "summary.json", notes=["a", "b"])
    assert server.listed(path.parent)[0][0].state == "valid; 2 notes in its report"


def test_without_reports_on_traffic_a_family_of_messages_is_unknown(path):
    shutil.rmtree(path / "tables" / "traffic.parquet")
    assert all(math.isnan(sent.bytes) for sent in groups.families_sent(runs.read(path), 1).sent.values())


def test_runs_that_are_less_alike_or_more_than_they_seem_are_named(tmp_path):
    paths = test_compare.both(tmp_path, [0.8], [0.9])
    for one, code in zip(paths, "ab", strict=True):
        edit(one, parts=[{"key": "node.strategy", "name": "mine", "sha256": code * 64}])
        (one / "trace.movements.gz").rename(one / "trace.contacts.gz")
        summarize(one)
    [note] = compare.compare(paths)[0].notes
    assert note.startswith("the runs have different code for node.strategy = mine: aaaaaaaa")
    assert seeds.unlike([runs.read(one) for one in paths]) == [note]
    assert compare.compare(paths[:1], paths[:1])[0].notes[0].endswith("is compared with itself")


def test_a_line_without_any_value_is_named_and_too_many_are_refused(monkeypatch):
    found = {"a": {1: {"x": {"ratio": 1.0}}}, "b": {1: {"x": {"ratio": math.nan}}}}
    assert over._chart(found, ["x"], "time", "ratio").missing == ["all of line b"]
    monkeypatch.setattr(figures, "MOST_LINES", 0)
    monkeypatch.setattr(over, "_lines", lambda paths: found)
    with pytest.raises(AnalysisError, match="found 2 settings"):
        over.charts([], "time", ["ratio"])


def test_a_real_time_run_whose_validity_is_unknown_says_so(path):
    scenario = path / "scenario.toml"
    scenario.write_text(scenario.read_text().replace('world = "sim"', 'world = "netns"'))
    assert any("kept to real time" in note for note in runs.read(path).notes)
    edit(path, fidelity={"valid": True})
    assert not any("kept to real time" in note for note in runs.read(path).notes)


def test_the_command_runs_judges_as_the_analysis_does(path):
    edit(path, fidelity={"valid": "no", "notes": ["frames were lost"]})
    shown = here("runs", "show", path, cwd=path.parent).stdout
    assert "invalid" in shown and "frames were lost" in shown
    (path / "manifest.json").write_text("{")
    assert "left out, because its manifest.json" in here("runs", "--folder", ".", cwd=path.parent).stderr


def test_signals_follow_a_device_to_its_new_id(tmp_path):
    frames = [test_signals.datagram(7), test_signals.datagram(8), test_signals.beacon(7)]
    frames[1][Dot11].addr2 = test_signals.station(7)
    assert [row[1] for row in signal.heard(1, test_signals.capture(tmp_path / "1.pcap", frames), 0).rows] == [7, 8, 8]


def test_a_capture_without_dbm_says_that(tmp_path):
    file = test_signals.capture(tmp_path / "1.pcap", [test_signals.datagram(7, RadioTap())])
    assert "signal in dBm" in signal.heard(1, file, 0).why_none


def test_dissect_marks_what_a_node_would_refuse(tmp_path):
    frame = test_signals.datagram(7)
    frame[Raw].load += b"\0"
    [line] = dissect.lines(test_signals.capture(tmp_path / "1.pcap", [frame]))
    assert "(malformed: " in line


@pytest.mark.parametrize("twin", ["a.pcap.gz", "a.pcapng", "a.cap.gz", "a.air.pcap"])
def test_a_capture_that_is_there_in_two_forms_is_refused(tmp_path, twin):
    for name in ("a.pcap", twin):
        (tmp_path / name).touch()
    with pytest.raises(FileExistsError, match="would count twice"):
        pcap.files(tmp_path)


def test_whose_capture_it_is_is_said_however_it_is_named(tmp_path, monkeypatch):
    (tmp_path / "scenario.toml").write_text('[hosts]\ncount = 2\nnames = ["1", "2"]\n')
    (tmp_path / "captures").mkdir()
    monkeypatch.chdir(tmp_path / "captures")
    assert "files are named by id" in hosts.describe_owner(Path("1.air.pcap"))
    assert all(
        hosts.describe_owner(Path(name)) for name in ("1.pcap.gz", "../journals/1.journal", "../journals/1.journal.2")
    )
    assert not any(hosts.describe_owner(Path(name)) for name in ("1.4GHz.pcap", "1.0.0.2.pcap", "../other/1.pcap"))


@pytest.mark.parametrize("damage", ["", "longer", "shorter", "last byte", "cut", "not packed"])
def test_a_packed_capture_is_held_against_its_fingerprint(path, damage):
    file = path / "captures" / "0.pcap"
    data = file.read_bytes()
    other = {"longer": data + b"x", "shorter": data[:-1], "last byte": data[:-1] + bytes([data[-1] ^ 1])}
    packed = gzip.compress(other.get(damage, data))
    file.with_name("0.pcap.gz").write_bytes({"cut": packed[:-9], "not packed": b"x"}.get(damage, packed))
    file.unlink()
    notes = runs.file_notes(runs.read(path))
    told = [note.startswith("files were changed") and note.endswith("0.pcap.gz") for note in notes]
    assert told == [True] * bool(damage)


@pytest.mark.parametrize("size", [0, 5, CHUNK, CHUNK + 5, 2 * CHUNK + 5])
def test_packing_keeps_the_fingerprint(tmp_path, size):
    (tmp_path / "a").write_bytes(data := random.Random(1).randbytes(size))
    (tmp_path / "a.gz").write_bytes(gzip.compress(data, 1))
    assert fingerprint_unpacked(tmp_path / "a.gz", size) == fingerprint(tmp_path / "a")


def test_a_capture_that_takes_the_place_of_a_host_s_own_is_named(path):
    for name in ("1.air.pcap", "roof.pcap"):
        shutil.copy(path / "captures" / "0.pcap", path / "captures" / name)
    [note] = runs.file_notes(runs.read(path))
    assert note.startswith("files were added") and note.endswith(": captures/1.air.pcap")


def test_frames_that_a_capture_cut_are_not_taken_for_losses_in_silence(tmp_path):
    file = test_signals.capture(tmp_path / "roof.pcap", [test_signals.datagram(7)] * 2)
    file.write_bytes(file.read_bytes()[:-3])
    _, counts, [note] = show.of_captures(Local(), [file], (6e6, 24e6), None)
    assert note.startswith("roof lacks frames or parts of them (cut,")
    file.write_bytes(file.read_bytes()[: pcap.HEAD + 5])
    counts = show.of_captures(Local(), [file], (6e6, 24e6), None)[1]
    assert (counts["malformed"], counts["unrated"]) == (1, 0), "no airtime is guessed for it"


def test_duplicates_alone_are_no_infinite_wait_for_the_first_event():
    assert _came({0: (math.inf, 2), 1: (4.0, 0)})["first"].quantile(0.95) == 4.0


def test_a_comparison_says_that_all_its_runs_are_of_another_version(tmp_path):
    paths = test_compare.both(tmp_path, [0.8], [0.9])
    for one in paths:
        edit(one, roamcast="0.0.1")
    assert "was recorded by version 0.0.1" in compare.compare(paths, version="2")[0].notes[0]


@pytest.mark.parametrize("keys", [{}, {"ended": 25.0}, {"commit": "0" * 40}, {"fidelity": {"valid": True}}])
def test_any_edit_of_a_manifest_is_named(path, keys):
    file = path / "manifest.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | keys))  # its layout does not matter
    assert (fingerprints.EDITED in runs.read(path).notes) == bool(keys)
    assert (groups._summary(runs.read(path), ()) is None) == bool(keys)
    assert any("was changed after" in note for note in read_run(path).notes) == bool(keys)


@pytest.mark.parametrize("name", ["manifest.json", "summary.json", "tables/ingested.json"])
@pytest.mark.parametrize("seal", [{}, {CHECKSUM_KEY: None}])
def test_a_file_without_its_checksum_is_not_believed(path, name, seal):
    content = json.loads((path / name).read_text())
    del content[CHECKSUM_KEY]
    (path / name).write_text(json.dumps(content | seal))
    run = runs.read(path)
    if name == "manifest.json":
        note = fingerprints.EDITED if seal else fingerprints.UNSEALED
        assert note in run.notes and note in read_run(path).notes
    assert groups._summary(run, ()) is None and bool(warehouse.state(run)) != name.startswith("tables")


@pytest.mark.parametrize(
    ("lost", "keys", "state"),
    [
        (["inputs_sha256"], {}, "changed since"),
        ([CHECKSUM_KEY], {}, "its summary has no checksum"),
        ([CHECKSUM_KEY, "inputs_sha256"], {}, "its summary has no checksum"),
        ([CHECKSUM_KEY, "inputs_sha256", "scenario_sha256", "captures"], {}, "its summary has no checksum"),
        ([CHECKSUM_KEY], {"rules": 1}, "counted by another version"),
    ],
)
def test_a_summary_that_lost_its_digests_is_not_believed(path, lost, keys, state):
    content = json.loads((path / "summary.json").read_text()) | keys
    (path / "summary.json").write_text(json.dumps({key: one for key, one in content.items() if key not in lost}))
    [listed], _ = server.listed(path.parent)
    assert listed.state.startswith(state) and "analyse it again" in listed.state and not listed.good
    assert groups._summary(runs.read(path), ()) is None
