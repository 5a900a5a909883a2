"""A cache for functions of filters.

It is bounded in bytes, because it keeps filters alive after they leave all tables.
"""

from collections.abc import Callable

from roamcast.node.filters.language import Filter


class Cached[R]:
    """Caches results until their arguments take `max_bytes` encoded bytes, and then clears the cache."""

    def __init__(self, function: Callable[..., R], max_bytes: int) -> None:
        self._function = function
        self._max_bytes = max_bytes
        self._results: dict[tuple[Filter, ...], R] = {}
        self._size = 0

    def __call__(self, *filters: Filter) -> R:
        try:
            return self._results[filters]
        except KeyError:
            size = sum(len(f.key) for f in filters)
        if self._size + size > self._max_bytes:
            self.clear()
        self._size += size
        result = self._results[filters] = self._function(*filters)
        return result

    def clear(self) -> None:
        self._results = {}
        self._size = 0


def cached[R](max_bytes: int) -> Callable[[Callable[..., R]], Cached[R]]:
    return lambda function: Cached(function, max_bytes)
