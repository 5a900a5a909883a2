"""Nested JSON as flat attributes. Hosts convert at their edge, so routing and matching know only flat attributes.

Each value in an object or a short list becomes an attribute that is named by its path. The rest of the document is
the *template*: JSON text with a 0 in place of each such value, split over the attributes `$0`, `$1` and so on.

    {"id": 7, "gps": {"lat": 52.5, "alt": null}}
    {"id": 7, "gps.lat": 52.5, "$0": '{"gps":{"lat":0,"alt":null}}'}
"""

import json
from collections.abc import Mapping
from typing import Any

from roamcast.node.filters.language import MAX_INTEGER, MAX_NAME, MAX_VALUE, FilterError, check_name, quoted

MAX_DEPTH = 16
MAX_LIST_VALUES = 16  # a list with more values, such as a series of samples, stays in the template
MAX_LONG_INTEGER = 2**64  # such as a time in nanoseconds


def flatten(document: Mapping[Any, object]) -> dict[str, object]:
    """Return a document's attributes, without checking their limits. A flat one is unchanged. Raises FilterError."""
    attributes: dict[str, object] = {}
    template = {}
    for name, value in document.items():
        check_name(name)
        if name[0] == "$" and name[1:].isdecimal():
            raise FilterError(f"attribute {quoted(name)}: this name is reserved; choose another")
        is_scalar = type(value) in (str, float, bool) or (type(value) is int and abs(value) <= MAX_INTEGER)
        if is_scalar and name not in attributes:
            attributes[name] = value
            continue
        if isinstance(value, dict | list | tuple):
            _count_values(name, value)
        if (rest := _extract(name, value, attributes)) != 0:
            template[name] = rest
    if template:
        try:
            text = json.dumps(template, separators=(",", ":"), allow_nan=False)
        except ValueError:
            raise FilterError("found NaN or infinity in a list; expected a finite number, or null") from None
        for number, start in enumerate(range(0, len(text), MAX_VALUE)):
            attributes[f"${number}"] = text[start : start + MAX_VALUE]
    return attributes


def unflatten(attributes: Mapping[str, object]) -> dict[str, object]:
    """Return the document that `flatten` was given. Attributes that it cannot have produced stay flat."""
    rest: dict[str, Any] = dict(attributes)
    if "$0" not in rest:
        return rest
    parts: list[str] = []
    while (name := f"${len(parts)}") in rest:
        parts.append(rest.pop(name))
    try:
        nested = {name: _restore(name, value, rest) for name, value in json.loads("".join(parts)).items()}
        if flatten(document := rest | nested) == attributes:
            return document
    except (ValueError, TypeError, AttributeError, KeyError, RecursionError):  # the template comes from the network
        pass
    return dict(attributes)


def _count_values(name: str, value: object, depth: int = 0) -> int:
    """Return the number of scalars. Raises FilterError unless the value is JSON of at most MAX_DEPTH levels."""
    if depth > MAX_DEPTH:
        raise FilterError(f"attribute {quoted(name)}: found more than {MAX_DEPTH} levels; send it as the payload")
    if isinstance(value, dict) and all(isinstance(key, str) for key in value):
        value = list(value.values())
    if isinstance(value, list | tuple):
        return sum(_count_values(name, item, depth + 1) for item in value)
    if value is None or isinstance(value, str | int | float):
        return 1
    raise FilterError(f"attribute {quoted(name)}: found a nested {type(value).__name__} that is not JSON; convert it")


def _is_long_list(path: str, value: object) -> bool:
    return isinstance(value, list | tuple) and _count_values(path, value) > MAX_LIST_VALUES


def _extract(path: str, value: object, attributes: dict[str, object]) -> object:
    """Move the filterable parts of `value` to `attributes`, and return its template."""
    if value is None or len(path) > MAX_NAME or _is_long_list(path, value):
        return value
    if isinstance(value, dict):
        return {key: _extract(f"{path}.{key}", item, attributes) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_extract(f"{path}.{index}", item, attributes) for index, item in enumerate(value)]
    if path in attributes:
        raise FilterError(f"attribute {quoted(path)} appears twice, once as a nested value; rename one")
    if type(value) is int and MAX_INTEGER < abs(value) <= MAX_LONG_INTEGER:
        attributes[path] = float(value)  # filters see the nearest float, and subscribers the exact value
        return value
    attributes[path] = value
    return 0


def _restore(path: str, template: object, attributes: dict[str, object]) -> object:
    """Undo `_extract`."""
    if template is None or len(path) > MAX_NAME or _is_long_list(path, template):
        return template
    if isinstance(template, dict):
        return {key: _restore(f"{path}.{key}", item, attributes) for key, item in template.items()}
    if isinstance(template, list):
        return [_restore(f"{path}.{index}", item, attributes) for index, item in enumerate(template)]
    value = attributes.pop(path)
    return template or value
