"""Encodes a part's own messages as CBOR arrays, and checks them against their type annotations."""

import math
from collections.abc import Callable, Mapping
from functools import cache, lru_cache, partial
from numbers import Integral, Real
from types import MappingProxyType, NoneType, UnionType
from typing import Any, TypeAliasType, Union, get_args, get_origin, get_type_hints

import cbor2

from roamcast.node import schema, wire
from roamcast.node.filters import Filter
from roamcast.node.schema import canonical

MAX_DEPTH = 16
MAX_STEPS = 50_000  # decoding cost of one message, in `canonical.steps`
MAX_BYTES = schema.bound("STRATEGY_CONTROL", "data")
SUPPORTED = "int, float, bool, str, bytes, Filter, a NamedTuple, tuple[...], list[T], dict[K, V] or T | None"
_SCALARS: dict[type, type] = {int: Integral, float: Real, bool: bool, str: str, bytes: bytes}

type Converter = Callable[[Any], Any]  # raises ValueError for a value of another type


def check(cls: type) -> None:
    """Raise TypeError unless the class is a NamedTuple whose fields have supported types."""
    if not hasattr(cls, "_fields"):
        raise TypeError(f"the message {cls!r} is not a NamedTuple class")
    _converter(cls, True)


def encode(message: Any) -> bytes:
    """Encode a message. Raises wire.TooLong, or ValueError if a field does not have its declared type."""
    cls: type = type(message)
    try:
        data = cbor2.dumps(_converter(cls, True)(message))
    except ValueError as error:
        raise ValueError(f"{cls.__name__}: {error}") from None
    if len(data) > MAX_BYTES or canonical.exceeds(data, MAX_STEPS):
        raise wire.TooLong(f"{len(data)} bytes of {cls.__name__}")
    return data


def decode(cls: type, data: bytes) -> Any:
    """Return an immutable instance of `cls`, or None if the data is not one."""
    return _decode_cached(cls, data) if len(data) <= wire.MAX_BODY else _decode(cls, data)


def _decode(cls: type, data: bytes) -> Any:
    try:
        return None if canonical.exceeds(data, MAX_STEPS) else _converter(cls, False)(canonical.loads(data, MAX_DEPTH))
    except (ValueError, canonical.NotCbor, canonical.NotCanonical):
        return None


_decode_cached = lru_cache(maxsize=64)(_decode)  # in a simulation, all receivers of a broadcast share the result


@cache
def _converter(hint: Any, encoding: bool) -> Converter:
    if isinstance(hint, TypeAliasType):
        return _converter(hint.__value__, encoding)
    if hint in _SCALARS:
        return partial(_scalar, hint)
    if hint is Filter:
        return (lambda value: _expect(value, Filter, "Filter").to_wire()) if encoding else Filter.from_wire
    if hasattr(hint, "_fields"):
        fields = [_converter(field, encoding) for field in get_type_hints(hint).values()]
        return partial(_tuple, fields) if encoding else lambda value: hint(*_tuple(fields, value))
    origin = get_origin(hint)
    args = get_args(hint)
    items = [_converter(arg, encoding) for arg in args if arg not in (..., NoneType)]
    if origin in (Union, UnionType) and len(items) == 1:
        return lambda value: None if value is None else items[0](value)
    if origin is list or (origin is tuple and ... in args):
        return partial(_integers if args[0] is int else _sequence, items[0])
    if origin is tuple:
        return partial(_tuple, items)
    if origin in (dict, Mapping):
        pairs = partial(_sequence, partial(_tuple, items))
        if encoding:
            return lambda value: pairs(list(_expect(value, Mapping, "a dict").items()))
        return lambda value: MappingProxyType(dict(pairs(value)))
    raise TypeError(f"a message cannot have a field of type {hint!r}; use {SUPPORTED}")


def _expect(value: Any, kind: Any, name: str) -> Any:
    if not isinstance(value, kind):
        raise ValueError(f"found {type(value).__name__}, expected {name}")
    return value


def _scalar(kind: type, value: Any) -> Any:
    if type(value) is not kind:
        value = kind(_expect(value, _SCALARS[kind], kind.__name__))
    if kind is float and not math.isfinite(value):
        raise ValueError(f"found {value}, expected a finite number")
    return value


def _sequence(item: Converter, value: Any) -> tuple[Any, ...]:
    return tuple(map(item, _expect(value, (list, tuple), "a list or tuple")))


def _integers(item: Converter, value: Any) -> tuple[Any, ...]:
    """Like `_sequence`, but without a call per item, because lists of node ids fill most routing messages."""
    if type(value) in (list, tuple) and set(map(type, value)) <= {int}:
        return tuple(value)
    return _sequence(item, value)


def _tuple(items: list[Converter], value: Any) -> tuple[Any, ...]:
    if len(_expect(value, (list, tuple), "a tuple")) != len(items):
        raise ValueError(f"found {len(value)} items, expected {len(items)}")
    return tuple([convert(item) for convert, item in zip(items, value)])
