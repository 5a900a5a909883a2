"""Finds the format of a trace from its content, and the files that belong to it.

The name only decides between formats that the content allows. A table that could mean several things is refused.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from roamcast.mobility.io import lookalikes
from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.registry import FORMATS
from roamcast.mobility.io.tables.containers import head_rows
from roamcast.mobility.io.tables.table import is_value, listed
from roamcast.mobility.io.textfile import TraceError, base_name, list_folder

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
    if len(possible) == 1 and possible[0].is_general and possible[0].name != "csv":  # its reader lists the headings
        return possible[0].name
    guess = None if sure else lookalikes.identify_file(path)
    if possible:
        first = next(iter(head_rows(head)), [])
        seen = "" if any(map(is_value, first)) else listed(first)
        if [format.name for format in possible] == ["csv"] and (seen or not guess):
            found = (
                f"looks like CSV with a header, but has the unknown headings {seen}"
                if seen
                else "found a table without known headings"
            )
            raise TraceError(path, None, f"{found}; {lookalikes.TABLE_HINT}")
        if seen and not sure:
            raise TraceError(path, None, f"found the unknown headings {seen}; give format = {format_choices(possible)}")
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
    others = list_folder(folder, subfolders=True)
    for file in list_folder(folder):
        is_partition = file.parent != folder  # its header lacks a column
        is_match = is_partition or _has_ending(format, file) or format.recognize(Head(file)) is not Match.NO
        (matches if is_match else others).append(file)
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
    return list_folder(path) if os.path.isdir(path) else [path, *side_files(resolve_link(path))]


def _recognize(head: Head, match: Match) -> list[Format]:
    formats = [format for format in FORMATS.values() if format.recognize(head) is match]
    if match is Match.SURE and any(not format.is_general and not format.is_header for format in formats):
        return [format for format in formats if not format.is_general]
    return formats


def _has_ending(format: Format, path: Path) -> bool:
    return (
        base_name(path).lower().endswith(tuple(ending for ending in format.endings if ending not in _GENERIC_ENDINGS))
    )


def _folder_format(folder: Path, columns: str | None) -> str:
    found = set()
    for file in list_folder(folder)[:_MAX_PROBED]:
        with suppress(TraceError):  # a README, for example
            found.add(format_of(file, columns))
    formats = [format for format in FORMATS.values() if format.folder]
    candidates = [format for format in formats if format.name in found]
    # Beside the hosts' files, a folder may hold links, or notes in a workbook or in JSON.
    tracks = [
        each for each in candidates if each.capabilities.motion != "contacts" and (each.write or not each.is_general)
    ]
    if len(chosen := tracks or candidates) == 1:
        return chosen[0].name
    hint = f"give a trace file, or format = {format_choices(candidates or formats)} for a file per host"
    raise TraceError(folder, None, f"found a folder whose format is not clear; {hint}")
