"""MQTT topic names and topic filters (MQTT 5.0, section 4.7). A topic filter is called a *pattern* here."""

from itertools import zip_longest

from roamcast.node.filters.language import MAX_VALUE, Constraint, Filter

TOPIC = "topic"  # the attribute that holds an event's topic


def is_topic(topic: str) -> bool:
    """Return whether a message may have this topic. A broker may disconnect a client for any other (section 1.5.4)."""
    return bool(topic) and is_text(topic) and "+" not in topic and "#" not in topic and len(topic.encode()) <= MAX_VALUE


def is_text(value: object) -> bool:
    """Return whether a value is text that every broker accepts."""
    return isinstance(value, str) and not any(map(_is_forbidden, value))


def _is_forbidden(character: str) -> bool:
    code = ord(character)
    is_control = code < 0x20 or 0x7F <= code <= 0x9F
    is_noncharacter = 0xD800 <= code <= 0xDFFF or 0xFDD0 <= code <= 0xFDEF or code & 0xFFFE == 0xFFFE
    return is_control or is_noncharacter


def is_pattern(pattern: str) -> bool:
    """Return whether each wildcard fills a whole level, and `#` is the last."""
    levels = pattern.split("/")
    return "#" not in levels[:-1] and is_topic("/".join("x" if level in ("+", "#") else level for level in levels))


def overlap(one: str, other: str) -> bool:
    """Return whether some topic matches both patterns."""
    for first, second in zip_longest(one.split("/"), other.split("/")):
        if "#" in (first, second):
            return True
        if None in (first, second) or (first != second and "+" not in (first, second)):
            return False
    return True


def filters_for(pattern: str) -> list[str]:
    """Return filters that match all of a pattern's topics. They cannot count levels, so `+` matches more than that."""
    if pattern.endswith("/#"):
        parent = pattern.removesuffix("/#")
        return filters_for(parent) + filters_for(f"{parent}/+")
    first, *rest = pattern.replace("#", "+").split("+")
    if not rest:
        return [str(Filter([Constraint(TOPIC, "=", [first])]))]
    parts = {"prefix": first, "contains": max(rest[:-1], key=len, default=""), "suffix": rest[-1]}
    constraints = [Constraint(TOPIC, operator, [text]) for operator, text in parts.items() if text]
    return [str(Filter(constraints or [Constraint(TOPIC, "exists")]))]
