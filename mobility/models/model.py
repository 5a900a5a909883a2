"""The base class of the mobility models, with the parameter types and checks that they share."""

import math
from abc import abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Annotated, ClassVar

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, Strict, ValidatorFunctionWrapHandler, WrapValidator
from pydantic_core import PydanticCustomError

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.models.paths import Pair
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

MIN_SPEED = 1e-6  # m/s; slower legs last too long for floating-point times
# The sides of an area lie between these lengths (m).
MIN_LENGTH, MAX_LENGTH = 1e-6, 1e9
MAX_STEPS = 20_000_000  # expected, for all hosts together, to bound time and memory


def _constant_as_range(value: object) -> object:
    return (value, value) if type(value) in (int, float) else value


def corners(area: Sequence[float]) -> tuple[tuple[float, ...], tuple[float, ...]]:
    """Return the lowest and the highest corner (m) of a rectangle or a box, given by its sides or by those corners."""
    if len(area) <= 3:
        return (0.0,) * len(area), tuple(area)
    return tuple(area[: len(area) // 2]), tuple(area[len(area) // 2 :])


def _sides_or_corners(value: object, check_sides: ValidatorFunctionWrapHandler, dimensions: Sequence[int]) -> object:
    """Accept the sides, or the lowest and the highest corner, in one of these numbers of dimensions."""
    if not isinstance(value, list | tuple) or len(value) in dimensions:
        return check_sides(value)
    if len(value) / 2 in dimensions and all(type(one) in (int, float) and abs(one) <= MAX_LENGTH for one in value):
        if all(high - low >= MIN_LENGTH for low, high in zip(*corners(value))):
            return tuple(map(float, value))
    hint = "expected [width, height], or [x_min, y_min, x_max, y_max] with each maximum above its minimum"
    if 3 in dimensions:
        hint += "; in three dimensions [x, y, z], or [x_min, y_min, z_min, x_max, y_max, z_max]"
    elif len(value) in (3, 6):
        hint += '; only "random_waypoint" and "gauss_markov" move in three dimensions'
    raise PydanticCustomError("hint", "{hint}", {"hint": hint})


_OrConstant = BeforeValidator(_constant_as_range)
Length = Annotated[float, Field(ge=MIN_LENGTH, le=MAX_LENGTH)]
Speed = Annotated[float, Field(ge=0, le=1e6)]
Seconds = Annotated[float, Field(ge=0, le=1e9)]
Probability = Annotated[float, Field(ge=0, le=1)]
# Strict(False) accepts a TOML list as a pair; the numbers in it stay strict.
Area = Annotated[
    tuple[Length, ...],
    Strict(False),
    WrapValidator(lambda value, check_sides: _sides_or_corners(value, check_sides, (2,))),
    Field(description="m: [width, height] from the origin, or the rectangle [x_min, y_min, x_max, y_max]"),
]
AreaOrBox = Annotated[
    tuple[Length, ...],
    Strict(False),
    WrapValidator(lambda value, check_sides: _sides_or_corners(value, check_sides, (2, 3))),
    Field(
        description="m: [width, height] from the origin, or the rectangle [x_min, y_min, x_max, y_max]; "
        "in three dimensions [x, y, z], or the box [x_min, y_min, z_min, x_max, y_max, z_max]"
    ),
]
Speeds = Annotated[
    tuple[Speed, Speed], Strict(False), _OrConstant, Field(description="m/s: a constant, or [min, max]; uniform")
]
Pauses = Annotated[
    tuple[Seconds, Seconds], Strict(False), _OrConstant, Field(description="s: a constant, or [min, max]; uniform")
]
Ignore = Annotated[Seconds, Field(description="s: movement discarded before time 0, to approach the steady state")]


class ParameterError(ValueError):
    """A parameter that a model cannot use."""

    def __init__(self, key: str, found: str, hint: str) -> None:
        super().__init__(key, found, hint)
        self.key = key
        self.found = found
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.key}: found {self.found}; {self.hint}"


class Model(BaseModel):
    """A model with its parameters. Descriptions begin with the unit, where there is one.

    The constructor raises pydantic's ValidationError for an unknown key, a wrong type or a value out of range.
    """

    model_config = ConfigDict(strict=True, frozen=True, extra="forbid", allow_inf_nan=False, defer_build=True)
    seeded: ClassVar[bool] = True  # whether the movement depends on the seed
    scattered: ClassVar[bool] = True  # whether hosts are independent, so that their density predicts the node degree
    may_fly: ClassVar[bool] = False  # whether the area may be a box

    model: str
    area: Area

    @property
    def sides(self) -> tuple[float, ...]:
        """The lengths (m) of the area along x and y, and along z if it is a box."""
        return tuple(high - low for low, high in zip(*corners(self.area)))

    @property
    def size(self) -> Pair:
        """The lengths (m) of the area along x and y."""
        x, y, *_ = self.sides
        return x, y

    def movement(self, count: int, duration: float, seed: int) -> Movement:
        """Return the movement of hosts "0", "1", ... from 0 to `duration` (s). Raises ParameterError."""
        check_size(count, duration)
        self.check(count, duration)
        paths = [path.window(0.0, duration) for path in self._trajectories(count, duration, seed)]
        lowest, _ = corners(self.area)
        if any(lowest):
            paths = [replace(path, points=path.points + lowest) for path in paths]
        return Movement([str(host) for host in range(count)], paths, duration)

    def check(self, count: int, duration: float) -> None:
        """Raise ParameterError if the parameters conflict, or need too much work for these hosts and `duration` (s)."""

    def warnings(self, table: str = "mobility") -> Iterator[Diagnostic]:
        """Yield the warnings about valid parameters. `table` is the scenario key of the model's table."""
        return iter(())

    def speeds(self) -> tuple[str, Pair] | None:
        """Return the key that sets the speed, and the range of typical speeds (m/s); None if nobody moves."""
        return None

    @abstractmethod
    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        """Yield one trajectory per host, covering at least 0 to `duration`, in an area of `sides` at the origin."""


class SpeedRangeModel(Model):
    """A model whose speeds lie between a minimum and a maximum."""

    speed: Speeds = (0.5, 1.5)

    def speeds(self) -> tuple[str, Pair]:
        return "speed", self.speed


def check_size(count: int, duration: float) -> None:
    """Raise ParameterError for an impossible host count or duration (s)."""
    if count < 0:
        raise ParameterError("count", str(count), "expected 0 or more")
    if not 0 <= duration < math.inf:
        raise ParameterError("duration", str(duration), "expected 0 s or more")


def check_speed(speed: Pair, *, may_stop: bool = False) -> None:
    """Raise ParameterError for an unusable range (m/s). `may_stop` allows a minimum of 0."""
    found = f"a minimum speed of {speed[0]:g}"
    if not may_stop and not speed[0] > 0:
        raise ParameterError(
            "speed",
            found,
            "expected above 0 m/s, because with 0 the mean speed keeps falling towards 0 and there is no steady state "
            "(Yoon, Liu, Noble)",
        )
    if not may_stop and speed[0] < MIN_SPEED:
        raise ParameterError("speed", found, f"expected {MIN_SPEED:g} m/s or more")
    if not speed[0] <= speed[1] < math.inf:
        raise ParameterError("speed", f"{speed[0]:g} to {speed[1]:g}", "expected the lower one first")


def check_pause(pause: Pair) -> None:
    """Raise ParameterError for an unusable range (s)."""
    if not 0 <= pause[0] <= pause[1] < math.inf:
        raise ParameterError("pause", f"{pause[0]:g} to {pause[1]:g}", "expected 0 s or more, the lower one first")


def check_work(steps: float, key: str, hint: str) -> None:
    """Raise ParameterError, which blames `key`, if generating the movement would take too many steps."""
    if steps > MAX_STEPS:
        found = f"a movement that takes about {steps:.1e} steps to generate (the limit is {MAX_STEPS:,})"
        raise ParameterError(key, found, f"use {hint}, fewer hosts or a shorter run")


def check_warm_up(table: str, ignore: float, needed: float) -> Iterator[Diagnostic]:
    """Warn if less time is discarded than the model needs to reach its steady state; both in s."""
    if ignore < needed:
        message = f"{ignore:g} s is probably too short to reach the steady state"
        yield Diagnostic("mobility-model", f"{table}.ignore", message, f"use {math.ceil(needed)} or more")
