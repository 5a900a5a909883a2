"""Trace files as bytes or lines, plain or packed with gzip or xz, and the error that names file and line.

Files are read as streams within bounds, so neither a file of gigabytes nor a small one that unpacks to
gigabytes exhausts memory.
"""

from __future__ import annotations

import gzip
import io
import lzma
import os
import re
import tempfile
import zlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.util.atomic_write import TEMP_SUFFIX, check_destination, write_atomic

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer as Buffer

MOST_BYTES = 1 << 29  # of a trace, unpacked: some 20 million waypoints
MOST_LINE = 1 << 24  # characters of one line: a week of one node's places, one a second
MOST_RATIO = 20  # unpacked to packed; traces have 2 to 10
MOST_XZ_RATIO = 50  # xz packs tighter
XZ_MEMORY = 80 << 20  # bytes for unpacking; `xz -9` needs 65 MiB
ALWAYS_UNPACKED = 1 << 23  # bytes that may be unpacked whatever the ratio
FARTHEST = 1e12  # of times (s) and coordinates (m): sums and squares of them are still numbers
MOST_NODES = 100_000  # of a trace
_TAR = slice(257, 263)  # where a tar archive has its mark
_BLOCK = 1 << 13  # characters that are read at a time
# what str.splitlines ends a line at, besides the ends that every program knows
_BREAKS = {
    "\x0b": "a vertical tab",
    "\x0c": "a form feed",
    "\x1c": "a file separator (U+001C)",
    "\x1d": "a group separator (U+001D)",
    "\x1e": "a record separator (U+001E)",
    "\x85": "a next line (U+0085)",
    "\u2028": "a line separator (U+2028)",
    "\u2029": "a paragraph separator (U+2029)",
}
_CONTROLS = {chr(code) for code in (*range(32), 127)} - {*"\t\n\r", *_BREAKS}  # a crash leaves blocks of U+0000
# what a packed file that is neither gzip nor xz begins with
_PACKED = {b"PK\x03\x04": "zip", b"BZh": "bzip2", b"\x28\xb5\x2f\xfd": "zstd", b"7z\xbc\xaf": "7z"}


class TraceError(Exception):
    """A trace that cannot be read or written: "file:line: what was found; what to do"."""

    def __init__(self, path: Path | str, line: int | None, problem: str) -> None:
        self.path, self.line, self.problem = Path(path), line, problem
        super().__init__(f"{path}:{line}: {problem}" if line else f"{path}: {problem}")


class NotUnderstood(TraceError):
    """A line that does not fit its format: the file may have another format."""


class Truncated(TraceError):
    """A file that breaks off: what was read before is sound."""


class _Xz(io.RawIOBase):
    """Unpacks xz. Unlike lzma.LZMAFile, it limits the memory that a header can ask for."""

    def __init__(self, file: io.BufferedReader) -> None:
        self._file, self._xz = file, lzma.LZMADecompressor(lzma.FORMAT_XZ, XZ_MEMORY)

    def readinto(self, buffer: Buffer) -> int:
        view, data = memoryview(buffer), b""
        while not data:
            packed = b""
            if self._xz.eof:  # padding and another stream may follow
                packed = self._xz.unused_data
                while not (packed := packed.lstrip(b"\0")):
                    if not (packed := self._file.read(1 << 16)):
                        return 0
                self._xz = lzma.LZMADecompressor(lzma.FORMAT_XZ, XZ_MEMORY)
            elif self._xz.needs_input and not (packed := self._file.read(1 << 16)):
                raise lzma.LZMAError("truncated")
            data = self._xz.decompress(packed, len(view))
        view[: len(data)] = data
        return len(data)


class _Bounded(io.RawIOBase):
    """The unpacked bytes of a file, as far as they stay within the bounds."""

    def __init__(self, path: Path, stream: io.BufferedIOBase | _Xz, packed: int | None) -> None:
        self._path, self._stream, self._packed, self._read = path, stream, packed, 0
        self._ratio = MOST_XZ_RATIO if isinstance(stream, _Xz) else MOST_RATIO

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Buffer) -> int:
        try:
            count = self._stream.readinto(buffer)
        except (gzip.BadGzipFile, EOFError, zlib.error):
            raise TraceError(self._path, None, "damaged gzip file; download or create it again") from None
        except lzma.LZMAError:
            found = f"damaged xz file, or one that needs more than {XZ_MEMORY >> 20} MiB to unpack"
            raise TraceError(self._path, None, f"{found}; create it again, or unpack it first") from None
        self._read += count
        if self._read > MOST_BYTES:
            raise TraceError(self._path, None, f"more than {MOST_BYTES >> 20} MiB of text; split it")
        if self._packed is not None and self._read > max(ALWAYS_UNPACKED, self._ratio * self._packed):
            raise TraceError(
                self._path,
                None,
                f"unpacks to more than {self._ratio} times its size; if you trust it, unpack it first",
            )
        return count


