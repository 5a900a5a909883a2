"""Checks the lists in a part's class body, and names its messages."""

from collections.abc import Sequence
from typing import Any

from roamcast.node import schema
from roamcast.node.core.parts import message_codec
from roamcast.node.schema.record_values import PURPOSES

MAX_NAME_BYTES = schema.bound("STRATEGY_CONTROL", "kind")


def check(part: Any, services: Sequence[str]) -> None:
    """Raise TypeError for a wrong declaration."""
    if isinstance(part.uses, str) or not set(part.uses).issubset(services):
        offered = ", ".join(map(repr, services))
        raise TypeError(f"uses: found {part.uses!r}; expected a list with any of {offered}")
    for key in ("messages", "records"):
        if isinstance(classes := getattr(part, key), type):
            raise TypeError(f"{key}: found one class; expected a list, such as [{classes.__name__}]")
    for cls in part.messages:
        message_codec.check(cls)
    for cls in part.records:
        if not hasattr(cls, "_fields") or not cls.__name__[0].isupper() or {"t", "node"}.intersection(cls._fields):
            expected = "a NamedTuple class with a capitalized name, and without `t` and `node`, which the node adds"
            raise TypeError(f"records: found {getattr(cls, '__name__', cls)!r}; expected {expected}")
    for key, example in (("counters", "copies_sent"), ("phases", "scanning")):
        names = getattr(part, key)
        if isinstance(names, str) or not all(isinstance(name, str) and name.isidentifier() for name in names):
            raise TypeError(f'{key}: found {names!r}; expected a list of names, such as ["{example}"]')


def wire_name(cls: Any, default_purpose: str) -> str:
    """Return a message's name on the wire, from which the analysis knows its purpose. Raises TypeError."""
    purpose = default_purpose if "purpose" in cls._fields else getattr(cls, "purpose", default_purpose)
    if purpose not in (default_purpose, *PURPOSES):
        raise TypeError(f"{cls.__name__}.purpose: found {purpose!r}; expected one of {', '.join(map(repr, PURPOSES))}")
    prefix = f"{purpose}." if purpose else ""
    if len(cls.__name__.encode()) > MAX_NAME_BYTES - len(prefix):
        raise TypeError(f"the name of the message {cls.__name__} is longer than {MAX_NAME_BYTES - len(prefix)} bytes")
    return prefix + str(cls.__name__)
