"""Trace files as bytes or lines, plain or packed with gzip or xz, and the error that names file and line.

Files are read as streams within bounds, so neither a file of gigabytes nor a small one that unpacks to
gigabytes exhausts memory.
"""

import codecs
import gzip
import io
import lzma
import os
import re
import tempfile
import zipfile
import zlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.errors import RoamcastError
from roamcast.util.atomic_write import TEMP_SUFFIX, check_destination, write_atomic

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

MAX_BYTES = 1 << 29  # of a trace, unpacked: some 20 million waypoints
MAX_LINE = 1 << 24  # characters of one line: a week of one host's positions at 1 Hz
MAX_GZIP_RATIO = 20  # unpacked to packed; traces have 2 to 10
MAX_XZ_RATIO = 50  # xz packs tighter
XZ_MEMORY = 80 << 20  # bytes for unpacking; `xz -9` needs 65 MiB
RATIO_EXEMPT_BYTES = 1 << 23  # bytes that may be unpacked whatever the ratio
MAX_MAGNITUDE = 1e12  # of times (s) and coordinates (m): their sums and squares stay finite
MAX_HOSTS = 100_000  # of a trace
_UTF_16_MARKS = (b"\xff\xfe", b"\xfe\xff")
_WORKBOOK_PARTS = {"xl/workbook.xml", "xl/workbook.bin", "content.xml"}  # of .xlsx, .xlsb and .ods
_TAR = slice(257, 263)  # the magic number of a tar archive
_PARTITION = re.compile(r"\w[\w %]*=")
_BLOCK = 1 << 13  # characters that are read at a time
# magic numbers of unsupported archives
_ARCHIVES = {b"PK\x03\x04": "zip", b"BZh": "bzip2", b"\x28\xb5\x2f\xfd": "zstd", b"7z\xbc\xaf": "7z"}


class TraceError(RoamcastError):
    """A trace that cannot be read or written: "file:line: what was found; what to do"."""

    def __init__(self, path: Path | str, line: int | None, problem: str) -> None:
        self.path = Path(path)
        self.line = line
        self.problem = problem
        super().__init__(f"{path}:{line}: {problem}" if line else f"{path}: {problem}")


class FormatMismatch(TraceError):
    """A line that does not fit its format: the file may have another format."""


class WrongEncoding(TraceError):
    """A file whose bytes are no text in its encoding."""


class Truncated(TraceError):
    """A file that breaks off; the records before the break are valid."""


class _XzReader(io.RawIOBase):
    """Unpacks xz. Unlike lzma.LZMAFile, it limits the memory that a header can ask for."""

    def __init__(self, file: io.BufferedReader) -> None:
        self._file = file
        self._xz = lzma.LZMADecompressor(lzma.FORMAT_XZ, XZ_MEMORY)

    def readinto(self, buffer: WriteableBuffer) -> int:
        view = memoryview(buffer)
        data = b""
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


class _BoundedReader(io.RawIOBase):
    """A stream of decompressed bytes that raises TraceError beyond the size limits."""

    def __init__(self, path: Path, stream: io.BufferedIOBase | _XzReader, packed: int | None) -> None:
        self._path = path
        self._stream = stream
        self._packed = packed
        self._read = 0
        self._ratio = MAX_XZ_RATIO if isinstance(stream, _XzReader) else MAX_GZIP_RATIO

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer) -> int:
        try:
            count = self._stream.readinto(buffer)
        except gzip.BadGzipFile, EOFError, zlib.error:
            raise TraceError(self._path, None, "damaged gzip file; download or create it again") from None
        except lzma.LZMAError:
            found = f"damaged xz file, or one that needs more than {XZ_MEMORY >> 20} MiB to unpack"
            raise TraceError(self._path, None, f"{found}; create it again, or unpack it first") from None
        self._read += count
        if self._read > MAX_BYTES:
            raise TraceError(self._path, None, f"more than {MAX_BYTES >> 20} MiB of text; split it")
        if self._packed is not None and self._read > max(RATIO_EXEMPT_BYTES, self._ratio * self._packed):
            raise TraceError(
                self._path,
                None,
                f"unpacks to more than {self._ratio} times its size; if you trust it, unpack it first",
            )
        return count


