"""Phrases that the messages of several checks share."""

from collections.abc import Iterable, Mapping
from typing import Any

MAX_LISTED = 8


def enumerate_briefly(items: Iterable[object], limit: int = MAX_LISTED) -> str:
    """Return the first items separated by commas, and the number of the others."""
    texts = list(map(str, items))
    listed = ", ".join(texts[:limit])
    if len(texts) > limit:
        listed += f" and {len(texts) - limit} more"
    return listed


def list_counts(counts: Mapping[Any, int]) -> str:
    """Return a string such as "EVENT (2), SUB (1)"."""
    return enumerate_briefly(f"{name} ({count:,})" for name, count in sorted(counts.items()))


def list_names(hosts: Iterable[int], names: Mapping[int, str]) -> str:
    """Return the distinct hosts by name, or by id where `names` has none."""
    return enumerate_briefly(names.get(host, host) for host in sorted(set(hosts)))


def list_hosts(hosts: Iterable[int], names: Mapping[int, str]) -> str:
    """Return a string such as "host a" or "hosts a, b"."""
    distinct = set(hosts)
    return f"host{'s' if len(distinct) > 1 else ''} {list_names(distinct, names)}"


def format_times(count: int) -> str:
    """Return "once" or a string such as "3 times"."""
    return "once" if count == 1 else f"{count:,} times"
