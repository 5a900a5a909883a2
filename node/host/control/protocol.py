"""The lines of the control socket, for both ends. docs/reference/control-protocol.md specifies the protocol."""

import base64
import json
import re
from collections.abc import Mapping
from typing import Any

from roamcast.node.schema.key import Key
from roamcast.node.schema.max_wait import MAX_WAIT
from roamcast.node.schema.strict_parsing import DuplicateKeyError, loses_precision, unique_keys
from roamcast.node.util import compact_json

PROTOCOL = 1
MAX_SETTLE_TIME = 60.0  # s
BEFORE_BOOT = -1e9  # Seconds of uptime: the start of a subscription that an earlier boot has made.
_UPTIMES = (-1e12, 1e12)  # s
MAX_PAYLOAD = 1 << 18  # bytes, as in schema/messages.toml, which a client need not take the time to parse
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


def _keys(*keys: Key) -> dict[str, Key]:
    return {key.name: key for key in keys}


_FILTER = Key("filter", "text", required=True)
_AREA = Key("area", "any")
# The keys of each request besides "do". The broker checks those of type "any".
_REQUESTS = {
    "subscribe": _keys(_FILTER, _AREA, Key("cleared", "bool"), Key("start", "float", unit="s")),
    "unsubscribe": _keys(_FILTER, _AREA, Key("discard", "bool")),
    "publish": _keys(
        Key("attributes", "table", required=True),
        Key("payload", "text"),
        Key("synced", "bool"),
        Key("retain", "any"),
        Key("clear", "bool"),
        Key("lifetime", "float"),
        _AREA,
        Key("radius", "any"),
        Key("max_hops", "any"),
    ),
    "sync": _keys(),
    "settle": _keys(Key("within", "float", unit="s", range=(0.0, MAX_SETTLE_TIME), required=True)),
    "advertise": _keys(_FILTER),
    "unadvertise": _keys(_FILTER),
    "status": _keys(),
    "position": _keys(Key("x", "float", required=True), Key("y", "float", required=True)),
    "resume": _keys(Key("name", "text", longest=32, required=True), MAX_WAIT),
    "seek": _keys(Key("cursor", "text", required=True)),
    "claim": _keys(
        _FILTER,
        Key("number", "int", range=(1, 1 << 31), required=True),
        Key("start", "float", unit="s", range=_UPTIMES, required=True),
        Key("end", "float", unit="s", range=_UPTIMES, required=True),
    ),
    "grant": _keys(Key("credit", "int", unit="bytes", range=(1, 1 << 24), required=True)),
}
_REQUIRED = {operation: [name for name in keys if keys[name].required] for operation, keys in _REQUESTS.items()}


def check_request(request: Mapping[str, Any]) -> None:
    """Raise ProtocolError unless the request has the keys and types listed above."""
    operation = request.get("do")
    keys = _REQUESTS.get(operation) if isinstance(operation, str) else None
    if keys is None:
        raise ProtocolError(f'"do" must be one of {", ".join(_REQUESTS)}')
    for name, value in request.items():
        if name == "do":
            continue
        if name not in keys:
            raise ProtocolError(f'"{operation}" takes no {name!r}; it takes {" and ".join(keys) or "nothing"}')
        if (error := keys[name].error(value)) is not None:
            raise ProtocolError(f'"{operation}" expects "{name}" to be {error[2]}')
    for name in _REQUIRED[str(operation)]:
        if name not in request:
            raise ProtocolError(f'"{operation}" expects "{name}" to be {keys[name].type_name}')


def is_unknown_request(error: str) -> bool:
    """Return whether a node of any release has refused a request, or one of its keys, as unknown."""
    return re.match(r'"do" (must be|is) one of |"\w+" takes no ', error) is not None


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
