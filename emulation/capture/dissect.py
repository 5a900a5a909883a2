"""A scapy layer and a Wireshark dissector for Roamcast datagrams, both generated from node/schema/.

Importing this module binds the layer `Roamcast` to its UDP port, so that `rdpcap` and `sniff` decode messages.
`ROAMCAST[code]` is a message's packet class. The layer is meant for inspection and checks no bounds. It also reads
the datagrams of earlier releases.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from io import BytesIO
from pathlib import Path
from typing import Any

import cbor2
from scapy.base_classes import BasePacket
from scapy.config import conf
from scapy.fields import (
    ByteField,
    ConditionalField,
    Field,
    FlagsField,
    IntField,
    LongField,
    PacketField,
    PacketListField,
    ShortField,
    StrFixedLenField,
    XStrFixedLenField,
)
from scapy.layers import dot11, inet6  # noqa: F401  # importing registers their layers
from scapy.layers.inet import UDP
from scapy.packet import Packet, bind_layers

from roamcast.node import schema
from roamcast.node.filters import Filter, FilterError
from roamcast.node.filters.language import value_text
from roamcast.node.schema import canonical
from roamcast.node.schema.description import Wire, current_wire, wires_of
from roamcast.topologies.scenario.errors import one_line

_HEADER = schema.header()
_DEFAULTS = {
    "bool": False,
    "f64": 0.0,
    "text": "",
    "bytes": b"",
    "attributes": {},
    "epoch": 1,
    "optional": None,
    "list": (),
    "tuple": (),
    "filter": (),
    "message": None,
}


type Declared = Mapping[str, Sequence[str]]  # the names of the fields of the parts' own messages, by their `kind`
_NOTHING: Declared = {}


def _decode_item(data: bytes) -> tuple[Any, bytes]:
    """Return the first CBOR item in `data` and the remaining bytes."""
    stream = BytesIO(data)
    value = cbor2.CBORDecoder(stream, max_depth=_HEADER.max_depth, allow_indefinite=False).decode()
    return value, data[stream.tell() :]


def format_value(kind: schema.Type, value: Any) -> str:
    """Format a field's value on one line, with control characters escaped because the input is untrusted."""
    return one_line(_format_value(kind, value))


def _format_value(kind: schema.Type, value: Any) -> str:
    try:
        if kind.kind == "filter":
            return str(Filter.from_wire(value))
        if kind.kind == "attributes":
            return ", ".join(f"{name} = {value_text(item)}" for name, item in value.items())
        if kind.kind == "optional":
            return "none" if value is None else _format_value(kind.items[0], value)
        if kind.kind == "list":
            return "[" + ", ".join(_format_value(kind.items[0], item) for item in value) + "]"
        if kind.kind == "tuple":
            pairs = zip(kind.items, value, strict=True)
            return "(" + ", ".join(_format_value(item_type, item) for item_type, item in pairs) + ")"
    except FilterError, AttributeError, KeyError, TypeError, ValueError:
        pass  # wrong type: show the raw value
    return value.hex() if isinstance(value, bytes) else str(value)


def _field_name(name: str) -> str:
    """Avoid clashes with scapy's own attributes: `payload` becomes `payload_`."""
    return f"{name}_" if hasattr(Packet, name) or name == "code" else name


class _Value(Field[Any, Any]):
    """A field of a message: one CBOR item."""

    __slots__ = ["_schema"]
    islist = 1  # scapy would take a list for alternatives, and make a packet for each

    def __init__(self, field: schema.Field) -> None:
        super().__init__(_field_name(field.name), _DEFAULTS.get(field.type.kind, 0))
        self._schema = field

    def getfield(self, pkt: Packet, s: bytes) -> tuple[bytes, Any]:
        value, rest = _decode_item(s)
        return rest, value

    def addfield(self, pkt: Packet, s: bytes, val: Any) -> bytes:
        return s + cbor2.dumps(val)

    def i2repr(self, pkt: Packet | None, x: Any) -> str:
        if self._schema.unit == "CBOR":
            with suppress(canonical.NotCbor, canonical.NotCanonical):
                return one_line(str(canonical.loads(x, 2 * _HEADER.max_depth))) if x else "none"
        return f"{format_value(self._schema.type, x)} {self._schema.unit}".rstrip()


