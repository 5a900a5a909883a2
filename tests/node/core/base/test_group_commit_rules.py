"""The times of a database's commits, its retries, and its header. Times are in seconds."""

from unittest.mock import patch

import pytest

from roamcast.node.core.base.group_commit import LAZY_DELAY, MIN_INTERVAL, RETRY_DELAY, Database
from roamcast.node.storage import HEADER, LOG, MAX_KEY, Row, StorageError
from roamcast.node.storage.memory import COMMIT_TIME
from tests.node.support.lone_node import LoneNode


class Node(LoneNode):
    """Its database is open, and has committed its header long ago."""

    def __init__(self):
        super().__init__()
        self.database = Database(self.env, 1)
        self.database.open()
        self.run(10)

    def put(self, key, data=b"x", is_urgent=False):
        self.database.put(LOG, Row(key, 0.0, data))
        if is_urgent:
            self.database.commit_soon()

    def stored(self):
        return {row.key: row.data for row in self.env.storage.read(LOG, 0, MAX_KEY)}

    def seconds_until_stored(self, key):
        began = self.time
        while key not in self.stored():
            assert self.advance()
        return self.time - began

    def reopen(self, node=1):
        """Open the storage as a restarted node does, and return the state in which it was found."""
        states = []
        database = Database(self.env, node)
        database.on_open.append(states.append)
        database.open()
        self.run(10)
        return states[0]


def test_changes_gather_from_the_first_one_on_if_nobody_waits_for_them():
    node = Node()
    node.put(1)
    node.run(LAZY_DELAY / 2)
    node.put(2)
    assert node.seconds_until_stored(2) == pytest.approx(LAZY_DELAY / 2 + COMMIT_TIME)


def test_an_urgent_commit_starts_at_once_and_the_next_one_after_the_minimum_interval():
    node = Node()
    seconds = []
    for key in (1, 2):
        node.put(key, is_urgent=True)
        seconds.append(node.seconds_until_stored(key))
    assert seconds == pytest.approx([COMMIT_TIME, MIN_INTERVAL])
    assert seconds[1] < LAZY_DELAY


def test_a_change_during_a_commit_is_not_urgent_for_that_reason():
    node = Node()
    node.put(1, is_urgent=True)
    node.run(COMMIT_TIME / 2)
    node.put(2)
    assert node.seconds_until_stored(2) == pytest.approx(LAZY_DELAY + COMMIT_TIME)


def test_a_change_that_falls_due_during_a_slow_commit_follows_it_at_once(monkeypatch):
    node = Node()
    monkeypatch.setattr("roamcast.node.storage.memory.COMMIT_TIME", 2 * LAZY_DELAY)
    node.put(1, is_urgent=True)
    node.run(0)
    node.put(2)
    assert node.seconds_until_stored(2) == pytest.approx(4 * LAZY_DELAY)


def test_the_latest_version_of_a_row_is_known_before_its_commit():
    node = Node()
    old = Row(1, 0.0, b"old")
    assert node.database.latest(LOG, old) == old
    node.put(1, b"in progress", is_urgent=True)
    node.run(0)
    assert node.database.latest(LOG, old).data == b"in progress"
    node.put(1, b"pending")
    assert node.database.latest(LOG, old).data == b"pending"


def test_a_failed_batch_is_repeated_without_undoing_later_changes():
    node = Node()
    with patch.object(node.env.storage, "_finish", lambda done: done(StorageError("disk full"))):
        node.database.delete(LOG, 0, 1)
        node.put(2)
        node.put(3, b"old")
        node.put(4, is_urgent=True)
        node.run(0)
    node.put(3, b"new")
    node.database.delete(LOG, 0, 2)
    assert node.seconds_until_stored(4) == pytest.approx(RETRY_DELAY + 2 * COMMIT_TIME)
    assert (node.stored(), node.database.error) == ({3: b"new", 4: b"x"}, None)


def test_a_failed_read_during_a_commit_does_not_let_the_next_changes_pass_as_committed():
    node = Node()
    node.put(1, is_urgent=True)
    node.run(0)
    node.put(2, is_urgent=True)
    with (
        patch.object(node.env.storage, "read", side_effect=StorageError("disk I/O error")),
        pytest.raises(StorageError),
    ):
        node.database.read(LOG, 0, 1)
    node.run(COMMIT_TIME)
    outcomes = []
    node.database.when_committed(lambda error: outcomes.append((error, list(node.stored()))))
    node.run(2 * COMMIT_TIME)
    assert outcomes == [(None, [1, 2])]


@pytest.mark.parametrize(
    ("change", "is_kept", "was_damaged"),
    [
        ("none", True, False),
        ("node", False, False),
        ("short header", False, True),
    ],
)
def test_rows_of_another_or_an_unknown_node_are_set_aside_and_only_the_latter_count_as_lost(
    change, is_kept, was_damaged
):
    node = Node()
    node.put(1)
    if change == "short header":
        node.database.put(HEADER, Row(1, 0.0, b"?"))
    node.run(10)
    owner = 2 if change == "node" else 1
    assert node.reopen(owner).was_damaged == was_damaged
    assert bool(node.stored()) == is_kept
    assert not node.reopen(owner).was_damaged


def test_a_storage_that_does_not_open_is_tried_again_and_recorded_once():
    node = Node()
    database = Database(node.env, 1)
    error = StorageError("no card")
    outcomes = []
    with patch.object(node.env.storage, "open", side_effect=error) as attempts:
        database.open()
        node.run(2.5 * RETRY_DELAY)
        database.when_committed(outcomes.append)
    assert (attempts.call_count, database.is_open) == (3, False)
    node.run(RETRY_DELAY)
    database.when_committed(outcomes.append)
    assert (outcomes, database.is_open) == ([error, None], True)
    assert [(record["kind"], record["error"]) for record in node.records] == [("storage_failed", "no card")]


def test_the_time_of_rows_is_the_uptime_plus_the_offset_of_the_storage():
    node = Node()
    opened = node.env.storage.open()._replace(clock_offset=5000.0)
    with patch.object(node.env.storage, "open", return_value=opened):
        node.database.open()
    assert node.database.now() == node.database.uptime() + 5000.0


def test_the_last_commit_includes_what_the_components_write_at_the_close():
    node = Node()
    node.put(1)
    node.database.on_close.append(lambda: node.put(2))
    node.database.close()
    assert (list(node.stored()), node.database.is_open) == ([1, 2], False)


def test_a_caller_during_a_commit_hears_the_outcome_of_that_commit():
    node = Node()
    node.put(1, is_urgent=True)
    node.run(COMMIT_TIME / 2)
    outcomes = []
    node.database.when_committed(lambda error: outcomes.append((error, list(node.stored()))))
    node.run(COMMIT_TIME)
    assert outcomes == [(None, [1])]
