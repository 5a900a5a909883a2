"""Bursts: neighbors with a backlog take turns on the radio channel.

Along a path, a sender cannot hear the host two hops on. If both send whenever they can, their frames collide at the
relay between them, which then loses both data and ACKs. So a sender announces several datagrams as a burst, and then
leaves the channel to their recipient, which acknowledges them in a burst of its own. The other neighbors stay silent
during both. Bursts thus move along a path three hops apart.

This is the virtual carrier sense of IEEE 802.11-2020 (10.3.2.4), for a TXOP with a block ACK. Times are in seconds.

A node is *sending* its burst, *awaiting* the reply, *deferring* to the bursts of others, or free to send. It *has the
turn* after a burst that was addressed to it. Every wait ends at a set time, so a lost BURST or ACK only costs airtime.
The bursts of others reserve the channel for at most MAX_SILENT_BURSTS in a row.
"""

import math
from typing import Final

from roamcast.node import wire
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.core.link.congestion import clamp
from roamcast.node.core.link.reliable.segment import ACK_BYTES
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

# A burst takes up to this many seconds of airtime. A small event waits up to three times as long for its node's turn.
BURST_TIME: Final = 0.01
# On a slow radio a burst may hold this many full frames, since shorter turns cost more than they save.
BURST_FRAMES: Final = 4
# The bursts of others hold a node back for at most this many of its own, as on a chain.
MAX_SILENT_BURSTS: Final = 3
# For this many seconds after its last burst, a node sends everything in turns. That bridges the pauses of a transfer,
# whose bursts would collide with frames out of turn.
ACTIVE_TIME: Final = 0.5
# The rest of a burst may take longer than announced by this share, because the radio's back-offs are random.
MARGIN: Final = 0.1
# A BURST gives times in this unit, in seconds. One byte then covers the longest burst, of about 25 ms.
TIME_UNIT: Final = 1e-4
# An encoded BURST takes at most this many bytes.
BURST_BYTES: Final = 14
# The last burst is remembered for this many neighbors, which bounds the memory. Only a few send bursts at a time.
MAX_NEIGHBORS: Final = 64


class Turns:
    """Tells a node when the bursts around it let it send."""

    def __init__(self, local: NodeId, rate: float) -> None:
        """`rate` is that of the bursts, in bit/s."""
        self._local = local
        self._ack_time = 2 * broadcast_cost(ACK_BYTES, rate)  # with a margin for the back-off
        self._frame_time = 1.25 * broadcast_cost(wire.MAX_BODY, rate)  # likewise
        self.max_burst_time = clamp(BURST_FRAMES * self._frame_time, BURST_TIME, 0xFF * TIME_UNIT)
        self._durations: BoundedDict[NodeId, float] = BoundedDict(MAX_NEIGHBORS)  # of those that reply with bursts
        self._active_until = -math.inf
        self._reserved_from = self._reserved_until = -math.inf  # by the bursts of others
        self._sending_until = -math.inf
        self._awaited: NodeId | None = None  # the recipient of our last burst, until it replies
        self._reply_until = -math.inf
        self._yield_until = -math.inf  # for the next burst to this node
        self.reply_to: NodeId | None = None  # the sender of the burst after which it is this node's turn

    def is_active(self, now: float) -> bool:
        """Return whether this node has lately sent or received a burst."""
        return now < self._active_until

    def resume_at(self) -> float:
        """Return the time from which this node may send."""
        return max(self._sending_until, self._reserved_until, self._reply_until, self._yield_until)

    def on_burst(self, sender: NodeId, burst: wire.Burst, now: float) -> None:
        """Handle a neighbor's announcement."""
        self._durations.put(sender, burst.duration * TIME_UNIT)
        if sender == self._awaited:
            self._stop_waiting()
        if now > self._reserved_until + self._frame_time:
            self._reserved_from = now
        end = now + burst.remaining * TIME_UNIT
        if burst.recipient == self._local:
            self.reply_to = sender
            self._active_until = now + ACTIVE_TIME
            self._reply_until = self._yield_until = -math.inf
            if burst.remaining:  # the last datagram tells the exact end, unless it is lost
                end += self._frame_time / 2
        else:
            end = max(end + (burst.reply + MARGIN * burst.remaining) * TIME_UNIT, self._reserved_until)
        self._reserved_until = min(end, self._reserved_from + MAX_SILENT_BURSTS * self.max_burst_time)

    def on_ack(self, sender: NodeId, now: float, is_complete: bool) -> bool:
        """Handle an ACK, after any BURST in its datagram. Return whether it is the reply to our burst.

        An ACK that `is_complete` covers everything sent. Any other that comes before the burst's end is an older one.
        """
        if sender != self._awaited or (now < self._sending_until and not is_complete):
            return False
        self._durations.pop(sender, None)
        self._stop_waiting()
        self._sending_until = -math.inf  # the radio may be faster than its setting
        return True

    def announce(self, recipient: NodeId, airtimes: list[float], now: float) -> list[wire.Burst]:
        """Start a burst of datagrams with these airtimes, and return the BURST for each."""
        duration = sum(airtimes)
        reply = self._ack_time + (max(self._durations[recipient], duration) if recipient in self._durations else 0.0)
        self._active_until = now + ACTIVE_TIME
        self._sending_until = now + duration - airtimes[-1] / 2
        self._awaited = recipient
        self._reply_until = now + 3 * duration + self._frame_time
        if self.reply_to is not None:  # otherwise a relay with a backlog would shut out the host before it
            self._yield_until = now + duration + 2 * self._durations.get(self.reply_to, 0.0) + self._frame_time
        return [
            wire.Burst(recipient, _units(duration), _units(sum(airtimes[index + 1 :])), _units(reply))
            for index in range(len(airtimes))
        ]

    def end_turn(self) -> None:
        """Note that this node has used its turn."""
        self.reply_to = None
        self._reserved_until = -math.inf

    def _stop_waiting(self) -> None:
        self._awaited = None
        self._reply_until = -math.inf


def _units(seconds: float) -> int:
    return min(round(seconds / TIME_UNIT), 0xFF)
