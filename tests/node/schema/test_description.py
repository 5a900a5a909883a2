"""The schemas that a run carries."""

import json

from roamcast.node import schema
from roamcast.node.schema import description


def test_a_stored_description_gives_the_same_wire_format_and_takes_precedence_for_its_version():
    stored = json.loads(description.to_json(description.describe()))
    own = description.wire_from(stored)
    current = description.current_wire()
    assert own.flags == current.flags == {"authenticated": 1, "encrypted": 4, "reserved": 8}
    assert own.header._replace(fields=()) == current.header._replace(fields=())
    assert own.header.layout.format == current.header.layout.format
    for name, message in current.messages.items():
        fields = tuple(field._replace(doc="") for field in message.fields)
        assert own.messages[name] == message._replace(doc="", fields=fields, traits=(), filters=(), reveals="")
    assert stored["records"].keys() == schema.records().keys()
    assert description.wires_of(own.header.version, own) == [own]
    assert description.wires_of(own.header.version) == [current]
    assert [wire.header.version for wire in description.wires_of(8, own)] == [8, 8]
    assert description.wires_of(1, own) == []
