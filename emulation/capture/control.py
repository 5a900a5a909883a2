"""Captures of the control messages alone, from which the analysis computes the cost of repairs and handoffs.

They lack the datagrams that carry only events, acknowledgements and beacons, which are the bulk of a full capture.
"""

from typing import Any

import cbor2

from roamcast.emulation.capture.pcap import Captures
from roamcast.emulation.radio.frame import Frame, HandshakeFrame
from roamcast.node import schema
from roamcast.node.schema import encryption

FOLDER = "control"  # in a run directory
ROUTINE_TYPES = (
    *("HELLO", "BEAT", "ACK", "BURST", "ADDRESSED"),
    *("EVENT", "TAGGED_EVENT", "STRATEGY_EVENT", "MPL_SUMMARY", "MPL_REQUEST"),
)
_ROUTINE_CODES = frozenset(schema.messages()[name].code for name in ROUTINE_TYPES)
_HEADER_BYTES = schema.header().layout.size
_FLAGS_OFFSET = len(schema.header().magic) + 1  # after the version
# The position of the enclosed message in each envelope's array, by the envelope's code.
_ENCLOSED = {
    spec.code: position
    for spec in schema.messages().values()
    for position, field in enumerate(spec.fields, 1)
    if field.name == "message"
}


class ControlCaptures:
    """Passes the frames with control messages on to `captures`. Implements the medium's Capture protocol."""

    def __init__(self, captures: Captures) -> None:
        self._captures = captures
        self._broadcasters: set[int] = set()

    def sent(self, frame: Frame, time: float) -> None:
        # A host's first broadcast tells the analysis its address, even if it never sends a control message.
        is_first = frame.destination is None and frame.sender not in self._broadcasters
        if is_first:
            self._broadcasters.add(frame.sender)
        if is_first or not _is_routine(frame.payload):
            self._captures.sent(frame, time)

    def received(self, frame: Frame, hosts: list[int], time: float) -> None:
        if frame.ethernet is not None:  # its sender has captured it
            self._captures.received(frame, hosts, time)

    def handshake(self, frame: HandshakeFrame, hosts: list[int], time: float) -> None:
        self._captures.handshake(frame, hosts, time)


def _is_routine(datagram: bytes) -> bool:
    if datagram[_FLAGS_OFFSET] & encryption.FLAG:
        return False
    messages = cbor2.loads(datagram[_HEADER_BYTES:])
    return all(_innermost_code(message) in _ROUTINE_CODES for message in messages)


def _innermost_code(message: list[Any]) -> int:
    while message[0] in _ENCLOSED:
        message = message[_ENCLOSED[message[0]]]
    return int(message[0])