class _Head(Field[int, int]):
    """A message's CBOR array header and type code. The field's value is the code."""

    __slots__ = ["_code", "_head"]

    def __init__(self, code: int, head: bytes) -> None:
        super().__init__("code", code)
        self._code = code
        self._head = head

    def getfield(self, pkt: Packet, s: bytes) -> tuple[bytes, int]:
        return s[len(self._head) :], self._code

    def addfield(self, pkt: Packet, s: bytes, val: int | None) -> bytes:
        return s + self._head


class _Count(Field[int | None, int | None]):
    """The CBOR array header that holds the number of messages. None means computed."""

    def getfield(self, pkt: Packet, s: bytes) -> tuple[bytes, int]:
        size = {24: 1, 25: 2}.get(s[0] & 31, 0)
        if s[0] >> 5 != 4 or s[0] & 31 > 25 or len(s) <= size:
            raise ValueError("the body is not an array")
        return s[1 + size :], int.from_bytes(s[1 : 1 + size], "big") if size else s[0] & 31

    def addfield(self, pkt: Packet, s: bytes, val: int | None) -> bytes:
        return s + _array_head(len(pkt.messages) if val is None else val)


def _array_head(size: int) -> bytes:
    if size < 24:
        return bytes([0x80 | size])
    return bytes([0x98, size]) if size < 256 else b"\x99" + size.to_bytes(2, "big")


class Message(Packet):
    """Base class of the generated message classes."""

    omissible: tuple[str, ...] = ()  # the names of the last fields, which are left out while they are empty

    def post_build(self, pkt: bytes, pay: bytes) -> bytes:
        for name in reversed(self.omissible):
            if self.getfieldval(name):
                break
            shorter_head = bytes([pkt[0] - 1])
            pkt = shorter_head + pkt[1:].removesuffix(cbor2.dumps(b""))
        return pkt + pay

    def extract_padding(self, s: bytes) -> tuple[bytes, bytes]:
        return b"", s  # the rest is the next message, not a payload


type _Classes = dict[bytes, type[Message]]  # by the start of the message: its array header and its code


def _message_class(table: schema.MessageSchema, classes: _Classes) -> type[Message]:
    """Add a message's class to `classes`. One that may end early has a further class for each shorter form."""
    if table.required < len(table.fields):
        _message_class(table._replace(fields=table.fields[:-1]), classes)
    head = _array_head(len(table.fields) + 1) + cbor2.dumps(table.code)
    nested: Any = partial(_message, classes)
    fields = [
        PacketField(_field_name(field.name), None, nested) if field.type.kind == "message" else _Value(field)
        for field in table.fields
    ]
    cls = type(
        f"Roamcast{table.class_name}",
        (Message,),
        {
            "name": table.name,
            "__doc__": table.doc,
            "__module__": __name__,
            "fields_desc": [_Head(table.code, head), *fields],
            "omissible": tuple(_field_name(field.name) for field in table.fields if field.omissible),
        },
    )
    classes[head] = cls
    return cls


def _class_of(classes: _Classes, data: bytes) -> type[Packet]:
    """Return the class of the message at the start of `data`."""
    return classes.get(data[:2]) or classes.get(data[:3]) or conf.raw_layer


def _message(classes: _Classes, data: bytes, **keys: Any) -> Packet:
    return _class_of(classes, data)(data, **keys)


_CLASSES: _Classes = {}
ROAMCAST = {table.code: _message_class(table, _CLASSES) for table in schema.messages().values()}


