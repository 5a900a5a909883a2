"""The run directory: the inputs and outputs of one run.

scenario.toml   resolved, with the seed        world.jsonl      ground truth of hosts and links
manifest.json   versions, machine, outcome     nodes/N.jsonl    the records of node N
schema.json     of its messages and records    captures/N.pcap  the frames at node N
trace.movements.gz  the movement of all hosts
trace.contacts.gz   in its place, for a contact trace
publications.csv    the log as replayed, if the scenario names one
footprints      the map file of radio.obstacles, if the scenario names one
parts/*.py      the source of plug-ins
"""

import json
import os
import platform
import re
import shutil
import sys
import time
from collections.abc import Callable
from datetime import UTC, datetime
from importlib import metadata
from pathlib import Path

from roamcast import compiled
from roamcast.emulation.capture import control
from roamcast.emulation.capture.pcap import Captures, datagrams
from roamcast.emulation.record_writer import RecordWriter
from roamcast.emulation.records import (
    TRUNCATED_CAPTURES,
    AppendOnlyFile,
    DiskFull,
    flush_all,
    is_disk_full,
)
from roamcast.errors import RoamcastError
from roamcast.migrations.runs import RUN, SCHEMA_FILE
from roamcast.node import __version__
from roamcast.node.schema import description
from roamcast.util import sudo
from roamcast.util.checksums import fingerprint
from roamcast.util.phrases import abbreviate

MANIFEST_BYTES = 1 << 14  # reserved at the start, so that the outcome can be written to a full disk
MAX_LISTED_CAPTURES = 20
MAX_NAME_BYTES = 128  # bytes: file systems take 255
# The inputs of the analysis. The manifest holds their fingerprints.
FINGERPRINTED = (
    *("scenario.toml", SCHEMA_FILE, "trace.*.gz", "footprints", "world.jsonl"),
    *("nodes/*.jsonl", "captures/*.pcap", f"{control.FOLDER}/*.pcap"),
)
PACKAGES = ("numpy", "scipy", "cbor2", "trio", "pydantic")

RUNNING = "running"
COMPLETE = "complete"
INTERRUPTED = "interrupted"
DISK_FULL = "disk_full"
FAILED = "failed"


class RunDirError(RoamcastError):
    """The run directory cannot be created. The message is one line and ends with a hint."""


def default_path(name: str, seed: int | None = None) -> Path:
    """Return runs/<name>-s<seed>-<yyyymmdd-hhmmss>, with the name made safe for a file system.

    Without a seed, return runs/<name>-seeds-<yyyymmdd-hhmmss>, the folder for a sweep of several.
    """
    seeds = "seeds" if seed is None else f"s{seed}"
    return Path("runs") / f"{slug(name)}-{seeds}-{datetime.now():%Y%m%d-%H%M%S}"


def slug(name: str) -> str:
    """Return a name that is safe for a file system."""
    return re.sub(r"[^\w.-]+", "-", name).strip(".-").encode()[:MAX_NAME_BYTES].decode(errors="ignore") or "run"


