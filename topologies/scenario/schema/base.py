"""The base class and the common types of a scenario's tables."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field


class Section(BaseModel):
    """An immutable table with strict types and no unknown keys.

    The reference documentation is generated from the fields' descriptions. A description starts with the unit, if there
    is one ("s: ..."), and ends with a computed default, if there is one ("...; by default ...").
    """

    model_config = ConfigDict(strict=True, frozen=True, extra="forbid", allow_inf_nan=False)


def _tuple(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value  # TOML has lists, frozen tables have tuples


AsTuple = BeforeValidator(_tuple)
Positive = Annotated[float, Field(gt=0)]
NotNegative = Annotated[float, Field(ge=0)]
Share = Annotated[float, Field(ge=0, le=1)]
Host = Annotated[int, Field(ge=0)]  # an id; names are replaced by ids before the schema sees them
Hosts = Annotated[tuple[Host, ...], AsTuple, Field(min_length=1)]
