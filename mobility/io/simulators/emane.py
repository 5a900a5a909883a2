"""Location and path loss events in EMANE's emulation event logs (EEL): docs/reference/formats/simulators.md."""

import math
import re
from pathlib import Path

from roamcast.mobility.io.base import Capabilities, Files, Format, Source, Target
from roamcast.mobility.io.link_rows import LinkRows
from roamcast.mobility.io.samples import OPTIONS, Samples
from roamcast.mobility.io.simulators.common import (
    content_lines,
    line_error,
    numbers,
    sample_snapshots,
    sure_if,
)
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import number, quote
from roamcast.mobility.movement import Movement

_EVENT = re.compile(r"(\S+)\s+nem:([0-9]{1,9})\s+(\w+)\s*([^#]*)")
_LOCATION = re.compile(r"gps\s+([^,\s]+),([^,\s]+),([^,\s]+)(?:,(msl|agl))?\s*")
_PATH_LOSS = re.compile(r"nem:([0-9]{1,9}),([^,]+)(?:,([^,]+))?")
_MAX_NEMS = 65534  # ids have 16 bits


def _read(source: Source) -> Movement:
    path = source.path
    samples = Samples(source)
    links = LinkRows(source)
    located = set[str]()
    others = set[str]()
    last = -math.inf
    for line, text in content_lines(path):
        if not (event := _EVENT.match(text)):
            raise line_error(path, line, "time nem:ID event ...")
        time = 0.0 if event[1].lower() == "-inf" else number(path, line, event[1])  # -Inf marks initial conditions
        host = str(int(event[2]))
        last = max(last, time)
        samples.declare(line, host)
        if event[3].lower() == "location":
            if not (place := _LOCATION.fullmatch(event[4])):
                raise line_error(path, line, "time nem:ID location gps latitude,longitude,altitude")
            samples.add(line, host, time, *numbers(path, line, place.group(2, 1, 3)))
            located.add(host)
        elif re.search(r"\blocation\s+gps\b", event[4]):
            raise TraceError(path, line, "found a location within another event; give each event its own line")
        elif event[3].lower() == "pathloss":
            _add_path_losses(links, path, line, time, host, event[4])
        else:
            source.count("events other than locations and path loss skipped")
            others.add(event[3])
    if len(links) and not (located >= set(links.names) or (located and source.options.unplaced)):
        if located:
            source.assume("locations ignored, because some hosts have none")
        return links.movement()
    if others and not len(samples):
        found = f"this EMANE event log has only {', '.join(map(quote, sorted(others)[:8]))} events, and so no movement"
        raise TraceError(path, None, f"{found}; give one with location or pathloss events")
    movement = samples.movement(degrees=True, stay=True, hold=True)
    return movement.replace(duration=last, link_table=links.table(movement.names) if len(links) else None)


def _add_path_losses(links: LinkRows, path: Path, line: int, time: float, host: str, entries: str) -> None:
    """Add both directions of each entry. As in EMANE, a single value applies to both."""
    for entry in entries.split() or [""]:
        if not (match := _PATH_LOSS.fullmatch(entry)):
            raise line_error(path, line, "time nem:ID pathloss nem:ID,dB[,reverse dB] ...")
        other = str(int(match[1]))
        links.add(line, time, host, other, path_loss=number(path, line, match[2]))
        links.add(line, time, other, host, path_loss=number(path, line, match[3] or match[2]))


def _write(movement: Movement, target: Target) -> Files:
    if len(movement) > _MAX_NEMS:
        raise TraceError(target.path, None, f"found {len(movement)} hosts; EMANE allows at most {_MAX_NEMS}")
    rows = (
        f"{time} nem:{name} location gps {latitude},{longitude},{height[0] if height else 0.0}\n"
        for time, places in sample_snapshots(movement, target, degrees=True)
        for name, (longitude, latitude, *height) in places
    )
    return {target.path: "".join(rows)}


FORMAT = Format(
    name="eel",
    title="EMANE's event log (EEL)",
    endings=(".eel",),
    recognize=lambda head: sure_if(head.lines and _EVENT.match(head.lines[0])),
    read=_read,
    write=_write,
    capabilities=Capabilities(motion="steps", names=r"[1-9][0-9]{0,3}", first_id=1, heights=True, degrees="always"),
    options=OPTIONS,
)
