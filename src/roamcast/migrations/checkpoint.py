"""A durable subscriber's checkpoint, whose version is SQLite's `user_version`.

Version 0 has two forms. The later one has the tables of version 1. The earlier one, with another `application_id`, has
times and event ids in place of cursors. Version 2 adds the date of each subscription's start, and the table
`claims`. Its cursors may count the settled claims. Version 3 adds the table `notes`.
"""

import ast
import sqlite3
from collections.abc import Callable
from pathlib import Path

from roamcast.migrations.formats import Format

FORMAT = Format("a client's checkpoint", 3)
APPLICATION_ID = 0x524F4132
_APPLICATION_ID_WITHOUT_CURSORS = 0x524F414D
DATES = "dates (filter PRIMARY KEY, unix_time, is_synchronized)"
CLAIMS = "claims (number INTEGER PRIMARY KEY, start, end, filter, start_date, end_date)"  # dates if synchronized
NOTES = "notes (name PRIMARY KEY, text)"

type NormalForm = Callable[[str, object], str]  # of a filter and its area, which may be None


def check(database: sqlite3.Connection, path: str | Path) -> None:
    """Raise NewerFormatError, or sqlite3.DatabaseError for another program's file. This writes nothing."""
    if _pragma(database, "application_id") not in (APPLICATION_ID, _APPLICATION_ID_WITHOUT_CURSORS):
        raise sqlite3.DatabaseError("file belongs to another program")
    FORMAT.refuse_newer(_pragma(database, "user_version"), path)


def label(database: sqlite3.Connection) -> None:
    """Mark a database as a checkpoint of the current version."""
    database.execute(f"PRAGMA application_id = {APPLICATION_ID}")
    database.execute(f"PRAGMA user_version = {FORMAT.version}")


def upgrade(database: sqlite3.Connection, normal_form: NormalForm, before_boot: float) -> None:
    """Bring a checkpoint up to date, within the caller's transaction. `before_boot` is the earliest start (s)."""
    if _pragma(database, "application_id") == _APPLICATION_ID_WITHOUT_CURSORS:
        _add_cursors(database, normal_form, before_boot)
    version = _pragma(database, "user_version")
    if version < 2:
        database.execute(f"CREATE TABLE {DATES}")
        database.execute(f"CREATE TABLE {CLAIMS}")
    if version < 3:
        database.execute(f"CREATE TABLE {NOTES}")
        label(database)


def _add_cursors(database: sqlite3.Connection, normal_form: NormalForm, before_boot: float) -> None:
    """Let each subscription start at the time up to which it was complete.

    The ids of received events are of no further use. Their publishers kept nothing on disk, so none can come again.
    """
    starts: dict[str, float] = {}
    for key, complete_until in database.execute("SELECT key, complete_until FROM subscriptions").fetchall():
        subscription = normal_form(*_filter_and_area(key))
        starts[subscription] = max(min(complete_until, starts.get(subscription, complete_until)), before_boot)
    database.execute("DROP TABLE received")
    database.execute("DROP TABLE subscriptions")
    database.execute("CREATE TABLE subscriptions (filter PRIMARY KEY, start)")
    database.execute("CREATE TABLE cursors (publisher INTEGER PRIMARY KEY, cursor)")
    database.executemany("INSERT INTO subscriptions VALUES (?, ?)", starts.items())


def _filter_and_area(key: str) -> tuple[str, object]:
    """A roaming client's key is the filter. Any other client's is the filter's `repr` and a list for the area."""
    text, _, area = key.rpartition(" [")
    try:
        return ast.literal_eval(text), ast.literal_eval(f"[{area}") or None
    except (SyntaxError, ValueError):
        return key, None


def _pragma(database: sqlite3.Connection, name: str) -> int:
    return int(database.execute(f"PRAGMA {name}").fetchall()[0][0])
