"""The storage's part of a journal. The results of all queries are recorded, so a replay needs no database."""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from roamcast.node.host.control.protocol import decode_bytes, encode_bytes
from roamcast.node.storage import Change, Committed, Opened, Row, Storage, StorageError


class JournaledStorage:
    """Wraps a `Storage`. `write(kind, **fields)` appends a line to the journal."""

    def __init__(self, storage: Storage, write: Callable[..., None]) -> None:
        self._storage = storage
        self._write = write

    def open(self) -> Opened:
        return self._query("open", self._storage.open, list)

    def set_aside(self, reason: str) -> Opened:
        return self._query("open", partial(self._storage.set_aside, reason), list)

    def uptime(self) -> float:
        return self._query("uptime", self._storage.uptime, float)

    def date(self) -> float | None:
        return self._query("date", self._storage.date, lambda date: date or 0.0)

    def read(self, table: str, after: int, max_bytes: int) -> list[Row]:
        query = partial(self._storage.read, table, after, max_bytes)
        return self._query("read", query, lambda rows: [(key, time, encode_bytes(data)) for key, time, data in rows])

    def commit(self, changes: Sequence[Change], done: Committed) -> None:
        def committed(error: StorageError | None) -> None:
            self._write("committed", **_error_fields(error))
            done(error)

        self._storage.commit(changes, committed)

    def close(self, changes: Sequence[Change]) -> None:
        self._storage.close(changes)

    def _query[T](self, name: str, query: Callable[[], T], encode: Callable[[T], object]) -> T:
        try:
            result = query()
        except StorageError as error:
            self._write("storage", **_error_fields(error))
            raise
        self._write("storage", **{name: encode(result)})
        return result


class MissingResultError(Exception):
    """The node has queried its storage, but the journal has no such result."""


class ReplayStorage:
    """A `Storage` that answers from the lines of a journal."""

    def __init__(self) -> None:
        self._results: deque[Opened | float | list[Row] | StorageError] = deque()
        self._commits: deque[Committed] = deque()

    def add_result(self, line: Mapping[str, Any]) -> None:
        """Queue the result of a `storage` line."""
        if (error := _error_of(line)) is not None:
            self._results.append(error)
        elif "open" in line:
            self._results.append(Opened(*line["open"]))
        elif "read" in line:
            self._results.append([Row(key, time, decode_bytes("read", data)) for key, time, data in line["read"]])
        elif "date" in line:
            self._results.append(float(line["date"]))
        else:
            self._results.append(float(line["uptime"]))

    def end_of_commit(self, line: Mapping[str, Any]) -> Callable[[], None]:
        """Return the input of a `committed` line."""
        return partial(self._commits.popleft(), _error_of(line))

    def open(self) -> Opened:
        return self._next(Opened)

    def set_aside(self, reason: str) -> Opened:
        return self._next(Opened)

    def uptime(self) -> float:
        return self._next(float)

    def date(self) -> float | None:
        return self._next(float) or None

    def read(self, table: str, after: int, max_bytes: int) -> list[Row]:
        return self._next(list)

    def commit(self, changes: Sequence[Change], done: Committed) -> None:
        self._commits.append(done)

    def close(self, changes: Sequence[Change]) -> None:
        pass

    def _next[T](self, kind: type[T]) -> T:
        result = self._results.popleft() if self._results else None
        if isinstance(result, StorageError):
            raise result
        if not isinstance(result, kind):
            raise MissingResultError
        return result


def _error_fields(error: StorageError | None) -> dict[str, object]:
    return {} if error is None else {"error": str(error), "is_damage": error.is_damage}


def _error_of(line: Mapping[str, Any]) -> StorageError | None:
    return StorageError(line["error"], line["is_damage"]) if "error" in line else None
