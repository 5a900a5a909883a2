"""Decides when a standby takes over, and when it relays. No I/O; times are in seconds.

The active gateway shows itself by *claims*. A wrong decision costs time and repeats messages, but loses none, because
the server admits one gateway at a time to the session.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterable
from enum import IntEnum
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.presence import HEARTBEAT_INTERVAL

LISTEN_TIME = 0.6  # in which a starting bridge would hear the active one
CLAIM_INTERVAL = 1.0  # between two claims, at most
SILENCE = 3.0  # without a claim, after which a standby takes over
# A gateway that was replaced by mistake asks for twice the time, up to this (Chandra and Toueg, JACM 43(2), 9.1).
MAX_SILENCE = 48.0
CALM_TIME = 600.0  # after which it forgets such a mistake
STAGGER = 0.5  # Each gateway with a lower id makes a standby wait this much longer, so that two seldom start together.
GRACE = 2.0  # for which a standby must be healthier than the active gateway
STATUS_LIFETIME = 5.0  # after its last answer for which the node counts as working
STUCK_TIME = 60.0  # after a failure to store for which a gateway counts as stuck
SPLIT_TIME = 2.5 * HEARTBEAT_INTERVAL  # without a gateway's heartbeat, after which a standby relays


class Health(IntEnum):
    NO_NODE = 0
    STUCK = 1  # it cannot store messages, or its progress
    ISOLATED = 2  # its node has no neighbor
    CONNECTED = 3


class Claim(NamedTuple):
    node: int
    checkpoint: int  # a checksum of its name, by which a restarted bridge knows the claims that it had under way
    topics: int  # a checksum of the patterns and the prefix
    health: int
    silence: int  # s after which the gateway may be replaced
    term: int

    @classmethod
    def decode(cls, payload: bytes) -> Claim | None:
        """Return the claim, or None for the watermark of a bridge that cannot share its broker."""
        try:
            return cls(*map(int, json.loads(payload)))
        except (TypeError, ValueError):
            return None

    def encode(self) -> bytes:
        return json.dumps(self, separators=(",", ":")).encode()


class Election:
    """One gateway's view of itself and of the active one.

    Attributes:
        active: The latest claim since this gateway began to stand by.
    """

    def __init__(self, node: int) -> None:
        self.active: Claim | None = None
        self._node = node
        self._node_health = Health.NO_NODE
        self._status_at = -math.inf
        self._stuck_at = -math.inf
        self._silence = SILENCE
        self._mistaken_at = -math.inf
        self._claimed_at = -math.inf
        self._healthier_since = math.inf
        self._began_at = -math.inf  # to stand by
        self._gateways_heard_at: dict[int, float] = {}  # in the mesh, by node
        self._bridge_heard_at = -math.inf  # any other bridge

    # ---- this gateway
    def on_status(self, has_neighbors: bool, can_store: bool, now: float) -> None:
        """Note an answer of the node."""
        self._node_health = Health.CONNECTED if has_neighbors else Health.ISOLATED
        self._status_at = now
        if not can_store:
            self.on_stuck(now)

    def on_stuck(self, now: float) -> None:
        self._stuck_at = now

    def health(self, now: float) -> Health:
        if now > self._status_at + STATUS_LIFETIME:
            return Health.NO_NODE
        return Health.STUCK if now < self._stuck_at + STUCK_TIME else self._node_health

    def silence(self, now: float) -> float:
        """Return for how long others should wait for this gateway's next claim."""
        return self._silence if now < self._mistaken_at + CALM_TIME else SILENCE

    def on_replaced(self, claims: Iterable[Claim], now: float) -> None:
        """Note that another gateway, of which these claims were heard, has taken over while this one was running."""
        if all(claim.health <= self.health(now) for claim in claims):
            self._silence = min(2 * self.silence(now), MAX_SILENCE)
            self._mistaken_at = now

    # ---- standing by
    def stand_by(self, now: float) -> None:
        """Begin to listen, on a new connection."""
        self.active = None
        self._began_at = now
        self.on_takeover(now)

    def on_takeover(self, now: float) -> None:
        """Note that another gateway is about to be active."""
        self._claimed_at = now
        self._healthier_since = math.inf

    def on_claim(self, claim: Claim, now: float) -> None:
        self.active = claim
        self._claimed_at = now
        self._healthier_since = min(self._healthier_since, now) if self.health(now) > claim.health else math.inf

    def on_heartbeat(self, node: int, is_gateway: bool, now: float) -> None:
        """Note a heartbeat in the mesh. `is_gateway` is for an active or relaying gateway of the same server."""
        if is_gateway:
            self._gateways_heard_at[node] = now
        else:
            self._bridge_heard_at = now

    def takes_over(self, rank: int, now: float) -> bool:
        """Return whether to become active. `rank` counts the other standbys with lower ids."""
        if self.health(now) is Health.NO_NODE:
            return False
        silence = max(self.silence(now), self.active.silence if self.active else 0)
        is_silent = now >= self._claimed_at + silence + rank * STAGGER
        return is_silent or now >= self._healthier_since + GRACE + rank * STAGGER

    def relays(self, now: float) -> bool:
        """Return whether there are hosts that neither the active gateway nor a relay with a lower id reaches."""
        if self.active is None or now < self._began_at + SPLIT_TIME:
            return False
        for node, heard_at in self._gateways_heard_at.items():
            if (node == self.active.node or node < self._node) and now < heard_at + SPLIT_TIME:
                return False
        return self._node_health is Health.CONNECTED or now < self._bridge_heard_at + SPLIT_TIME
