"""Counts and lists in messages."""

from collections.abc import Sequence


def counted(count: int, noun: str) -> str:
    """Return a phrase such as "1 host" or "1,200 hosts"."""
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def abbreviate(items: Sequence[object], limit: int = 6) -> str:
    """Join the first `limit` items with commas, and count the rest."""
    shown = ", ".join(map(str, items[:limit]))
    return f"{shown} and {len(items) - limit:,} more" if len(items) > limit else shown
