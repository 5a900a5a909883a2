"""Event attributes, and filters: conjunctions of constraints on them.

Content-based filters as in the papers' systems (virgillito-event-routing-reconfiguration, section 3.1;
jaeger-self-managing-thesis, section 2.2.3): an event is a map from names to values, a filter a conjunction of
constraints (name, operator, values), and an event matches when it satisfies every constraint.

Values are text, numbers, booleans and bytes. Integers and floats compare as numbers; a boolean is not a number. A
constraint on a missing attribute, or on one whose type differs from its value's, is never satisfied: this holds for
`!=` too, so `color != "red"` requires a text attribute `color`. Text is ordered by its code points.

A Filter is canonical: neither the order of its constraints nor repetitions matter, 30.0 is 30, `in` with a
single value is `=`. In its wire form a filter is an array of constraints, a constraint the array [name,
operator, value, value, ...], sorted; the filter's hash is BLAKE2s over the CBOR of that.
"""

from __future__ import annotations

import math
import operator
from collections.abc import Callable, Iterable, Iterator, Mapping
from hashlib import blake2s
from typing import Any

import cbor2

type Value = str | int | float | bool | bytes
type Attributes = Mapping[str, Value]

MAX_ATTRIBUTES = 128  # of an event
MAX_NAME = 64  # bytes of UTF-8
MAX_VALUE = 1024  # bytes of a text or bytes value
MAX_INTEGER = 2**53  # larger integers are not exact as floats
MAX_CONSTRAINTS = 16  # of a filter
MAX_CHOICES = 32  # values of an `in`
MAX_FILTER = 4096  # bytes of a filter's wire form, so that one always fits a message
HASH_BYTES = 16  # equal hashes count as equal filters; finding a collision takes 2^64 tries

ORDERINGS = ("<", "<=", ">", ">=")
PATTERNS = ("prefix", "suffix", "contains")
OPERATORS = ("=", "!=", *ORDERINGS, *PATTERNS, "exists", "in")
_RANK = {op: rank for rank, op in enumerate(OPERATORS)}

type Wire = tuple[tuple[str | Value, ...], ...]  # of a filter
type Test = Callable[[Any], bool]


class FilterError(ValueError):
    """An invalid filter or attribute. The message gives the position and a remedy."""


def check_name(name: Any) -> None:
    """Raise FilterError unless this is a valid attribute name: 1 to 64 bytes of UTF-8."""
    if type(name) is not str:
        raise FilterError(f"attribute name: found {name!r}; expected text")
    size = len(name) if name.isascii() else _utf8_size(name)
    if not 1 <= size <= MAX_NAME:
        raise FilterError(f"attribute name: found {size} bytes; expected 1 to {MAX_NAME}")


def check_value(value: Any) -> None:
    """Raise FilterError unless this can be an attribute's value: text, int, float, bool or bytes, within bounds."""
    kind = type(value)
    if kind is str:
        size = len(value) if value.isascii() else _utf8_size(value)
        if size > MAX_VALUE:
            raise FilterError(f"found a string of {size} bytes; expected at most {MAX_VALUE}")
    elif kind is int:
        if not -MAX_INTEGER <= value <= MAX_INTEGER:
            raise FilterError("found an integer out of range; expected -2**53 to 2**53")
    elif kind is float:
        if not math.isfinite(value):
            raise FilterError(f"found {value}; expected a finite number")
    elif kind is bytes:
        if len(value) > MAX_VALUE:
            raise FilterError(f"found bytes of length {len(value)}; expected at most {MAX_VALUE}")
    elif kind is not bool:
        raise FilterError(f"found a value of type {kind.__name__}; expected text, int, float, bool or bytes")