def _header_field(name: str, form: str) -> Field[Any, Any]:
    if name == "magic":
        return StrFixedLenField(name, _HEADER.magic, len(_HEADER.magic))
    if name == "flags":
        return FlagsField(
            name, 0, 8, ["authenticated", "addressed", "encrypted", "reserved3", "key1", "key2", "key4", "key8"]
        )
    plain = {"B": ByteField, "H": ShortField, "I": IntField, "Q": LongField}[form]
    return plain(name, {"version": _HEADER.version, "epoch": 1}.get(name, 0))


def _datagram_fields(classes: _Classes, tag_bytes: int) -> list[Any]:
    def next_message(pkt: Packet, done: list[BasePacket], last: Packet | None, rest: bytes) -> type[Packet] | None:
        count = len(done) + (last is not None)
        return _class_of(classes, rest) if count < pkt.count else None

    return [
        *(_header_field(name, form) for name, form, _ in _HEADER.fields),
        _Count("count", None),
        PacketListField("messages", [], next_cls_cb=next_message, max_count=_HEADER.max_datagram),
        ConditionalField(XStrFixedLenField("tag", bytes(tag_bytes), tag_bytes), lambda pkt: bool(pkt.flags & 1)),
    ]


class Roamcast(Packet):
    """A datagram: the header, the messages, and the tag of an authenticated one."""

    name = "Roamcast"
    fields_desc = _datagram_fields(_CLASSES, _HEADER.tag_bytes)

    @classmethod
    def dispatch_hook(cls, _pkt: bytes | None = None, *_: Any, **__: Any) -> type[Packet]:
        """The class for another version inherits this hook, and has been chosen already."""
        return cls if _pkt is None or cls is not Roamcast else _datagram_class(_pkt)

    def mysummary(self, declared: Declared = _NOTHING) -> str:
        names = ", ".join(_nested_name(message, declared) for message in self.messages)
        return f"Roamcast {self.sender}.{self.epoch} #{self.counter} {names}"


class RoamcastEncrypted(Packet):
    """The header of an encrypted datagram. The rest is its raw payload."""

    name = "Roamcast (encrypted)"
    fields_desc = [_header_field(name, form) for name, form, _ in _HEADER.fields]

    def mysummary(self, declared: Declared = _NOTHING) -> str:
        return f"Roamcast {self.sender}.{self.epoch} #{self.counter} ENCRYPTED"


def _datagram_class(payload: bytes, own: Wire | None = None) -> type[Packet]:
    """Other programs use our port too, and other versions other layouts. `own` is the format of the payload's run."""
    after_magic = payload.removeprefix(_HEADER.magic)
    if not payload.startswith(_HEADER.magic) or len(after_magic) < 2:
        return conf.raw_layer
    version, flags = after_magic[:2]
    wires = wires_of(version, own)
    if not wires:
        return conf.raw_layer
    return RoamcastEncrypted if flags & wires[0].flags["encrypted"] else _layer(*wires)


@cache
def _layer(*wires: Wire) -> type[Packet]:
    """Return the class for the wire formats with one version. Their messages differ in length, if at all."""
    if wires == (current_wire(),):
        return Roamcast
    classes: _Classes = {}
    for wire in wires:
        for table in wire.messages.values():
            _message_class(table, classes)
    fields = _datagram_fields(classes, wires[0].header.tag_bytes)
    return type("Roamcast", (Roamcast,), {"name": "Roamcast", "__module__": __name__, "fields_desc": fields})


def _nested_name(message: Packet, declared: Declared) -> str:
    """Return a message's name with that of the message it encapsulates, as in DATA(EVENT).

    A part's own message also shows its class and values, and an event its id and the strategy's header.
    """
    inner = getattr(message, "message", None)
    name = str(message.name)
    if name == "STRATEGY_CONTROL":
        return f"{name}:{message.kind}{_own_fields(message, declared.get(message.kind))}"
    if name == "STRATEGY_EVENT" and (event := message.event).name == "EVENT":
        header = f" {message.sprintf('%header%')}" if message.header else ""
        return f"{name}({event.source}.{event.epoch}.{event.sequence}{header})"
    return f"{name}({_nested_name(inner, declared)})" if isinstance(inner, Message) else name


