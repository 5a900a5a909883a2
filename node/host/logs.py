"""The files of a node: its records and the journal of its inputs, within a disk budget, safe from power cuts.

Records are written and synced to disk every half second. A line of the journal is written at once and synced with
them. So a power cut loses at most the last second, as long as the disk syncs within half a second; if it does not, the
node says so. A publication or delivery is written (`flush`) before its program learns of it, so killing the node loses
none; it is on disk when `synced` returns, and all who wait for that share one sync. The node writes, a thread syncs, so
a slow card delays nobody. If the disk is full, lines are lost; the node says so once and continues.
A field node also writes checksums (`node/schema/checksum.py`).

A full file of records becomes a piece `NAME.1`, `NAME.2`, ... and a new file begins, with a record `continued` and the
current state (this life, its subscriptions, links, neighbors), so that the oldest pieces can be deleted. Before that,
all pieces lose their cheap records (`thinning`). A journal cannot be cut within a life, or it would not replay: pieces
of earlier lives are deleted first, and then it ends.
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

from roamcast.node.host import DaemonError, log_compaction, print_status
from roamcast.node.host.files import check_appending, no_link
from roamcast.node.host.journal import open_journal
from roamcast.node.host.log_compaction import compact
from roamcast.node.schema import checksum
from roamcast.node.types import NodeId

PIECES = 8  # in a budget, the one being written included
SLOW = 0.5  # s; a disk that takes longer to sync is told of
# what a record begins, and which fields it is known by; the record that ends it; a later one takes its place
STATE_RECORDS = {
    "node_started": (),
    "subscribed": ("client", "hash"),
    "advertised": ("client", "hash"),
    "link_gained": ("link",),
    "neighbor_up": ("neighbor",),
    "tree_state": (),
    "interface": (),
    "clock": (),
    "machine_clock": (),
    "settings": (),
}
ENDS = {
    "unsubscribed": "subscribed",
    "unadvertised": "advertised",
    "link_lost": "link_gained",
    "neighbor_down": "neighbor_up",
}


def rotated_files(path: Path) -> list[Path]:
    """The full pieces of a rotated file, oldest first."""
    found = [p for p in path.parent.glob(f"{glob.escape(path.name)}.*") if p.name[len(path.name) + 1 :].isdecimal()]
    return sorted(found, key=lambda p: int(p.suffix[1:]))


def rotate(path: Path) -> Path:
    """Make the file its newest piece and return that path."""
    before = rotated_files(path)
    return path.rename(path.with_name(f"{path.name}.{int(before[-1].suffix[1:]) + 1 if before else 1}"))


def sync_folder(path: Path) -> None:
    """Sync a folder, so that created, renamed and removed files stay so."""
    folder = os.open(path, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def shrink(path: Path, budget: int, own: int) -> int:
    """Remove the oldest pieces until they fit `budget` bytes together with the file's `own`. Returns the bytes in
    use."""
    old = rotated_files(path)
    sizes = [p.stat().st_size for p in old]
    taken = own + sum(sizes)
    for piece, size in zip(old, sizes, strict=True):
        if taken <= budget:
            break
        piece.unlink()
        taken -= size
    return taken


class _Sync:
    """One sync of the disk, for all who wait for it."""

    def __init__(self) -> None:
        self.done = trio.Event()
        self.wanted = self.worked = False


class RecordLog:
    """JSON Lines, appended. A full disk loses records, counts them and stops nothing."""

    def __init__(self, path: Path | None, node: NodeId) -> None:
        self.lost = 0
        self._written = 0  # bytes, ever
        self.kept = path is not None  # whether there is a file at all
        self._node = node
        self._waiting: list[str] = []
        self._file: FileIO | None = None
        self._wanted = trio.Event()  # somebody waits for the next sync
        self._next = _Sync()
        if path is not None:
            try:
                path.parent.mkdir(parents=True, exist_ok=True)
                check_appending(path, "a node's records", b'{"t":')
                self._file = open(path, "ab+", buffering=0, opener=no_link)
                self._cut_torn_line()
            except OSError as error:
                raise DaemonError(f"{path}: {error.strerror}; give another path for --records") from None

    @property
    def _disk(self) -> FileIO:
        assert self._file is not None  # lines are kept
        return self._file

    def append(self, t: float, kind: str, fields: dict[str, object]) -> None:
        if self._file is not None:
            line = {"t": round(t, 6), "node": self._node, "kind": kind, **fields}
            self._waiting.append(json.dumps(line, separators=(",", ":"), ensure_ascii=False))

    def flush(self) -> bool:
        """Write what was appended to the operating system, which keeps it even if this process is killed. Returns
        whether all of it was written."""
        lines = self._waiting
        if not lines:
            return True
        self._waiting = []
        return self._write(lines)

    async def synced(self) -> bool:
        """Wait until everything appended so far is on disk. Returns False if it will not be."""
        if not self.flush() or self._file is None:
            return False
        sync = self._next
        sync.wanted = True
        self._wanted.set()
        await sync.done.wait()
        return sync.worked

    async def keep_often(self, pause: float) -> None:
        """Keep what is appended: after each pause (s), and when somebody waits for it."""
        try:
            while True:
                with trio.move_on_after(pause):
                    await self._wanted.wait()
                self._wanted = trio.Event()
                sync, self._next = self._next, _Sync()
                try:
                    sync.worked = await self.keep(sync.wanted)
                finally:
                    sync.done.set()
        finally:
            self.flush()

    async def keep(self, wanted: bool = False) -> bool:
        """Write, and sync in a thread if `wanted`. Returns whether what was written is on disk."""
        self.flush()
        return wanted and await trio.to_thread.run_sync(self._sync_file)

    def _sync_file(self) -> bool:
        try:
            os.fsync(self._disk.fileno())
        except OSError:
            return False
        return True

    def close(self) -> None:
        self.flush()
        if self._file is not None:
            self._file.close()

    def _write(self, lines: list[str]) -> bool:
        """Whether they are written; with an error none of them is."""
        try:
            self._put(lines)
        except OSError as error:
            if not self.lost:
                print_status(f"{self._disk.name}: {error.strerror}; records are lost until this is fixed")
            self.lost += len(lines)
            return False
        return True

    def _put(self, lines: list[str]) -> None:
        """Write all of them, or none. Raises OSError."""
        data = ("\n".join(lines) + "\n").encode("utf-8", "replace")
        whole = os.fstat(self._disk.fileno()).st_size
        self._written += len(data)
        try:
            while data:
                data = data[self._disk.write(data) :]
        except OSError:
            with contextlib.suppress(OSError):  # no half a line before the next good one
                self._disk.truncate(whole)
            raise

    def _cut_torn_line(self) -> None:
        """What an earlier life was cut off in the middle of would spoil the line that comes after it."""
        end = size = self._disk.seek(0, os.SEEK_END)
        while end > 0:
            start = max(end - 65536, 0)
            self._disk.seek(start)
            if (at := self._disk.read(end - start).rfind(b"\n")) >= 0:
                end = start + at + 1
                break
            end = start
        if end < size:
            self._disk.truncate(end)


class FieldRecordLog(RecordLog):
    """Records of a node in the field: synced, and rotated within `budget` bytes. Also syncs `journal`."""

    def __init__(self, path: Path | None, node: NodeId, budget: int | None, journal: JournalFile | None) -> None:
        super().__init__(path, node)
        self._path, self._budget, self._journal = path or Path(), budget, journal  # there is no file without a path
        self._standing: dict[tuple[object, ...], str] = {}
        self._told = 0  # of the records lost
        self._now = 0.0
        self._crc = 0  # of the lines that this life has in this piece
        self._unchecked_since: float | None = None  # s; None if a checksum follows them all
        self._synced = True  # nothing was written since
        self._from_thread: list[str] = []  # lines to write with the next: the thread touches none that wait
        self._carried = 0  # bytes at the head of this piece that its predecessor holds too
        self._sync = self._file is not None and self._path.is_file()  # until it fails
        self._slow = False
        self._thinned: set[Path] = set()
        self._room: Generator[None, None, None] | None = None  # being made
        self._paced = 0  # `_written` at the last step of that
        if self._sync:
            with contextlib.suppress(OSError):
                sync_folder(self._path.parent)

    def append(self, t: float, kind: str, fields: dict[str, object]) -> None:
        super().append(t, kind, fields)
        self._now = t
        if self._file is None:
            return
        if kind in ENDS:
            began = ENDS[kind]
            self._standing.pop((began, *(fields[name] for name in STATE_RECORDS[began])), "")
        elif kind in STATE_RECORDS:
            key = kind, *(fields[name] for name in STATE_RECORDS[kind])
            self._standing.pop(key, None)
            self._standing[key] = self._waiting[-1]

    def flush(self) -> bool:
        lines, self._waiting = self._waiting, []
        while self._from_thread:
            lines.append(self._from_thread.pop())
        if self._file is None or not lines:
            return True
        lost = self.lost
        if lost > self._told:  # at the time of the first record behind the gap
            lines.insert(0, self._line("records_lost", json.loads(lines[0])["t"], records=lost - self._told))
        worked = self._write_summed(lines)
        self._synced = False  # only now: a sync that began during the write may not hold what was written
        if worked:
            self._told = lost
            return True
        self.lost -= lost > self._told
        return False

    def _write_summed(self, lines: list[str]) -> bool:
        """Write the lines, and a checksum if one is due."""
        if not self._write(lines):
            return False
        self._crc = checksum.update(self._crc, (line.encode("utf-8", "replace") for line in lines))
        if self._unchecked_since is None:
            self._unchecked_since = json.loads(lines[0])["t"]
        if self._now - self._unchecked_since >= checksum.INTERVAL:
            self._write_checksum()
        return True

    def _write_checksum(self) -> None:
        """If there is no room for it, no record is lost: the next checksum covers the same lines."""
        if self._unchecked_since is not None:
            with contextlib.suppress(OSError):
                self._put([self._line(checksum.KIND, self._now, crc=self._crc)])
                self._unchecked_since, self._synced = None, False

    async def keep(self, wanted: bool = True) -> bool:
        """Write, and sync in a thread, `wanted` or not. Returns whether all that was written is on disk."""
        self.flush()
        if self._synced and (self._journal is None or self._journal.synced):
            return self._sync or self._file is None
        full = None
        if (
            self._budget is not None
            and self._standing
            and self._size() >= max(self._budget // PIECES, 2 * self._carried)
        ):
            full = self._rotate(list(self._standing.values()))
        return await trio.to_thread.run_sync(self._sync_all, full)

    def close(self) -> None:
        self.flush()
        self._write_checksum()
        self._sync_all(None)
        if self._room is not None:
            self._room.close()
        super().close()

    def _sync_all(self, full: BinaryIO | None) -> bool:
        """Records and journal on the disk, and the piece that was just filled. Called from a thread."""
        began = time.monotonic()
        if full is not None:
            with contextlib.suppress(OSError), full:
                os.fsync(full.fileno())
            self._room = self._room or self._make_room()
        worked = self._sync
        if self._sync and not self._synced:
            worked = self._sync_file()
        if self._journal is not None:
            self._journal.sync()
        if (took := time.monotonic() - began) > SLOW and not self._slow and self._file is not None:
            self._slow = True
            print_status(
                f"the disk took {took:.1f} s to sync {self._path}: a power cut may lose that much more than "
                "the last second"
            )
            self._from_thread.append(self._line("slow_sync", self._now, seconds=round(took, 3)))
        self._keep_pace()
        return worked

    def _keep_pace(self) -> None:
        """Make room faster than it is taken, or a flood would fill the disk. A piece is read once."""
        before, self._paced = self._paced, self._written
        for _ in range(1 + 2 * (self._paced - before) // log_compaction.STEP):
            if self._room is not None and next(self._room, True):
                self._room = None

    def _sync_file(self) -> bool:
        self._synced = True  # what is written meanwhile says otherwise
        try:
            os.fsync(self._disk.fileno())
        except OSError as error:
            self._sync = self._synced = False
            print_status(
                f"{self._path}: cannot be synced ({error.strerror}); a power cut may lose more than the last second"
            )
        return self._sync

    def _size(self) -> int:
        return os.fstat(self._disk.fileno()).st_size if self._file is not None and self._path.is_file() else 0

    def _line(self, kind: str, t: float, **fields: object) -> str:
        line = {"t": round(t, 6), "node": self._node, "kind": kind, **fields}
        return json.dumps(line, separators=(",", ":"))

    def _rotate(self, standing: list[str]) -> BinaryIO | None:
        """Begin a new piece with what still stands; the full one, to be synced and closed."""
        self._write_checksum()
        try:
            piece = rotate(self._path)
            try:
                fresh = open(self._path, "ab+", buffering=0, opener=no_link)
            except OSError:
                piece.rename(self._path)  # and on in the old one
                raise
        except OSError as error:
            self._no_more_pieces(error)
            return None
        full, self._file = self._file, fresh
        self._crc = 0
        self._write_summed(
            [self._line("continued", self._now, piece=int(piece.suffix[1:]) + 1, carried=len(standing)), *standing]
        )
        self._synced, self._carried = False, self._size()
        return full

    def _make_room(self) -> Generator[None, None, None]:
        """Thin the pieces, oldest first, until there is room; if that is not enough, remove the oldest."""
        if (budget := self._budget) is None:
            return
        most = budget - 2 * budget // PIECES  # room for the next piece, and for the copy of one
        scratch = self._path.with_name(f".{self._path.name}.thinned")
        try:
            while self._taken(budget) > most and (old := rotated_files(self._path)):
                if fresh := [piece for piece in old if piece not in self._thinned]:
                    self._thinned.add(fresh[0])
                    with contextlib.suppress(OSError):  # without room for its copy, the piece stays as it is
                        yield from compact(fresh[0], scratch)
                else:
                    old[0].unlink()
                    self._thinned.remove(old[0])
            sync_folder(self._path.parent)
        except OSError as error:
            self._no_more_pieces(error)

    def _taken(self, budget: int) -> int:
        """Bytes. A flood may have made the file far longer than a piece; it will be thinned, so nothing goes for it."""
        return min(self._size(), budget // PIECES) + sum(piece.stat().st_size for piece in rotated_files(self._path))

    def _no_more_pieces(self, error: OSError) -> None:
        print_status(f"{self._path}: cannot be rotated ({error.strerror}); it will exceed its part of the disk budget")
        self._budget = None


class JournalFile:
    """The journal of one life; each line is written at once. It ends at the first line that cannot be written or
    does not fit the budget, because with a gap it would not replay."""

    def __init__(self, path: Path, budget: int | None = None) -> None:
        """Raises DaemonError if it cannot be opened."""
        self._path, self._budget = path, budget
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            check_appending(path, "a journal", b'{"journal":', b'{"t":')
            if budget is not None and path.is_file() and path.stat().st_size:
                rotate(path)
                shrink(path, budget // 2, 0)  # this life has at least half
            self._file: TextIO | None = open_journal(path)
            with contextlib.suppress(OSError):
                sync_folder(path.parent)
        except OSError as error:
            raise DaemonError(f"{path}: {error.strerror}; give another path for --journal") from None
        self._taken = sum(p.stat().st_size for p in [*rotated_files(path), path] if p.is_file())
        self._written = 0
        self.synced = True

    def write(self, text: str) -> None:
        if self._file is None:
            return
        size = len(text) if text.isascii() else len(text.encode())
        self._taken += size
        self._written += size
        try:
            if self._budget is not None and self._taken > self._budget:
                self._taken = shrink(self._path, self._budget, self._written)
                if self._taken > self._budget:
                    self._end("its part of the disk budget is used up")
                    return
            self._file.write(text)
            self.synced = False
        except OSError as error:
            self._end(error.strerror or str(error))

    @property
    def ended(self) -> bool:
        """Whether the journal has ended."""
        return self._file is None

    def sync(self) -> None:
        """Sync what was written to disk; called from a thread."""
        file = self._file
        if file is not None and not self.synced:
            self.synced = True
            with contextlib.suppress(OSError, ValueError):  # not every file can; it may have ended meanwhile
                os.fsync(file.fileno())

    def close(self) -> None:
        if self._file is not None:
            with contextlib.suppress(OSError):
                self._file.close()
            self._file = None

    def _end(self, why: str) -> None:
        print_status(f"{self._path}: {why}; the journal ends here, the node continues")
        self.close()
