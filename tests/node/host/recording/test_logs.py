"""Record logs and journals: rotation, compaction, syncing and full disks."""

import json
import os
import subprocess
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio
import trio.testing

from roamcast.extensions.deployment.logs import scan
from roamcast.node.host.recording import log_compaction, logs
from roamcast.node.host.recording.journal import JournaledBroker
from roamcast.node.host.recording.journal_replay import replay
from roamcast.node.host.recording.logs import FieldRecordLog, JournalFile, RecordLog, rotated_files
from roamcast.node.host.recording.record_kinds import is_host_record
from tests.node.support.radio_world import RadioWorld
from tests.support.inputs.field_logs import lines

BUDGET = 80_000  # bytes
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounting a small disk needs root")
pytestmark = pytest.mark.usefixtures("quick_disk")


def commit_log(records: FieldRecordLog) -> None:
    trio.run(records.commit)


async def call_here(function, *arguments):
    return function(*arguments)


def bytes_on_disk(path) -> int:
    return sum(p.stat().st_size for p in [*rotated_files(path), path])


def write_many_records(path, budget: int = BUDGET, rounds: int = 400) -> list[dict]:
    """Log two subscriptions, one unsubscription, a neighbor that comes and goes, and many publications."""
    records = FieldRecordLog(path, 3, budget, None)
    reported = []

    def record(t: float, kind: str, **fields: object) -> None:
        reported.append({"t": round(t, 6), "node": 3, "kind": kind, **fields})
        records.append(t, kind, fields)

    record(0.0, "node_started", epoch=7, version="1")
    record(0.1, "subscribed", client="a", filter="x", hash="01", constraints=[])
    record(0.2, "subscribed", client="a", filter="y", hash="02", constraints=[])
    record(0.3, "neighbor_up", neighbor=4, epoch=1)
    record(0.4, "link_gained", link="3-4.00000001", neighbor=4)
    for k in range(rounds):
        if k == 20:
            record(k, "unsubscribed", client="a", hash="02")
            record(k, "neighbor_down", neighbor=4, epoch=1, reason="silent")
        record(float(k), "tree_state", leader=3, depth=0, parent=None, repairing=bool(k % 2))
        for n in range(8):
            record(k + 0.1 * n, "published", client="a", event=f"3.7.{8 * k + n}", attributes=[], bytes=100)
        commit_log(records)
        assert bytes_on_disk(path) <= budget, "the budget is exceeded"
    records.close()
    return reported


@pytest.mark.expensive
def test_rotated_records_are_read_back_unchanged(tmp_path):
    path = tmp_path / "3.jsonl"
    reported = write_many_records(path, budget=10**6)
    assert len(rotated_files(path)) >= 2
    assert [json.loads(line) for line in lines(path)] == reported


@pytest.mark.extended
def test_old_records_are_deleted_but_state_is_kept(tmp_path):
    path = tmp_path / "3.jsonl"
    reported = write_many_records(path)
    assert rotated_files(path)[0].suffix != ".1"
    assert bytes_on_disk(path) > BUDGET // 2
    found = [json.loads(line) for line in lines(path)]
    assert [(r["kind"], r["t"] < 1) for r in found[:4]] == [
        ("node_started", True),
        ("subscribed", True),
        ("link_gained", True),
        ("tree_state", False),
    ]
    assert found[1]["hash"] == "01"
    assert found[4:] == reported[reported.index(found[4]) :]
    assert len(found) > 500


def test_compaction_precedes_deletion(tmp_path, monkeypatch):
    monkeypatch.setattr(log_compaction, "STEP", 4000)  # several steps per segment
    path = tmp_path / "3.jsonl"
    records = FieldRecordLog(path, 3, BUDGET, None)
    records.append(0.0, "node_started", {"epoch": 7, "version": "1"})
    records.append(0.0, "neighbor_up", {"neighbor": 4, "epoch": 1})
    records.append(0.0, "gap", {"client": "a", "publisher": 4, "after": None, "before": "4.1.9", "reason": "overflow"})
    records.append(0.0, "storage_failed", {"error": "disk is full"})
    for k in range(150):
        records.append(k, "published", {"client": "a", "event": f"3.7.{k}", "attributes": [], "bytes": 1})
        for other in range(4, 20):
            records.append(k, "datagram_heard", {"peer": other, "epoch": 1, "counter": 32 * k})
        commit_log(records)
        assert sum(file.stat().st_size for file in tmp_path.iterdir()) <= BUDGET
    records.close()
    found = [json.loads(line) for line in lines(path)]
    kinds = Counter(record["kind"] for record in found)
    assert kinds["published"] == 150 == sum(record.get("peer") == 4 for record in found)
    assert kinds["node_started"] == kinds["gap"] == kinds["storage_failed"] == 1
    assert not scan(path, 3).skipped
    thinned = sum(record["records"] for record in found if record["kind"] == "records_thinned")
    assert thinned > 1500
    assert thinned + kinds["datagram_heard"] == 150 * 16 + 1  # and the neighbor_up
    assert sorted(tmp_path.iterdir()) == sorted([*rotated_files(path), path])