def read_lines(path: Path, doubts: list[str] | None = None, errors: str = "strict") -> Iterator[str]:
    """The lines of a file without their ends (LF, CRLF or CR); unpacks gzip and xz whatever the file's name.

    doubts: gets a sentence if the last line has no end, as in a truncated file, and one if the text has a character
    that ends a line for some programs only, or another control character. Without `doubts`, these are refused.
    errors: "replace" lets bytes through that are not UTF-8, such as the noise of a serial line.

    Raises TraceError for a file that cannot be read, is not text, or exceeds the bounds above; some lines
    may have been yielded by then.
    """
    for lines in read_blocks(path, doubts, _BLOCK, errors):
        yield from lines


def read_blocks(path: Path, doubts: list[str] | None, size: int, errors: str = "strict") -> Iterator[list[str]]:
    """Like `read_lines`, but yields lists of lines with about `size` characters in all."""
    with open_bytes(path) as stream:
        try:
            yield from _blocks(path, stream, doubts, size, errors)
        except UnicodeDecodeError:
            raise NotUnderstood(path, None, "not a UTF-8 text file; save it as UTF-8, or give another file") from None


@contextmanager
def open_bytes(path: Path) -> Iterator[io.BufferedReader]:
    """The unpacked bytes of a file, within the bounds above. Opening and reading raise TraceError."""
    try:
        if path.exists() and not path.is_file() and not path.is_dir():  # a pipe would wait, a device never end
            raise TraceError(path, None, "not a file; give a regular file")
        try:
            file = path.open("rb")
        except ValueError:  # a zero byte in the name
            raise TraceError(path, None, "not a valid file name; check it") from None
        with file:
            stream: io.BufferedReader = io.BufferedReader(_unpacked(path, file), 1 << 16)
            if stream.peek(_TAR.stop)[_TAR] in (b"ustar\0", b"ustar "):  # readers that skip noise would join its files
                raise TraceError(path, None, "a tar archive; unpack it, and give a file or a folder from it")
            yield stream
    except FileNotFoundError:
        raise TraceError(path, None, "no such file; check the name") from None
    except OSError as error:
        raise TraceError(path, None, f"cannot be read: {error.strerror}; give a readable file") from None


def _unpacked(path: Path, file: io.BufferedReader) -> _Bounded:
    head = file.peek(6)[:6]
    for magic, name in _PACKED.items():
        if head.startswith(magic):
            raise TraceError(path, None, f"packed with {name}; unpack it, or use gzip or xz")
    if head[:2] in (b"\xff\xfe", b"\xfe\xff"):
        raise TraceError(path, None, "not a UTF-8 text file (it begins like UTF-16); save it as UTF-8")
    if head[:2] == b"\x1f\x8b":
        return _Bounded(path, gzip.GzipFile(fileobj=file), path.stat().st_size)
    if head == b"\xfd7zXZ\0":
        return _Bounded(path, _Xz(file), path.stat().st_size)
    return _Bounded(path, file, None)


def _blocks(
    path: Path, stream: io.BufferedReader, doubts: list[str] | None, size: int, errors: str
) -> Iterator[list[str]]:
    text = io.TextIOWrapper(stream, encoding="utf-8-sig", errors=errors, newline=None)
    number, told, controls = 0, False, _CONTROLS if errors == "strict" else ()
    while block := text.read(size):
        block += text.readline(MOST_LINE + 1)
        lines = block.removesuffix("\n").split("\n")
        if places := [at for sign in controls if (at := block.find(sign)) >= 0]:
            at, controls = min(places), ()
            _tell_control(path, number + block.count("\n", 0, at) + 1, block[at], doubts)
        if block.endswith("\n") and len(block) <= MOST_LINE and not any(sign in block for sign in _BREAKS):
            number += len(lines)  # the usual case, in which no line needs a closer look
            yield lines
            continue
        unended = 0 if block.endswith("\n") else number + len(lines)
        for line in lines:
            number += 1
            if len(line) + (number != unended) > MOST_LINE:
                found = f"found a line of more than {MOST_LINE >> 20} MiB"
                raise TraceError(path, number, f"{found}; give a file with shorter lines")
            if doubts is not None and number == unended:
                doubts.append(
                    f"the last line ({number}) has no line end, so the file may be truncated and its last number "
                    "may lack digits; add a line end if the file is complete"
                )
            if line and not told and line.splitlines() != [line]:
                _tell_break(path, number, line, doubts)
                told = True
        yield lines


