"""A node's record log and journal file: within a disk budget, and safe from power cuts.

A thread syncs both files every RECORD_SYNC_INTERVAL, so a power cut loses about that much, and a slow card does not
block the node. On a full disk, records are counted as lost and the node continues.

A full record file is rotated to the segment `NAME.1`, `NAME.2`, and so on. The new file begins with a `segment_started`
record and the node's current state, so old segments can be compacted and then deleted. A journal with a gap would not
replay, so it is rotated only at startup, and ends when its budget is used up.
"""

from __future__ import annotations

import contextlib
import glob
import json
import os
import time
from collections.abc import Generator
from io import FileIO
from pathlib import Path
from typing import BinaryIO, TextIO

import trio

from roamcast.node.host import DaemonError, print_status
from roamcast.node.host.files import check_appendable, open_nofollow, sync_folder, truncate_partial_line
from roamcast.node.host.recording import log_compaction
from roamcast.node.host.recording.journal import open_journal
from roamcast.node.host.recording.log_compaction import compact
from roamcast.node.schema import checksum
from roamcast.node.schema.record_values import RECORD_SYNC_INTERVAL
from roamcast.node.types import NodeId
from roamcast.node.util import compact_json

SEGMENTS = 8  # per budget, including the open file
SLOW_SYNC = 0.5  # s
# Records that describe current state, with the fields that identify the item. A later record replaces an earlier one.
STATE_RECORDS = {
    "node_started": (),
    "subscribed": ("client", "hash"),
    "advertised": ("client", "hash"),
    "link_gained": ("link",),
    "neighbor_up": ("neighbor",),
    "contact_up": ("peer",),
    "schedule_loaded": (),
    "tree_state": (),
    "interface": ("name",),
    "clock": (),
    "machine_clock": (),
    "settings": (),
}
STATE_ENDINGS = {
    "unsubscribed": "subscribed",
    "unadvertised": "advertised",
    "link_lost": "link_gained",
    "neighbor_down": "neighbor_up",
    "contact_down": "contact_up",
}


def rotated_files(path: Path) -> list[Path]:
    """Return the rotated segments of a file, oldest first."""
    found = [p for p in path.parent.glob(f"{glob.escape(path.name)}.*") if p.name[len(path.name) + 1 :].isdecimal()]
    return sorted(found, key=lambda p: int(p.suffix[1:]))


def rotate(path: Path) -> Path:
    """Rename the file to its next segment, and return the new path."""
    before = rotated_files(path)
    return path.rename(path.with_name(f"{path.name}.{int(before[-1].suffix[1:]) + 1 if before else 1}"))


def shrink(path: Path, budget: int, own: int) -> int:
    """Delete the oldest segments until they fit `budget` with the open file's `own` bytes. Return the total."""
    old = rotated_files(path)
    sizes = [p.stat().st_size for p in old]
    used = own + sum(sizes)
    for segment, size in zip(old, sizes, strict=True):
        if used <= budget:
            break
        segment.unlink()
        used -= size
    return used


