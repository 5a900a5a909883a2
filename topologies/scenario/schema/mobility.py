"""[mobility]: a model with its parameters, fixed positions, or a trace file."""

from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any, Literal, Union

from pydantic import AfterValidator, Discriminator, Field, Tag, ValidationError
from pydantic_core import PydanticCustomError

from roamcast import mobility
from roamcast.mobility import Movement, TraceError, plugins
from roamcast.mobility.models import MODELS, Model
from roamcast.topologies.scenario.schema.base import AsTuple, NotNegative, Section

MAX_COORDINATE = 1e9  # m
Coordinate = Annotated[float, Field(ge=-MAX_COORDINATE, le=MAX_COORDINATE)]
Position = Annotated[tuple[Coordinate, ...], AsTuple, Field(min_length=2, max_length=3)]


class PluginModel(Section):
    """A mobility model from a plug-in."""

    model: Literal["plugin"] = Field(
        "plugin",
        description="a model from a [plug-in](../how-to/simulate/plugins.md)",
    )
    name: str = Field(min_length=1, max_length=64, description="the model's name")
    parameters: dict[str, Any] = Field(default={}, description="the model's parameters")

    def movement(self, hosts: int, duration: float, seed: int) -> Movement:
        """Call the plug-in. Raises TraceError if it is missing, fails, or returns the wrong hosts."""
        try:
            part = plugins.models()[self.name]
        except (plugins.PluginError, KeyError) as error:
            raise TraceError(self.name, None, f"the model cannot be loaded ({error})") from None
        try:
            movement = part.value(hosts, duration, seed, **self.parameters)
        except Exception as error:  # a plug-in may raise anything
            cause = plugins.describe_error(error, [part.file])
            raise TraceError(
                part.file,
                None,
                f"{self.name} failed: {cause}; correct its parameters, or the model",
            ) from None
        if not isinstance(movement, Movement) or len(movement) != hosts:
            actual = (
                f"a movement of {len(movement)} hosts" if isinstance(movement, Movement) else type(movement).__name__
            )
            raise TraceError(part.file, None, f"{self.name}: found {actual}; expected a Movement of {hosts} hosts")
        return movement


class Static(Section):
    """Hosts at fixed positions."""

    model: Literal["static"] = Field("static", description="nobody moves")
    positions: Annotated[tuple[Position, ...], AsTuple] = Field(
        min_length=1, max_length=100_000, description="m: position of each host, [x, y] or [x, y, z]"
    )


class NoPositions(Section):
    """Hosts without positions, which have only the links of radio.links."""

    model: Literal["none"] = Field("none", description="only radio.links connects the hosts; the default with its file")


def _check_format(name: str) -> str:
    if name not in mobility.FORMATS:
        raise PydanticCustomError(
            "literal_error", "one of {expected}", {"expected": " or ".join(map(repr, mobility.FORMATS))}
        )
    return name


class _TraceFile(Section):
    trace: str = Field(min_length=1, description="the file or folder, relative to the scenario's")
    format: Annotated[str, AfterValidator(_check_format)] = Field(
        description="format of the file (see [formats](formats/index.md)); by default recognized by its content"
    )
    start: NotNegative = Field(
        0.0,
        description="s: time in the trace at which the run begins; "
        "a value beyond the trace's duration, such as a Unix time, is in the file's own times",
    )


class Trace(mobility.Options, _TraceFile):
    """A trace and the options for reading it."""


def reader_options(table: Mapping[str, Any]) -> dict[str, object]:
    """Return the valid options in [mobility] that its format takes. The schema and the checks report the others."""
    options: dict[str, object] = {}
    for key in filter(mobility.FORMATS[table["format"]].takes, table):
        with suppress(ValidationError):
            options |= mobility.Options.model_validate({key: table[key]}).given()
    return options


def kind_of(table: object) -> str | None:
    """Return the model that a checked or unchecked table selects, or "trace"; None if it is not a table."""
    if isinstance(table, Section | Model):
        table = dict(table)
    if not isinstance(table, dict):
        return None
    if "trace" in table:
        return "trace"
    return str(table.get("model", "static" if "positions" in table else "random_waypoint"))


def _tag(table: object) -> str | None:
    return None if (kind := kind_of(table)) is None else f"<{kind}>"


def _union(kinds: Mapping[str, Any]) -> Any:
    members = (Annotated[kind, Tag(f"<{name}>")] for name, kind in kinds.items())
    return Annotated[Union[*members], Discriminator(_tag)]


if TYPE_CHECKING:
    GroupMobility = Model | Static | Trace
    Mobility = Model | Static | NoPositions | PluginModel | Trace
else:
    GroupMobility = _union(MODELS | {"static": Static, "trace": Trace})
    Mobility = _union(MODELS | {"static": Static, "none": NoPositions, "plugin": PluginModel, "trace": Trace})
