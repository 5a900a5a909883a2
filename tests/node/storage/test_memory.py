"""An emulated host's storage."""

from roamcast.node.storage import CARRIED, LOG, ROW_OVERHEAD, Delete, Opened, Put, Row
from roamcast.node.storage.memory import COMMIT_TIME, Disk, MemoryStorage
from tests.node.support.clocked_world import ClockedWorld

ROWS = {key: Row(key, 100.0 + key, bytes(10 * key)) for key in (7, 2, 5, 3, 9)}


def filled():
    world = ClockedWorld()
    disk = Disk()
    disk.apply([*(Put(LOG, row) for row in ROWS.values()), Put(CARRIED, ROWS[5])])
    return world, MemoryStorage(disk, lambda: world.time, world.call_later)


def keys(storage, table=LOG, after=0, max_bytes=10_000):
    return [row.key for row in storage.read(table, after, max_bytes)]


def test_a_read_starts_after_the_key_and_ends_with_the_row_that_reaches_the_limit():
    _, storage = filled()
    two_rows = 30 + 50 + 2 * ROW_OVERHEAD
    assert [keys(storage, LOG, 2, limit) for limit in (1, two_rows, two_rows + 1)] == [[3], [3, 5], [3, 5, 7]]
    assert [keys(storage, after=key) for key in (6, 9)] == [[7, 9], []]


def test_a_commit_takes_time_and_then_replaces_and_deletes_in_order_and_in_one_table():
    world, storage = filled()
    results = []
    new = Row(9, 500.0, b"new")
    storage.commit([Delete(LOG, 3, 7), Put(LOG, ROWS[5]), Put(LOG, new)], results.append)
    world.run_until(COMMIT_TIME / 2)
    assert (keys(storage), results, storage.uptime()) == ([2, 3, 5, 7, 9], [], COMMIT_TIME / 2)
    world.run_until(COMMIT_TIME)
    assert (storage.read(LOG, 0, 10_000), results) == ([ROWS[2], ROWS[5], new], [None])
    assert keys(storage, CARRIED) == [5]


def test_closing_finishes_the_commit_in_progress_before_the_last_changes():
    _, storage = filled()
    storage.commit([Delete(LOG, 1, 7)], print)
    storage.close([Put(LOG, ROWS[3])])
    assert keys(storage) == [3, 9]


def test_opening_counts_only_the_log_and_setting_aside_empties_all_tables():
    _, storage = filled()
    assert storage.open() == Opened(0.0, 260 + 5 * ROW_OVERHEAD, has_rebooted=False, was_damaged=False)
    assert storage.set_aside("another node's") == Opened(0.0, 0)
    assert keys(storage) == keys(storage, CARRIED) == []


def test_a_reboot_restarts_the_uptime_and_continues_the_clock_from_its_last_save_or_row():
    disk = Disk()
    assert disk.open(1000.0) == Opened(0.0, 0)
    disk.power_off(1130.0)  # the last save was at 1120 s
    assert (disk.open(5000.0), disk.booted_at) == (Opened(1120.0, 0, has_rebooted=True), 5000.0)
    assert disk.open(5010.0) == Opened(1120.0, 0)
    disk.close(5025.0)
    disk.power_off(5100.0)
    assert disk.open(6000.0).clock_offset == 1145.0
    disk.apply([Put(LOG, Row(1, 1150.0, b""))])
    disk.power_off(6030.0)
    assert disk.open(7000.0).clock_offset == 1150.0
    assert MemoryStorage(disk, lambda: 7003.0, print).uptime() == 3.0


def test_a_full_disk_fails_commits_and_drops_the_last_changes():
    disk = Disk()
    storage = MemoryStorage(disk, lambda: 0.0, lambda delay, action: action())
    errors = []
    for key, disk.is_full in enumerate([True, False, True], 1):
        storage.commit([Put(LOG, Row(key, 0.0, b"x"))], errors.append)
    storage.close([Put(LOG, Row(4, 0.0, b"x"))])
    assert [error is None for error in errors] == [False, True, False]
    assert [row.key for row in disk.tables[LOG]] == [2]
