"""Direct access to the SQLite files of nodes and clients."""

import sqlite3
from contextlib import closing


def query(path, statement, *values):
    with closing(sqlite3.connect(path)) as database, database:
        return database.execute(statement, values).fetchall()


def definitions(path):
    """Return the statements that created the tables."""
    return sorted(statement for (statement,) in query(path, "SELECT sql FROM sqlite_master WHERE type = 'table'"))


def shape(value):
    """Return the types in a decoded value, without the values."""
    if isinstance(value, list | tuple):
        return [shape(item) for item in value]
    return type(value).__name__
