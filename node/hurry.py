"""With a group key: keeps a stranger from slowing a channel down by holding its unicasts back.

He can pass them on one by one, each just before the timeout. Nothing is then repeated, so no copies begin. An honest
link can be as slow, and copies would choke it. But its radio keeps the order, and he cannot hold back a broadcast.

So a sender whose messages wait broadcasts a CLAIM, once per window. Unicasts that come long after it count as missing
(`copies`). The far end answers with an ACK by broadcast, because he can hold back acknowledgements, too.

Copies help only what is still to be sent. After a burst, he could hold back the whole window, and each timeout would
repeat just one datagram of it. So the sender repeats the last message, whose acknowledgement shows all that is missing
(the tail loss probe of RFC 8985).
"""

from __future__ import annotations

from functools import partial

from roamcast.node import wire
from roamcast.node.channel import Channel
from roamcast.node.copies import LATE
from roamcast.node.seams import Radio

WAIT = 0.05  # s for which the oldest message may be unacknowledged while others wait for the window


class Hurry:
    """Without a key it does nothing."""

    def __init__(self, station: Radio) -> None:
        self._station, self._env = station, station.env

    def watch(self, channel: Channel) -> None:
        """The channel has sent something, or had an acknowledgement."""
        if not self._station.keyed or channel.closed or channel.claim_timer is not None or not channel.flights:
            return
        oldest = next(iter(channel.flights.values()))
        if oldest.tries > 1 or oldest.sequence < channel.hurried:  # a repetition has had a copy
            return
        left = oldest.first_at + (WAIT if channel.is_full else self._station.config.rto_max) - self._env.now()
        if left < 1e-9:
            channel.hurried = channel.next_sequence
            self._station.broadcast(wire.Claim(channel.far, channel.link.nonce, channel.floor))
        elif channel.is_full:
            channel.claim_timer = self._env.call_later(left, partial(self._look, channel))

    def acknowledged(self, channel: Channel) -> None:
        """An ACK has put off the timeout. Repeat the last message if it is overdue, and nothing else will follow it."""
        if self._station.keyed and len(channel.flights) > 1 and not channel.queue and not channel.lost:
            last = next(reversed(channel.flights.values()))
            if last.tries == 1 and self._env.now() - last.first_at >= self._station.config.rto_max:
                channel.lost.append(last)

    def _look(self, channel: Channel) -> None:
        channel.claim_timer = None
        self.watch(channel)

    def claimed(self, channel: Channel) -> None:
        """A CLAIM has come. The answer waits for all that is not late."""
        if self._station.keyed and not channel.answering:
            channel.answering = True
            self._env.call_later(LATE, partial(self._answer, channel))

    def _answer(self, channel: Channel) -> None:
        channel.answering = False
        if not channel.closed:
            self._station.broadcast(channel.acknowledgement())
