"""The base class and the common types of a scenario's tables."""

import math
from datetime import date
from typing import Annotated, Any

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field

from roamcast.mobility.io.tables import dates


class Section(BaseModel):
    """An immutable table with strict types and no unknown keys.

    The reference documentation is generated from the fields' descriptions. A description starts with the unit, if there
    is one ("s: ..."), and ends with a computed default, if there is one ("...; by default ...").
    """

    model_config = ConfigDict(strict=True, frozen=True, extra="forbid", allow_inf_nan=False)


def _tuple(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value  # TOML has lists, frozen tables have tuples


def _unix_time(value: object) -> object:
    """Convert a date, from TOML or as text, to s since 1970. Without a zone, it is UTC."""
    if isinstance(value, date | str) and not dates.NUMERIC_DATE.match(str(value)):
        seconds = dates.unix_time(str(value))
        return value if math.isnan(seconds) else seconds
    return value


AsTuple = BeforeValidator(_tuple)
Positive = Annotated[float, Field(gt=0)]
NotNegative = Annotated[float, Field(ge=0)]
Moment = Annotated[float, BeforeValidator(_unix_time)]  # s, or a date
Share = Annotated[float, Field(ge=0, le=1)]
Host = Annotated[int, Field(ge=0)]  # an id; names are replaced by ids before the schema sees them
Hosts = Annotated[tuple[Host, ...], AsTuple, Field(min_length=1)]
