"""The owner of a node's database, where rows are damaged. For whole databases, see test_log.py."""

import sqlite3
from contextlib import closing
from pathlib import Path

import cbor2
import pytest

from roamcast.migrations import node_log
from roamcast.migrations.formats import NewerFormatError


def upgraded_header(header=(), log=()):
    """Each row has its data, and whether it is intact."""
    with closing(sqlite3.connect(":memory:")) as database:
        for table, rows in (("header", header), ("log", log)):
            database.execute(f"CREATE TABLE {table} (key INTEGER PRIMARY KEY, time, checksum, data)")
            for key, (data, is_intact) in enumerate(rows, 1):
                checksum = node_log.checksum(key, 0.0, data) + (not is_intact)
                database.execute(f"INSERT INTO {table} VALUES (?, 0.0, ?, ?)", (key, checksum, data))
        node_log.upgrade(database, Path("log"))
        return [data for (data,) in database.execute("SELECT data FROM header")]


def test_a_log_without_a_header_belongs_to_the_publisher_of_its_last_intact_event():
    log = [(cbor2.dumps([0, 4]), True), (b"\xff" + cbor2.dumps([0, 5]), True), (cbor2.dumps([0, 6]), False)]
    assert upgraded_header(log=log) == [node_log.header(5)]
    assert upgraded_header(log=log[2:]) == []


def test_an_intact_header_keeps_its_owner_and_a_damaged_one_stays_as_it_is():
    first = b"\0\1" + (7).to_bytes(4)
    log = [(cbor2.dumps([0, 4]), True)]
    assert upgraded_header([(first, True)], log) == [node_log.header(7)]
    assert upgraded_header([(first, False)], log) == [first]
    with pytest.raises(NewerFormatError):
        upgraded_header([((node_log.FORMAT.version + 1).to_bytes(2), True)])
