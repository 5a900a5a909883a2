"""What a standby passes to the active gateway from a part of the mesh that only the standby reaches. No I/O.

Only the active gateway publishes under the applications' topics, so it can leave out duplicates and keep the order. A
relay sends one parcel at a time. It repeats that parcel until an active gateway answers that the server has its events.
"""

from __future__ import annotations

from typing import NamedTuple

import cbor2

from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.node.client.received import Received
from roamcast.node.layers.durable.program import Gap

PARCELS = "$roamcast/gateways/parcel"
ANSWERS = "$roamcast/gateways/answer/"  # followed by the relay's node; holds the id of a parcel that the server has
PARCEL_BYTES = 32 << 10  # A parcel with more payload takes no further event.


class Parcel(NamedTuple):
    """Consecutive updates of a relay's durable subscriptions, and the heartbeats that it has heard meanwhile."""

    relay: int  # its node
    id: int
    events: list[Received]
    gaps: list[Gap]
    cursors: list[str]  # which follow the events and gaps
    heartbeats: list[Received]

    @classmethod
    def decode(cls, message: Message) -> Parcel:
        relay, number, events, gaps, cursors, heartbeats = cbor2.loads(message.payload)
        events, heartbeats = ([Received(*fields) for fields in rows] for rows in (events, heartbeats))
        return cls(relay, number, events, [Gap(*fields) for fields in gaps], cursors, heartbeats)

    def encode(self) -> Message:
        return Message(PARCELS, cbor2.dumps(self), retain=False)

    def answer(self) -> Message:
        return Message(f"{ANSWERS}{self.relay}", b"%d" % self.id, retain=False)