def _tell_control(path: Path, number: int, sign: str, doubts: list[str] | None) -> None:
    """Say that a line holds a control character, or refuse it."""
    found = f"the control character U+{ord(sign):04X}, so the file may be damaged there"
    cure = "check that nothing is lost, and remove it"
    if doubts is None:
        raise TraceError(path, number, f"found {found}; {cure}")
    doubts.append(f"line {number} contains {found}; {cure}")


def _tell_break(path: Path, number: int, line: str, doubts: list[str] | None) -> None:
    """Say that a line holds a character that ends a line for some programs, or refuse it."""
    found = next(name for sign, name in _BREAKS.items() if sign in line)
    if doubts is None:
        raise TraceError(
            path,
            number,
            f"found {found}, which some programs read as a line end; replace it with a line end or a blank",
        )
    doubts.append(
        f"line {number} contains {found}, which some programs read as a line end, but this reader does not; "
        "replace it with a line end or a blank"
    )


def write_files(path: Path, files: Mapping[Path, str | bytes]) -> None:
    """Write a trace: `path` and files next to it, or else files in `path`, a new or empty folder.

    No file appears until all are written. Raises TraceError.
    """
    at = path
    try:
        with tempfile.TemporaryDirectory(TEMP_SUFFIX, ".", path.parent) as scratch:
            staged = Path(scratch, "files")
            staged.mkdir()
            for at, content in files.items():
                if at.parent != (path.parent if path in files else path):
                    raise TraceError(path, None, "found a host whose name cannot be a file name; rename it")
                check_destination(at)
                write_atomic(staged / at.name, _packed(at, content))
            if path in files:
                for at in files:
                    os.replace(staged / at.name, at)
            elif os.path.lexists(path) and (not path.is_dir() or any(path.iterdir())):
                raise TraceError(path, None, "already exists; give a new or empty folder for the file of each host")
            else:
                os.rename(staged, at := path)
    except OSError as error:
        raise TraceError(at, None, f"cannot be written: {error.strerror}") from error


def _packed(path: Path, content: str | bytes) -> bytes:
    """Packed as the name says, with the same bytes every time."""
    data = content.encode() if isinstance(content, str) else content
    if path.suffix.lower() == ".gz":
        return gzip.compress(data, compresslevel=6, mtime=0)
    return lzma.compress(data, preset=3) if path.suffix.lower() == ".xz" else data


def base_name(path: Path, *endings: str) -> str:
    """The file's name without .gz or .xz and without the first of `endings` that fits, whatever its case."""
    name = _without(_without(path.name, ".gz"), ".xz")
    for ending in endings:
        if (rest := _without(name, ending)) != name:
            return rest
    return name


def natural(name: str) -> tuple[str, str]:
    """A sort key that puts node2 before node10, and node02 before node2."""
    return re.sub(r"\d+", lambda digits: digits[0].zfill(64), name), name


def _without(name: str, ending: str) -> str:
    return name[: -len(ending)] if name.casefold().endswith(ending) else name


def companion(path: Path, ending: str, own: str) -> Path:
    """The file with `ending` (".params") that belongs to a trace whose name ends in `own` (".movements").

    It may also be x.movements.params. For a trace with another name, such as x.txt, it is x.txt.params or x.params,
    whichever exists, else x.params. Raises TraceError for several.
    """
    name, whole = base_name(path, own), base_name(path)
    names = [whole + ending, (Path(name).stem if whole == name else name) + ending]
    return find_beside(path, names) or path.with_name(names[-1])


def find_beside(path: Path, names: Sequence[str]) -> Path | None:
    """The file next to a trace that has one of these names, packed (.gz, .xz) or not; None if there is none.

    An exact match comes first; without one, case is ignored, because archives come from systems that ignore it. Raises
    TraceError for several, which may differ.
    """
    wanted = dict.fromkeys(name + packing for packing in ("", ".gz", ".xz") for name in names)
    for name in wanted:
        if os.path.islink(path.with_name(name)) and not os.path.exists(path.with_name(name)):
            raise TraceError(path, None, f"found {name} next to it, a link to nothing; restore its file, or remove it")
    there = [name for name in wanted if os.path.isfile(path.with_name(name))]  # False too for a name that cannot be
    if not there:
        folded = {name.casefold() for name in wanted}
        with suppress(OSError, ValueError), os.scandir(path.parent) as entries:
            names = [entry.name for entry in entries if entry.is_file()]
            # or it may be of that trace
            if not any(name != path.name and name.casefold() == path.name.casefold() for name in names):
                there = sorted(name for name in names if name.casefold() in folded)
    if len(there) > 1:
        raise TraceError(path, None, f"found both {there[0]} and {there[1]} next to it; keep one of them")
    return path.with_name(there[0]) if there else None
