"""A real node's database: kills, damage, a full disk and a reboot."""

import os
import signal
import stat
import subprocess
import time
from contextlib import suppress

import pytest
import trio

from roamcast import Client
from roamcast.migrations import node_log
from roamcast.node.client.errors import NotStoredError
from roamcast.node.host import boot, sqlite_storage
from roamcast.node.host.reactor import CallbackGroup
from roamcast.node.host.set_aside import DAMAGED, set_aside
from tests.node.support.host.field_hosts import PATIENCE, until
from tests.node.support.host.loopback_node import node, nodes, roamcast
from tests.support.stored import archives, unpack

__all__ = ["node", "nodes"]  # fixtures


def publish_for_an_absent_subscriber(node, tmp_path):
    node.start()
    node.ready()
    with Client(node.socket, catch_up=tmp_path / "progress") as client:
        client.subscribe("n exists")
    with Client(node.socket) as client:
        return [client.publish({"n": n}, b"reading %03d" % n) for n in range(100)]


def read_after_a_restart(node, tmp_path):
    """Return the ids of the earlier events, and the gaps."""
    node.start()
    node.ready()
    gaps = []
    with Client(node.socket, catch_up=tmp_path / "progress", on_gap=gaps.append) as client:
        last = client.publish({"n": -1})
        return list(iter(lambda: client.receive(PATIENCE).id, last)), gaps


@pytest.mark.extended
def test_acknowledged_events_survive_a_kill(node, tmp_path):
    sent = publish_for_an_absent_subscriber(node, tmp_path)
    node.end(signal.SIGKILL)
    assert read_after_a_restart(node, tmp_path) == (sent, [])


@pytest.mark.expensive_after(3)
@pytest.mark.extended
@pytest.mark.parametrize("offset", [0, 200, 1024, 8192])
def test_a_damaged_database_is_set_aside_and_reported(node, tmp_path, offset):
    publish_for_an_absent_subscriber(node, tmp_path)
    node.end()
    with open(tmp_path / "1.state.events.db", "r+b") as file:
        file.seek(offset)
        file.write(b"\xa5" * 800)
    damaged = (tmp_path / "1.state.events.db").read_bytes()
    events, [gap] = read_after_a_restart(node, tmp_path)
    assert (events, gap.publisher, gap.reason) == ([], 1, "log_lost")
    assert (tmp_path / "1.state.events.db.damaged").read_bytes() == damaged
    assert "1.state.events.db.damaged" in node.said.read_text()


@pytest.mark.extended
def test_a_changed_byte_loses_only_its_event(node, tmp_path):
    sent = publish_for_an_absent_subscriber(node, tmp_path)
    node.end()
    path = tmp_path / "1.state.events.db"
    path.write_bytes(path.read_bytes().replace(b"reading 050", b"reading 950"))
    assert read_after_a_restart(node, tmp_path) == (sent[:50] + sent[51:], [(1, sent[49], sent[51], "log_lost")])


@pytest.mark.extended
def test_a_deleted_database_is_reported_even_to_a_subscriber_without_a_cursor(node, tmp_path):
    publish_for_an_absent_subscriber(node, tmp_path)
    node.end()
    (tmp_path / "1.state.events.db").unlink()
    _, [gap] = read_after_a_restart(node, tmp_path)
    assert (gap.after, gap.reason) == (None, "log_lost")


@pytest.mark.extended
def test_the_database_of_another_node_is_set_aside(nodes, tmp_path):
    original, clone = nodes("original", 1), nodes("clone", 2)
    clone.state = original.state
    publish_for_an_absent_subscriber(original, tmp_path)
    original.end()
    clone.start()
    clone.ready()
    with Client(clone.socket) as client:
        assert client.status()["log"]["bytes"] == 0
    [kept] = tmp_path.glob("*.events.db.foreign")
    assert b"reading 050" in kept.read_bytes()
    assert "found the events of node 1" in clone.said.read_text()


@pytest.mark.extended
@pytest.mark.needs("strace")
def test_the_disk_is_synced_between_the_write_of_an_event_and_its_acknowledgement(node, tmp_path):
    """A kill cannot show this, because the kernel keeps unsynced writes."""
    trace = tmp_path / "trace"
    options = "--daemonize --follow-forks --seccomp-bpf --successful-only --decode-fds=path --string-limit=2000"
    node.bare[:0] = ["strace", *options.split(), "--trace=pwrite64,fsync,fdatasync,sendto,sendmsg", "-o", str(trace)]
    node.start()
    node.ready()
    with Client(node.socket) as client:
        events = {f"reading {n}": client.publish({"n": n}, b"reading %d" % n) for n in range(3)}
    node.end()
    calls = trace.read_text().splitlines()  # in the order of their ends
    for payload, event in events.items():
        written = next(index for index, call in enumerate(calls) if "events.db" in call and payload in call)
        acknowledged = next(index for index, call in enumerate(calls) if " send" in call and event in call)
        assert any("sync(" in call and "events.db-wal" in call for call in calls[written:acknowledged])


