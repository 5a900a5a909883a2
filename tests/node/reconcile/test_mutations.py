"""Tests of the table oracle: it must detect each protocol with one operation replaced by a faulty one."""

import pytest
from hypothesis import HealthCheck, Phase, given, settings

from tests.node.support.reconcile import histories
from tests.node.support.reconcile.faulty_reconcilers import MUTANTS

# Needs an UNSUB that crosses REC: about three histories in a thousand. test_path.py has such a history.
RARE = {"PathThatLosesTheIgnoreTable": (histories.races, 3000)}


@pytest.mark.expensive_after(12)
@pytest.mark.extended_after(5)
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=pytest.mark.expensive) if name in RARE else name for name in MUTANTS]
)
def test_oracle_detects_the_mutant(name):
    strategy, examples = RARE.get(name, (histories.histories, 400))

    # Fixed histories, because a random sample could miss a mutant.
    @settings(
        max_examples=examples,
        deadline=None,
        phases=[Phase.generate],
        database=None,
        derandomize=True,
        suppress_health_check=list(HealthCheck),
    )
    @given(strategy)
    def check_history(history):
        histories.run(history, MUTANTS[name], events=False)

    with pytest.raises((AssertionError, ExceptionGroup)):
        check_history()