@pytest.mark.expensive
def test_each_segment_is_self_contained(tmp_path):
    path = tmp_path / "3.jsonl"
    write_many_records(path)
    for segment in [*rotated_files(path), path]:
        found = [json.loads(line) for line in segment.read_text().splitlines()]
        assert found[0]["kind"] == "segment_started"
        assert found[1]["kind"] == "node_started"
        assert found[0]["repeated_lines"] == 4  # the incarnation, a subscription, a link and the tree state
        assert [r["kind"] for r in found[1:5]] == ["node_started", "subscribed", "link_gained", "tree_state"]


def test_rotated_files_ignores_similar_names(tmp_path):
    for name in ("1.jsonl.2", "1.jsonl.10", "1.jsonl.1x", "11.jsonl.1", "1.jsonl.", "1_jsonl.3"):
        (tmp_path / name).touch()
    assert [p.name for p in rotated_files(tmp_path / "1.jsonl")] == ["1.jsonl.2", "1.jsonl.10"]
    assert rotated_files(tmp_path / "[1].jsonl") == []


@pytest.fixture
def small_disk(tmp_path):
    """Provide a file system limited to 256 kB and four files."""
    disk = tmp_path / "disk"
    disk.mkdir()
    if subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=256k,nr_inodes=5", "tmpfs", disk], capture_output=True
    ).returncode:
        pytest.skip("this system mounts no tmpfs")
    yield disk
    subprocess.run(["umount", "--lazy", disk], check=True)


@as_root
def test_a_full_disk_warns_once_and_keeps_earlier_records(small_disk, capsys):
    path = small_disk / "3.jsonl"
    ballast = small_disk / "ballast"
    records = FieldRecordLog(path, 3, None, None)
    records.append(0.5, "node_started", {"epoch": 7, "version": "1"})
    commit_log(records)
    before = path.read_bytes()
    with ballast.open("wb", buffering=0) as file, pytest.raises(OSError, match="No space"):
        while True:
            file.write(bytes(4096))
    for k in range(5):
        for n in range(200):
            records.append(
                1.0 + k, "published", {"client": "a", "event": f"3.7.{200 * k + n}", "attributes": [], "bytes": 1}
            )
        commit_log(records)
    assert path.read_bytes().startswith(before)
    assert path.read_bytes().endswith(b"\n")
    assert records.lost > 0
    assert capsys.readouterr().err.count("No space left") == 1
    lost = records.lost
    ballast.unlink()
    records.append(9.0, "node_stopped", {"epoch": 7})
    records.close()
    found = [json.loads(line) for line in lines(path)]
    assert not scan(path, 3).incarnations[0].checksum_failures
    assert found[-2:] == [
        {"t": 9.0, "node": 3, "kind": "records_lost", "records": lost},
        {"t": 9.0, "node": 3, "kind": "node_stopped", "epoch": 7},
    ]
    assert len(found) == 1001 - lost + 2
    assert capsys.readouterr().err == ""


@as_root
@pytest.mark.expensive
def test_logging_continues_if_rotation_fails(small_disk, capsys):
    path = small_disk / "3.jsonl"
    records = FieldRecordLog(path, 3, BUDGET, None)
    records.append(0.0, "node_started", {"epoch": 7, "version": "1"})
    for k in range(700):
        records.append(float(k), "published", {"client": "a", "event": f"3.7.{k}", "attributes": [], "bytes": 100})
        commit_log(records)
    records.close()
    assert capsys.readouterr().err.count("cannot be rotated") == 1
    assert records.lost == 0
    found = [json.loads(line) for line in lines(path)]
    assert [r["t"] for r in found if r["kind"] == "published"] == [float(k) for k in range(700)]


