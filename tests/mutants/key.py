"""Mutants of the group key: the pseudo-header, the challenge, and their limits."""

from __future__ import annotations

from tests.mutants import listed

MUTANTS = listed(
    {
        "wire": [
            ("the source is not under the tag", "bytes((len(source),)) + source + ", ""),
            ("the addressee is not under the tag", '(to or 0).to_bytes(4, "big") + ', ""),
        ],
        "challenge": [
            ("any nonce will do", "question.nonce == nonce and ", ""),
            ("a nonce counts twice", "self._questions[node, source].nonce = None", "pass"),
            ("a nonce counts for ever", "question.drawn_at <= NONCE_LASTS", "question.drawn_at <= math.inf"),
            ("all nonces of a life are one", 'self._nonces.update(b"\\0")', "pass"),
            ("what came before the proof is new", "seen: int = _MASK", "seen: int = 1"),
            ("silence ends no proof", " or self._env.now() - life.heard_at > QUIET * self._interval", ""),
            ("a proof lasts for ever", "life.proved_at <= LASTS * self._pace", "life.proved_at <= math.inf"),
            (
                "a proof is not renewed",
                "due = life is None or now - life.proved_at >= RENEWED * self._pace",
                "due = life is None",
            ),
            ("a replayed challenge is answered", "return counter > latest or", "return True or"),
            ("challenges have no pause", "if waited < question.pause:", "if False:"),
            ("no call for refused challenges", "self._station.broadcast(self._new_call())", "pass"),
            ("a call counts twice", " and node not in self._call.answered", ""),
            ("a call counts for ever", "self._env.now() - self._call.made_at <= NONCE_LASTS and ", ""),
            ("replies to calls are lost", ", *self._owed.values())", ",)"),
            (
                "one rate for proven and others",
                "self._env.now(), self._rates[what, proven]",
                "self._env.now(), self._rates[what, False]",
            ),
        ],
        "shell/radio": [("an address is learned from anything", "        if accepted:\n", "        if True:\n")],
    }
)
