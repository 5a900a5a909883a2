"""The storage of a real host, without a node. test_sqlite_storage.py has kills and full disks."""

import sqlite3
import time
from contextlib import closing

import pytest
import trio

from roamcast.migrations import node_log
from roamcast.node.host import boot, sqlite_storage
from roamcast.node.host.reactor import CallbackGroup
from roamcast.node.host.set_aside import take_back
from roamcast.node.storage import CARRIED, HEADER, LOG, MAX_KEY, ROW_OVERHEAD, Delete, Put, Row
from tests.support.trio_tests import trio_test

UPTIME = 30.0  # s
ROWS = [Row(key, 1000.0 * key, b"row %d" % key) for key in range(1, 6)]
PUTS = [Put(HEADER, Row(1, 0.0, node_log.header(7))), *(Put(LOG, row) for row in ROWS)]


@pytest.fixture
def path(tmp_path, monkeypatch):
    (tmp_path / "boot").write_text("first")
    monkeypatch.setattr(boot, "BOOT_ID", tmp_path / "boot")
    monkeypatch.setattr(sqlite_storage, "uptime", lambda: UPTIME)
    return tmp_path / "db"


def reopen(path, changes=(), should_exist=False):
    """Open the storage, and close it with these changes. Return its state and its log at the opening."""
    storage = sqlite_storage.SqliteStorage(path, CallbackGroup(), time.monotonic, should_exist)
    found = storage.open(), storage.read(LOG, 0, MAX_KEY)
    storage.close(changes)
    return found


@trio_test()
async def test_changes_apply_in_order_and_a_read_ends_with_the_row_that_reaches_its_limit(path):
    callbacks = CallbackGroup()
    storage = sqlite_storage.SqliteStorage(path, callbacks, time.monotonic)
    storage.open()
    replaced = Row(3, 7.0, b"again")
    errors, received = trio.open_memory_channel(1)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(callbacks.run)
        for changes in (PUTS, [Delete(LOG, 2, 4), Put(LOG, replaced), Put(CARRIED, ROWS[1])]):
            storage.commit(changes, errors.send_nowait)
            assert await received.receive() is None
        assert storage.read(LOG, 0, MAX_KEY) == [ROWS[0], replaced, ROWS[4]]
        assert storage.read(LOG, 1, 5 + ROW_OVERHEAD) == [replaced]
        assert storage.read(LOG, 1, 6 + ROW_OVERHEAD) == [replaced, ROWS[4]]
        storage.close([])
        nursery.cancel_scope.cancel()


@trio_test()
async def test_after_a_reboot_the_clock_continues_after_the_last_event_even_if_its_own_save_is_older(path):
    reopen(path, PUTS)
    (path.parent / "boot").write_text("second")
    for has_rebooted in (True, False):
        assert reopen(path) == ((5000.0, 5 * (5 + ROW_OVERHEAD), has_rebooted, False), ROWS)


@pytest.mark.parametrize("change", ["data = x'00'", "time = 1.0"])
@trio_test()
async def test_a_changed_row_comes_back_empty_and_with_the_present_time(path, change):
    reopen(path, PUTS)
    with closing(sqlite3.connect(path)) as database, database:
        database.execute(f"UPDATE {LOG} SET {change} WHERE key = 2")
    assert reopen(path)[1] == [ROWS[0], Row(2, UPTIME, b""), *ROWS[2:]]


@trio_test()
async def test_each_damaged_or_missing_file_is_reported_once_and_none_is_overwritten(path):
    for content in (b"first" * 100, b"second" * 100, None):
        if content:
            path.write_bytes(content)
        else:
            path.unlink()
        assert [reopen(path, should_exist=True)[0].was_damaged for _ in range(2)] == [True, False]
    assert [kept.read_bytes()[:5] for kept in sorted(path.parent.glob("db.damaged*"))] == [b"first", b"secon"]


@trio_test()
async def test_a_node_takes_back_the_latest_of_its_own_logs_and_keeps_the_one_in_its_place(path):
    def owners():
        names = "db", "db.foreign", "db.foreign.2", "db.foreign.3", "db.foreign.4"
        return [node_log.read_owner(path.with_name(name)) for name in names]

    for node, row in zip((7, 7, 8), ROWS):
        reopen(path, [Put(HEADER, Row(1, 0.0, node_log.header(node))), Put(LOG, row)])
        sqlite_storage.set_aside(path, "foreign")
    reopen(path, [Put(HEADER, Row(1, 0.0, node_log.header(9)))])
    for _ in range(2):
        take_back(path, 7)
        assert owners() == [7, 7, None, 8, 9]
    assert reopen(path)[1] == [ROWS[1]]
