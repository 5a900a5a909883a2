"""Random damage to routing state, for experiments and tests (jaeger-self-managing-thesis, section 3.2.2)."""

import random
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from roamcast.node.core.routing.table import FilterHash, Hop
from roamcast.node.filters import Constraint, Filter

type Entries = Mapping[Hop, Mapping[FilterHash, Filter]]


class Damage(NamedTuple):
    """One corruption of one broker.

    `what` is "tables" (the entries of links), "clients" (the entries of local clients), "flags" or "clocks".
    """

    what: str
    rng: random.Random  # the only source of randomness, so that the node's own stream is unaffected
    share: float = 0.5  # the probability that any one entry or flag is hit

    def hits(self) -> bool:
        """Draw whether the next entry or flag is hit."""
        return self.rng.random() < self.share

    def random_filter(self) -> Filter:
        """Return a filter that no client has subscribed to."""
        return Filter([Constraint("corrupt", "=", [self.rng.randrange(1000)])])

    def scrambled(self, entries: Entries, hops: Sequence[Hop]) -> Entries:
        """Return damaged entries for `hops`.

        An entry that is hit is deleted, garbled, or moved or copied to another hop. A hop that is hit gains an entry,
        so even an empty table can be damaged.
        """
        known = [subscription for filters in entries.values() for subscription in filters.values()]
        after = {hop: dict(entries.get(hop, {})) for hop in hops}

        def add_any(hop: Hop) -> None:
            subscription = self.rng.choice(known) if known and self.rng.random() < 0.5 else self.random_filter()
            after[hop][subscription.hash] = subscription

        for hop in hops:
            others = [other for other in hops if other != hop]
            for key, subscription in entries.get(hop, {}).items():
                if not self.hits():
                    continue
                action = self.rng.choice(("delete", "garble", "move", "copy") if others else ("delete", "garble"))
                if action != "copy":
                    del after[hop][key]
                if action == "garble":
                    add_any(hop)
                elif action != "delete":
                    after[self.rng.choice(others)][key] = subscription
            if self.hits():
                add_any(hop)
        return after
