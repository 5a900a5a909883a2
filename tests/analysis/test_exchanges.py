"""A planned exchange is counted as such, and never as a lost link."""

from __future__ import annotations

import math

import pytest

from analysis import run as runs
from analysis.findings import findings
from analysis.local import Local
from tests.analysis.rundirs import Log


def triangle() -> Log:
    log = Log(3, 30.0)
    log.up(0, 1, 2)
    for i, j in ((0, 1), (1, 2), (0, 2)):
        log.contact(i, j, 0.0)
    log.link(0, 1, 1.0, down=20.0, reason="silent")
    return log


def test_attempts_count_once_by_their_outcome_at_the_initiator(tmp_path):
    log = triangle()
    log.link(1, 2, 1.0, down=10.0, reason="exchanged")
    new = log.link(0, 2, 10.01)
    for t, outcome, seconds in ((4.0, "busy", 0.1), (5.0, "no_path", 0.1), (8.0, "timeout", 3.0), (10.0, "done", 0.25)):
        for host in range(3):
            waits = {"queued": host, "queued_seconds": 0.5 * host}
            log.add(host, t, "exchange_ended", new=new, initiator=host == 0, outcome=outcome, seconds=seconds, **waits)
    log.add(2, 8.0, "order_given_up", new=new, reason="timeout", events=2)
    whole = findings(Local(), runs.read(log.write(tmp_path / "run")))
    assert {key: value for key, value in whole.numbers.items() if key.startswith("exchange")} == pytest.approx(
        {
            "exchanges": 1,
            "exchange_time": 0.25,
            "exchanges_refused": 2,
            "exchanges_fell_back": 1,
            "exchange_queued": 12,
            "exchange_queue_time": 0.5,
        }
    )
    assert whole.links.lost == {"exchanged": 1, "silent": 1} and whole.links.broken == 1 and whole.outages.empty
    assert "host h2 gave up the order of events during a planned exchange: timeout (1)" in whole.notes


def test_a_run_without_exchanges_says_nothing_of_them(tmp_path):
    assert math.isnan(findings(Local(), runs.read(triangle().write(tmp_path / "run"))).numbers["exchanges"])
