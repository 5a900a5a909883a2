"""Distributions that a workload may use in place of a constant.

A distribution is a table with one key that names it, such as `{ normal = [20, 3] }`. Its `problem` method returns a
hint if the parameters are invalid, and "" otherwise. The samplers are in `emulation.workload.sampling`.
"""

import math
from functools import lru_cache
from itertools import accumulate
from typing import Annotated, Any

from pydantic import BeforeValidator, Field, ValidationError
from pydantic_core import PydanticCustomError

from roamcast.topologies.scenario.schema.base import AsTuple, Section

MAX_VALUES = 100_000  # of a discrete distribution
MAX_PARAMETER = 1e100  # keeps sums and samples finite
Number = int | float
Scalar = str | bool | int | float


def _check_scalar(value: Any) -> Any:
    """Report a value of the wrong type once, not once for each member of the union."""
    if isinstance(value, str | bool | int) or (isinstance(value, float) and math.isfinite(value)):
        return value
    raise PydanticCustomError("attribute_type", "not an attribute's value")


Constant = Annotated[Scalar, BeforeValidator(_check_scalar)]


class Uniform(Section):
    uniform: Annotated[tuple[Number, Number], AsTuple] = Field(
        description="lowest and highest value; whole numbers draw whole numbers, both included"
    )

    def mean(self) -> float:
        return sum(self.uniform) / 2

    def bounds(self) -> tuple[float, float]:
        return self.uniform

    def problem(self) -> str:
        if self.uniform[1] - self.uniform[0] == math.inf:
            return "expected values that are closer together"
        return "" if self.uniform[0] <= self.uniform[1] else "expected the lower value first"


class Normal(Section):
    normal: Annotated[tuple[Number, Number], AsTuple] = Field(description="mean and standard deviation")

    def mean(self) -> float:
        return float(self.normal[0])

    def bounds(self) -> tuple[float, float]:
        return (-math.inf, math.inf) if self.normal[1] else (self.normal[0], self.normal[0])

    def problem(self) -> str:
        return "" if self.normal[1] >= 0 else "expected a deviation of 0 or more"


class Exponential(Section):
    exponential: Annotated[Number, Field(gt=0)] = Field(description="mean of the distribution")

    def mean(self) -> float:
        return float(self.exponential)

    def bounds(self) -> tuple[float, float]:
        return 0.0, math.inf

    def problem(self) -> str:
        return ""


class Zipf(Section):
    zipf: Annotated[int | tuple[Constant, ...], AsTuple] = Field(
        description="values, the most frequent first; or how many ranks 1, 2, .. there are"
    )
    exponent: Annotated[float, Field(ge=0, le=10)] = Field(
        1.0, description="rank k is drawn in proportion to 1 / k^exponent"
    )

    @property
    def values(self) -> tuple[Scalar, ...] | range:
        return range(1, self.zipf + 1) if isinstance(self.zipf, int) else self.zipf

    def cumulative(self) -> tuple[float, ...]:
        return zipf_weights(len(self.values), self.exponent)

    def mean(self) -> float:
        return _weighted_mean(self.values, self.cumulative())

    def bounds(self) -> tuple[float, float]:
        return _extremes(self.values)

    def problem(self) -> str:
        return "" if 1 <= len(self.values) <= MAX_VALUES else f"expected from 1 to {MAX_VALUES:,} values"


class Choice(Section):
    choice: Annotated[tuple[Constant, ...], AsTuple] = Field(description="the values to choose from")
    weights: Annotated[tuple[Annotated[float, Field(ge=0)], ...], AsTuple] = Field(
        (), description="weights of the values, in any unit; by default equal"
    )

    @property
    def values(self) -> tuple[Scalar, ...]:
        return self.choice

    def cumulative(self) -> tuple[float, ...]:
        return tuple(accumulate(self.weights or (1.0,) * len(self.choice)))

    def mean(self) -> float:
        return _weighted_mean(self.values, self.cumulative())

    def bounds(self) -> tuple[float, float]:
        return _extremes(self.values)

    def problem(self) -> str:
        if not 1 <= len(self.choice) <= MAX_VALUES:
            return f"expected from 1 to {MAX_VALUES:,} values"
        if self.weights and len(self.weights) != len(self.choice):
            return f"expected as many weights as values, {len(self.choice)}"
        if sum(self.weights) == math.inf:
            return "expected smaller weights"
        return "" if not self.weights or sum(self.weights) > 0 else "expected a weight above 0"


