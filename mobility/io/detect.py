"""Finds the format of a trace from its content, and the files that belong to it.

The name only decides between formats that the content allows. A table that could mean several things is refused.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from roamcast.mobility.io import lookalikes
from roamcast.mobility.io.base import Format, Head, Match
from roamcast.mobility.io.registry import FORMATS
from roamcast.mobility.io.textfile import MOST_NODES, TraceError, base_name, natural

_VAGUE = (".txt", ".dat", ".log", ".xml", ".json")  # endings that say nothing unless the content fits
_PROBED = 20  # files of a folder that decide its format
_COPY = re.compile(r"(?i)([ _-]+copy( \d+)?| ?\((\d+|copy)\))+(?=\.\w+$|$)")  # in "a copy.gpx" or "a (1).gpx"
_LITTER = re.compile(r"\._.*|\.(DS_Store|directory|git(attributes|ignore|keep)?)")  # of file managers and Git


def format_of(path: Path | str) -> str:
    """The name of the format of a file or folder. Raises TraceError if it is unknown or ambiguous."""
    path = Path(path)
    if os.path.isdir(path):
        return _of_folder(path)
    head = Head(path)
    sure = _matching(head, Match.SURE)
    possible = sure or _matching(head, Match.MAYBE)
    claimed = [] if sure else [format for format in FORMATS.values() if _claims(format, path)]
    for formats in (sure, by_name(path, possible), by_name(path, claimed)):  # the last one's reader says what is wrong
        if len(formats) == 1:
            return formats[0].name
    seems = None if sure else lookalikes.of_file(path)
    if possible:
        found = f"looks like {seems[0]}, but could be something else" if seems else "could be read in several ways"
        raise TraceError(path, None, f"{found}; give format = {listed(possible)}")
    if seems:
        raise TraceError(path, None, f"looks like {seems[0]}; {seems[1]}")
    raise TraceError(path, None, f"its format is not recognized; give format = {listed(FORMATS.values())}")


def by_name(path: Path, formats: Iterable[Format]) -> list[Format]:
    """Those of `formats` with the longest ending that fits the file's name."""
    name = base_name(path).lower()
    fitting = [(len(ending), format) for format in formats for ending in format.endings if name.endswith(ending)]
    return [format for length, format in fitting if length == max(length for length, _ in fitting)]


def listed(formats: Iterable[Format]) -> str:
    """Names of formats as alternatives, for a message."""
    return " or ".join(f'"{format.name}"' for format in formats)


def mistaken(path: Path, format: Format) -> tuple[str, str] | None:
    """(what it seems to be, what to do) for a file that `format` did not understand, or None."""
    with suppress(TraceError):
        sure = _matching(Head(path), Match.SURE)
        if any(other.read is format.read for other in sure):
            return None
        return (sure[0].title, f"give format = {listed(sure)}") if sure else lookalikes.of_file(path, format.name)
    return None


def members(folder: Path, format: Format) -> tuple[list[Path], list[Path]]:
    """The files of a folder that have the format, and its other entries. Raises TraceError if none has it."""
    own, others = list[Path](), _listing(folder, subfolders=True)
    for file in _listing(folder):
        (own if _claims(format, file) or format.recognize(Head(file)) is not Match.NO else others).append(file)
    if not own:
        raise TraceError(folder, None, f"found no {format.name} file in this folder; give one with a file per host")
    return own, others


def copies(files: Sequence[Path]) -> Iterator[tuple[str, str]]:
    """(copy, original) for the names that editors and file managers give to a copy of another of the files."""
    names = {base_name(file) for file in files}
    for name in map(base_name, files):
        for original in (name.rpartition(".")[0], _COPY.sub("", name)):
            if original != name and original in names:
                yield name, original


def hidden(folder: Path) -> list[str]:
    """The names of a folder's hidden entries, but for those that are known to hold no trace. Raises TraceError."""
    return sorted(name for name in _entries(folder) if name.startswith(".") and not _LITTER.fullmatch(name))


def side_files(path: Path) -> list[Path]:
    """The files next to a trace that a reader may take with it. Raises TraceError."""
    names = (name for format in FORMATS.values() if format.side_files for name in format.side_files(path))
    return [name for name in dict.fromkeys(names) if name is not None and name != path and os.path.isfile(name)]


def followed(path: Path) -> Path:
    """The target of a link, if only the target has side files; or else the path itself. Raises TraceError."""
    if os.path.islink(path) and os.path.isfile(path) and not side_files(path) and side_files(path.resolve()):
        return path.resolve()
    return path


def files_of(path: Path) -> list[Path]:
    """Every file that reading a trace may depend on. Raises TraceError."""
    return _listing(path) if os.path.isdir(path) else [path, *side_files(followed(path))]


def _matching(head: Head, match: Match) -> list[Format]:
    return [format for format in FORMATS.values() if format.recognize(head) is match]


def _claims(format: Format, path: Path) -> bool:
    return base_name(path).lower().endswith(tuple(ending for ending in format.endings if ending not in _VAGUE))


def _of_folder(folder: Path) -> str:
    found = set()
    for file in _listing(folder)[:_PROBED]:
        with suppress(TraceError):  # a README, for example
            found.add(format_of(file))
    formats = [format for format in FORMATS.values() if format.folder]
    fitting = [format for format in formats if format.name in found]
    if len(fitting) == 1:
        return fitting[0].name
    cure = f"give a trace file, or format = {listed(fitting or formats)} for a file per host"
    raise TraceError(folder, None, f"found a folder whose format is not clear; {cure}")


def _listing(folder: Path, subfolders: bool = False) -> list[Path]:
    """The visible files of a folder, or else its subfolders, with node2 before node10."""
    names = sorted(name for name, inner in _entries(folder).items() if name[0] != "." and inner == subfolders)
    return [folder / name for name in sorted(names, key=natural)]


def _entries(folder: Path) -> dict[str, bool]:
    """Each name in a folder, and whether it is a folder itself."""
    try:
        with os.scandir(folder) as scan:
            entries = {entry.name: entry.is_dir() for entry in islice(scan, MOST_NODES + 1)}
    except OSError as error:
        raise TraceError(folder, None, f"cannot be read: {error.strerror}; give a trace file") from None
    if len(entries) > MOST_NODES:
        raise TraceError(folder, None, f"found more than {MOST_NODES} files; give at most that many")
    return entries
