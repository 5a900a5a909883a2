"""The brokers that may still buffer events for a client, as ATTACH and STOP list them.

JEDI's moveIn knows one previous broker (cugola-murphy-picco-mobile-environment, section 4). Here, a client may move on
before a handoff has finished, so there can be several.
"""

from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.types import NodeId


class PreviousBroker(NamedTuple):
    """A client's session at a broker that it has left."""

    broker: NodeId
    session: int  # its id
    last_serial: int  # of the last event that the client has received from it, or 0


def listed_in(message: wire.Attach | wire.Stop) -> tuple[PreviousBroker, ...]:
    """Return the previous brokers of a message, earliest first."""
    return tuple(map(PreviousBroker._make, message.previous_brokers))


def last_serial(message: wire.Attach | wire.Stop, broker: NodeId, session_id: int) -> int:
    """Return the serial of the last event that the client received from a session, or 0."""
    for previous in listed_in(message):
        if previous.broker == broker and previous.session == session_id:
            return previous.last_serial
    return 0
