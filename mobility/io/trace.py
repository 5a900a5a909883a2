"""Reads and writes traces in any format of the registry."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from pathlib import Path

from pydantic import ValidationError

from roamcast.mobility import cleaning
from roamcast.mobility.geo import Origin
from roamcast.mobility.io import conversion, detect, marks, names, units
from roamcast.mobility.io.base import Files, Format, Source, Target
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.registry import FORMATS
from roamcast.mobility.io.textfile import NotUnderstood, TraceError, write_files
from roamcast.mobility.io.values import quoted
from roamcast.mobility.movement import Movement
from roamcast.mobility.statistics import twins
from roamcast.mobility.trajectory import Trajectory

STEP = 1.0  # s between written samples, by default
MOVEMENTS, CONTACTS = "trace.movements.gz", "trace.contacts.gz"  # a run directory has one of these copies


def read(path: Path | str, format: str | None = None, **options: object) -> Movement:
    """Read a trace file, or a folder with a file per host. Without `format`, the content decides.

    options: the fields of `Options`; None counts as not given. What they leave open is in the result's `trouble`.
    Raises TraceError ("file:line: ..."), also for an option that the format does not take.
    """
    path = Path(path)
    chosen = _named(path, format or detect.format_of(path))
    path = detect.followed(path) if chosen.side_files else path
    checked = _options(path, options)
    for name, cure in misplaced(chosen.name, checked):
        raise TraceError(path, None, f"found {name} for a trace in {chosen.name}; {cure}")
    folder = chosen.folder and os.path.isdir(path)
    files, skipped = detect.members(path, chosen) if folder else ([path], [])
    source = Source(path, tuple(files), checked)
    try:
        movement = chosen.read(source)
    except NotUnderstood as error:
        if error.path in files and (found := detect.mistaken(error.path, chosen)):
            raise TraceError(error.path, error.line, f"looks like {found[0]}; {found[1]}") from None
        raise
    notes = [*movement.notes, *source.unread.notes(path), *names.notes(path, movement)]
    if skipped:
        first = quoted(skipped[0].name)
        notes.append(
            f"subfolders and files that are not {chosen.name} are skipped ({len(skipped)}, the first: {first})"
        )
    for copy, original in islice(detect.copies(files), 1):
        notes.append(f"{quoted(copy)} is read too, but may be a copy of {quoted(original)}; if so, move it away")
    if folder and (hidden := detect.hidden(path)):
        notes.append(f"hidden files and folders are skipped ({len(hidden)}, the first: {quoted(hidden[0])})")
    if movement.trajectories and not (movement.projected or checked.coordinates):
        notes += marks.mercator(movement.trajectories, chosen.takes("coordinates"))
    if chosen.folder:  # the other formats come from one program
        notes += units.notes(movement)
    is_known = is_saved(path) and not (checked.time_unit or checked.length_unit)
    assumed = "" if is_known else chosen.units(checked, source.stated)
    movement = _heights(movement.replace(notes=notes, units=assumed), path, checked.dimensions)
    if checked.origin:
        movement = movement.replace(origin=Origin(*checked.origin))
    movement = cleaning.resolve(movement, chosen, source)
    phrases = [f"{phrase} ({count:,})" if count else phrase for phrase, count in source.counts.items()]
    return movement.replace(notes=(*movement.notes, *twins(movement)), warnings=source.warnings, assumptions=phrases)


def is_saved(path: Path) -> bool:
    """Whether a trace is a run's own copy of its movement, and so in s and m."""
    return path.name in (MOVEMENTS, CONTACTS) and os.path.isfile(path.with_name("manifest.json"))


