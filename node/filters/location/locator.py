"""A node's own position, which is added to its publications and checked against events' destination areas."""

from bisect import bisect_right
from collections import deque
from collections.abc import Mapping
from operator import itemgetter

from roamcast.node.environment import Runtime
from roamcast.node.filters import Attributes, FilterError
from roamcast.node.filters.language import MAX_ATTRIBUTES
from roamcast.node.filters.location.attributes import (
    AREA,
    MAX_HOPS,
    RADIUS,
    X,
    Y,
    destination_attributes,
    destination_of,
    origin_of,
)
from roamcast.node.filters.location.geometry import Point, Position

MAX_HISTORY = 4096  # positions, for late events: over an hour at one fix per second


class Locator:
    """The current and recent positions. A position holds until the next one, and a node without any is in no area."""

    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._history: deque[tuple[float, Point]] = deque(maxlen=MAX_HISTORY)  # with the time (s) of arrival
        self.point: Point | None = None

    def update(self, position: Position) -> None:
        """Record and adopt a new position."""
        self._env.record("position", **position._asdict())
        if position.x is not None and position.y is not None and (position.x, position.y) != self.point:
            self.point = position.x, position.y
            self._history.append((self._env.now(), self.point))

    def stamp(self, attributes: Mapping[str, object]) -> Mapping[str, object]:
        """Return a publication's attributes with the position, if known. Raises FilterError for a bad destination."""
        if self.point is not None:
            count = len(attributes)
            attributes = {**attributes, X: self.point[0], Y: self.point[1]}
            if len(attributes) > MAX_ATTRIBUTES:
                raise FilterError(
                    f"found {count} attributes; expected at most {MAX_ATTRIBUTES - 2}, because the position takes two"
                )
        if AREA in attributes or RADIUS in attributes or MAX_HOPS in attributes:
            destination_attributes(attributes.get(AREA), attributes.get(RADIUS), attributes.get(MAX_HOPS))
            if RADIUS in attributes and origin_of(attributes) is None:
                raise FilterError(
                    "radius: this node has no position yet; give one with "
                    "`client.set_position(x, y)`, or start the node with `gpsd` and `origin`"
                )
        return attributes

    def is_addressed(self, attributes: Attributes, at: float | None = None) -> bool:
        """Return whether an event has no destination, or one that contains this node now or at the time `at` (s)."""
        if (area := destination_of(attributes)) is None:
            return True
        if self.point is None:
            return False
        if at is None:
            return area.contains(*self.point)
        index = bisect_right(self._history, at, key=itemgetter(0)) - 1
        return area.contains(*self._history[max(index, 0)][1])