class RecordLog:
    """Appends records as JSON Lines, or discards them without a path. Raises DaemonError if it cannot open."""

    def __init__(self, path: Path | None, node: NodeId) -> None:
        self.lost = 0
        self._written = 0  # bytes
        self._node = node
        self._pending: list[str] = []
        self._file: FileIO | None = None
        self._sync_requested = trio.Event()
        if path is not None:
            try:
                path.parent.mkdir(parents=True, exist_ok=True)
                check_appendable(path, "a node's records", b'{"t":')
                self._file = open(path, "ab+", buffering=0, opener=open_nofollow)
                truncate_partial_line(self._file)
            except OSError as error:
                raise DaemonError(f"{path}: {error.strerror}; give another path for `records=`") from None

    @property
    def _open_file(self) -> FileIO:
        assert self._file is not None
        return self._file

    def append(self, t: float, kind: str, fields: dict[str, object]) -> None:
        if self._file is not None:
            self._pending.append(self._line(t, kind, fields))

    def _line(self, t: float, kind: str, fields: dict[str, object]) -> str:
        return compact_json.dumps({"t": round(t, 6), "node": self._node, "kind": kind, **fields})

    def flush(self) -> bool:
        """Write the pending records, so that they survive a kill. Return False if they are lost."""
        lines = self._pending
        self._pending = []
        return not lines or self._write(lines)

    def poll(self) -> None:
        """Flush, and request a commit if one is due. This log needs none, and so wakes no task."""
        self.flush()

    async def run_commits(self) -> None:
        """Commit whenever `poll` asks for it, until cancelled."""
        try:
            while True:
                await self._sync_requested.wait()
                self._sync_requested = trio.Event()
                await self.commit()
        finally:
            self.flush()

    async def commit(self) -> None:
        """Write the pending records."""
        self.flush()

    def close(self) -> None:
        self.flush()
        if self._file is not None:
            self._file.close()

    def _write(self, lines: list[str]) -> bool:
        """Write the lines, or count them as lost and return False."""
        try:
            self._append_lines(lines)
        except OSError as error:
            if not self.lost:
                print_status(f"{self._open_file.name}: {error.strerror}; records are lost until this is fixed")
            self.lost += len(lines)
            return False
        return True

    def _append_lines(self, lines: list[str]) -> None:
        """Write all lines or none. Raises OSError."""
        data = ("\n".join(lines) + "\n").encode("utf-8", "replace")
        file = self._open_file
        done = 0
        self._written += len(data)
        try:
            while done < len(data):
                done += file.write(data[done:])
        except OSError:
            with contextlib.suppress(OSError):
                file.truncate(os.fstat(file.fileno()).st_size - done)
            raise