def check_attributes(attributes: Mapping[Any, Any]) -> None:
    """Raise FilterError unless the attributes are valid: at most 128, each name and value within its bounds."""
    if len(attributes) > MAX_ATTRIBUTES:
        raise FilterError(f"found {len(attributes)} attributes; expected at most {MAX_ATTRIBUTES}")
    for name, value in attributes.items():
        # This runs for every received event, so common values are checked inline.
        if type(name) is not str or not 1 <= len(name) <= MAX_NAME or not name.isascii():
            check_name(name)
        kind = type(value)
        if kind is str:
            if len(value) > MAX_VALUE or not value.isascii():
                _check_value_of(name, value)
        elif kind is not bool and (kind is not int or not -MAX_INTEGER <= value <= MAX_INTEGER):
            _check_value_of(name, value)


def _check_value_of(name: str, value: object) -> None:
    """Like `check_value`, but name the attribute in the error."""
    try:
        check_value(value)
    except FilterError as error:
        raise FilterError(f"attribute {quoted(name)}: {error}") from None


def attributes_as_record(attributes: Attributes) -> list[dict[str, object]]:
    """Return attributes in their record form (records.toml, `list<attribute>`)."""
    return [{"name": name, "value": value_as_record(value)} for name, value in attributes.items()]


def value_as_record(value: Value) -> dict[str, object]:
    """Return a value in its record form: a struct with exactly one of n, s, b and x (bytes in hex)."""
    if isinstance(value, bool):
        return {"b": value}
    if isinstance(value, str):
        return {"s": value}
    return {"x": value.hex()} if isinstance(value, bytes) else {"n": value}


def type_of(value: Value) -> str:
    """Return "text", "number", "bool" or "bytes". Only values of the same type are comparable."""
    return _TYPES[type(value)]


class Constraint:
    """One condition on one attribute; immutable. `values`: none for `exists`, several for `in`, else one."""

    __slots__ = ("key", "name", "op", "test", "values")

    name: str
    op: str
    values: tuple[Value, ...]
    key: bytes  # the CBOR of the wire form; two constraints are equal when their keys are
    test: Test  # whether a value of any type satisfies the constraint

    def __init__(self, name: Any, op: Any, values: Iterable[Any] = ()) -> None:
        check_name(name)
        op, values = _canonical(op, tuple(values))
        object.__setattr__(self, "name", name)
        object.__setattr__(self, "op", op)
        object.__setattr__(self, "values", values)
        object.__setattr__(self, "key", cbor2.dumps((name, op, *values)))
        object.__setattr__(self, "test", _test(op, values))

    def matches(self, attributes: Attributes) -> bool:
        return self.name in attributes and self.test(attributes[self.name])

    def to_wire(self) -> tuple[str | Value, ...]:
        return (self.name, self.op, *self.values)

    def as_record(self) -> dict[str, object]:
        return {"name": self.name, "op": self.op, "values": [value_as_record(value) for value in self.values]}

    @property
    def rank(self) -> tuple[str, int, bytes]:
        """The sort key within a canonical filter."""
        return self.name, _RANK[self.op], self.key

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError("a constraint is immutable; create a new one")

    def __delattr__(self, name: str) -> None:
        self.__setattr__(name, None)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Constraint) and self.key == other.key

    def __hash__(self) -> int:
        return hash(self.key)

    def __reduce__(self) -> tuple[type[Constraint], tuple[object, ...]]:
        return Constraint, (self.name, self.op, self.values)

    def __str__(self) -> str:
        name = self.name if is_plain_name(self.name) else quoted(self.name)
        if self.op == "exists":
            return f"{name} exists"
        values = ", ".join(value_text(value) for value in self.values)
        return f"{name} in [{values}]" if self.op == "in" else f"{name} {self.op} {values}"

    def __repr__(self) -> str:
        return f"Constraint({self.name!r}, {self.op!r}, {self.values!r})"


def _hash(key: bytes) -> bytes:
    """Hash in two halves. The first orders filters, and the published results depend on that order."""
    half = HASH_BYTES // 2
    return blake2s(key, digest_size=half).digest() + blake2s(key, digest_size=half, person=b"second").digest()


