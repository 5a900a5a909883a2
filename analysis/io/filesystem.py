"""Paths on the local disk and in object stores.

A local path is a `pathlib.Path`. A URI such as `s3://bucket/runs` is a `RemotePath`, which has the same methods, as far
as the analysis uses them, on top of `pyarrow.fs`. Both raise OSError. The functions below cover the differences.
"""

import errno
import fnmatch
import functools
import io
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import IO, Any, NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.util import atomic_write

READ_BUFFER = 2**20  # bytes; each read from an object store is a request
CONNECT_TIMEOUT = 3.0  # s
_URI = re.compile(r"([a-z][a-z0-9]+)://(.*)", re.DOTALL)
_WILDCARD = re.compile(r"[*?\[]")


class FileStatus(NamedTuple):
    """The fields of `os.stat_result` that an object store has."""

    st_size: int
    st_mtime: float
    st_mtime_ns: int


@dataclass(frozen=True, order=True)
class RemotePath:
    """A file or folder in an object store. It holds no connection: each process uses its own credentials."""

    scheme: str
    key: PurePosixPath  # starts with the bucket

    def __str__(self) -> str:
        return f"{self.scheme}://{self.key}"

    def __truediv__(self, name: str | os.PathLike[str]) -> RemotePath:
        return RemotePath(self.scheme, self.key / name)

    @property
    def name(self) -> str:
        return self.key.name

    @property
    def stem(self) -> str:
        return self.key.stem

    @property
    def suffix(self) -> str:
        return self.key.suffix

    @property
    def parent(self) -> RemotePath:
        return RemotePath(self.scheme, self.key.parent) if len(self.key.parts) > 1 else self

    def with_name(self, name: str) -> RemotePath:
        return self.parent / name

    def resolve(self) -> RemotePath:
        return self

    absolute = resolve

    def exists(self) -> bool:
        return bool(self._info().type.name != "NotFound")

    def is_file(self) -> bool:
        return bool(self._info().is_file)

    def is_dir(self) -> bool:
        return bool(self._info().type.name == "Directory")

    def stat(self) -> FileStatus:
        info = self._info()
        if info.type.name == "NotFound":
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(self))
        modified = info.mtime_ns or 0
        return FileStatus(info.size or 0, modified / 1e9, modified)

    def iterdir(self) -> Iterator[RemotePath]:
        """Return the entries of this folder. A missing folder is empty, because a store cannot tell the two apart."""
        from pyarrow.fs import FileSelector

        with self._access() as (store, key):
            entries = store.get_file_info(FileSelector(key, allow_not_found=True))
        return (self / entry.base_name for entry in entries)

    def glob(self, pattern: str) -> Iterator[RemotePath]:
        """Yield the paths that match a relative pattern. `**` is not supported."""
        first, _, rest = pattern.partition("/")
        for entry in self.iterdir():
            if fnmatch.fnmatchcase(entry.name, first):
                yield from entry.glob(rest) if rest else [entry]

    def open(self, mode: str = "r", *, encoding: str | None = None, errors: str | None = None) -> IO[Any]:
        """Open the file to read (seekable) or to write. A written file appears when it is closed."""
        with self._access() as (store, key):
            file: IO[bytes] = (
                store.open_output_stream(key, compression=None)
                if "w" in mode
                else io.BufferedReader(store.open_input_file(key), READ_BUFFER)
            )
        return file if "b" in mode else io.TextIOWrapper(file, encoding or "utf-8", errors)

    def read_bytes(self) -> bytes:
        with self._access() as (store, key), store.open_input_file(key) as file:
            return bytes(file.read())

    def read_text(self, encoding: str = "utf-8", errors: str = "strict") -> str:
        return self.read_bytes().decode(encoding, errors)

    def write_bytes(self, data: bytes) -> None:
        with self._access() as (store, key), store.open_output_stream(key, compression=None) as file:
            file.write(data)

    def write_text(self, text: str, encoding: str = "utf-8") -> None:
        self.write_bytes(text.encode(encoding))

    def mkdir(self, *, parents: bool = False, exist_ok: bool = False) -> None:
        """Do nothing: a folder exists as soon as it has a file."""

    def unlink(self, missing_ok: bool = False) -> None:
        try:
            with self._access() as (store, key):
                store.delete_file(key)
        except FileNotFoundError:
            if not missing_ok:
                raise

    def _info(self) -> Any:
        with self._access() as (store, key):
            return store.get_file_info(key)

    @contextmanager
    def _access(self) -> Iterator[tuple[Any, str]]:
        """Yield `to_arrow(self)`, and give Arrow's errors the `strerror` and `filename` that pathlib's have."""
        try:
            yield to_arrow(self)
        except OSError as error:
            reason = os.strerror(error.errno) if error.errno else str(error)
            raise OSError(error.errno or errno.EIO, reason, str(self)) from None