def _heights(movement: Movement, path: Path, dimensions: int | None) -> Movement:
    """Apply `dimensions`. Without it, a trace in degrees keeps its heights with a note, because they may be noise."""
    ways = movement.trajectories
    if movement.dimensions == 2:
        if dimensions == 3:
            raise TraceError(path, None, "found dimensions = 3 for a trace without heights; leave it out")
        return movement
    if dimensions != 2:
        movement = movement.replace(notes=(*movement.notes, *marks.unknown_heights(ways, movement.projected)))
    if dimensions == 3 or dimensions is None and movement.origin is None:
        return movement
    low, high = min(way.points[:, 2].min() for way in ways), max(way.points[:, 2].max() for way in ways)
    found = f"heights from {low:g} to {high:g} m"
    if dimensions == 2:
        flat = [Trajectory(way.times, way.points[:, :2], way.lives) for way in ways]
        return movement.replace(trajectories=flat, notes=(*movement.notes, f"{found} are dropped (dimensions = 2)"))
    note = f"{found} count toward distances; if they are GPS noise, drop them with dimensions = 2"
    return movement.replace(notes=(*movement.notes, note)) if low < high else movement


def write(
    movement: Movement,
    path: Path | str,
    format: str | None = None,
    *,
    step: float | None = None,
    radius: float | None = None,
    keep: Path | None = None,
) -> list[conversion.Loss]:
    """Write a trace and return what it loses. Without `format`, the name decides; .gz or .xz packs the file.

    step: s between positions, for a format of samples. radius: the radio range in m, for a format of contacts.
    keep: a trace that must not change, such as the one that the movement was read from.
    Raises TraceError, and writes nothing, if the format cannot hold the movement.
    """
    path = Path(path)
    if not path.name:
        raise TraceError(path, None, "found no name to write to; name a file or a new folder")
    writable = [one for one in FORMATS.values() if one.write]
    fitting = [_named(path, format)] if format else detect.by_name(path, writable)
    if len(fitting) != 1:
        raise TraceError(
            path, None, f"the name does not indicate the format; give {detect.listed(fitting or writable)}"
        )
    [chosen] = fitting
    if chosen.write is None:
        raise TraceError(path, None, f"{chosen.name} can only be read; give {detect.listed(writable)}")
    if step is not None and chosen.holds.motion not in ("samples", "steps"):
        raise TraceError(path, None, f"found a step, but {chosen.name} is not sampled; leave it out")
    target = Target(path, _options(path, {"step": step}).step or STEP)
    fitted, lost = conversion.fit(movement, chosen, target, radius)
    files = chosen.write(fitted, target)
    if keep is not None:
        _protect(keep, path, files)
    _check_side_files(chosen, path, files)
    write_files(path, files)
    return lost


def _protect(trace: Path, path: Path, files: Iterable[Path]) -> None:
    """Refuse to replace a trace or one of its side files, or to add a file to its folder of hosts."""
    kept = {os.path.realpath(file) for file in (trace, *detect.files_of(trace)) if os.path.exists(file)}
    for file in (path, *files, path.parent):
        if os.path.realpath(file) in kept:
            raise TraceError(path, None, f"writing it would change the input {file}; choose another name or folder")


def _check_side_files(format: Format, path: Path, files: Files) -> None:
    """A side file is replaced only along with its trace, and no old one may be left to apply to the new trace."""
    for file in format.side_files(path) if format.side_files else ():
        if file and os.path.isfile(file) and not (file in files and os.path.lexists(path)):
            effect = "be overwritten" if file in files else "be read as part of the new trace"
            found = f"found {file.name} next to it, which would {effect}"
            raise TraceError(path, None, f"{found}; remove it, or choose another name")


def misplaced(format: str, options: Options) -> Iterator[tuple[str, str]]:
    """(name, what to do) for each given option that the format does not take."""
    for name in options.given():
        if not FORMATS[format].takes(name):
            takers = ", ".join(one.name for one in FORMATS.values() if one.takes(name))
            yield name, "leave it out" + (f"; it is for {takers}" if takers else "")


def _named(path: Path, format: str) -> Format:
    if format not in FORMATS:
        raise TraceError(path, None, f"found format {quoted(format)}; give {detect.listed(FORMATS.values())}")
    return FORMATS[format]


def _options(path: Path, options: Mapping[str, object]) -> Options:
    try:
        return Options.model_validate({name: value for name, value in options.items() if value is not None})
    except ValidationError as error:
        first = error.errors()[0]
        name, cure = str(first["loc"][0]), first["msg"].replace("Input should", "it should")
        if name not in Options.model_fields:
            cure = f"the options are {', '.join(Options.model_fields)}"
        raise TraceError(path, None, f"found {name} = {options[name]!r:.40}; {cure}") from None
