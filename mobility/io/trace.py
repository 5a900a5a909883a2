"""Reads and writes traces in any format of the registry."""

import os
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from pydantic import ValidationError

from roamcast.mobility import lint
from roamcast.mobility.geo import Origin
from roamcast.mobility.io import cleaning, conversion, detect, plausibility
from roamcast.mobility.io.base import Files, Format, Source, Target
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.registry import FORMATS
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, write_files
from roamcast.mobility.io.values import is_printable, quote
from roamcast.mobility.movement import Movement

STEP = 1.0  # s between written samples, by default
MOVEMENTS, CONTACTS = "trace.movements.gz", "trace.contacts.gz"  # a run directory has one of these copies


def read(path: Path | str, format: str | None = None, **options: object) -> Movement:
    """Read a trace file, or a folder with a file per host. Without `format`, the content decides.

    options: the fields of `Options`; None counts as not given. The result's `summary()` shows the cleaning.
    Raises TraceError ("file:line: ..."), also for an option that the format does not take.
    """
    path = Path(path)
    validated = _validate_options(path, options)
    chosen = _get_format(path, format or detect.format_of(path, validated.columns))
    path = detect.resolve_link(path) if chosen.side_files else path
    for name, hint in unsupported_options(chosen.name, validated):
        raise TraceError(path, None, f"found {name} for a trace in {chosen.name}; {hint}")
    folder = chosen.folder and os.path.isdir(path)
    files, skipped = detect.split_folder(path, chosen) if folder else ([path], [])
    source = Source(path, tuple(files), validated)
    try:
        movement = chosen.read(source)
    except FormatMismatch as error:
        if error.path in files and (guess := detect.identify(error.path, chosen)):
            raise TraceError(error.path, error.line, f"looks like {guess[0]}; {guess[1]}") from None
        raise
    for name in (*movement.names, *source.unplaced):
        if not is_printable(name):
            raise TraceError(path, None, f"found host {quote(name)}; expected printable characters")
    source.count(f"folder entries other than {chosen.name} skipped", len(skipped))
    if validated.origin:
        movement = movement.replace(origin=Origin(*validated.origin))
    movement = cleaning.clean(movement, chosen, source)
    if chosen.takes("gaps") and movement.links is None:
        plausibility.check(movement, source)
        source.warnings.extend(lint.check_overlap(movement, path.name))
    if movement.links is None and not (movement.projected or validated.teleports):
        source.warnings.extend(lint.check_placeholders(movement, path.name))
    source.warnings.extend(lint.check_names(movement.names, path.name))
    return movement.replace(
        warnings=(*movement.warnings, *source.warnings), assumptions=(*movement.assumptions, *source.phrases())
    )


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
    if movement.is_graph:
        raise TraceError(path, None, "found a graph, which has no times to write; use the graph as mobility.trace")
    if not path.name:
        raise TraceError(path, None, "found no name to write to; name a file or a new folder")
    writable = [other for other in FORMATS.values() if other.write]
    candidates = (
        [_get_format(path, format)]
        if format
        else detect.by_name(path, writable) or detect.by_name(path, FORMATS.values())
    )
    if len(candidates) != 1:
        raise TraceError(
            path, None, f"the name does not indicate the format; give {detect.format_choices(candidates or writable)}"
        )
    [chosen] = candidates
    if chosen.write is None:
        raise TraceError(path, None, f"{chosen.name} can only be read; give {detect.format_choices(writable)}")
    if step is not None and chosen.capabilities.motion not in ("samples", "steps"):
        raise TraceError(path, None, f"found a step, but {chosen.name} is not sampled; leave it out")
    target = Target(path, _validate_options(path, {"step": step}).step or STEP)
    fitted, losses = conversion.fit(movement, chosen, target, radius)
    files = chosen.write(fitted, target)
    if keep is not None:
        _protect_input(keep, path, files)
    _check_side_files(chosen, path, files)
    write_files(path, files)
    return losses


def _protect_input(trace: Path, path: Path, files: Iterable[Path]) -> None:
    """Refuse to replace a trace or one of its side files, or to add a file to its folder of hosts."""
    kept = {os.path.realpath(file) for file in (trace, *detect.files_of(trace)) if os.path.exists(file)}
    for file in (path, *files, path.parent):
        if os.path.realpath(file) in kept:
            raise TraceError(path, None, f"writing it would change the input {file}; choose another name or folder")


def _check_side_files(format: Format, path: Path, files: Files) -> None:
    """Refuse to overwrite another trace's side file, or to leave a stale one that would apply to the new trace."""
    if not format.side_files:
        return
    for file in format.side_files(path):
        if file and os.path.isfile(file) and not (file in files and os.path.lexists(path)):
            effect = "be overwritten" if file in files else "be read as part of the new trace"
            found = f"found {file.name} next to it, which would {effect}"
            raise TraceError(path, None, f"{found}; remove it, or choose another name")


def unsupported_options(format: str, options: Options) -> Iterator[tuple[str, str]]:
    """Yield (name, hint) for each given option that the format does not take."""
    for name in options.given():
        if not FORMATS[format].takes(name):
            formats = ", ".join(other.name for other in FORMATS.values() if other.takes(name))
            yield name, "leave it out" + (f"; it is for {formats}" if formats else "")


def _get_format(path: Path, format: str) -> Format:
    if format not in FORMATS:
        raise TraceError(path, None, f"found format {quote(format)}; give {detect.format_choices(FORMATS.values())}")
    return FORMATS[format]


def _validate_options(path: Path, options: Mapping[str, object]) -> Options:
    try:
        return Options.model_validate({name: value for name, value in options.items() if value is not None})
    except ValidationError as error:
        first = error.errors()[0]
        name = str(first["loc"][0])
        hint = first["msg"].replace("Input should", "it should")
        if name not in Options.model_fields:
            hint = f"the options are {', '.join(Options.model_fields)}"
        raise TraceError(path, None, f"found {name} = {options[name]!r:.40}; {hint}") from None