class RunDirectory:
    """The folder of one run and its open files. Times are the run's, in s."""

    def __init__(
        self,
        path: Path,
        scenario_toml: str,
        *,
        world: str,
        now: Callable[[], float],
        input_root: str = "",
        **extra: object,
    ) -> None:
        """Create the directory. `extra` goes into the manifest. Raises RunDirError.

        A cluster's worker has its copies of the input files below `input_root`. The manifest names the originals.
        """
        try:
            str(path.absolute()).encode()
        except UnicodeEncodeError:
            raise RunDirError(
                f"{path}: its name is not UTF-8, and the analysis cannot open such a folder; choose another with `out=`"
            ) from None
        self.path = path
        self._now = now
        self._input_root = input_root
        self._files: list[RecordWriter | AppendOnlyFile | Captures] = []
        sudo.declare_output(path)
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.mkdir()
        except OSError as error:
            if path.exists() or path.is_symlink():
                raise RunDirError(f"{path}: exists already; choose another with `out=`, or remove it") from None
            raise _creation_error(path, error) from None
        self.manifest: dict[str, object] = {
            "format": RUN.version,
            "roamcast": __version__,
            "commit": _commit(Path(__file__).resolve().parent.parent / ".git"),
            "compiled": compiled.is_active(),
            "world": world,
            "outcome": RUNNING,
            "reason": None,
            "ended": 0.0,
            "started": _utc_now(),
            "stopped": None,
            "seconds": None,
            "machine": _machine(),
            "packages": {name: metadata.version(name) for name in PACKAGES},
            "fidelity": {},
            "notes": [],
            **extra,
        }
        self._reserved = MANIFEST_BYTES + (len(json.dumps(extra, indent=1)) if extra else 0)
        self._start = time.monotonic()
        try:
            for folder in ("nodes", "captures", "journals"):
                (path / folder).mkdir()
            self._write_manifest()
            self._write("scenario.toml", scenario_toml.encode())
            self._write(SCHEMA_FILE, description.to_json(description.describe()).encode())
        except (OSError, DiskFull) as error:
            self.discard()
            raise _creation_error(path, error) from None

    def world_records(self) -> Callable[..., None]:
        """Return the world's `record(kind, **fields)` function."""
        return self._records(self.path / "world.jsonl", -1)

    def node_records(self, node: int) -> Callable[..., None]:
        """Return a node's `record(kind, **fields)` function."""
        return self._records(self.path / "nodes" / f"{node}.jsonl", node)

    def captures(self, hosts: int, port: int, epoch: float, max_bytes: int | None = None) -> Captures:
        """Create the hosts' pcap files. `epoch` is the Unix time of run time 0, and `max_bytes` limits each file."""
        captures = Captures(self.path / "captures", hosts, epoch, datagrams(port), max_bytes=max_bytes)
        self._files.append(captures)
        return captures

    def control_captures(self, hosts: int, port: int, epoch: float) -> control.ControlCaptures:
        """Create pcap files as `captures` does, but only for the control messages."""
        folder = self.path / control.FOLDER
        folder.mkdir()
        captures = Captures(folder, hosts, epoch, datagrams(port))
        self._files.append(captures)
        return control.ControlCaptures(captures)

    def journal(self, node: int) -> AppendOnlyFile:
        """Create the journal of a node's inputs, which spans its restarts."""
        file = AppendOnlyFile(self.path / "journals" / f"{node}.journal")
        self._files.append(file)
        return file

    def flush(self) -> None:
        """Write out all records and captures. Raises DiskFull after trying every file."""
        flush_all(self._files)

    def finish(self, outcome: str, ended: float, reason: str | None = None, **extra: object) -> str:
        """Flush all files and write the final manifest. Return the outcome, which may have become DISK_FULL.

        `ended` is the run time reached (s), and `extra` goes into the manifest.
        """
        try:
            self.flush()
        except DiskFull as error:
            if outcome != DISK_FULL:
                outcome = DISK_FULL
                reason = str(error)
        self._record_truncation()
        for folder in ("captures", "journals"):
            if not any((self.path / folder).iterdir()):
                (self.path / folder).rmdir()
        self.manifest.update(
            outcome=outcome,
            reason=reason,
            ended=round(ended, 6),
            stopped=_utc_now(),
            seconds=round(time.monotonic() - self._start, 3),
            **extra,
        )
        try:
            self._write_manifest(final=True, files=self._fingerprints())
        except DiskFull:  # the reserved space does not cover fingerprints
            self._write_manifest(final=True)
        return outcome

    def _fingerprints(self) -> dict[str, str | None]:
        files = (file for pattern in FINGERPRINTED for file in sorted(self.path.glob(pattern)))
        return {file.relative_to(self.path).as_posix(): fingerprint(file) for file in files}

    def _record_truncation(self) -> None:
        """Record in the manifest which captures reached their size limit."""
        try:
            names = sorted((self.path / TRUNCATED_CAPTURES).read_text().split(), key=lambda name: (len(name), name))
            (self.path / TRUNCATED_CAPTURES).unlink()
        except OSError:
            return
        shown = abbreviate(names, MAX_LISTED_CAPTURES)
        self.manifest["captures_cut"] = len(names)
        notes = self.manifest["notes"]
        assert isinstance(notes, list)
        notes.append(
            f"captures that reached run.capture_limit and lack all later frames: {shown}; frames and records "
            "are not compared"
        )

    def copy(self, file: Path, name: str) -> None:
        """Copy an input file, or the files of a folder, into the directory. Raises DiskFull."""
        if not file.is_dir():
            return self._write(name, file.read_bytes())
        for part in filter(Path.is_file, [*file.iterdir(), *file.glob("*=*/**")]):  # with Spark's partitions
            self.keep(f"{name}/{part.relative_to(file)}", part.read_bytes())

    def keep(self, name: str, content: bytes) -> None:
        """Store a file, creating its subfolder if needed. Raises DiskFull."""
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        self._write(name, content)

    def discard(self) -> None:
        """Delete the directory and its contents."""
        shutil.rmtree(self.path, ignore_errors=True)

    def _records(self, path: Path, node: int) -> Callable[..., None]:
        writer = RecordWriter(path, node, self._now)
        self._files.append(writer)
        return writer.record

    def _write(self, name: str, content: bytes) -> None:
        file = AppendOnlyFile(self.path / name)
        file.append(content)
        file.flush()

    def _write_manifest(self, final: bool = False, **extra: object) -> None:
        """Overwrite the manifest in place, in space reserved with blanks, so that this works on a full disk."""
        escaped_root = json.dumps(self._input_root)[1:-1]
        text = json.dumps(self.manifest | extra, indent=1).replace(escaped_root, "").encode() + b"\n"
        path = self.path / "manifest.json"
        try:
            descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o666)
            with open(descriptor, "wb", buffering=0) as file:
                data = memoryview(text.ljust(self._reserved))
                while data:  # a nearly full disk gives a short write, not an error
                    data = data[file.write(data) :]
                if final:
                    os.ftruncate(file.fileno(), len(text))
        except OSError as error:
            if is_disk_full(error):
                raise DiskFull(f"manifest.json: {error.strerror}") from None
            raise


