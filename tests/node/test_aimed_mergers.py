"""Filters that are slow to compare keep a link's merging busy, while large ones come and go."""

from __future__ import annotations

from roamcast.node.filters import Filter
from roamcast.node.filters.language import Constraint
from roamcast.node.routing import merged
from roamcast.node.routing.told import UMBRELLA


class Slices:
    """A budget that lets a job end, or does not let it begin."""

    ample = False

    def run(self, job) -> bool:
        return self.ample and all(True for _ in job)


def large(number: int) -> Filter:
    return Filter([Constraint(f"{name}{number}", "in", range(32)) for name in "abcdefgh"])


def test_withdrawn_filters_do_not_pile_up_and_the_far_end_always_holds_what_is_wanted():
    budget, far_end, wanted = Slices(), {}, []
    told = merged.MergedTold(None, budget, None)

    def send() -> None:
        far_end.update(told.take_subscriptions()[0])
        for key in told.take_withdrawals(4096):
            del far_end[key]
        assert far_end == told.as_sent()
        assert UMBRELLA.hash in far_end or all(one.hash in far_end for one in wanted)

    for number in range(200):
        wanted.append(large(number))
        told.tell(wanted[-1].hash, wanted[-1], 0.0, None)
        if len(wanted) > 3:
            told.withdraw(wanted.pop(0).hash)
        send()
        assert sum(one.footprint for one in far_end.values()) <= merged.WITHDRAWN + 5 * wanted[0].footprint
    budget.ample = True
    while told.is_behind():
        send()
    assert set(far_end.values()) == set(wanted)