@as_root
def test_a_full_disk_stops_only_the_journal(small_disk, capsys):
    journal = JournalFile(small_disk / "3.journal")
    for k in range(300):
        journal.write(f'{{"n":{k},"x":"{"y" * 2000}"}}\n')
    journal.close()
    assert capsys.readouterr().err.count("the journal ends here") == 1
    whole = (small_disk / "3.journal").read_bytes().splitlines(True)
    assert [json.loads(line)["n"] for line in whole if line.endswith(b"\n")] == list(
        range(len([line for line in whole if line.endswith(b"\n")]))
    )


def run_journaled(path, budget: int, inputs: int) -> int:
    """Run one journaled incarnation, and return the number of inputs in the journal afterwards."""
    journal = JournalFile(path, budget)
    world = RadioWorld(1, seed=3, make=lambda *arguments: JournaledBroker(journal, *arguments))
    for k in range(inputs):
        world.brokers[0].datagram_received(bytes(50 + k % 7))
    journal.close()
    return len(path.read_text().splitlines()) - 1


def test_old_journals_are_deleted_before_the_current_one_ends(tmp_path, capsys):
    path = tmp_path / "0.journal"
    size = 60_000
    for incarnation in range(8):
        run_journaled(path, size, 150)
        assert bytes_on_disk(path) <= size, incarnation
    assert rotated_files(path)
    assert rotated_files(path)[0].suffix != ".1"
    assert capsys.readouterr().err == ""
    for segment in [*rotated_files(path), path]:
        assert [r["kind"] for r in replay(segment)][0] == "node_started"
    before = run_journaled(path, size, 20_000)
    assert 300 < before < 20_000
    assert capsys.readouterr().err.count("budget is used up; the journal ends here") == 1
    assert rotated_files(path) == []
    assert list(replay(path))[0]["kind"] == "node_started"


def test_polls_write_the_records_at_once_and_sync_them_every_five_seconds(tmp_path, monkeypatch):
    path = tmp_path / "3.jsonl"
    records = FieldRecordLog(path, 3, None, None)
    clock = SimpleNamespace(monotonic=lambda: now)
    monkeypatch.setattr(logs, "time", clock)
    synced = []
    monkeypatch.setattr(logs.os, "fsync", lambda _: synced.append(now))
    monkeypatch.setattr(trio.to_thread, "run_sync", call_here)
    now = 0.0

    async def main() -> None:
        nonlocal now
        async with trio.open_nursery() as nursery:
            nursery.start_soon(records.run_commits)
            for step in range(1, 23):
                now = step / 2
                records.append(now, "datagram_sent", {"counter": step})
                records.poll()
                assert f'"counter":{step}}}' in path.read_text()
                await trio.testing.wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()

    trio.run(main)
    assert synced == [0.5, 5.5, 10.5]
    records.close()


def test_a_concurrent_sync_does_not_mark_an_unsynced_write_as_durable(tmp_path, monkeypatch):
    """The sync thread can run at any point of a write. Data reported as durable must be synced after the write."""
    path = tmp_path / "3.jsonl"
    synced = [0]
    real = os.fsync

    def fsync(file: int) -> None:
        synced.append(os.fstat(file).st_size)
        real(file)

    monkeypatch.setattr(logs.os, "fsync", fsync)
    for moment in ("before", "behind"):
        records = FieldRecordLog(path, 3, None, None)
        write = records._write

        def interrupted(lines, write=write, moment=moment, records=records) -> bool:
            if moment == "before":
                records._sync_all(None)
            worked = write(lines)
            if moment == "behind":
                records._sync_all(None)
            return worked

        monkeypatch.setattr(records, "_write", interrupted)
        records.append(1.0, "node_stopped", {"epoch": 1})
        commit_log(records)
        assert synced[-1] == path.stat().st_size
        records.close()


def test_a_slow_disk_is_reported_once(tmp_path, monkeypatch, capsys):
    clock = iter([0.0, 0.1, 1.0, 2.5, 3.0, 9.0, 9.0, 9.0])
    monkeypatch.setattr(logs, "time", SimpleNamespace(monotonic=lambda: next(clock)))
    records = FieldRecordLog(tmp_path / "3.jsonl", 3, None, None)
    for t in range(3):
        records.append(float(t), "node_stopped", {"epoch": 1})
        records.flush()
        records._sync_all(None)
    records.close()
    slow = [r for r in map(json.loads, (tmp_path / "3.jsonl").read_text().splitlines()) if r["kind"] == "slow_sync"]
    assert [r["seconds"] for r in slow] == [1.5]
    assert capsys.readouterr().err.count("to sync") == 1