class Walk(Section):
    walk: Annotated[tuple[Number, Number], AsTuple] = Field(
        description="first value, and the standard deviation of a step from event to event"
    )
    within: Annotated[tuple[Number, Number], AsTuple] | None = Field(
        None, description="lowest and highest value, at which the walk is reflected; by default unbounded"
    )

    def mean(self) -> float:
        return float(self.walk[0])

    def bounds(self) -> tuple[float, float]:
        return (-math.inf, math.inf) if self.within is None else self.within

    def problem(self) -> str:
        if self.walk[1] < 0:
            return "expected a step of 0 or more"
        if self.within is None or (
            self.within[0] <= self.walk[0] <= self.within[1] and self.within[0] < self.within[1]
        ):
            return ""
        return "expected the first value within its bounds, the lower one first"


Distribution = Uniform | Normal | Exponential | Zipf | Choice | Walk
KINDS: dict[str, type[Distribution]] = {
    "uniform": Uniform,
    "normal": Normal,
    "exponential": Exponential,
    "zipf": Zipf,
    "choice": Choice,
    "walk": Walk,
}
EXAMPLES = (
    "{ uniform = [0, 9] }, { normal = [20, 3] }, { exponential = 5 }, { zipf = 100 "
    "}, { choice = ['a', 'b'] } or { walk = [20, 0.5] }"
)


def _parse_distribution(value: Any) -> Any:
    """Convert a table to the distribution that it names, and return other values unchanged."""
    if not isinstance(value, dict):
        return value
    kinds = [key for key in value if key in KINDS]
    if len(kinds) != 1:
        raise _error(f"expected one distribution: {EXAMPLES}")
    try:
        distribution = KINDS[kinds[0]].model_validate(value)
    except ValidationError as error:
        first = error.errors(include_url=False)[0]
        field = str(first["loc"][0]) if first["loc"] else kinds[0]
        known = ", ".join(KINDS[kinds[0]].model_fields)
        if first["type"] == "extra_forbidden":
            raise _error(f'"{field}" is not a key of {kinds[0]}; known: {known}') from None
        raise _error(
            f"{field}: {KINDS[kinds[0]].model_fields[field].description}"
            if field in KINDS[kinds[0]].model_fields
            else f"expected {EXAMPLES}"
        ) from None
    for key, given in distribution:
        numbers = given if isinstance(given, tuple) else (given,)
        if any(isinstance(number, int | float) and abs(number) > MAX_PARAMETER for number in numbers):
            raise _error(f"{key}: expected numbers between {-MAX_PARAMETER:g} and {MAX_PARAMETER:g}")
    if hint := distribution.problem():
        raise _error(hint)
    return distribution


def _error(hint: str) -> PydanticCustomError:
    return PydanticCustomError("hint", "{hint}", {"hint": hint})


def _check_value(value: Any) -> Any:
    return value if isinstance(value, Section) else _check_scalar(value)


def _check_amount(value: Any) -> Any:
    if isinstance(value, Section):
        if not is_numeric(value):  # type: ignore[arg-type]
            raise _error("expected a distribution of numbers")
        return value
    if isinstance(value, bool) or not isinstance(value, int | float) or not math.isfinite(value):
        raise _error("expected a number, or a distribution such as { exponential = 5 }")
    return value


# The inner check runs first.
Value = Annotated[
    str | bool | int | float | Distribution, BeforeValidator(_check_value), BeforeValidator(_parse_distribution)
]
Amount = Annotated[int | float | Distribution, BeforeValidator(_check_amount), BeforeValidator(_parse_distribution)]


def is_numeric(distribution: Distribution) -> bool:
    return not isinstance(distribution, Zipf | Choice) or all(
        isinstance(value, int | float) and not isinstance(value, bool) for value in distribution.values
    )


def mean(amount: Number | Distribution) -> float:
    """Return the mean of a constant or a numeric distribution."""
    return float(amount) if isinstance(amount, int | float) else amount.mean()


def bounds(amount: Number | Distribution) -> tuple[float, float]:
    """Return the lowest and the highest possible value, which may be infinite."""
    return (amount, amount) if isinstance(amount, int | float) else amount.bounds()


@lru_cache(maxsize=64)
def zipf_weights(ranks: int, exponent: float) -> tuple[float, ...]:
    """Return the cumulative weights of the ranks 1 to `ranks`."""
    return tuple(accumulate(rank**-exponent for rank in range(1, ranks + 1)))


def _weighted_mean(values: tuple[Scalar, ...] | range, cumulative: tuple[float, ...]) -> float:
    before = (0.0, *cumulative[:-1])
    return sum(float(value) * (high - low) for value, low, high in zip(values, before, cumulative)) / cumulative[-1]


def _extremes(values: tuple[Scalar, ...] | range) -> tuple[float, float]:
    numbers = [float(value) for value in values]
    return min(numbers), max(numbers)
