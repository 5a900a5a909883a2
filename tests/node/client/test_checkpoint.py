"""A durable subscriber's checkpoint file."""

import sqlite3
from contextlib import closing
from types import SimpleNamespace

import pytest

from roamcast import ClientError
from roamcast.node.client import checkpoint_file
from roamcast.node.client.checkpoint_file import CLOCK_ERROR, CheckpointFile
from roamcast.node.host import boot
from roamcast.node.host.control.protocol import BEFORE_BOOT


@pytest.fixture(autouse=True)
def unsynchronized_clock(monkeypatch):
    monkeypatch.setattr(checkpoint_file, "is_clock_synchronized", lambda: False)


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


class Host:
    """The clocks of a host, as a checkpoint sees them."""

    def __init__(self, monkeypatch):
        self.boot, self.uptime, self.date, self.is_synchronized = "first", 500.0, 1.8e9, True
        monkeypatch.setattr(checkpoint_file, "boot_id", lambda: self.boot)
        monkeypatch.setattr(checkpoint_file, "uptime", lambda: self.uptime)
        monkeypatch.setattr(checkpoint_file, "time", SimpleNamespace(time=lambda: self.date))
        monkeypatch.setattr(checkpoint_file, "is_clock_synchronized", lambda: self.is_synchronized)

    def reboot(self, seconds):
        self.boot += "'"
        self.uptime = 30.0
        self.date += seconds


@pytest.mark.parametrize(("before", "after"), [(True, True), (True, False), (False, True)])
def test_only_a_clock_that_is_synchronized_both_times_restores_a_start(tmp_path, monkeypatch, before, after):
    host = Host(monkeypatch)
    host.is_synchronized = before
    with closing(CheckpointFile(tmp_path / "file")) as running:
        running.subscribed("a", 400)
    host.is_synchronized = after
    for age in (1100, 2100):
        host.reboot(1000)
        with closing(CheckpointFile(tmp_path / "file")) as restarted:
            assert restarted.subscriptions == {"a": 30 - age - CLOCK_ERROR if before and after else BEFORE_BOOT}
            assert restarted.age() == pytest.approx(age, abs=CLOCK_ERROR)


def test_a_start_is_dated_again_once_the_clock_is_set(tmp_path, monkeypatch):
    host = Host(monkeypatch)
    host.is_synchronized = False
    with closing(CheckpointFile(tmp_path / "file")) as running:
        running.subscribed("a", 400)
        host.date += 86_400
        host.is_synchronized = True
    host.reboot(1000)
    with closing(CheckpointFile(tmp_path / "file")) as restarted:
        assert restarted.subscriptions == {"a": 30 - 1100 - CLOCK_ERROR}


def test_a_date_passes_to_a_new_filter_and_a_clock_that_went_back_hides_no_new_event(tmp_path, monkeypatch):
    host = Host(monkeypatch)
    host.is_synchronized = False
    with closing(CheckpointFile(tmp_path / "file")) as running:
        running.subscribed("a", 400)
    host.reboot(1000)
    with closing(CheckpointFile(tmp_path / "file")) as restarted:
        restarted.replace_subscriptions(["b"])
        assert restarted.age() == 1100
        host.date = 0
        host.uptime += 7
        assert restarted.age() == 7


def test_others_can_read_neither_a_new_file_nor_an_earlier_one(tmp_path):
    path = tmp_path / "file"
    for mode in (0o600, 0o660):
        with closing(CheckpointFile(path)) as checkpoint:
            checkpoint.confirm(1, str(mode))
            assert {part.name: part.stat().st_mode & 0o777 for part in tmp_path.iterdir()} == {
                "file": mode,
                "file-wal": mode,
            }
        path.chmod(0o666)
