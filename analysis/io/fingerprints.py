"""Whether the files of a run directory are those that the run wrote.

A file from another run, or one that was cut or edited, can look sound line by line. The manifest's `files` has a
fingerprint of each, taken when the run ended.
"""

from __future__ import annotations

import os
import zlib
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from roamcast.analysis.captures.files import capture_name
from roamcast.util.checksums import (
    CHECKSUM_KEY,
    CHUNK,
    FINGERPRINT,
    checksum_matches,
    fingerprint,
    fingerprint_unpacked,
)

DRAWN = ("outcomes", "radio_links", "tree_links")  # tables that figures read again
EDITED = "manifest.json was changed after the run ended: what it says of the run may be wrong"
UNSEALED = "manifest.json has no checksum: it was changed after the run ended, or an older version wrote it"


def edits(manifest: Mapping[str, Any]) -> list[str]:
    """A note unless a manifest is as its run left it. A run writes the checksum at its end, with `files`."""
    if CHECKSUM_KEY in manifest:
        return [] if checksum_matches(manifest) else [EDITED]
    return [UNSEALED] if "files" in manifest else []


def checksum(tables: Path, *names: str) -> int | None:
    """Of all bytes of these tables in a folder, because Parquet does not notice a changed one, and readers take any
    file in a table's folder. None if one cannot be read."""
    found = 0
    for table in (tables / f"{name}.parquet" for name in names):
        for part in filter(Path.is_file, [table, *sorted(table.rglob("*"))]):
            found = zlib.crc32(os.fsencode(part.relative_to(tables)), found)
            try:
                with part.open("rb") as file:
                    while chunk := file.read(CHUNK):
                        found = zlib.crc32(chunk, found)
            except OSError:
                return None
    return found


def ingested(tables: Path, kinds: Iterable[str]) -> int | None:
    """The checksum of the tables of these kinds of records, and of what was handed back of them (stored.py)."""
    return checksum(tables, "ingested", *kinds)


def sign(path: Path) -> list[object]:
    """What tables remember of a file that they were made of. Raises OSError."""
    return [fingerprint(path), path.stat().st_mtime_ns]


def fingerprints(manifest: Mapping[str, Any]) -> dict[str, str]:
    """File -> its fingerprint. Empty if the run was killed, is of an older version, or its manifest is damaged."""
    written = manifest.get("files")
    sound = isinstance(written, dict) and all(
        _inside(name) and FINGERPRINT.fullmatch(str(one)) for name, one in written.items()
    )
    return dict(manifest["files"]) if sound else {}


def changes(path: Path, manifest: Mapping[str, Any], logs: Iterable[Path]) -> dict[str, list[str]]:
    """What happened -> the names of those files. `logs`: the record files that are read."""
    if not (written := fingerprints(manifest)):
        return {}
    found = {name: fingerprint(path / name) for name in written}
    packed = [name for name in found if fingerprint(path / f"{name}.gz") is not None]
    gone = [name for name, now in found.items() if now is None and name not in packed]
    # a field's captures are copied in later, and so may a sniffer's be, whose name is no number
    captures = [] if manifest.get("world") == "field" else sorted(path.glob("captures/*"))
    files = (*logs, *(file for file in captures if capture_name(file.name).isdecimal()))
    read = [file.relative_to(path).as_posix() for file in files]
    told = {
        "changed": [name for name, now in found.items() if now not in (None, written[name])]
        + [f"{name}.gz" for name in packed if not _holds(path / f"{name}.gz", written[name])],
        "added": [name for name in read if name.removesuffix(".gz") not in written],
        # other readers miss the other files themselves, and without any captures there is nothing to misread
        "removed": [name for name in gone if name.startswith("captures/") and (path / "captures").is_dir()],
    }
    return {what: names for what, names in told.items() if names}


def _holds(packed: Path, written: str) -> bool:
    """Whether a file unpacks to what has this fingerprint, which begins with the size."""
    return fingerprint_unpacked(packed, int(written.partition(" ")[0])) == written


def _inside(name: str) -> bool:
    return not Path(name).is_absolute() and ".." not in Path(name).parts