def _creation_error(path: Path, error: OSError | DiskFull) -> RunDirError:
    reason = getattr(error, "strerror", None) or error
    full = isinstance(error, DiskFull) or is_disk_full(error)
    remedy = "free some space, or choose another disk" if full else "choose a folder you may write to"
    return RunDirError(f"{path}: cannot be created: {reason}; {remedy} with `out=`")


def _utc_now() -> str:
    return datetime.now(UTC).isoformat(timespec="seconds")


def _machine() -> dict[str, object]:
    return {
        "system": platform.system(),
        "release": platform.release(),
        "architecture": platform.machine(),
        "cpus": os.cpu_count(),
        "python": sys.version.split()[0],
    }


def _commit(git: Path) -> str | None:
    """Return the commit of a .git folder, or None for an installed package or a linked worktree."""
    try:
        head = (git / "HEAD").read_text().strip()
        if not head.startswith("ref: "):
            return _hash(head)
        name = head.removeprefix("ref: ")
        if (git / name).is_file():
            return _hash((git / name).read_text().strip())
        packed = (line.split() for line in (git / "packed-refs").read_text().splitlines())
        return next((_hash(words[0]) for words in packed if words[1:] == [name]), None)
    except OSError, ValueError:  # includes UnicodeDecodeError
        return None


def _hash(text: str) -> str | None:
    return text if re.fullmatch("[0-9a-f]{40}|[0-9a-f]{64}", text) else None
