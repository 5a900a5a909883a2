"""The commit in a run's manifest, which is read from the checkout without git."""

import json
import re

import pytest

from roamcast.emulation import rundir
from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.records import AppendOnlyFile, DiskFull, read
from roamcast.emulation.rundir import _commit

HASH = "0123456789abcdef0123456789abcdef01234567"


@pytest.mark.parametrize(
    "files",
    [
        {"HEAD": f"{HASH}\n"},
        {"HEAD": "ref: refs/heads/main\n", "refs/heads/main": f"{HASH}\n"},
        {
            "HEAD": "ref: refs/heads/main\n",
            "packed-refs": f"# pack-refs with: peeled\n{'f' * 40} refs/heads/maintenance\n{HASH} refs/heads/main\n",
        },
    ],
)
def test_the_commit_of_a_checkout(tmp_path, files):
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert _commit(tmp_path) == HASH


@pytest.mark.parametrize("head", [None, "", "ref: refs/heads/none\n", "what else\n"])
def test_there_is_no_commit_outside_a_checkout(tmp_path, head):
    if head is not None:
        (tmp_path / "HEAD").write_text(head)
    assert _commit(tmp_path) is None


def manifest_of(directory):
    return json.loads((directory.path / "manifest.json").read_text())


def test_a_finished_directory_has_its_records_and_fingerprints_and_no_empty_folders(tmp_path):
    inputs = {"trace": "/worker/files/home/walk.csv"}
    directory = rundir.RunDirectory(
        tmp_path / "runs/a", "[run]\n", world="netns", now=lambda: 2.5, input_root="/worker/files", input_files=inputs
    )
    assert (manifest_of(directory)["outcome"], manifest_of(directory)["stopped"]) == ("running", None)
    directory.world_records()("host_up", host=3)
    directory.node_records(3)("node_started")
    directory.control_captures(1, 4710, 0.0)
    directory.keep("parts/mine.py", b"pass")

    assert directory.finish("interrupted", 7.1234567, "why", epoch=5.0) == "interrupted"

    manifest = manifest_of(directory)
    expected = {"world": "netns", "outcome": "interrupted", "reason": "why", "ended": 7.123457, "epoch": 5.0}
    assert manifest.items() >= (expected | {"input_files": {"trace": "/home/walk.csv"}}).items()
    assert manifest["started"] <= manifest["stopped"]
    assert set(manifest["files"]) == {"scenario.toml", "schema.json", "world.jsonl", "nodes/3.jsonl", "control/0.pcap"}
    assert list(read(directory.path / "world.jsonl")) == [{"t": 2.5, "node": -1, "kind": "host_up", "host": 3}]
    assert list(read(directory.path / "nodes/3.jsonl")) == [{"t": 2.5, "node": 3, "kind": "node_started"}]
    assert {path.name for path in directory.path.iterdir() if path.is_dir()} == {"nodes", "control", "parts"}
    assert (directory.path / "manifest.json").read_text().endswith("}\n")


@pytest.mark.parametrize(("outcome", "reason"), [("complete", "last"), ("disk_full", "first")])
def test_a_disk_that_is_full_at_the_end_is_the_outcome_with_its_first_reason(tmp_path, monkeypatch, outcome, reason):
    def flush(file):
        raise DiskFull("last")

    directory = rundir.RunDirectory(tmp_path / "run", "", world="sim", now=float)
    directory.journal(0)
    reserved = (directory.path / "manifest.json").stat().st_size
    monkeypatch.setattr(AppendOnlyFile, "flush", flush)

    assert directory.finish(outcome, 1.0, "first") == "disk_full"
    assert (manifest_of(directory)["outcome"], manifest_of(directory)["reason"]) == ("disk_full", reason)
    assert (directory.path / "manifest.json").stat().st_size < reserved


def test_the_first_cut_captures_are_listed_in_the_order_of_their_hosts(tmp_path):
    directory = rundir.RunDirectory(tmp_path / "run", "", world="sim", now=float)
    captures = directory.captures(23, 4710, 0.0, max_bytes=50)
    captures.received(Frame(0, None, bytes(100)), list(range(1, 23)), 1.0)
    directory.finish("complete", 2.0)

    [note] = manifest_of(directory)["notes"]
    assert re.findall(r"(\d+)\.pcap", note) == [str(host) for host in range(1, 21)]
    assert (" and 2 more;" in note, manifest_of(directory)["captures_cut"]) == (True, 22)


def test_the_default_folder_is_named_after_the_scenario_and_its_seed():
    assert re.fullmatch(r"runs/my-park-s0-\d{8}-\d{6}", str(rundir.default_path("../my park", 0)))
    assert re.fullmatch(r"runs/run-seeds-\d{8}-\d{6}", str(rundir.default_path("..")))
    assert rundir.slug("a" + "é" * 100) == "a" + "é" * 63
