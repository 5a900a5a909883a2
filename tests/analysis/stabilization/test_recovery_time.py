"""The verdict on a corruption. The strategy's bound is 20 s."""

import math
from types import SimpleNamespace

import pytest

from roamcast.analysis.network.intervals import build_intervals
from roamcast.analysis.network.routing import TableHop
from roamcast.analysis.network.table_audit import TableError
from roamcast.analysis.stabilization import recovery_time
from roamcast.analysis.stabilization.recovery_time import HARMLESS, HEALED, INCONCLUSIVE, LATE, NEVER, Audit, Episode
from tests.analysis.support.in_memory import run_of, summary_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log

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


@pytest.mark.parametrize(
    ("audit", "explanation"),
    [
        (Audit("records are missing"), "records are missing"),
        (
            Audit(None, [error(10, 14)], None, BOUND),
            "every table was right after 4.0 s; the bound is 20 s (equation 3.1)",
        ),
        (Audit(None, [error(10, 14)], downs=[14.05]), "every table was right after 4.0 s; this strategy has no bound"),
        (
            Audit(None, [error(10, 14)], downs=[13.95]),
            "every table was right after 4.0 s; a host or link went down just then, which may have removed the damage; "
            "this strategy has no bound",
        ),
        (
            Audit(
                None,
                [error(10, math.inf), error(10, 14)._replace(hop=TableHop(7, "A")), error(12, 13, False)],
                None,
                BOUND,
            ),
            "tables were still wrong (hosts 1) when the run ended 50.0 s later; the bound is 20 s (equation 3.1) for a "
            "quiet network, but the tree or the subscriptions changed meanwhile",
        ),
    ],
)
def test_a_verdict_is_explained_and_deliveries_before_the_window_are_not_judged(audit, explanation):
    corrupted = frame("fault t node changes what", (0, 10.0, 1, 3, "tables"))
    [episode] = recovery_time.evaluate_faults(
        SimpleNamespace(ended=60.0, window=(11.0, 60.0)), corrupted, audit, [12.0]
    )
    assert episode.explanation == explanation
    assert math.isnan(episode.deliveries)


def test_a_fault_without_effect_gets_advice_for_its_kind():
    explanations = [
        evaluate([(0, 10.0, 1, 0)], [], what=what)[0].explanation for what in ("messages", "restart", "tables")
    ]
    assert [text.split()[:2] for text in explanations] == [["no", "routing"], ["the", "old"], ["nothing", "was"]]


def test_each_verdict_has_its_own_count():
    verdicts = [HEALED, *[LATE] * 2, *[NEVER] * 3, *[INCONCLUSIVE] * 4, *[HARMLESS] * 5]
    facts = recovery_time.healing_facts([Episode("", [], 1, 1, 0, 0, verdict) for verdict in verdicts], Audit(None))
    assert (facts.healed, facts.late, facts.never, facts.inconclusive) == (1, 2, 3, 4)
    assert recovery_time.healing_facts([], Audit(None)) is None


def test_the_bound_counts_only_brokers_and_too_many_filters_are_not_compared(monkeypatch):
    log = Log(4, 60.0)
    log.scenario["node"] |= {"strategy": "leased", "forwarding": "simple", "lease": 10.0, "hop_delay_max": 0.5}
    log.scenario["workload"] = {"roam": [3]}
    log.up(0, 1, 2, 3)
    log.link(0, 1, 1.0, 7.0)
    for host in range(3):
        log.add(host, 1.0, "table_watched")
        log.subscribe(host, 2.0, "app", [], f"filter {host % 2}")
    log.add(0, 5.0, "corrupted", fault=0, what="tables", changes=1)
    records = summary_of(log)
    given = run_of(log), records, build_intervals(records.tables, 60.0)
    monkeypatch.setattr(recovery_time, "MAX_FILTERS", 2)
    audit = recovery_time.audit_tables(*given)
    assert audit.bound.seconds == 2 * 10 + 2 * 0.5  # two leases, and the hops of a chain of three
    assert set(audit.downs) == {7, 60}
    monkeypatch.setattr(recovery_time, "MAX_FILTERS", 1)
    assert recovery_time.audit_tables(*given).skip_reason == "the tables hold 2 distinct filters, and the limit is 1"