def _own_fields(message: Packet, names: Sequence[str] | None) -> str:
    """Return the values of a part's own message, with their names if it has the declared number of them."""
    with suppress(canonical.NotCbor, canonical.NotCanonical, TypeError, ValueError):
        fields = zip(names or (), canonical.loads(message.data, 2 * _HEADER.max_depth), strict=True)
        return one_line(f"({', '.join(f'{name}={value!r}' for name, value in fields)})")
    return str(message.sprintf("%data%"))


bind_layers(UDP, Roamcast, dport=_HEADER.port)
bind_layers(UDP, Roamcast, sport=_HEADER.port)


def summary(link: int, data: bytes) -> str:
    """Return scapy's one-line summary of a frame with this pcap link type."""
    try:
        frame = conf.l2types.num2layer[link](data)
    except Exception:  # an unknown link type, or whatever a layer of scapy raises for bytes that it cannot read
        frame = conf.raw_layer(data)
    return str(frame.summary())


def datagram_summary(payload: bytes, wire: Wire | None = None, declared: Declared = _NOTHING) -> str | None:
    """Return a one-line summary of a UDP payload, or None unless it is a Roamcast datagram. `wire` is its run's."""
    try:
        packet = _datagram_class(payload, wire)(payload)
    except Exception:  # as in `summary`
        return None
    return packet.mysummary(declared) if isinstance(packet, Roamcast | RoamcastEncrypted) else None


# ---- Wireshark -----------------------------------------------------------------------------------------


def wireshark_lua() -> str:
    """Return the Lua source of the dissector, for `tshark -X lua_script:FILE` or Wireshark's plug-in folder."""
    offset = 0
    header = []
    for name, form, doc in _HEADER.fields:
        size = int(form[:-1]) if form.endswith("s") else {"B": 1, "H": 2, "I": 4, "Q": 8}[form]
        header.append(
            f"  {{name = {_lua(name)}, offset = {offset}, size = {size}, "
            f"text = {_lua(form.endswith('s'))}, doc = {_lua(doc)}}},\n"
        )
        offset += size
    messages = []
    for table in schema.messages().values():
        fields = "".join(
            f"    {{name = {_lua(field.name)}, unit = {_lua(field.unit)}, doc = {_lua(field.doc)},\n"
            f"     type = {_lua_type(field.type)}, omissible = {_lua(field.omissible)}}},\n"
            for field in table.fields
        )
        messages.append(
            f"  [{table.code}] = {{name = {_lua(table.name)}, doc = {_lua(table.doc)},\n"
            f"   fields = {{\n{fields}  }}}},\n"
        )
    body = Path(__file__).with_name("dissect.lua").read_text(encoding="utf-8")
    magic = _lua(_HEADER.magic.decode())
    return (
        f"-- Made from node/schema/ by Roamcast's emulation/capture/dissect.py; version {_HEADER.version}.\n"
        f"local MAGIC, VERSION, PORT = {magic}, {_HEADER.version}, {_HEADER.port}\n"
        f"local TAG_BYTES, MAX_DEPTH, HEADER_BYTES = {_HEADER.tag_bytes}, {_HEADER.max_depth}, {offset}\n"
        f"local HEADER = {{\n{''.join(header)}}}\nlocal MESSAGES = {{\n{''.join(messages)}}}\n\n{body}"
    )


def _lua(value: str | bool) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    return '"' + value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'


def _lua_type(kind: schema.Type) -> str:
    items = ", ".join(map(_lua_type, kind.items))
    return f"{{kind = {_lua(kind.kind)}, {items}}}" if items else f"{{kind = {_lua(kind.kind)}}}"