def encoding_of(head: bytes, stated: str | None = None) -> str:
    """Return the encoding of a file that begins with `head`: that of its byte order mark, `stated`, or UTF-8."""
    if head.startswith(_UTF_16_MARKS):
        return "utf-16"
    return "utf-8-sig" if not stated or head.startswith(codecs.BOM_UTF8) else stated


def read_lines(path: Path, *, errors: str = "strict", encoding: str | None = None) -> Iterator[str]:
    """Yield the lines of a text file without their ends (LF, CRLF or CR). gzip and xz are recognized by content.

    `errors` is as for `bytes.decode`. Raises TraceError if the file is unreadable, is not text, or exceeds the limits.
    """
    for lines in read_blocks(path, _BLOCK, errors, encoding):
        yield from lines


def read_blocks(path: Path, size: int, errors: str = "strict", encoding: str | None = None) -> Iterator[list[str]]:
    """Yield the lines of `read_lines` in lists of about `size` characters."""
    with open_bytes(path) as stream:
        text = io.TextIOWrapper(stream, encoding_of(stream.peek(3), encoding), errors, newline=None)
        count = 0
        try:
            while block := text.read(size):
                lines = (block + text.readline(MAX_LINE + 1)).removesuffix("\n").split("\n")
                count += len(lines)
                if len(lines[-1]) > MAX_LINE:
                    found = f"found a line of more than {MAX_LINE >> 20} MiB"
                    raise TraceError(path, count, f"{found}; give a file with shorter lines")
                yield lines
        except UnicodeError:
            numbered = enumerate(read_lines(path, errors="replace", encoding=encoding), 1) if errors == "strict" else ()
            line = next((number for number, content in numbered if "\ufffd" in content), None)
            problem = f"found bytes that are no text in {encoding or 'UTF-8'}; save the file as UTF-8"
            raise WrongEncoding(path, line, problem) from None


@contextmanager
def open_bytes(path: Path) -> Iterator[io.BufferedReader]:
    """Open a file as a decompressed stream with size limits. Opening and reading raise TraceError."""
    try:
        if path.exists() and not path.is_file() and not path.is_dir():  # a pipe or device could block
            raise TraceError(path, None, "not a file; give a regular file")
        try:
            file = path.open("rb")
        except ValueError:  # a zero byte in the name
            raise TraceError(path, None, "not a valid file name; check it") from None
        with file:
            stream: io.BufferedReader = io.BufferedReader(_decompress(path, file), 1 << 16)
            if stream.peek(_TAR.stop)[_TAR] in (b"ustar\0", b"ustar "):  # readers that skip noise would join its files
                raise TraceError(path, None, "a tar archive; unpack it, and give a file or a folder from it")
            yield stream
    except FileNotFoundError:
        raise TraceError(path, None, "no such file; check the name") from None
    except OSError as error:
        raise TraceError(path, None, f"cannot be read: {error.strerror}; give a readable file") from None


def _decompress(path: Path, file: io.BufferedReader) -> _BoundedReader:
    head = file.peek(6)[:6]
    for magic, name in _ARCHIVES.items():
        if head.startswith(magic) and not _is_workbook(path):
            raise TraceError(path, None, f"packed with {name}; unpack it, or use gzip or xz")
    if head[:2] == b"\x1f\x8b":
        return _BoundedReader(path, gzip.GzipFile(fileobj=file), path.stat().st_size)
    if head == b"\xfd7zXZ\0":
        return _BoundedReader(path, _XzReader(file), path.stat().st_size)
    return _BoundedReader(path, file, None)


def _is_workbook(path: Path) -> bool:
    with suppress(zipfile.BadZipFile, NotImplementedError, ValueError), zipfile.ZipFile(path) as archive:
        return not _WORKBOOK_PARTS.isdisjoint(archive.namelist())
    return False


def list_folder(folder: Path, subfolders: bool = False) -> list[Path]:
    """Return the visible files of a folder, or its subfolders, with node2 before node10. Raises TraceError.

    Subfolders such as `node=ann` are Spark's partitions, whose files count as the folder's own.
    """
    try:
        with os.scandir(folder) as scan:
            entries = {entry.name: entry.is_dir() for entry in islice(scan, MAX_HOSTS + 1)}
    except OSError as error:
        raise TraceError(folder, None, f"cannot be read: {error.strerror}; give a trace file") from None
    found = []
    for name in sorted(entries, key=natural_key):
        if entries[name] and _PARTITION.match(name) and not os.path.islink(folder / name):
            found += list_folder(folder / name, subfolders)
        elif name[0] != "." and entries[name] == subfolders:
            found.append(folder / name)
    if max(len(entries), len(found)) > MAX_HOSTS:
        raise TraceError(folder, None, f"found more than {MAX_HOSTS} files; give at most that many")
    return found


