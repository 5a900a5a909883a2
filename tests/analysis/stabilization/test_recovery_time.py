"""The verdict on a corruption. The strategy's bound is 20 s."""

import math
from types import SimpleNamespace

import pytest

from roamcast.analysis.network.routing import TableHop
from roamcast.analysis.network.table_audit import TableError
from roamcast.analysis.stabilization import recovery_time
from roamcast.analysis.stabilization.recovery_time import HARMLESS, HEALED, INCONCLUSIVE, LATE, NEVER, Audit
from tests.analysis.support.memory_tables import frame

BOUND = SimpleNamespace(seconds=20.0, equation="3.1")


def error(up, down, blamed=True):
    return TableError(TableHop(1, "A"), 1, True, up, down, blamed)


def evaluate(faults, errors, ended=200.0, bound=BOUND, what="entries", error_times=()):
    """Each fault has its number, time, host and number of changes."""
    corrupted = frame("fault t node changes", *faults).assign(what=what)
    run = SimpleNamespace(ended=ended, window=(5.0, ended))
    return recovery_time.evaluate_faults(run, corrupted, Audit(None, errors, None, bound), error_times)


@pytest.mark.parametrize(
    ("errors", "options", "verdict"),
    [
        ([error(10, 30)], {}, HEALED),
        ([error(10, 32)], {}, LATE),
        ([error(10, 32), error(15, 16, blamed=False)], {}, INCONCLUSIVE),
        ([error(10, 32), error(40, 41, blamed=False)], {}, LATE),
        ([error(10, 30), error(12, math.inf, blamed=False)], {}, HEALED),
        ([error(10, math.inf)], {}, NEVER),
        ([error(10, math.inf)], {"ended": 25.0}, INCONCLUSIVE),
        ([error(10, 150)], {"bound": None}, HEALED),
        ([error(10, math.inf)], {"bound": None}, NEVER),
        ([], {"ended": 25.0}, HEALED),
        ([], {"ended": 25.0, "what": "clocks"}, INCONCLUSIVE),
        ([], {"what": "clocks"}, HEALED),
    ],
)
def test_a_bound_is_judged_only_in_a_quiet_network_that_was_watched_for_long_enough(errors, options, verdict):
    [episode] = evaluate([(0, 10.0, 1, 3)], errors, **options)
    assert episode.verdict == verdict


def test_each_episode_has_its_own_times_which_count_from_its_last_fault():
    faults = [(0, 10.0, 1, 1), (0, 12.0, 1, 2), (1, 13.0, 2, 4), (2, 14.5, 1, 0), (3, 100.0, 1, 8)]
    episodes = evaluate(faults, [error(10, 18), error(100, 102)], error_times=[11, 16, 17, 101])
    first, harmless, second = episodes
    assert (first.hosts, first.changes, first.first, first.last, first.tables, first.deliveries) == (2, 7, 10, 13, 5, 4)
    assert (harmless.verdict, second.tables, second.deliveries) == (HARMLESS, 2, 1)
    facts = recovery_time.healing_facts(episodes, Audit(None, bound=BOUND))
    assert (facts.healed, facts.late, facts.tables, facts.deliveries, facts.bound) == (2, 0, 5, 4, 20)


def test_a_run_has_no_worst_time_if_the_next_fault_has_cut_an_episode_short():
    episodes = evaluate([(0, 10.0, 1, 1), (1, 15.0, 1, 1)], [error(10, 18)])
    assert [episode.verdict for episode in episodes] == [INCONCLUSIVE, HEALED]
    assert "the next fault struck 5.0 s later" in episodes[0].explanation
    assert math.isnan(recovery_time.healing_facts(episodes, Audit(None)).tables)
