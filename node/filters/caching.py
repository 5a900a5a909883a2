"""A cache for functions of filters. It is bounded in bytes, because it keeps filters alive that no table has."""

from __future__ import annotations

from collections.abc import Callable
from typing import Generic, TypeVar

from roamcast.node.filters.language import Filter

R = TypeVar("R")


class Cached(Generic[R]):
    """Remembers results until their arguments take `most` encoded bytes, and then starts again."""

    def __init__(self, function: Callable[..., R], most: int) -> None:
        self._function, self._most = function, most
        self._results: dict[tuple[Filter, ...], R] = {}
        self._size = 0

    def __call__(self, *filters: Filter) -> R:
        try:
            return self._results[filters]
        except KeyError:
            size = sum(len(one.key) for one in filters)
        if self._size + size > self._most:
            self.clear()
        self._size += size
        result = self._results[filters] = self._function(*filters)
        return result

    def clear(self) -> None:
        self._results, self._size = {}, 0


def cached(most: int) -> Callable[[Callable[..., R]], Cached[R]]:
    return lambda function: Cached(function, most)
