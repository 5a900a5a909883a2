"""The table oracle: after any history, with any delays, each table equals the one computed from scratch."""

import ast
import copy
import random

import pytest
from hypothesis import given, settings

from roamcast.node.reconcile.strawman import Strawman
from tests.node.support.reconcile import histories
from tests.node.support.reconcile.faulty_reconcilers import MUTANTS
from tests.node.support.reconcile.tree_world import RECONCILERS
from tests.support.examples import examples


class Deferring(Strawman):
    """Exercises the routing: defers every lost link, and holds back half of the table on each new link."""

    def __init__(self, ctx):
        super().__init__(ctx)
        self.ctx = ctx

    def lost(self, link):
        self.ctx.routing.remove_link(link, keep=True)
        self.ctx.endpoint.env.call_later(1.0, lambda: self.ctx.routing.withdraw_deferred(link))

    def gained(self, link):
        keys = [key for key, _ in self.ctx.table]
        self.ctx.routing.add_link(link, keys[: len(keys) // 2])
        self.ctx.endpoint.env.call_later(1.0, lambda: self.ctx.routing.release(link))


PROTOCOLS = {**RECONCILERS, "deferring": Deferring}


@pytest.mark.extended
@pytest.mark.expensive_after(3)
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_tables_match_the_oracle(protocol, forwarding):
    @settings(max_examples=examples(100), deadline=None)
    @given(histories.histories)
    def check_history(history):
        histories.run(history, PROTOCOLS[protocol], forwarding)

    check_history()


@pytest.mark.parametrize("protocol", RECONCILERS)
def test_an_abandoned_repair_withdraws_the_filters_of_the_lost_link(protocol):
    history = histories.History(3, [(0, 1), (1, 2)], RECONCILERS[protocol])
    history.do("subscribe", 2, "one", 0)
    history.settle()
    link = history.world.script.neighbors[1][2]
    history.do("cut", link)
    history.do("abandon", link, 1)
    history.settle()
    history.check_tables()


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("protocol", list(RECONCILERS)[::-1])
def test_a_random_history(protocol, forwarding, seed):
    """Shrinks the history if it fails."""

    def fails(history):
        try:
            histories.run(copy.deepcopy(history), RECONCILERS[protocol], forwarding, events=False)
        except Exception:
            return True
        return False

    history = histories.drawn(random.Random(f"{protocol} {forwarding} {seed}"))
    if fails(history):
        histories.run(histories.smaller(history, fails), RECONCILERS[protocol], forwarding, events=False)


def test_counterexample_prints_as_a_replayable_history():
    forgetful = MUTANTS["StrawmanThatForgetsLostLinks"]

    def fails(history):
        try:
            histories.run(copy.deepcopy(history), forgetful)
        except AssertionError as error:
            return error
        return None

    seeds = (histories.drawn(random.Random(seed)) for seed in range(100))
    history = histories.smaller(next(one for one in seeds if fails(one)), fails)
    error = fails(history)
    shape, _, text = error.__notes__[0].partition("history:\n")
    values = dict(line.split(" = ") for line in shape.splitlines())
    assert len(text.splitlines()) < 40, text
    again = histories.History(
        int(values["nodes"]), ast.literal_eval(values["edges"]), forgetful, flush=ast.literal_eval(values["flush"])
    )
    again.replay(text)
    assert again.text() == text
    with pytest.raises(AssertionError) as found:
        again.check_tables()
    assert str(found.value).splitlines()[0] == str(error).splitlines()[0]