class Filter:
    """An immutable, canonical conjunction of constraints. The empty filter matches all events.

    `hash` identifies the filter in tables and on the wire. Raises FilterError beyond MAX_CONSTRAINTS or MAX_FILTER.
    """

    __slots__ = ("_int_hash", "constraints", "hash", "key", "value_count")

    constraints: tuple[Constraint, ...]
    hash: bytes
    _int_hash: int
    key: bytes  # the CBOR of the wire form; two filters are equal when their keys are
    value_count: int  # values in all constraints; `exists` counts as one

    def __init__(self, constraints: Iterable[Constraint] = ()) -> None:
        ordered = tuple(sorted(set(constraints), key=lambda constraint: constraint.rank))
        if len(ordered) > MAX_CONSTRAINTS:
            raise FilterError(f"found {len(ordered)} constraints in a filter; expected at most {MAX_CONSTRAINTS}")
        # The head of a CBOR array of up to 23 items is one byte.
        key = bytes([0x80 | len(ordered)]) + b"".join(constraint.key for constraint in ordered)
        if len(key) > MAX_FILTER:
            raise FilterError(
                f"found a filter of {len(key)} bytes; expected at most {MAX_FILTER}, so shorten its values"
            )
        object.__setattr__(self, "constraints", ordered)
        object.__setattr__(self, "key", key)
        object.__setattr__(self, "value_count", sum([len(constraint.values) or 1 for constraint in ordered]))
        object.__setattr__(self, "hash", _hash(key))
        # Not hash(bytes), which changes from run to run: sets of filters must iterate in the same order in every run.
        object.__setattr__(self, "_int_hash", int.from_bytes(self.hash[:8], "big") >> 3)

    def matches(self, attributes: Attributes) -> bool:
        """Whether an event with these attributes satisfies every constraint."""
        for constraint in self.constraints:
            if constraint.name not in attributes or not constraint.test(attributes[constraint.name]):
                return False
        return True

    @property
    def plain(self) -> Filter:
        """The filter as messages carry it. Simple forwarding keeps filters that also name their subscriber."""
        return self

    def to_wire(self) -> Wire:
        """Return the wire form (type `filter` in messages.toml)."""
        return tuple(constraint.to_wire() for constraint in self.constraints)

    @classmethod
    def from_wire(cls, wire: object) -> Filter:
        """Decode a received filter. Raises FilterError unless it is valid and canonical."""
        if not isinstance(wire, (tuple, list)) or len(wire) > MAX_CONSTRAINTS:
            raise FilterError(f"a filter is an array of at most {MAX_CONSTRAINTS} constraints")
        constraints = []
        for item in wire:
            if not isinstance(item, (tuple, list)) or not 2 <= len(item) <= 2 + MAX_CHOICES:
                raise FilterError("a constraint is an array of a name, an operator and values")
            name, op, *values = item
            constraints.append(Constraint(name, op, values))
        found = cls(constraints)
        # Compare bytes, because Python treats True, 1 and 1.0 as equal.
        if found.key != cbor2.dumps(wire):
            raise FilterError("the filter is not in canonical form")
        return found

    def as_record(self) -> list[dict[str, object]]:
        """Return the constraints in their record form (records.toml, `list<constraint>`)."""
        return [constraint.as_record() for constraint in self.constraints]

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError("a filter is immutable; create a new one")

    def __delattr__(self, name: str) -> None:
        self.__setattr__(name, None)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Filter) and self.key == other.key

    def __hash__(self) -> int:
        return self._int_hash

    def __iter__(self) -> Iterator[Constraint]:
        return iter(self.constraints)

    def __reduce__(self) -> tuple[type[Filter], tuple[object, ...]]:
        return Filter, (self.constraints,)

    def __str__(self) -> str:
        """Return the text form, which `parse` accepts."""
        return " and ".join(map(str, self.constraints)) or "*"

    def __repr__(self) -> str:
        return f"<Filter {self}>"


