"""The receiver's side of RELAY_ACK: one acknowledgement for several messages, like the block ack of IEEE 802.11.

On a loaded channel, an acknowledgement for each message costs far more than its own airtime, because it collides with
hidden terminals and causes retries. A sender can therefore allow a delay. The acknowledgement then leaves with the next
immediate one for that sender, or when the delay is over.
"""

from dataclasses import dataclass
from functools import partial
from typing import Final

from roamcast.node import schema, wire
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.environment import Timer
from roamcast.node.types import NodeId

# RELAY gives the delay in this unit, in seconds.
DELAY_UNIT: Final = 0.01
# RELAY_ACK gives this many of the lowest bytes of each earlier number, which tell the messages in flight apart.
NUMBER_BYTES: Final = 2
# This mask selects those bytes.
NUMBER_MASK: Final = (1 << 8 * NUMBER_BYTES) - 1
# One RELAY_ACK covers at most this many earlier messages, as its schema allows.
MAX_EARLIER: Final = schema.bound("RELAY_ACK", "earlier") // NUMBER_BYTES
# Acknowledgements wait for at most this many senders, as many as the neighbor table holds.
MAX_SENDERS: Final = 256


@dataclass(slots=True)
class _Waiting:
    numbers: list[int]
    timer: Timer


def earlier_numbers(ack: wire.RelayAck) -> set[int]:
    """Return the lowest bits, by NUMBER_MASK, of the further numbers that an acknowledgement covers."""
    starts = range(0, len(ack.earlier), NUMBER_BYTES)
    return {int.from_bytes(ack.earlier[start : start + NUMBER_BYTES], "big") for start in starts}


class DelayedAcks:
    """Acknowledges each RELAY, at once or within the delay that it allows."""

    def __init__(self, endpoint: Radio) -> None:
        self._endpoint = endpoint
        self._waiting: dict[NodeId, _Waiting] = {}

    def acknowledge(self, sender: NodeId, envelope: wire.Relay) -> None:
        waiting = self._waiting.get(sender)
        if waiting is not None:
            waiting.numbers.append(envelope.number)
            if not envelope.ack_delay or len(waiting.numbers) > MAX_EARLIER:
                self._send(sender)
        elif envelope.ack_delay and len(self._waiting) < MAX_SENDERS:
            timer = self._endpoint.env.call_later(DELAY_UNIT * envelope.ack_delay[0], partial(self._send, sender))
            self._waiting[sender] = _Waiting([envelope.number], timer)
        else:
            self._endpoint.unicast(sender, wire.RelayAck(envelope.number))

    def _send(self, sender: NodeId) -> None:
        waiting = self._waiting.pop(sender)
        waiting.timer.cancel()
        earlier = b"".join([(number & NUMBER_MASK).to_bytes(NUMBER_BYTES, "big") for number in waiting.numbers[:-1]])
        self._endpoint.unicast(sender, wire.RelayAck(waiting.numbers[-1], earlier))