type AnyPath = Path | RemotePath
PathLike = str | os.PathLike[str] | RemotePath


def as_path(location: PathLike) -> AnyPath:
    """Return the path for a file name or a URI, without accessing it. Raises AnalysisError for an unsupported URI."""
    if isinstance(location, RemotePath):
        return location
    if not (uri := _URI.fullmatch(os.fspath(location))):
        return Path(os.path.expanduser(location))
    scheme, key = uri.groups()
    if scheme == "file":
        return Path(key)
    if scheme not in ("s3", "s3a") or not key.partition("/")[0]:
        raise AnalysisError(f"{location}: unsupported location; give a local path or s3://BUCKET/PATH")
    return RemotePath("s3", PurePosixPath(key))


def expand(pattern: PathLike) -> list[AnyPath]:
    """Return the sorted matches of a path with wildcards. As in a shell, a path without matches stands for itself."""
    path = base = as_path(pattern)
    if not _WILDCARD.search(str(path)) or path.exists():
        return [path]
    parts: list[str] = []
    while _WILDCARD.search(str(base)) and base.parent != base:
        parts.insert(0, base.name)
        base = base.parent
    matches: list[AnyPath] = [*base.glob("/".join(parts))]
    return sorted(matches, key=str) or [path]


def relative_name(path: AnyPath, folder: AnyPath) -> str:
    """Return the name of `path` within `folder`, such as "nodes/0.jsonl"."""
    return str(PurePosixPath(str(path)).relative_to(str(folder)))


def to_arrow(path: AnyPath) -> tuple[Any, str]:
    """Return the `pyarrow.fs.FileSystem` of a path, and its name there.

    Raises AnalysisError if the store is unreachable or lacks the bucket. So does every access to a `RemotePath`.
    """
    if isinstance(path, RemotePath):
        endpoint = os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL")
        return _connect(path.key.parts[0], endpoint), str(path.key)
    from pyarrow.fs import LocalFileSystem

    return LocalFileSystem(), str(path.absolute())


def to_spark(path: AnyPath) -> str:
    """Return the URI for Spark's own readers, with Hadoop's wildcards escaped."""
    uri = f"s3a://{path.key}" if isinstance(path, RemotePath) else f"file://{path.absolute()}"
    return re.sub(r"[\\*?\[\]{}]", r"\\\g<0>", uri)


def write_atomic(path: AnyPath, content: str | bytes) -> None:
    """Replace a file so that readers see the old or the new content. Missing folders are created."""
    if isinstance(path, RemotePath):
        path.write_bytes(content.encode() if isinstance(content, str) else content)
    else:
        path.parent.mkdir(parents=True, exist_ok=True)
        atomic_write.write_atomic(path, content)


def move(source: AnyPath, target: AnyPath) -> None:
    """Replace a file with another of the same file system or store. The source goes once the target is whole."""
    target.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(source, Path):
        shutil.move(source, str(target))
    else:
        with source._access() as (store, key):
            store.move(key, to_arrow(target)[1])


def remove_tree(folder: AnyPath) -> None:
    """Delete a folder with its content, if it exists."""
    with suppress(FileNotFoundError):
        if isinstance(folder, Path):
            shutil.rmtree(folder)
        elif folder.is_dir():
            with folder._access() as (store, key):
                store.delete_dir(key)


def remove(path: AnyPath) -> None:
    """Delete a file, or a folder with its content."""
    if path.is_dir():
        remove_tree(path)
    else:
        path.unlink(missing_ok=True)


@contextmanager
def local_copy(path: AnyPath) -> Iterator[Path]:
    """Yield a local file with this name and content, for readers that need one. A missing file stays missing."""
    if isinstance(path, Path):
        yield path
        return
    with tempfile.TemporaryDirectory(prefix="roamcast-") as folder:
        copy = Path(folder, path.name)
        with suppress(FileNotFoundError), path.open("rb") as source, copy.open("wb") as target:
            shutil.copyfileobj(source, target)
        yield copy


@functools.cache
def _connect(bucket: str, endpoint: str | None) -> Any:
    from pyarrow import fs

    try:
        region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION")
        store = fs.S3FileSystem(
            region=region or ("us-east-1" if endpoint else fs.resolve_s3_region(bucket)),
            endpoint_override=endpoint,
            connect_timeout=CONNECT_TIMEOUT,
        )
        exists = store.get_file_info(bucket).type != fs.FileType.NotFound
    except (OSError, ValueError) as error:
        raise AnalysisError(
            f"s3://{bucket}: cannot access the bucket at {endpoint or 'AWS'} ({str(error).rpartition('AWS Error ')[2]})"
            "; check its name, AWS_ENDPOINT_URL and your AWS credentials"
        ) from None
    if not exists:
        raise AnalysisError(f"s3://{bucket}: no such bucket at {endpoint or 'AWS'}; check its name, or create it")
    return store