_TYPES = {str: "text", int: "number", float: "number", bool: "bool", bytes: "bytes"}
# Reserved words, which must be quoted to serve as names.
WORDS = ("and", "exists", "in", *PATTERNS, "true", "false", "or", "not")


def is_plain_name(name: str) -> bool:
    """Whether a name needs no quotes: a letter or _, then also digits and . : -, without a trailing colon."""
    return (
        name.isascii()
        and (name[0].isalpha() or name[0] == "_")
        and name.lower() not in WORDS
        and name[-1] != ":"
        and all(char.isalnum() or char in "_.:-" for char in name)
    )


ESCAPES = {"n": "\n", "r": "\r", "t": "\t", '"': '"', "'": "'", "\\": "\\"}
_ESCAPED = {plain: f"\\{char}" for char, plain in ESCAPES.items() if char != "'"}


def quoted(text: str) -> str:
    """Return a string literal, with unprintable characters escaped."""
    return '"' + "".join(map(_escape, text)) + '"'


def _escape(char: str) -> str:
    if char in _ESCAPED:
        return _ESCAPED[char]
    if char.isprintable():
        return char
    return f"\\u{ord(char):04x}" if ord(char) < 0x10000 else f"\\U{ord(char):08x}"


def value_text(value: Value) -> str:
    """Return a value's text form."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return quoted(value)
    return f"0x{value.hex()}" if isinstance(value, bytes) else repr(value)


def _utf8_size(text: str) -> int:
    try:
        return len(text.encode())
    except UnicodeEncodeError:
        raise FilterError("found an unpaired surrogate; give a string that UTF-8 can encode") from None


def _canonical(op: Any, values: tuple[Any, ...]) -> tuple[str, tuple[Value, ...]]:
    """Return the canonical operator and values. Raises FilterError if they are incompatible."""
    if type(op) is not str or op not in _RANK:
        raise FilterError(f"found {op!r}, which is not an operator; expected one of {', '.join(OPERATORS)}")
    for value in values:
        check_value(value)
    # Integral floats up to 2**53 become integers, and -0.0 becomes 0.
    values = tuple(
        int(value) if type(value) is float and value.is_integer() and abs(value) <= MAX_INTEGER else value
        for value in values
    )
    if op == "exists":
        if values:
            raise FilterError("found a value after `exists`; expected none")
    elif op == "in":
        if not 1 <= len(values) <= MAX_CHOICES:
            raise FilterError(f"found {len(values)} values for `in`; expected 1 to {MAX_CHOICES}")
        by_encoding = {cbor2.dumps(value): value for value in values}
        values = tuple(by_encoding[key] for key in sorted(by_encoding))
        op = "in" if len(values) > 1 else "="
    elif len(values) != 1:
        raise FilterError(f"found {len(values)} values for `{op}`; expected one")
    elif op in ORDERINGS and type(values[0]) is bool:
        raise FilterError(f"found true or false for `{op}`; expected a number, text or bytes")
    elif op in PATTERNS and type(values[0]) not in (str, bytes):
        raise FilterError(f"found {value_text(values[0])} for `{op}`; expected text or bytes")
    return op, values


def _test(op: str, values: tuple[Value, ...]) -> Test:
    """Compile a constraint's predicate. This is the hot path of matching."""
    if op == "exists":
        return lambda value: True
    if op == "in":
        # The type distinguishes true from 1. Equal ints and floats hash alike.
        choices = frozenset((_TYPES[type(value)], value) for value in values)
        return lambda value: (_TYPES[type(value)], value) in choices
    operand = values[0]
    kind = type(operand)
    compare = _COMPARISONS[op]
    if kind is int or kind is float:
        return lambda value: (type(value) is int or type(value) is float) and compare(value, operand)
    return lambda value: type(value) is kind and compare(value, operand)


_COMPARISONS: dict[str, Callable[[Any, Any], bool]] = {
    "=": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "prefix": lambda value, operand: value.startswith(operand),
    "suffix": lambda value, operand: value.endswith(operand),
    "contains": operator.contains,
}
