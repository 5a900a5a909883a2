"""How far back a restarted subscriber asks, and its checkpoint's file."""

import sqlite3
from contextlib import closing

import pytest

from roamcast import ClientError
from roamcast.node.client import checkpoint as checkpoint_module
from roamcast.node.client import checkpoint_file
from roamcast.node.client.checkpoint import AGE_ERROR, OVERLAP, Checkpoint
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.host.control.protocol import MAX_SINCE


@pytest.mark.parametrize(
    ("arrived_at", "is_fresh", "since"),
    [(150, True, 50 + OVERLAP), (150, False, 100), (115, True, 100)],
    ids=["connected", "perhaps cut off", "still catching up"],
)
def test_only_fresh_events_advance_a_subscription(tmp_path, arrived_at, is_fresh, since):
    with closing(CheckpointFile(tmp_path / "file")) as running:
        running.subscribed("kept", 100)
        running.subscribed("withdrawn", 100)
        running.received("1.1.1", arrived_at, is_fresh)
        running.unsubscribed("withdrawn")
    with closing(CheckpointFile(tmp_path / "file")) as restarted:
        for checkpoint in (running, restarted):
            assert checkpoint.resume() == ["1.1.1"]
            assert [checkpoint.since(key, 200) for key in ("kept", "withdrawn", "new")] == [since, 0, 0]


def test_a_subscription_waits_until_the_program_repeats_it():
    checkpoint = Checkpoint()
    checkpoint.subscribed("a", 0)
    checkpoint.resume()
    checkpoint.received("1.1.1", 90, is_fresh=True)
    checkpoint.resume()
    assert checkpoint.since("a", 100) == 100


def test_no_subscription_reaches_back_to_forgotten_ids(monkeypatch):
    monkeypatch.setattr(checkpoint_module, "MAX_RECEIVED", 2)
    checkpoint = Checkpoint()
    checkpoint.subscribed("a", 0)
    for time in (10, 20, 30):
        checkpoint.received(f"1.1.{time}", time, is_fresh=False)
    assert checkpoint.since("a", 100) == 80 - AGE_ERROR


def test_a_reboot_has_an_unknown_length(tmp_path, monkeypatch):
    with closing(CheckpointFile(tmp_path / "file")) as checkpoint:
        checkpoint.subscribed("a", 1000)
        checkpoint.received("1.1.1", 2000, is_fresh=True)
    (tmp_path / "boot").write_text("another")
    monkeypatch.setattr(checkpoint_file, "BOOT_ID", tmp_path / "boot")
    with closing(CheckpointFile(tmp_path / "file")) as checkpoint:
        assert checkpoint.resume() == ["1.1.1"]
        assert checkpoint.since("a", 30) == MAX_SINCE


def test_a_file_in_use_is_refused(tmp_path):
    for _ in ("new", "existing"):
        with closing(CheckpointFile(tmp_path / "file")), pytest.raises(ClientError, match="locked"):
            CheckpointFile(tmp_path / "file")


def test_other_files_are_left_alone(tmp_path):
    (tmp_path / "log.jsonl").write_text('{"event": "1.1.1"}\n')
    with closing(sqlite3.connect(tmp_path / "readings.db")) as database:
        database.execute("CREATE TABLE readings (value)")
    files = {path: path.read_bytes() for path in tmp_path.iterdir()}
    for path in (*files, tmp_path / "absent" / "file"):
        with pytest.raises(ClientError, match=f"{path.name}: cannot keep the checkpoint"):
            CheckpointFile(path)
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == files