@pytest.fixture
def small_disk(tmp_path):
    (path := tmp_path / "disk").mkdir()
    if os.geteuid() or subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", path]).returncode:
        pytest.skip("needs the right to mount")
    yield path
    subprocess.run(["umount", "--lazy", path], check=True)


@pytest.mark.expensive
def test_a_full_disk_stops_only_publishing(small_disk, nodes, tmp_path):
    full, left, right = nodes("full", 1), nodes("left", 2), nodes("right", 3)
    (tmp_path / "node.toml").write_text(f'[node]\ntree = "fixed"\nseeds = ["127.0.0.1:{full.bare[-1]}"]\n')
    full.state = ["--state", str(small_disk / "state")]
    for one in (full, left, right):
        one.start("--config", str(tmp_path / "node.toml"))
        one.ready()
    with Client(full.socket) as local, Client(left.socket) as writer, Client(right.socket, catch_up=True) as reader:
        reader.subscribe("n exists")
        until(lambda: len(local.status()["children"]) == 2, "the node with the full disk is not the relay")
        with suppress(OSError):
            (small_disk / "filler").write_bytes(bytes(1 << 20))
        for _ in range(2):
            with pytest.raises(NotStoredError, match=r"disk is full.*free some space"):
                local.publish({"photo": 1}, bytes(20_000))
        assert writer.publish({"n": 1}) == reader.receive(PATIENCE).id
        (small_disk / "filler").unlink()
        until(lambda: local.status()["log"]["error"] is None, "the node does not recover")
        assert local.publish({"n": 2}) == reader.receive(PATIENCE).id


def test_the_clock_counts_only_the_time_for_which_the_host_is_on(tmp_path, monkeypatch):
    async def clock_at(boot_name, uptime):
        (tmp_path / "boot").write_text(boot_name)
        monkeypatch.setattr(sqlite_storage, "uptime", lambda: uptime)
        storage = sqlite_storage.SqliteStorage(tmp_path / "db", CallbackGroup(), time.monotonic)
        opened = storage.open()
        storage.close([])
        return opened.clock_offset + uptime, opened.has_rebooted

    monkeypatch.setattr(boot, "BOOT_ID", tmp_path / "boot")
    trio.run(clock_at, "first", 100.0)
    assert trio.run(clock_at, "first", 500.0) == (500, False)
    assert trio.run(clock_at, "second", 30.0) == (530, True)


def test_sqlite_is_set_to_sync_each_commit(tmp_path):
    """For machines without strace."""

    async def setting():
        storage = sqlite_storage.SqliteStorage(tmp_path / "db", CallbackGroup(), time.monotonic)
        storage.open()
        [(level,)] = storage._writer.execute("PRAGMA synchronous")
        storage.close([])
        return level

    assert trio.run(setting) == 2  # FULL


@pytest.mark.extended
def test_a_corrected_id_gets_its_log_back(nodes, tmp_path):
    node = nodes("1", 1)
    sent = publish_for_an_absent_subscriber(node, tmp_path)
    node.end(signal.SIGKILL)
    for wrong_id in (11, 12):
        mistyped = nodes("1", wrong_id)
        mistyped.start()
        mistyped.ready()
        mistyped.end()
    assert read_after_a_restart(node, tmp_path) == (sent, [])
    assert sorted(map(node_log.read_owner, tmp_path.glob("*.foreign.?"))) == [11, 12]


def test_a_database_that_was_set_aside_is_never_overwritten(tmp_path):
    database = tmp_path / "[1].events.db"
    for number in range(12):
        database.write_text(str(number))
        set_aside(database, DAMAGED)
    assert sorted(int(path.read_text()) for path in tmp_path.iterdir()) == list(range(12))


def test_the_log_in_place_of_the_state_is_refused_without_advice_to_remove_it(node, tmp_path):
    unpack(archives("log")[-1], tmp_path)
    done = roamcast(*node.command("--state", tmp_path / "1.state.events.db")[4:])
    assert (done.returncode, "not a node's state" in done.stderr) == (2, True)
    assert "remove" not in done.stderr.replace(str(tmp_path), "")


@pytest.mark.extended
def test_the_database_is_unreadable_for_others_and_an_earlier_one_becomes_so(nodes, tmp_path):
    node = nodes("1", 1)
    for expected in (3, 4):
        node.start("--state", str(tmp_path / "state.json"))
        node.ready()
        files = list(tmp_path.glob("state.events.db*"))
        assert [path.stat().st_mode & stat.S_IRWXO for path in files] == [0] * expected
        node.end(signal.SIGKILL)  # leaves SQLite's other files
        (tmp_path / "state.events.db.damaged").touch()
        for path in tmp_path.glob("state.events.db*"):
            path.chmod(0o644)