def write_files(path: Path, files: Mapping[Path, str | bytes]) -> None:
    """Write a trace: `path` and files next to it, or else files in `path`, a new or empty folder.

    No file appears until all are written. Raises TraceError.
    """
    current = path
    try:
        with tempfile.TemporaryDirectory(TEMP_SUFFIX, ".", path.parent) as scratch:
            staged = Path(scratch, "files")
            staged.mkdir()
            for current, content in files.items():
                if current.parent != (path.parent if path in files else path):
                    raise TraceError(path, None, "found a host whose name cannot be a file name; rename it")
                check_destination(current)
                write_atomic(staged / current.name, _compress(current, content))
            if path in files:
                for current in files:
                    os.replace(staged / current.name, current)
            elif os.path.lexists(path) and (not path.is_dir() or any(path.iterdir())):
                raise TraceError(path, None, "already exists; give a new or empty folder for the file of each host")
            else:
                os.rename(staged, current := path)
    except OSError as error:
        raise TraceError(current, None, f"cannot be written: {error.strerror}") from error


def _compress(path: Path, content: str | bytes) -> bytes:
    """Compress as the file name says, reproducibly."""
    data = content.encode() if isinstance(content, str) else content
    if path.suffix.lower() == ".gz":
        return gzip.compress(data, compresslevel=6, mtime=0)
    return lzma.compress(data, preset=3) if path.suffix.lower() == ".xz" else data


def base_name(path: Path, *endings: str) -> str:
    """Return the file name without .gz or .xz and without the first matching one of `endings`, ignoring case."""
    name = _remove_suffix(_remove_suffix(path.name, ".gz"), ".xz")
    for ending in endings:
        if (rest := _remove_suffix(name, ending)) != name:
            return rest
    return name


def natural_key(name: str) -> tuple[str, str]:
    """Return a sort key that puts node2 before node10, and node02 before node2."""
    return re.sub(r"\d+", lambda digits: digits[0].zfill(64), name), name


def _remove_suffix(name: str, ending: str) -> str:
    return name[: -len(ending)] if name.casefold().endswith(ending) else name


def side_file_path(path: Path, ending: str, trace_ending: str) -> Path:
    """Return the side file with `ending` (".params") of a trace whose name ends in `trace_ending` (".movements").

    It may also be x.movements.params. For a trace with another name, such as x.txt, it is x.txt.params or x.params,
    whichever exists, else x.params. Raises TraceError for several.
    """
    name = base_name(path, trace_ending)
    full_name = base_name(path)
    names = [full_name + ending, (Path(name).stem if full_name == name else name) + ending]
    return find_side_file(path, names) or path.with_name(names[-1])


def find_side_file(path: Path, names: Sequence[str]) -> Path | None:
    """Return the file next to a trace that has one of these names, compressed or not, or None.

    An exact match comes first; without one, case is ignored, because archives come from systems that ignore it. Raises
    TraceError for several, which may differ.
    """
    wanted = dict.fromkeys(name + packing for packing in ("", ".gz", ".xz") for name in names)
    for name in wanted:
        if os.path.islink(path.with_name(name)) and not os.path.exists(path.with_name(name)):
            raise TraceError(path, None, f"found {name} next to it, a broken symlink; restore its file, or remove it")
    matches = [name for name in wanted if os.path.isfile(path.with_name(name))]
    if not matches:
        folded = {name.casefold() for name in wanted}
        with suppress(OSError, ValueError), os.scandir(path.parent) as entries:
            names = [entry.name for entry in entries if entry.is_file()]
            # With both A.movements and a.movements, a side file could belong to the other trace.
            if not any(name != path.name and name.casefold() == path.name.casefold() for name in names):
                matches = sorted(name for name in names if name.casefold() in folded)
    if len(matches) > 1:
        raise TraceError(path, None, f"found both {matches[0]} and {matches[1]} next to it; keep one of them")
    return path.with_name(matches[0]) if matches else None
