"""The base class and the common types of a scenario's tables."""

import math
from contextlib import suppress
from datetime import date, time
from typing import Annotated, Any

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    GetPydanticSchema,
    PlainSerializer,
    ValidatorFunctionWrapHandler,
    WrapValidator,
)

from roamcast.mobility.io.tables import dates


class Section(BaseModel):
    """An immutable table with strict types and no unknown keys.

    The reference documentation is generated from the fields' descriptions. A description starts with the unit, if there
    is one ("s: ..."), and ends with a computed default, if there is one ("...; by default ...").
    """

    model_config = ConfigDict(strict=True, frozen=True, extra="forbid", allow_inf_nan=False)


def _tuple(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value  # TOML has lists, frozen tables have tuples


def _moment(value: object, as_number: ValidatorFunctionWrapHandler) -> object:
    """Keep a time of day, and convert a date to s since 1970. Both may be TOML's or text. Without a zone, it is UTC."""
    if isinstance(value, time | str) and dates.CLOCK.match(str(value)):
        with suppress(ValueError):
            return time.fromisoformat(f"0{value}" if str(value)[1] == ":" else str(value))
    if isinstance(value, date | str) and not dates.NUMERIC_DATE.match(str(value)):
        seconds = dates.unix_time(str(value))
        return as_number(value if math.isnan(seconds) else seconds)
    return as_number(value)


AsTuple = BeforeValidator(_tuple)
Positive = Annotated[float, Field(gt=0)]
NotNegative = Annotated[float, Field(ge=0)]
# s, a date or a time of day. Anything else gets the one error of a number.
Moment = Annotated[
    float | time,
    GetPydanticSchema(lambda _, schema_of: schema_of(float)),
    WrapValidator(_moment),
    PlainSerializer(lambda value: value, Any),
]
Share = Annotated[float, Field(ge=0, le=1)]
Host = Annotated[int, Field(ge=0)]  # an id; names are replaced by ids before the schema sees them
Hosts = Annotated[tuple[Host, ...], AsTuple, Field(min_length=1)]
