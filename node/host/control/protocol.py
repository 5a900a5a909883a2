"""The lines of the control socket, for both ends. docs/reference/control-protocol.md specifies the protocol."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from typing import Any

from roamcast.node.schema.strict_parsing import DuplicateKeyError, loses_precision, unique_keys
from roamcast.node.util import compact_json

PROTOCOL = 1
MAX_SETTLE_TIME = 60.0  # s
MAX_PAYLOAD = 1 << 18  # bytes, as in schema/messages.toml
MAX_LINE_BYTES = 1 << 21  # fits the largest event, with base64 and escapes


class ProtocolError(ValueError):
    """A malformed line or request."""


def encode(line: Mapping[str, object]) -> bytes:
    return compact_json.dumps(line).encode("utf-8", "surrogatepass") + b"\n"


def _parse_float(number: str) -> float:
    if loses_precision(number):
        raise ProtocolError(f"{number[:40]} has more digits than a number can hold; write {float(number)!r}, or text")
    return float(number)


_DECODER = json.JSONDecoder(object_pairs_hook=unique_keys, parse_float=_parse_float)


def decode(raw: bytes) -> dict[str, Any]:
    """Parse one line. Raises ProtocolError."""
    try:
        text = raw.strip().decode("utf-8", "surrogatepass").removeprefix("\ufeff")
        line, end = _DECODER.raw_decode(text)
        if end == len(text) and isinstance(line, dict):
            return line
    except ProtocolError:
        raise
    except DuplicateKeyError as error:
        raise ProtocolError(f"{str(error)!r} appears twice") from None
    except (ValueError, RecursionError):
        pass
    raise ProtocolError("not a JSON object on one line")


# The keys of each request besides "do", as (type, required).
_REQUESTS: dict[str, dict[str, tuple[type, bool]]] = {
    "subscribe": {"filter": (str, True), "area": (object, False)},
    "unsubscribe": {"filter": (str, True), "area": (object, False)},
    "publish": {
        "attributes": (dict, True),
        "payload": (str, False),
        "synced": (bool, False),
        "retain": (object, False),
        "clear": (bool, False),
        "lifetime": (float, False),
        "area": (object, False),
        "radius": (object, False),
    },
    "settle": {"within": (float, True)},
    "advertise": {"filter": (str, True)},
    "unadvertise": {"filter": (str, True)},
    "status": {},
    "position": {"x": (float, True), "y": (float, True)},
}
_TYPE_NAMES = {
    str: "a string",
    dict: "an object of names and values",
    bool: "true or false",
    float: "a number",
}


def check_request(request: Mapping[str, Any]) -> None:
    """Raise ProtocolError unless the request has the keys and types listed above."""
    operation = request.get("do")
    keys = _REQUESTS.get(operation) if isinstance(operation, str) else None
    if keys is None:
        raise ProtocolError(f'"do" must be one of {", ".join(_REQUESTS)}')
    for key, value in request.items():
        if key != "do" and key not in keys:
            raise ProtocolError(f'"{operation}" takes no {key!r}; it takes {" and ".join(keys) or "nothing"}')
        expected = keys[key][0] if key != "do" else str
        if expected is object or expected is float and type(value) is int:  # the broker checks an `object`
            continue
        if type(value) is not expected:
            raise ProtocolError(f'"{operation}" expects "{key}" to be {_TYPE_NAMES[expected]}')
    for key, (expected, required) in keys.items():
        if required and key not in request:
            raise ProtocolError(f'"{operation}" expects "{key}" to be {_TYPE_NAMES[expected]}')
    if operation == "settle" and not 0 <= request["within"] <= MAX_SETTLE_TIME:
        raise ProtocolError(f'"within" must be a number of seconds from 0 to {MAX_SETTLE_TIME:g}')


def encode_attributes(attributes: Mapping[str, object]) -> dict[str, object]:
    return {
        name: {"bytes": encode_bytes(bytes(value))} if isinstance(value, (bytes, bytearray)) else value
        for name, value in attributes.items()
    }


def decode_attributes(encoded: object) -> dict[str, object]:
    """Decode the attributes of a line, without checking their limits. Raises ProtocolError."""
    if not isinstance(encoded, dict):
        raise ProtocolError('"attributes" must be an object of names and values')
    return {name: _decode_value(name, value) if type(value) is dict else value for name, value in encoded.items()}


def _decode_value(name: str, value: dict[str, object]) -> object:
    if len(value) == 1 and isinstance(value.get("bytes"), str):
        return decode_bytes(f"attribute {name!r}", value["bytes"])
    return value


def encode_bytes(data: bytes) -> str:
    return base64.b64encode(data).decode() if data else ""


def decode_bytes(field: str, text: object) -> bytes:
    """Decode canonical base64. Raises ProtocolError, which names `field`."""
    try:
        if isinstance(text, str) and encode_bytes(data := base64.b64decode(text, validate=True)) == text:
            return data
    except ValueError:
        pass
    raise ProtocolError(f"{field}: not base64")
