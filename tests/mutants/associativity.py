"""Mutants of associativity: of each decision rule, and of the measure of zones."""

from __future__ import annotations

from tests.mutants import listed

_BY_FILE = {  # (what is wrong, the text, its replacement)
    "optimize/associativity": [
        ("a zone that grows starts no search", "(yield from self._overlap(self._zone, self._zone, before))", "False"),
        ("a neighbor that shrinks starts no search", "before is None or not zone >= before", "before is None"),
        ("a new neighbor starts no search", "before is None or not zone", "before is not None and not zone"),
        ("news behind a link starts no search", "if exceeds(self._covered[link][1], size):", "if False:"),
        ("a search never ends", " or search.tries == MAX_TRIES", ""),
        ("retries keep in step", "self._env.random.randrange(2**search.tries)", "0"),
        (
            "every link is asked",
            "if not exceeds((yield from self._overlap(self._zone, self._link_zone(link), known)), threshold)",
            "if 0",
        ),
        (
            "the threshold as printed",
            "threshold, False",
            "(yield from self._overlap(self._zone, self._link_zone(link), known)) - threshold, False",
        ),
        ("as good is good enough", "a > b * (1 + TOLERANCE)", "a >= b > 0 or a > b"),
        ("any overlap is offered", "self._zone, known)), message.threshold)", "self._zone, known)), 0.0)"),
        ("a broker out of reach offers itself", "if self._may_link(route[0]):", "if True:"),
        ("a missed broker is forgotten", "refuse(again=message.missed)", "refuse(again=False)"),
        ("a plain no is asked again", "del self._searches[link]", "pass"),
        ("a request may turn back", "for link in self._links if link != in_link]", "for link in self._links]"),
        ("a request goes on below the threshold", "if not exceeds(best, threshold):", "if not best:"),
        ("any promising link is taken", "if not exceeds(best, size)]", "if exceeds(size, threshold)]"),
        ("equal links are not drawn", "self._env.random.choice(", "min("),
        ("a request visits a broker twice", "self._local in route or ", ""),
        ("a blocked link is asked", "if self._blocking(link) is None:", "if True:"),
        ("a request enters by a blocked link", " or self._blocking(link) is not None", ""),
        ("a request leaves by a blocked link", "elif self._blocking(out_link) is not None:", "elif False:"),
        ("a link is blocked for ever", " and self._env.now() < request.expires_at", ""),
        ("a reply frees nothing", " if other is not request}", "}"),
        ("the first link always goes", "(weakest, 0) if self._drop_weakest else (0,)", "(0,)"),
        ("the weakest link always goes", "(weakest, 0) if self._drop_weakest else (0,)", "(weakest, 0)"),
        ("the first link never stands in", "(weakest, 0) if", "(weakest,) if"),
        ("the strongest link goes", "not exceeds(size, min(shared))", "not exceeds(max(shared), size)"),
        ("a better link gives way", "exceeds(new, shared[old]) and ", ""),
        ("the initiator's associativity may fall", " and exceeds(after, before)", ""),
        ("a busy broker asks for an exchange", "self._ctx.exchanger.busy or ", ""),
        ("an offer from out of reach is taken", " or not self._may_link(cycle[-1])", ""),
        ("AS' counts zones twice", "if self._by_share:  # each", "if False:  # each"),
        ("AS' ignores the number of neighbors", " / whole / len(neighbors)", " / whole"),
        ("any threshold is believed", "and 0 <= message.threshold <= 1", ""),
        ("any associativity is believed", "and all(0 <= size <= 1 for size in message.shared)", ""),
        (
            "requests have no rate limit",
            'if not self._endpoint.limiter.allow("discovery_requests", link.other_end(self._local)):',
            "if False:",
        ),
    ],
    "filters/zones": [
        ("a zone counts where the other does not", "left & in_x and left & in_y", "left & in_y"),
        ("nothing is left out", "if not matching & ~(in_x | in_y):", "if True:"),
        ("a single value has no size", "(value, POINT) for", "(value, 0.0) for"),
        ("a measurement has no limit", "if steps + more > MAX_STEPS:", "if steps + more > 5 * MAX_STEPS:"),
    ],
}

MUTANTS = listed(_BY_FILE)
