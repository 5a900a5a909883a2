"""How to read a trace. Each option is a key of [mobility], a keyword of `mobility.read` and a command-line flag."""

from collections.abc import Callable
from typing import Annotated, Any, Literal, NamedTuple

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field
from pydantic_core import PydanticCustomError

SECONDS = {"s": 1.0, "ms": 1e-3, "us": 1e-6, "ns": 1e-9, "min": 60.0, "h": 3600.0, "d": 86400.0}
METERS = {"m": 1.0, "km": 1e3, "cm": 1e-2, "mm": 1e-3, "ft": 0.3048}
MAX_SPEED = 350.0  # m/s, about the speed of sound
GAP_STEPS = 10  # median steps
MIN_GAP = 60.0  # s
Degrees = Annotated[
    tuple[Annotated[float, Field(ge=-90, le=90)], Annotated[float, Field(ge=-180, le=180)]],
    BeforeValidator(lambda value: tuple(value) if isinstance(value, list | tuple) else value),
]


def _check_encoding(name: str) -> str:
    try:
        b"text".decode(name, "replace")
    except LookupError, ValueError:
        raise PydanticCustomError("hint", "{hint}", {"hint": 'expected an encoding such as "cp1252"'}) from None
    return name


class TableOptions(BaseModel):
    """How to read a table, where its content does not say; None selects the default."""

    model_config = ConfigDict(strict=True, frozen=True, extra="forbid", allow_inf_nan=False, defer_build=True)

    columns: str | None = Field(
        None, max_length=1000, description='the columns of a table, such as `"node,time,x,y"`; `-` skips one'
    )
    time_unit: Literal["s", "ms", "us", "ns", "min", "h", "d"] | None = Field(
        None, description="unit of times, if the file does not state it"
    )
    frame_rate: float | None = Field(None, ge=1e-6, description="Hz: the rate of a table's times, if they count frames")
    decimal: Literal[".", ","] | None = Field(
        None, description="the decimal mark of a table, for numbers such as 1,050"
    )
    date_order: Literal["day", "month"] | None = Field(
        None, description="which comes first in a table's dates, for those such as 01/02/2026"
    )
    time_format: str | None = Field(
        None, max_length=100, description='the notation of a table\'s times, as for `strptime`, such as `"%H%M%S"`'
    )
    time_zone: str | None = Field(
        None, max_length=100, description="the zone of a table's times, such as `\"UTC+2\"`; by default its heading's"
    )
    day_start: float | None = Field(
        None,
        ge=0,
        lt=24,
        description="h: a host or link whose first time of day is before this hour begins on the next day",
    )
    encoding: Annotated[str, AfterValidator(_check_encoding)] | None = Field(
        None, description='the encoding of a table, such as `"cp1252"` for Windows-1252; by default UTF-8'
    )
    sheet: str | None = Field(
        None, max_length=100, description="the name of a workbook's sheet; by default the first with such a table"
    )

    def for_table(self) -> Options:
        """Return these keys alone, as reader options."""
        return Options(**{name: getattr(self, name) for name in TABLE_OPTIONS})


TABLE_OPTIONS = tuple(TableOptions.model_fields)


class Options(TableOptions):
    """The reader options; None selects the default. `Format.takes` says which ones apply to a format."""

    dimensions: int | None = Field(
        None,
        ge=2,
        le=3,
        description="2 drops heights (the default for GPS logs) and 3 keeps them; "
        "also how to read a BonnMotion file that could be either",
    )
    zero_speed: Literal["stop", "jump"] | None = Field(
        None, description="a `setdest` of speed 0 stops the node (ns-2) or moves it at once (CORE); by default it stops"
    )
    length_unit: Literal["m", "km", "cm", "mm", "ft"] | None = Field(
        None, description="unit of lengths, if the file does not state it"
    )
    coordinates: Literal["meters", "degrees"] | None = Field(
        None, description="whether x and y are lengths, or longitude and latitude"
    )
    origin: Degrees | None = Field(
        None, description="degrees: latitude and longitude of x = y = 0; by default the middle of a trace in degrees"
    )
    step: float | None = Field(None, ge=1e-6, le=1e9, description="s: time between records, if the file lacks it")
    duplicates: Literal["first", "last"] | None = Field(
        None, description="which position counts if a host has several at one time; by default the first"
    )
    no_fix: Literal["use"] | None = Field(None, description="use positions that a GPS receiver marked as having no fix")
    truncated: Literal["keep"] | None = Field(None, description="read a truncated file without a warning")
    time_zero: Literal["first", "file"] | None = Field(
        None,
        description="count time from the first record (the default for a log that begins after 0), "
        "or keep the file's times",
    )
    absent: Literal["down", "stay"] | None = Field(
        None,
        description="before its first record and after its last, a host is down, or stays there, so that a run may "
        "outlast the trace; by default down in logs, but not in handwritten paths or formats of waypoints",
    )
    gaps: Literal["down", "line", "stay"] | None = Field(
        None,
        description="during a gap, a host is down, moves in a line, or stays and then jumps; "
        "by default a line, but down with max_gap or if a GPS log pauses for over an hour; a silent link may stay",
    )
    max_gap: float | None = Field(
        None,
        gt=0,
        description=f"s: a longer time between records is a gap; by default {GAP_STEPS} median steps, "
        f"and at least {MIN_GAP:g} s; in a link table, a link ends after this time without a row",
    )
    teleports: Literal["down", "line", "stay"] | None = Field(
        None,
        description="during a teleport, a host is down, moves in a straight line, or stays and then jumps; "
        "by default GPS spikes are dropped, and other teleports are lines, or down if max_speed is given",
    )
    max_speed: float | None = Field(
        None, gt=0, description=f"m/s: a faster move is a spike or a teleport; by default {MAX_SPEED:g}"
    )
    unplaced: Literal["drop", "origin"] | None = Field(
        None, description="a host without a starting position is left out, or starts at 0, 0"
    )

    def given(self) -> dict[str, Any]:
        """Return the reader options that are set."""
        return {name: getattr(self, name) for name in Options.model_fields if getattr(self, name) is not None}


class Flag(NamedTuple):
    """An option in argparse's terms. Its flag is `--name`, with hyphens for underscores."""

    name: str
    type: Callable[[str], object]
    choices: list[str] | None
    nargs: int | None
    help: str


def flags() -> list[Flag]:
    """Return all options as command-line flags. `mobility.read` validates their values."""
    types: dict[str, Callable[[str], object]] = {"integer": int, "number": float, "array": float, "string": str}
    result = []
    for name, schema in Options.model_json_schema()["properties"].items():
        value = schema.get("anyOf", [schema])[0]
        choices = [value["const"]] if "const" in value else value.get("enum")
        help = schema["description"].replace("%", "%%")
        result.append(Flag(name, types[value["type"]], choices, value.get("maxItems"), help))
    return result
