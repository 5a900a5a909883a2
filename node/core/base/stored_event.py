"""An event as the node's storage holds it. The encoding is not the wire's, so a log outlasts changes of the protocol.

It is a CBOR array: TAG, then the values of FIELDS, without the optional ones at the end that are empty. Any change
needs a new version in migrations/node_log.py.
"""

from types import MappingProxyType

import cbor2

from roamcast.node import wire

TAG = 22
REQUIRED_FIELDS = "source", "epoch", "sequence", "published", "hop_count", "attributes", "payload"
FIELDS = *REQUIRED_FIELDS, "signature", "options", "silences", "stamp"


def encode(event: wire.Event) -> bytes:
    """Return the stored form of an event."""
    values = {name: getattr(event, name) for name in FIELDS}
    values["attributes"] = dict(event.attributes)
    while len(values) > len(REQUIRED_FIELDS) and not values[FIELDS[len(values) - 1]]:
        values.popitem()
    return cbor2.dumps([TAG, *values.values()])


def decode(data: bytes) -> wire.Event | None:
    """Return the event for a result of `encode`, or None for a damaged row, whose data is empty."""
    if not data:
        return None
    _, *stored = cbor2.loads(data)
    values = dict(zip(FIELDS, stored))
    values["attributes"] = MappingProxyType(values["attributes"])
    return wire.Event(**values)
