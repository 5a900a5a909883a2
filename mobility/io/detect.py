"""Finds the format of a trace from its content, and the files that belong to it.

The name only decides between formats that the content allows. A table that could mean several things is refused.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from itertools import islice
from pathlib import Path

from roamcast.mobility.io import lookalikes
from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.registry import FORMATS
from roamcast.mobility.io.textfile import MAX_HOSTS, UTF_16_MARKS, UTF_16_PROBLEM, TraceError, base_name, natural_key

_GENERIC_ENDINGS = (".txt", ".dat", ".log", ".xml", ".json")  # endings that say nothing unless the content fits
_MAX_PROBED = 20  # files of a folder that decide its format


def format_of(path: Path | str, columns: str | None = None) -> str:
    """Return the name of the format of a file or folder. Raises TraceError if it is unknown or ambiguous.

    columns: the reader option, which says what kind of table the file is.
    """
    path = Path(path)
    if os.path.isdir(path):
        return _folder_format(path, columns)
    head = Head(path)
    sure = _recognize(head, Match.SURE)
    if columns and not any(format.takes("columns") for format in sure):
        headings = [heading.strip() for heading in columns.split(",")]
        sure = [format for format in FORMATS.values() if format.is_header and format.is_header(headings)] or sure
    possible = sure or _recognize(head, Match.MAYBE)
    claimed = [] if sure else [format for format in FORMATS.values() if _has_ending(format, path)]
    for formats in (sure, by_name(path, possible), by_name(path, claimed)):  # the last one's reader says what is wrong
        if len(formats) == 1:
            return formats[0].name
    if not sure and head.data.startswith(UTF_16_MARKS):
        raise TraceError(path, None, UTF_16_PROBLEM)
    guess = None if sure else lookalikes.identify_file(path)
    if possible:
        if [format.name for format in possible] == ["csv"] and not guess:
            raise TraceError(path, None, f"found a table without known headings; {lookalikes.TABLE_HINT}")
        found = f"looks like {guess[0]}, but could be something else" if guess else "could be read in several ways"
        raise TraceError(path, None, f"{found}; give format = {format_choices(possible)}")
    if guess:
        raise TraceError(path, None, f"looks like {guess[0]}; {guess[1]}")
    raise TraceError(path, None, f"its format is not recognized; give format = {format_choices(FORMATS.values())}")


def by_name(path: Path, formats: Iterable[Format]) -> list[Format]:
    """Return the formats with the longest ending that matches the file name."""
    name = base_name(path).lower()
    candidates = [(len(ending), format) for format in formats for ending in format.endings if name.endswith(ending)]
    return [format for length, format in candidates if length == max(length for length, _ in candidates)]


def format_choices(formats: Iterable[Format]) -> str:
    """Join format names with "or", for a message."""
    return " or ".join(f'"{format.name}"' for format in formats)


def identify(path: Path, format: Format) -> tuple[str, str] | None:
    """Return (description, hint) for a file that does not fit `format`, or None if it resembles nothing else."""
    with suppress(TraceError):
        sure = _recognize(Head(path), Match.SURE)
        if any(other.read is format.read for other in sure):
            return None
        return (
            (sure[0].title, f"give format = {format_choices(sure)}")
            if sure
            else lookalikes.identify_file(path, format.name)
        )
    return None


def split_folder(folder: Path, format: Format) -> tuple[list[Path], list[Path]]:
    """Return a folder's files of this format, and its other entries. Raises TraceError if no file matches."""
    matches = list[Path]()
    others = _list_folder(folder, subfolders=True)
    for file in _list_folder(folder):
        (matches if _has_ending(format, file) or format.recognize(Head(file)) is not Match.NO else others).append(file)
    if not matches:
        raise TraceError(folder, None, f"found no {format.name} file in this folder; give one with a file per host")
    return matches, others


def side_files(path: Path) -> list[Path]:
    """Return the files next to a trace that a reader may use. Raises TraceError."""
    names = (name for format in FORMATS.values() if format.side_files for name in format.side_files(path))
    return [name for name in dict.fromkeys(names) if name is not None and name != path and os.path.isfile(name)]


def resolve_link(path: Path) -> Path:
    """Return the target of a symlink if only the target has side files, and otherwise `path`. Raises TraceError."""
    if os.path.islink(path) and os.path.isfile(path) and not side_files(path) and side_files(path.resolve()):
        return path.resolve()
    return path


def files_of(path: Path) -> list[Path]:
    """Return every file that reading a trace may depend on. Raises TraceError."""
    return _list_folder(path) if os.path.isdir(path) else [path, *side_files(resolve_link(path))]


def _recognize(head: Head, match: Match) -> list[Format]:
    return [format for format in FORMATS.values() if format.recognize(head) is match]


def _has_ending(format: Format, path: Path) -> bool:
    return (
        base_name(path).lower().endswith(tuple(ending for ending in format.endings if ending not in _GENERIC_ENDINGS))
    )


def _folder_format(folder: Path, columns: str | None) -> str:
    found = set()
    for file in _list_folder(folder)[:_MAX_PROBED]:
        with suppress(TraceError):  # a README, for example
            found.add(format_of(file, columns))
    formats = [format for format in FORMATS.values() if format.folder]
    candidates = [format for format in formats if format.name in found]
    if len(candidates) == 1:
        return candidates[0].name
    hint = f"give a trace file, or format = {format_choices(candidates or formats)} for a file per host"
    raise TraceError(folder, None, f"found a folder whose format is not clear; {hint}")


def _list_folder(folder: Path, subfolders: bool = False) -> list[Path]:
    """Return the visible files of a folder, or its subfolders, with node2 before node10."""
    names = sorted(name for name, is_folder in _entries(folder).items() if name[0] != "." and is_folder == subfolders)
    return [folder / name for name in sorted(names, key=natural_key)]


def _entries(folder: Path) -> dict[str, bool]:
    """Map each name in a folder to whether it is a subfolder."""
    try:
        with os.scandir(folder) as scan:
            entries = {entry.name: entry.is_dir() for entry in islice(scan, MAX_HOSTS + 1)}
    except OSError as error:
        raise TraceError(folder, None, f"cannot be read: {error.strerror}; give a trace file") from None
    if len(entries) > MAX_HOSTS:
        raise TraceError(folder, None, f"found more than {MAX_HOSTS} files; give at most that many")
    return entries
