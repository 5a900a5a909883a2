"""Each loss cause is injected alone into a real run, and the analysis must identify it."""

import pandas as pd
import pytest

from roamcast.analysis.definitions.reasons import REASONS
from tests.analysis.support.injected_runs import TIMES, is_identified, run_injection
from tests.analysis.support.injections import INJECTIONS, Injection

MIN_ACCURACY = 0.99
MIN_LOSSES = 100  # per run
MIN_REAL_TIME_LOSSES = 30  # losses; a fault may come late there, when some of its events have passed
SEEDS = 10  # of the long sweep
REAL = {name: one._replace(detail=one.real_detail or one.detail) for name, one in INJECTIONS.items() if one.real}


def check(injection: Injection, losses: pd.DataFrame, enough: int = MIN_LOSSES) -> None:
    right = is_identified(injection, losses)
    causes = losses[["reason", "detail"]].value_counts().to_dict()
    assert len(losses) >= enough, causes
    assert right.mean() >= MIN_ACCURACY, causes


def test_every_cause_is_injected():
    assert {injection.reason for injection in INJECTIONS.values()} == set(REASONS)


# These read special evidence from the records. test_loss_causes_rules.py has the other rules in the default tier.
IN_CI = ("held back", "away", "rejected", "full radio", "full channel", "corrupted")


@pytest.mark.expensive_after(24)
@pytest.mark.extended
@pytest.mark.parametrize("name", dict.fromkeys([*IN_CI, *INJECTIONS]))
def test_an_injected_cause_is_identified(tmp_path, monkeypatch, name):
    check(INJECTIONS[name], run_injection(INJECTIONS[name], tmp_path / "run", monkeypatch, TIMES))


@pytest.mark.expensive
@pytest.mark.parametrize("name", INJECTIONS)
def test_an_injected_cause_is_identified_with_every_seed(tmp_path, monkeypatch, name):
    losses = [
        run_injection(INJECTIONS[name], tmp_path / str(seed), monkeypatch, TIMES, seed) for seed in range(1, SEEDS + 1)
    ]
    check(INJECTIONS[name], pd.concat(losses), SEEDS * MIN_LOSSES)


@pytest.mark.expensive
@pytest.mark.real_time
@pytest.mark.needs("ip", "nsenter")
def test_an_event_in_flight_over_a_link_that_breaks_is_identified_in_real_time(tmp_path, monkeypatch):
    check(REAL["in flight"], run_injection(REAL["in flight"], tmp_path / "run", monkeypatch, 1, world="netns"), 20)


@pytest.mark.expensive
@pytest.mark.real_time
@pytest.mark.needs("ip", "nsenter")
@pytest.mark.parametrize("name", REAL)
def test_an_injected_cause_is_identified_in_real_time(tmp_path, monkeypatch, name):
    check(
        REAL[name], run_injection(REAL[name], tmp_path / "run", monkeypatch, TIMES, world="netns"), MIN_REAL_TIME_LOSSES
    )
