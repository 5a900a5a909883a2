"""Static places that may mean something else: ids of hosts among the numbers, marks of absence."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

_AXES = ((0, "first"), (2, "third"))  # where tables have an id

Places = Sequence[tuple[float, ...]]


def doubts(places: Places) -> Iterator[str]:
    """Sentences about the numbers of the places."""
    yield from _ids(places)
    away = [host for host, place in enumerate(places) if place[:2] == (-1, -1)]
    others = [place for place in places if place[:2] != (-1, -1)]
    if away and others and min(min(place[:2]) for place in others) >= 0:
        who = f"{', '.join(map(str, away[:8]))}{' and more' if len(away) > 8 else ''}"
        yield (
            f"host{'s' if len(away) > 1 else ''} {who} at -1, -1, and nobody else below 0: it is read as a place in "
            "m, not as absence; leave out absent hosts"
        )


def _ids(places: Places) -> Iterator[str]:
    """Whole numbers one after the other, in whatever order they stand, where each place has three."""
    if len(places) < 3 or len(places[0]) != 3:
        return
    for axis, which in _AXES:
        column = [place[axis] for place in places]
        if (
            len(set(column)) == len(column)
            and all(x == int(x) for x in column)
            and max(column) - min(column) == len(column) - 1
        ):
            yield (
                f"the {which} number of each place looks like its host's id but is read as {'xyz'[axis]} of "
                "[x, y, z]; leave ids out, because places are in the order of the hosts"
            )
            return
