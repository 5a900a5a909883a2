"""The .params file next to a BonnMotion trace: duration, number of nodes, dimensions and projection."""

import re
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.textfile import MAX_MAGNITUDE, TraceError, read_lines, side_file_path
from roamcast.mobility.io.values import is_number, quote

_MAP_MODELS = ("randomstreet", "mslaw")
_TRUE_TO_SCALE = re.compile("Transverse Mercator|Oblique|Lambert (Conic|Azimuthal)")  # projections made for one region


@dataclass(frozen=True, slots=True)
class Parameters:
    """The declared values; None for a missing key or file."""

    path: Path
    duration: float | None  # s
    nodes: int | None
    dimensions: int | None


def read(source: Source) -> Parameters:
    """Read the .params file of a trace, and warn if x and y are not meters on the ground. Raises TraceError."""
    path = side_file_path(source.path, ".params", ".movements")
    settings = dict[str, str]()
    if path.is_file():
        for number, line in enumerate(read_lines(path), 1):
            key, _, value = (part.strip() for part in line.partition("="))
            key = key.lower()
            if settings.setdefault(key, value) != value and key in ("duration", "nn", "j"):
                raise TraceError(path, number, f"found {key} a second time, with another value; keep one of them")
    if (model := settings.get("model", "")).lower() in _MAP_MODELS:
        message = f"BonnMotion writes {model} in Web Mercator, where distances are 1 / cos(latitude) times too long"
        source.warn("distorted-distances", message, "scale the radio range by that factor")
    if "crs" in settings and (problem := _crs_problem(settings["crs"])):
        message = f"x and y are read as meters, but the crs {quote(settings['crs'])} in {path.name} is {problem}"
        source.warn("distorted-distances", message, "give the GPX file instead, or import it in UTM")
    return Parameters(
        path,
        _parse_duration(path, settings.get("duration")),
        _parse_nodes(path, settings.get("nn")),
        _parse_dimensions(path, settings.get("j")),
    )


def _parse_duration(path: Path, text: str | None) -> float | None:
    if text is None:
        return None
    if not is_number(text) or not 0 <= float(text) <= MAX_MAGNITUDE:
        raise TraceError(path, None, f"found duration={text[:40]}; expected a number of seconds")
    return float(text)


def _parse_nodes(path: Path, text: str | None) -> int | None:
    if text is None:
        return None
    if not re.fullmatch(r"[0-9]{1,12}", text):
        raise TraceError(path, None, f"found nn={text[:40]}; expected the number of nodes")
    return int(text)


def _parse_dimensions(path: Path, text: str | None) -> int | None:
    if text is None:
        return None
    match = re.fullmatch(r"([23])\s*D", text, re.IGNORECASE)
    if not match:
        raise TraceError(path, None, f"found J={text[:40]}; expected 2D or 3D")
    return int(match[1])


def _crs_problem(code: str) -> str | None:
    """Return the reason why lengths in a coordinate system may not be meters on the ground, or None."""
    from pyproj import CRS  # most traces do not need it
    from pyproj.exceptions import CRSError

    if re.fullmatch(r"(?i)epsg:[0-9]{1,9}", code):  # PROJ's other forms can name files
        with suppress(CRSError):
            crs = CRS(code)
            if (unit := crs.axis_info[0].unit_name) != "metre":
                return f"in another unit ({unit})"
            if crs.coordinate_operation and _TRUE_TO_SCALE.search(crs.coordinate_operation.method_name):
                return None
            return f"{crs.name}, which may stretch distances"
    return "unknown"
