"""A broker's challenges to devices: KNOCK gets an INVITE, and each invite admits one ATTACH.

After RFC 8967, section 4.3, as `node.challenge`, but for a device's key. Anyone may knock, so the long answers and
the exponentiations have a rate.
"""

from __future__ import annotations

from hashlib import blake2s

import cbor2

from roamcast.node import wire
from roamcast.node.bucket import Bucket
from roamcast.node.ids import Peer
from roamcast.node.memory import Memory
from roamcast.node.quota import Quota
from roamcast.node.roaming.proofs import Holds
from roamcast.node.roaming.sealing import Sealer, Secrets, is_public
from roamcast.node.seams import Neighborhood, Radio

CHALLENGE_BYTES = 16
LASTS = 5.0  # s in which an invite may be answered
INVITES, INVITES_A_SECOND = 128, 64  # to all devices together: at once, and on and on
OPENINGS, OPENINGS_A_SECOND = 32, 16  # of seals, likewise; each may take an exponentiation
REMEMBERED = 512  # invites; more than the rate allows in LASTS, so that knocking pushes out none that stands


class Door:
    """It sends only in answer to a KNOCK, and sets no timer."""

    def __init__(self, station: Radio, neighbors: Neighborhood, secret: bytes, holds: Holds) -> None:
        """`secret`: the source of the exponent and the challenges."""
        self._station, self._env = station, station.env
        self._neighbors, self._holds = neighbors, holds
        self._air = Bucket(INVITES, INVITES_A_SECOND, 0.0)
        self._sealer = Sealer(station.me, secret)
        self._challenges = blake2s(cbor2.dumps(["challenge", *station.me, secret]), digest_size=CHALLENGE_BYTES)
        self._invites: Memory[tuple[Peer, int], tuple[wire.Invite, float]] = Memory(REMEMBERED)  # and when it was made
        self._inviting = Quota(self._env, "invites to devices", INVITES, INVITES_A_SECOND)
        self._opening = Quota(self._env, "sealed keys of devices", OPENINGS, OPENINGS_A_SECOND)

    def knock(self, sender: Peer, message: wire.Knock) -> None:
        """Make an invite, or repeat the one that stands."""
        if not self._allows(self._inviting):
            return
        invite = self._standing(sender, message.nonce)
        if invite is None:
            self._challenges.update(b"\0")
            invite = wire.Invite(message.nonce, self._challenges.digest(), self._sealer.public)
            self._invites.remember((sender, message.nonce), (invite, self._env.now()))
        if self._station.answer(sender.node, invite):
            return
        if self._air.take(1, self._env.now()):
            self._air.charge(max(len(self._neighbors.two_way) - 1, 0), self._env.now())  # he may knock at all of them
            self._station.broadcast(invite)  # the radio does not repeat that, and the nonce says whose it is
        else:
            self._station.dropped("attach_busy")

    def admit(self, sender: Peer, message: wire.Attach) -> Secrets | None:
        """The key that the sender has proved; None if the ATTACH is dropped, which is counted. An altered copy does
        not use up the invite."""
        invite, secrets = self._standing(sender, message.nonce), None
        if invite is not None and is_public(message.public):
            if not self._allows(self._opening):
                return None
            secrets = self._sealer.open(sender, invite, message, self._holds)
        if secrets is None:
            self._station.dropped("attach_unproven")
        else:
            del self._invites[sender, message.nonce]
        return secrets

    def _standing(self, sender: Peer, nonce: int) -> wire.Invite | None:
        invite, made = self._invites.get((sender, nonce), (None, 0.0))
        return invite if self._env.now() - made <= LASTS else None

    def _allows(self, quota: Quota) -> bool:
        """One rate for all senders, because an id costs nothing."""
        if quota.allows(self._station.me.node):
            return True
        self._station.dropped("attach_busy")
        return False
