"""An event's attributes, as people type them and as sensors print them."""

import json
import math
import re
import shlex

from roamcast.cli.console import warn
from roamcast.cli.errors import UserError

MAX_QUOTED = 60  # characters of input in an error message
BARE_VALUE = "value"  # the attribute for a line that has only a value
NUMBER = re.compile(r"[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([eE][+-]?[0-9]+)?")
PADDED = re.compile(r"\+|-?0[0-9]")  # the beginning of a number that JSON refuses
TRUTH_VALUES = {"true": True, "false": False}

type Attributes = dict[str, object]


def parse_attributes(words: list[str]) -> Attributes:
    """Parse words of the forms `name=text`, `name:=JSON` and `{JSON object}`. Raises UserError."""
    attributes: Attributes = {}
    for word in words:
        new = _parse_json(word) if word.lstrip().startswith("{") else _parse_assignment(word)
        attributes = _merge(attributes, new)
    return attributes


def parse_line(data: bytes, common: Attributes) -> Attributes:
    """Return the attributes of a line, with the `common` ones. Raises UserError.

    A line has words as for `parse_attributes`, a JSON object, or only a number or a truth value.
    """
    try:
        line = data.decode("utf-8-sig").strip()
    except UnicodeDecodeError:
        raise UserError("found bytes that are not UTF-8; give text") from None
    if line.startswith(("{", "[")):
        attributes = _parse_json(line)
    elif NUMBER.fullmatch(line):
        attributes = {BARE_VALUE: _parse_number(line)}
    elif NUMBER.fullmatch(line.replace(",", ".", 1)):
        raise UserError(f"{line}: a comma has several meanings; write one number with a point")
    elif line.lower() in TRUTH_VALUES:
        attributes = {BARE_VALUE: TRUTH_VALUES[line.lower()]}
    else:
        attributes = _parse_words(line)
    return _merge(common, attributes)


def _merge(attributes: Attributes, others: Attributes) -> Attributes:
    if duplicates := attributes.keys() & others.keys():
        raise UserError(f"{min(duplicates)}: given twice; an event has one value per name")
    return attributes | others


def _parse_number(text: str) -> int | float:
    """Parse a number as printf writes it. Unlike JSON, that allows a plus sign and leading zeros."""
    number = _parse_float(text, text)
    if not math.isfinite(number):
        raise UserError(f"{_shorten(text)}: a number must be finite; give another")
    return int(number) if text.lstrip("+-").isdecimal() else number


def _parse_words(line: str) -> Attributes:
    from roamcast.node.wire.codec import MAX_EVENT

    if len(line) > MAX_EVENT:  # shlex takes a minute for a word of 2 MB
        raise UserError(f"{_shorten(line)}: found more than {MAX_EVENT:,} bytes, the limit of an event; split it")
    try:
        attributes = parse_attributes(words := shlex.split(line))
    except ValueError as error:
        raise UserError(f"{_shorten(line)}: {str(error).lower()}; close the quotes") from None
    warn_about_numeric_text(words)
    return attributes


def warn_about_numeric_text(words: list[str]) -> None:
    """Warn about each word such as `value=31`, whose author probably meant a number."""
    for name, _, value in (word.partition("=") for word in words):
        if not name.endswith(":") and _is_number_or_bool(value):
            warn(f"{name} is text, which no filter on a number or boolean matches; write {name}:=VALUE for those")


def _parse_json(line: str) -> Attributes:
    from roamcast.node.schema.strict_parsing import DuplicateKeyError, unique_keys

    try:
        attributes = json.loads(
            line, parse_float=lambda number: _parse_float(line, number), object_pairs_hook=unique_keys
        )
    except DuplicateKeyError:
        raise UserError(f"{_shorten(line)}: a name appears twice; an event has one value per name") from None
    except (ValueError, RecursionError):
        raise UserError(f'{_shorten(line)}: not a JSON object; write {{"kind": "temp", "value": 31}}') from None
    if not isinstance(attributes, dict) or not attributes:
        raise UserError(f"{_shorten(line)}: no attributes; an event needs at least one")
    return attributes


def _is_number_or_bool(text: str) -> bool:
    try:
        return isinstance(json.loads(text.removeprefix("+"), parse_constant=str), int | float)
    except (ValueError, RecursionError):
        return False


def _parse_float(word: str, number: str) -> float:
    """Parse a float, refusing digits that a double would lose."""
    from roamcast.node.schema.strict_parsing import loses_precision

    if loses_precision(number):
        raise UserError(
            f"{_shorten(word)}: a number cannot hold all these digits and would be {float(number)!r}; "
            "write that, or text"
        )
    return float(number)


def _shorten(text: str) -> str:
    return text if len(text) <= MAX_QUOTED else text[: MAX_QUOTED - 3] + "..."


def _parse_assignment(word: str) -> Attributes:
    name, equals, text = word.partition("=")
    typed = name.endswith(":")
    name = name.removesuffix(":")
    if not equals or not name:
        example = _shorten(word.strip("=:") if not name else word) or "name"
        raise UserError(f"{_shorten(word)}: not an attribute; write {example}=TEXT or {example}:=NUMBER")
    return {name: _parse_value(word, name, text) if typed else text}


def _parse_value(word: str, name: str, text: str) -> object:
    """Parse the `text` after := in `word`."""
    from roamcast.node.schema.strict_parsing import unique_keys

    if PADDED.match(text) and NUMBER.fullmatch(text):
        return _parse_number(text)
    as_text = f"{_shorten(name)}={_shorten(text)}"
    try:
        value = json.loads(text, parse_float=lambda number: _parse_float(word, number), object_pairs_hook=unique_keys)
    except (ValueError, RecursionError):
        raise UserError(
            f"{_shorten(word)}: := takes a number, true, false or other JSON; for text write {as_text}"
        ) from None
    if isinstance(value, float) and not math.isfinite(value):
        raise UserError(f"{_shorten(word)}: a number must be finite; give another, or text as {as_text}")
    return value
