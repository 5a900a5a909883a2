"""A node's database, with its log, carried events and retained values.

| Version | Change |
|---|---|
| 0 | |
| 1 | The table `header` names the version and the node. |
| 2 | The table `delivered` is new, and events are encoded by node/core/base/stored_event.py, not as on the wire. |
| 3 | The table `parts` is new, and an event may end with its `stamp`. A roaming client has rows in `carried` too. |

Rows of all versions are alike, so an upgrade writes only the header.
"""

import sqlite3
import struct
import zlib
from contextlib import closing, suppress
from pathlib import Path

import cbor2

from roamcast.migrations.formats import Format

FORMAT = Format("a node's log", 3)
_HEADER = struct.Struct("!HI")  # the version and the node


def header(node: int) -> bytes:
    """Return the data of the header's row in this node's database."""
    return _HEADER.pack(FORMAT.version, node)


def owner(data: bytes) -> int | None:
    """Return the node that a header names, or None for a damaged header."""
    return int(_HEADER.unpack(data)[1]) if len(data) == _HEADER.size else None


def read_owner(path: Path) -> int | None:
    """Return the node that a database names, or None if it is missing or unreadable. Raises NewerFormatError."""
    with suppress(sqlite3.Error, OSError):  # the node's storage reports these
        if path.exists():
            with closing(sqlite3.connect(path)) as database:
                return _read_header(database, path)[1]
    return None


def upgrade(database: sqlite3.Connection, path: Path) -> None:
    """Bring a database that has all current tables up to date, within the caller's transaction."""
    if database.execute("SELECT 1 FROM header").fetchone():
        version, node = _read_header(database, path)
    else:
        version, node = 0, _last_publisher(database)
    if node is not None and version < FORMAT.version:
        data = header(node)
        database.execute("REPLACE INTO header VALUES (1, 0.0, ?, ?)", (checksum(1, 0.0, data), data))


def _read_header(database: sqlite3.Connection, path: Path) -> tuple[int, int | None]:
    """Return the version and the node, which is None without an intact header."""
    data = _last_intact_row(database, "header")
    if data is None:
        return 0, None
    version = int.from_bytes(data[:2])
    FORMAT.refuse_newer(version, path)
    return version, owner(data)


def _last_publisher(database: sqlite3.Connection) -> int | None:
    data = _last_intact_row(database, "log")
    return None if data is None else int(cbor2.loads(data.removeprefix(b"\xff"))[1])


def _last_intact_row(database: sqlite3.Connection, table: str) -> bytes | None:
    query = f"SELECT key, time, CAST(data AS BLOB), checksum FROM {table} ORDER BY key DESC"
    with closing(database.execute(query)) as rows:
        for key, time, data, stored in rows:
            if data and checksum(key, time, data) == stored:
                return bytes(data)
    return None


def checksum(key: int, time: float, data: bytes) -> int:
    """Return a row's CRC. SQLite checks the structure of a file, but not the content."""
    return zlib.crc32(data, zlib.crc32(f"{key} {time}".encode()))
