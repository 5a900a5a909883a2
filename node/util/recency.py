"""Bounds a plain dict by the recency of its entries.

A `BoundedDict` cannot be compiled, and takes several times as long to update and to scan. So the small tables that
every datagram touches are plain dicts. Large ones are not, because a plain dict finds its oldest entry in linear time.
"""


def put_newest[K, V](entries: dict[K, V], key: K, value: V, capacity: int) -> None:
    """Store the entry as the last, and evict the first if there are then more than `capacity`."""
    if key in entries:
        del entries[key]
    entries[key] = value
    if len(entries) > capacity:
        del entries[next(iter(entries))]
