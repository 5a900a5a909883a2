"""Exposes acknowledgements that somebody has sent in a neighbor's name (docs/security.md).

Without a key, an attacker can divert a link's unicasts and acknowledge them. Broadcasts still arrive, so a node that
doubts its neighbor's datagrams broadcasts what was acknowledged (CLAIM), and the neighbor objects (LACK). It also
sends LACK for a gap that nobody fills: an ACK cannot say that, because a channel that has paused sends the same.

The link may end before an objection gets through. So after a sign of forgery the neighbor is suspect for a while, and
what was acknowledged on a link that ends meanwhile does not count as delivered.

Anyone can raise doubts on hundreds of links at all brokers of a cell. So these broadcasts have one rate, and beyond it
they share datagrams. None is left out, or a crowd could hide a forgery.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import partial
from itertools import islice

from roamcast.node import wire
from roamcast.node.bucket import Bucket
from roamcast.node.channel import MOST_TRIES, Channel
from roamcast.node.ids import NodeId
from roamcast.node.memory import Memory
from roamcast.node.seams import Radio

CLAIMS = 10  # sent after the latest doubt, one per beacon interval
AFTER_PROOF = 120  # beacon intervals for which a neighbor stays suspect; a mere doubt lasts as long as its CLAIMs
SUSPECTS = 512  # as many as there can be neighbors and devices
CHECKS = 8, 8  # datagrams with CLAIMs and LACKs, at once and per second
TOGETHER = 32  # CLAIMs and LACKs in one datagram
MOST_WAITING = 3 * SUSPECTS  # more than all open channels can have

Check = type[wire.Claim] | type[wire.Lack]


class Forgeries:
    def __init__(self, station: Radio, fail: Callable[[Channel, str], None]) -> None:
        """`fail(channel, reason)` gives a link up."""
        self._station, self._env, self._config = station, station.env, station.config
        self._fail = fail
        self._suspects: Memory[NodeId, float] = Memory(SUSPECTS)  # until when, s
        self._checks = Bucket(*CHECKS, self._env.now())
        self._waiting: dict[tuple[Channel, Check], None] = {}  # the oldest first

    def is_suspect(self, node: NodeId) -> bool:
        """Whether acknowledgements in this neighbor's name may be forged."""
        return self._env.now() < self._suspects.get(node, -math.inf)

    def _suspect(self, node: NodeId, intervals: int) -> None:
        until = self._env.now() + intervals * self._config.hello_interval
        self._suspects.remember(node, max(until, self._suspects.get(node, until)))

    def proven(self, channel: Channel) -> None:
        """Somebody has acknowledged or sent in the name of one end. That cannot be undone, so a new link is made."""
        if channel.closed:
            return
        self._suspect(channel.far, AFTER_PROOF)
        self._env.record("acknowledgement_forged", link=str(channel.link), neighbor=channel.far)
        self._fail(channel, "forged")

    def _broadcast(self, channel: Channel, kind: Check) -> None:
        first = not self._waiting
        if len(self._waiting) >= MOST_WAITING:  # links may come and go faster than their turns
            self._waiting = {key: None for key in self._waiting if not key[0].closed}
        self._waiting[channel, kind] = None
        if first:  # after this input, which may ask for more
            self._env.call_later(0.0, self._take_turn)

    def _take_turn(self) -> None:
        """The numbers are read only now: a LACK for what has come meanwhile would pass for proof of a forgery."""
        if self._checks.take(1, self._env.now()):
            turn = list(islice(self._waiting, TOGETHER))
            for key in turn:
                del self._waiting[key]
            self._station.broadcast(
                *[kind(c.far, c.link.nonce, c.floor if kind is wire.Claim else c.expected) for c, kind in turn]
            )
        if self._waiting:
            self._env.call_later(1 / CHECKS[1], self._take_turn)

    # ---- the sender -------------------------------------------------------------------------
    def doubt(self, channel: Channel) -> None:
        """Somebody else may be sending in the far end's name: have it check what was acknowledged."""
        self._suspect(channel.far, CLAIMS)
        channel.claims = CLAIMS
        if channel.claim_timer is None:
            channel.claim_timer = self._env.call_later(0.0, partial(self._send_claim, channel))

    def _send_claim(self, channel: Channel) -> None:
        channel.claim_timer = None
        if channel.claims and not channel.closed:
            channel.claims -= 1
            self._broadcast(channel, wire.Claim)
            channel.claim_timer = self._env.call_later(self._config.hello_interval, partial(self._send_claim, channel))

    # ---- the receiver -----------------------------------------------------------------------
    def object_to_claim(self, channel: Channel) -> None:
        """A CLAIM is wrong. The link ends here, too, but only after the next one, in case this answer gets lost."""
        self._broadcast(channel, wire.Lack)
        if not channel.objected:
            channel.objected = True
            self._suspect(channel.far, AFTER_PROOF)  # forged one way, so perhaps both
            self._env.call_later(1.5 * self._config.hello_interval, partial(self.proven, channel))

    def watch_gap(self, channel: Channel) -> None:
        """Wait until the far end must have filled the gap or given up."""
        if channel.gap_timer is None and channel.has_gap:
            wait = self._config.channel_give_up + MOST_TRIES * self._config.rto_max
            channel.gap_timer = self._env.call_later(wait, partial(self._gap_lasted, channel, channel.expected))

    def _gap_lasted(self, channel: Channel, expected: int) -> None:
        channel.gap_timer = None
        if channel.closed:
            return
        if channel.has_gap and channel.expected == expected:
            self._broadcast(channel, wire.Lack)
        self.watch_gap(channel)