class FieldRecordLog(RecordLog):
    """A record log with checksums, periodic syncs, and rotation within `budget` bytes. Also syncs `journal`."""

    def __init__(self, path: Path | None, node: NodeId, budget: int | None, journal: JournalFile | None) -> None:
        super().__init__(path, node)
        self._path = path or Path()
        self._budget = budget
        self._journal = journal
        self._state: dict[tuple[object, ...], str] = {}
        self._reported_lost = 0
        self._now = 0.0
        self._crc = 0  # of this incarnation's lines in this segment
        self._unchecked_since: float | None = None  # time of the first record that no checksum covers
        self._synced = True
        self._from_thread: list[str] = []  # records of the sync thread, which must not touch `_pending`
        self._carried = 0  # bytes of state repeated at the head of this segment
        self._can_sync = self._file is not None and self._path.is_file()
        self._next_sync = 0.0  # s on the monotonic clock
        self._reported_slow = False
        self._compacted: set[Path] = set()
        self._cleanup: Generator[None] | None = None  # in progress
        self._cleanup_position = 0  # `_written` at its last step
        if self._can_sync:
            with contextlib.suppress(OSError):
                sync_folder(self._path.parent)

    def append(self, t: float, kind: str, fields: dict[str, object]) -> None:
        self._now = t
        if self._file is None:
            return
        self._pending.append(self._line(t, kind, fields))
        if kind in STATE_ENDINGS:
            began = STATE_ENDINGS[kind]
            self._state.pop((began, *(fields[name] for name in STATE_RECORDS[began])), "")
        elif kind in STATE_RECORDS:
            key = kind, *(fields[name] for name in STATE_RECORDS[kind])
            self._state.pop(key, None)
            self._state[key] = self._pending[-1]

    def flush(self) -> bool:
        lines = self._pending
        self._pending = []
        while self._from_thread:
            lines.append(self._from_thread.pop())
        if self._file is None or not lines:
            return True
        lost = self.lost
        if lost > self._reported_lost:  # dated like the first record after the gap
            t = json.loads(lines[0])["t"]
            lines.insert(0, self._line(t, "records_lost", {"records": lost - self._reported_lost}))
        ok = self._write_checksummed(lines)
        self._synced = False  # after the write, which a concurrent sync may have missed
        if ok:
            self._reported_lost = lost
            return True
        self.lost -= lost > self._reported_lost
        return False

    def _write_checksummed(self, lines: list[str]) -> bool:
        """Write the lines, and a checksum if one is due."""
        if not self._write(lines):
            return False
        self._crc = checksum.update(self._crc, ["".join(lines).encode("utf-8", "replace")])
        if self._unchecked_since is None:
            self._unchecked_since = json.loads(lines[0])["t"]
        if self._now - self._unchecked_since >= checksum.INTERVAL:
            self._write_checksum()
        return True

    def _write_checksum(self) -> None:
        """Write a checksum. A failure loses nothing, because the next checksum covers the same lines."""
        if self._unchecked_since is not None:
            with contextlib.suppress(OSError):
                self._append_lines([self._line(self._now, checksum.KIND, {"crc": self._crc})])
                self._unchecked_since = None
                self._synced = False

    def poll(self) -> None:
        self.flush()
        if (now := time.monotonic()) >= self._next_sync:
            self._next_sync = now + RECORD_SYNC_INTERVAL
            self._sync_requested.set()

    async def commit(self) -> None:
        """Flush, rotate if the file is full, and sync in a thread."""
        self.flush()
        if self._synced and (self._journal is None or self._journal.synced):
            return
        full = None
        if self._budget and self._state and self._size() >= max(self._budget // SEGMENTS, 2 * self._carried):
            full = self._rotate(list(self._state.values()))
        await trio.to_thread.run_sync(self._sync_all, full)

    def close(self) -> None:
        self.flush()
        self._write_checksum()
        self._sync_all(None)
        if self._cleanup is not None:
            self._cleanup.close()
        super().close()

    def _sync_all(self, full: BinaryIO | None) -> None:
        """Sync the records, the journal, and a segment that was just rotated. Runs in a thread."""
        began = time.monotonic()
        if full is not None:
            with contextlib.suppress(OSError), full:
                os.fsync(full.fileno())
            self._cleanup = self._cleanup or self._free_space()
        if self._can_sync and not self._synced:
            self._sync_file()
        if self._journal is not None:
            self._journal.sync()
        if (took := time.monotonic() - began) > SLOW_SYNC and not self._reported_slow and self._file is not None:
            self._reported_slow = True
            print_status(
                f"the disk took {took:.1f} s to sync {self._path}: a power cut may lose that much more than "
                f"the last {RECORD_SYNC_INTERVAL:g} s"
            )
            self._from_thread.append(self._line(self._now, "slow_sync", {"seconds": round(took, 3)}))
        self._advance_cleanup()

    def _advance_cleanup(self) -> None:
        """Compact twice as many bytes as were written, so that a flood cannot outrun the cleanup."""
        before = self._cleanup_position
        self._cleanup_position = self._written
        for _ in range(1 + 2 * (self._cleanup_position - before) // log_compaction.STEP):
            if self._cleanup is not None and next(self._cleanup, True):
                self._cleanup = None

    def _sync_file(self) -> None:
        self._synced = True  # before the sync, so that a concurrent write resets it
        try:
            os.fsync(self._open_file.fileno())
        except OSError as error:
            self._can_sync = self._synced = False
            print_status(
                f"{self._path}: cannot be synced ({error.strerror}); a power cut may lose more than the last "
                f"{RECORD_SYNC_INTERVAL:g} s"
            )

    def _size(self) -> int:
        return os.fstat(self._open_file.fileno()).st_size if self._file is not None and self._path.is_file() else 0

    def _rotate(self, state: list[str]) -> BinaryIO | None:
        """Begin a new segment with the current state. Return the full file, which is yet to be synced and closed."""
        self._write_checksum()
        try:
            segment = rotate(self._path)
            try:
                new_file = open(self._path, "ab+", buffering=0, opener=open_nofollow)
            except OSError:
                segment.rename(self._path)
                raise
        except OSError as error:
            self._disable_rotation(error)
            return None
        full = self._file
        self._file = new_file
        self._crc = 0
        self._write_checksummed(
            [
                self._line(
                    self._now, "segment_started", {"segment": int(segment.suffix[1:]) + 1, "repeated_lines": len(state)}
                ),
                *state,
            ]
        )
        self._synced, self._carried = False, self._size()
        return full

    def _free_space(self) -> Generator[None]:
        """Compact segments, oldest first, until they fit the budget. If that is not enough, delete the oldest."""
        if (budget := self._budget) is None:
            return
        limit = budget - 2 * budget // SEGMENTS  # leaves space for the next segment and for a temporary copy
        try:
            while self._used(budget) > limit and (old := rotated_files(self._path)):
                if uncompacted := [segment for segment in old if segment not in self._compacted]:
                    self._compacted.add(uncompacted[0])
                    with contextlib.suppress(OSError):  # no space for the copy
                        yield from compact(uncompacted[0])
                else:
                    old[0].unlink()
                    self._compacted.remove(old[0])
            sync_folder(self._path.parent)
        except OSError as error:
            self._disable_rotation(error)

    def _used(self, budget: int) -> int:
        """Return the bytes in use. An oversized open file counts as one segment, since it will be compacted."""
        return min(self._size(), budget // SEGMENTS) + sum(
            segment.stat().st_size for segment in rotated_files(self._path)
        )

    def _disable_rotation(self, error: OSError) -> None:
        print_status(f"{self._path}: cannot be rotated ({error.strerror}); it will exceed its part of the disk budget")
        self._budget = None


class JournalFile:
    """The unbuffered journal of one incarnation. It ends at a write error, or when it exceeds `budget` bytes."""

    def __init__(self, path: Path, budget: int | None = None) -> None:
        """Raises DaemonError if it cannot be opened."""
        self._path = path
        self._budget = budget
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            check_appendable(path, "a journal", b'{"journal":', b'{"t":')
            if budget is not None and path.is_file() and path.stat().st_size:
                rotate(path)
                shrink(path, budget // 2, 0)  # leaves at least half for this incarnation
            self._file: TextIO | None = open_journal(path)
            if budget is not None:  # an emulated node has none, and would block the others in its process
                with contextlib.suppress(OSError):
                    sync_folder(path.parent)
        except OSError as error:
            raise DaemonError(f"{path}: {error.strerror}; give another path for `journal=`") from None
        self._used = sum(p.stat().st_size for p in [*rotated_files(path), path] if p.is_file())
        self._written = 0
        self.synced = True

    def write(self, text: str) -> None:
        if self._file is None:
            return
        size = len(text) if text.isascii() else len(text.encode())
        self._used += size
        self._written += size
        try:
            if self._budget is not None and self._used > self._budget:
                self._used = shrink(self._path, self._budget, self._written)
                if self._used > self._budget:
                    self._end("its part of the disk budget is used up")
                    return
            self._file.write(text)
            self.synced = False
        except OSError as error:
            self._end(error.strerror or str(error))

    @property
    def ended(self) -> bool:
        return self._file is None

    def sync(self) -> None:
        """Sync the journal to disk. Runs in a thread."""
        file = self._file
        if file is not None and not self.synced:
            self.synced = True
            with contextlib.suppress(OSError, ValueError):  # a pipe, or closed meanwhile
                os.fsync(file.fileno())

    def close(self) -> None:
        if self._file is not None:
            with contextlib.suppress(OSError):
                self._file.close()
            self._file = None

    def _end(self, reason: str) -> None:
        print_status(f"{self._path}: {reason}; the journal ends here, the node continues")
        self.close()
