"""Whether the files of a run directory are those that the run wrote.

A file from another run, or one that was cut or edited, can look sound line by line. The manifest's `files` has a
fingerprint of each, taken when the run ended.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from analysis.frames import capture
from mobility.wholefile import fingerprint, fingerprint_unpacked

DRAWN = ("outcomes.parquet/part-*", "radio_links.parquet", "tree_links.parquet")  # tables that figures read again


def drawn(tables: Path) -> dict[str, str | None]:
    """The fingerprints of the files of DRAWN in a folder of tables."""
    files = (file for pattern in DRAWN for file in sorted(tables.glob(pattern)))
    return {file.relative_to(tables).as_posix(): fingerprint(file) for file in files}


def changes(path: Path, manifest: Mapping[str, Any], logs: Iterable[Path]) -> dict[str, list[str]]:
    """What happened -> the names of those files. `logs`: the record files that are read."""
    written = manifest.get("files")
    if not isinstance(written, dict):  # the run was killed, or is older than fingerprints
        return {}
    found = {name: fingerprint(path / name) for name in written if _inside(name)}
    packed = [name for name in found if fingerprint(path / f"{name}.gz") is not None]
    gone = [name for name, now in found.items() if now is None and name not in packed]
    # a field's captures are copied in later, and so may a sniffer's be, whose name is no number
    captures = [] if manifest.get("world") == "field" else sorted(path.glob("captures/*"))
    files = (*logs, *(file for file in captures if capture.name_of(file).isdecimal()))
    read = [file.relative_to(path).as_posix() for file in files]
    told = {
        "changed": [name for name, now in found.items() if now not in (None, written[name])]
        + [f"{name}.gz" for name in packed if not _holds(path / f"{name}.gz", str(written[name]))],
        "added": [name for name in read if name.removesuffix(".gz") not in written],
        # other readers miss the other files themselves, and without any captures there is nothing to misread
        "removed": [name for name in gone if name.startswith("captures/") and (path / "captures").is_dir()],
    }
    return {what: names for what, names in told.items() if names}


def _holds(packed: Path, written: str) -> bool:
    """Whether a file unpacks to what has this fingerprint, which begins with the size."""
    size = written.partition(" ")[0][:20]
    return size.isdecimal() and fingerprint_unpacked(packed, int(size)) == written


def _inside(name: str) -> bool:
    return not Path(name).is_absolute() and ".." not in Path(name).parts
