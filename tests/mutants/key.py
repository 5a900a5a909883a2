"""Mutants of the group key: the pseudo-header, the challenge, and their limits."""

from __future__ import annotations

from tests.mutants import listed

MUTANTS = listed(
    {
        "wire/datagram": [
            ("the source is not covered by the MAC", "bytes((len(source),)) + source + ", ""),
            ("the destination is not covered by the MAC", '(destination or 0).to_bytes(4, "big") + ', ""),
        ],
        "auth/challenge": [
            ("any nonce will do", "unicast.nonce in nonces and ", ""),
            ("a nonce counts twice", "unicast.nonce = None", "pass"),
            ("a nonce never expires", " and unicast.created_at >= oldest", ""),
            ("all nonces are equal", 'self._nonces.update(b"\\0")', "pass"),
            ("datagrams before the reply are new", "seen: int = _MASK", "seen: int = 1"),
            ("datagrams below the window are new", "if counter <= self.counter - REPLAY_WINDOW:", "if False:"),
            ("silence ends no verification", "<= IDLE_INTERVALS * self._interval", "<= math.inf"),
            ("a verification never expires", "<= VERIFIED_LIFETIME * self._scale", "<= math.inf"),
            ("no renewal by unicast", "< RENEW_AFTER * self._scale", "< math.inf"),
            ("replies are unlimited", "immediate = verified or", "immediate = True or"),
            ("challenges have no backoff", "if waited < pending.backoff:", "if False:"),
            ("no broadcast for suppressed challenges", "self._rate_limited = True", "pass"),
            ("a broadcast nonce counts twice", " and broadcast.answered.add_if_new(node)", ""),
            ("a broadcast nonce never expires", " and broadcast.created_at >= oldest", ""),
            ("deferred replies are lost", "tuple(self._deferred_replies.values())", "()"),
        ],
        "host/network/udp": [("an address is learned from anything", "        if accepted:\n", "        if True:\n")],
    }
)
