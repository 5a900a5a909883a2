"""A durable subscriber's checkpoint file."""

import sqlite3
from contextlib import closing

import pytest

from roamcast import ClientError
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.host import boot
from roamcast.node.host.control.protocol import BEFORE_BOOT


@pytest.mark.parametrize(("has_rebooted", "start"), [(False, 100), (True, BEFORE_BOOT)])
def test_cursors_and_subscriptions_survive_but_a_reboot_has_an_unknown_length(
    tmp_path, monkeypatch, has_rebooted, start
):
    with closing(CheckpointFile(tmp_path / "file")) as running:
        running.subscribed("kept", 100)
        running.subscribed("withdrawn", 100)
        running.unsubscribed("withdrawn")
        for publisher, cursor in ((1, "old"), (2, "other"), (1, "new")):
            running.confirm(publisher, cursor)
    if has_rebooted:
        (tmp_path / "boot").write_text("another")
        monkeypatch.setattr(boot, "BOOT_ID", tmp_path / "boot")
    with closing(CheckpointFile(tmp_path / "file")) as restarted:
        assert restarted.cursors == {1: "new", 2: "other"}
        assert restarted.subscriptions == {"kept": start}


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


def test_a_checkpoint_keeps_the_most_recent_publishers_after_many_times_more(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.node.client.checkpoint.MAX_CURSORS", 3)
    with closing(CheckpointFile(tmp_path / "file")) as running:
        for publisher in range(1, 10):
            running.confirm(0, "steady")
            running.confirm(publisher, "once")
        assert running.cursors == {0: "steady", 8: "once", 9: "once"}
    with closing(CheckpointFile(tmp_path / "file")) as restarted:
        assert (restarted.name, restarted.cursors) == (running.name, running.cursors)


def test_each_change_of_filters_passes_the_earliest_start_on(tmp_path):
    with closing(CheckpointFile(tmp_path / "file")) as checkpoint:
        checkpoint.subscribed("a", 100)
        for old, new in ("ab", "bc"):
            checkpoint.subscribed("kept", 200)
            assert checkpoint.replace_subscriptions([old, "kept"]) == []
            assert checkpoint.replace_subscriptions([new, "kept"]) == [old]
            assert checkpoint.subscriptions == {new: 100, "kept": 100}


def test_a_reboot_affects_only_the_subscriptions_from_before_it(tmp_path, monkeypatch):
    monkeypatch.setattr(boot, "BOOT_ID", tmp_path / "boot")
    for name in ("first", "second"):
        (tmp_path / "boot").write_text(name)
        with closing(CheckpointFile(tmp_path / "file")) as running:
            running.subscribed(name, 100)
    with closing(CheckpointFile(tmp_path / "file")) as restarted:
        assert restarted.subscriptions == {"first": BEFORE_BOOT, "second": 100}