def test_a_partial_last_record_is_removed(tmp_path):
    path = tmp_path / "records.jsonl"
    path.write_bytes(b'{"t":1}\n{"t":2,"torn' + b"x" * 100_000)
    records = RecordLog(path, 3)
    records.append(2.5, "node_started", {"epoch": 7, "version": "1"})
    records.close()
    assert [json.loads(line) for line in path.read_text().splitlines()] == [
        {"t": 1},
        {"t": 2.5, "node": 3, "kind": "node_started", "epoch": 7, "version": "1"},
    ]


def test_a_full_disk_only_loses_records(capsys):
    records = RecordLog(Path("/dev/full"), 3)
    for _ in range(2):
        records.append(1.0, "node_stopped", {"epoch": 1})
        records.flush()
    records.close()
    assert records.lost == 2
    assert capsys.readouterr().err.count("records are lost") == 1


def test_a_new_segment_repeats_the_latest_state_of_each_item_that_has_not_ended(tmp_path):
    kept = [
        ("node_started", {"epoch": 7}),
        *((kind, {}) for kind in ("settings", "machine_clock", "schedule_loaded", "tree_state")),
        ("interface", {"name": "wlan0"}),
        ("interface", {"name": "eth0"}),
    ]
    ended = []
    for opening, closing, items in [
        ("subscribed", "unsubscribed", [{"client": client, "hash": text} for client, text in ("ax", "ay", "bx")]),
        ("advertised", "unadvertised", [{"client": client, "hash": text} for client, text in ("ax", "ay", "bx")]),
        ("link_gained", "link_lost", [{"link": "a"}, {"link": "b"}]),
        ("neighbor_up", "neighbor_down", [{"neighbor": 4}, {"neighbor": 5}]),
        ("contact_up", "contact_down", [{"peer": 4}, {"peer": 5}]),
    ]:
        kept += [(opening, item) for item in items[1:]]
        ended += [(opening, items[0]), (closing, items[0])]
    clocks = [("clock", {"unix_time": wall}) for wall in (1.7e9, 1.8e9)]
    records = FieldRecordLog(tmp_path / "3.jsonl", 3, 8000, None)
    for t, (kind, fields) in enumerate([clocks[0], *kept, *ended, clocks[1]]):
        records.append(t, kind, fields)
    commit_log(records)
    records.close()
    first, *state, _ = map(json.loads, (tmp_path / "3.jsonl").read_text().splitlines())
    assert (first["kind"], first["segment"], first["repeated_lines"]) == ("segment_started", 2, len(kept) + 1)
    assert [(one["kind"], dict(list(one.items())[3:])) for one in state] == [*kept, clocks[1]]


def test_each_gap_in_the_records_is_counted_once_before_the_first_record_after_it(tmp_path, monkeypatch):
    def fail(lines):
        raise OSError(28, "No space left on device")

    records = FieldRecordLog(tmp_path / "3.jsonl", 3, None, None)
    for t, failures in ((1.0, 2), (2.0, 3)):
        with monkeypatch.context() as patch:
            patch.setattr(records, "_append_lines", fail)
            for _ in range(failures):
                records.append(t - 0.5, "forwarded", {})
                assert not records.flush()
        records.append(t, "forwarded", {})
        assert records.flush()
    records.close()
    *found, _ = map(json.loads, (tmp_path / "3.jsonl").read_text().splitlines())
    assert [(one["t"], one.get("records")) for one in found] == [(1, 2), (1, None), (2, 3), (2, None)]
    assert records.lost == 5


def test_a_journal_check_passes_over_the_records_of_the_host_alone():
    of_the_log = "segment_started checksum records_lost records_thinned slow_sync"
    of_the_radio = "interface wifi_state datagram_sent datagram_heard contact_up beacons_heard contact_down"
    kinds = f"clock machine_clock settings schedule_loaded {of_the_log} {of_the_radio}".split()
    assert [kind for kind in [*kinds, "position"] if not is_host_record({"kind": kind})] == ["position"]
    limits = "receive_queue", "control_connections", "client_queue_bytes", "neighbors"
    assert [is_host_record({"kind": "limit_reached", "name": name}) for name in limits] == [True, True, True, False]
