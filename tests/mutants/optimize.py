"""Mutants of the heuristics ci, mst and mit in node/optimize: at least one for each decision rule."""

from __future__ import annotations

from tests.mutants import listed

MUTANTS = listed(
    {
        "ci": [
            ("ci proposes without common traffic", "shared > 0 and ", ""),
            ("ci proposes costlier links", "cycle.links[-1] < indirect", "cycle.links[-1] > indirect"),
            ("ci ignores processing", "(cost + processing[k])", "cost"),
            ("ci takes the wrong processing", "processing[k]", "processing[j]"),
            ("ci ignores what the broker between wants", "cost = transit_fraction * ", "cost = 1 * "),
            ("ci passes an unrelated broker for free", "if shared else 1.0", "if shared else 0.0"),
            ("ci takes the wrong link backwards", "links[k if step > 0 else j]", "links[k]"),
            ("ci does not weigh by interest", "+ shared * cost", "+ cost"),
            ("ci cuts the cycle elsewhere", "(index - edge - 1) % size", "(index - edge) % size"),
        ],
        "mst": [
            ("mst compares with the cheapest link", "max(cycle.links[:-1])", "min(cycle.links[:-1])"),
            ("mst removes the cheapest link", "kept != edge", "kept == edge"),
            ("mst believes one end of a link", "own = (index - 1) % size, index", "own = (index,)"),
        ],
        "mit": [
            ("mit proposes unrelated brokers", "[-1]) > interests", "[-1]) < interests"),
            ("mit proposes equals", "[-1]) > interests", "[-1]) >= interests"),
            ("mit counts the wrong neighbor", "cycle.brokers[(index + 1) % size]", "cycle.brokers[index - 1]"),
        ],
        "consensus": [
            ("the costliest cycle wins", "cheapest = min(estimates)", "cheapest = max(estimates)"),
            ("a tie exchanges", "cheapest < estimates[-1] * (1 - TOLERANCE)", "cheapest <= estimates[-1]"),
            ("a rounding error exchanges", " * (1 - TOLERANCE)", ""),
            ("the last broker decides alone", "theirs + ours for", "ours for"),
            ("no evaluation", " and self._heuristic.proposes(cycle, self.interests)", ""),
            ("the mirrored edge is removed", "len(brokers) - 2 - edge", "edge"),
            ("the path's links are mirrored", "(*links[::-1], direct)", "(*links, direct)"),
            ("the path's brokers are mirrored", "(own, *processing[::-1])", "(own, *processing)"),
            ("others rate a broker's links", "links[index - 1], links[index] = back, ahead", "pass"),
            ("a hop too far", "len(path) < self._config", "len(path) <= self._config"),
            ("broadcasts go back", " if link.other_end(self._local) not in path]", "]"),
            ("requests need no filters", "elif self._has_filters(message.cycle):", "else:"),
            ("any filter", "bloom and len(bloom) != self._config.optimize_filter", "False"),
            ("negative costs", "if not 0 <= cost <= limit:", "if not cost <= limit:"),
            ("costs that are no numbers", "if not 0 <= cost <= limit:", "if cost < 0 or cost > limit:"),
            ("any number of broadcasts", 'not self._endpoint.limiter.allow("cost_broadcasts")', "False"),
        ],
        "interests": [
            ("filters never expire", " and now - entry.received_at <= self._lifetime", ""),
            ("either instead of both", ".matches & self", ".matches | self"),
            ("an old comparison", "if entry.sample is not self._sample:", "if entry.sample is None:"),
        ],
        "bloom": [
            ("an event counts per client", "if event != self._last:", "if True:"),
            ("ids never age", "range(len(self._ids) - recent)", "range(0)"),
            ("the newest period is compared", "recent - self._periods[-1][0]", "recent"),
        ],
    },
    "node/optimize/",
)
