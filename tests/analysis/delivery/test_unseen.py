"""What nodes count without saying what it was: fragments, and rejected events beyond the rate of their records."""

from __future__ import annotations

import pytest

from roamcast import topologies
from roamcast.analysis.driver import analyse_run
from roamcast.analysis.io import run as runs
from roamcast.emulation import runner
from tests.analysis.support.injections import ROW, burst, scenario
from tests.analysis.support.rundirs import Log

pytestmark = pytest.mark.extended


def studied(tables, out):
    return analyse_run(runs.read(runner.run(topologies.build(tables), out)))


def test_a_misrouted_event_costs_the_same_in_fragments_and_fragments_are_counted(tmp_path):
    small, large = (
        studied(
            scenario(1, ROW[:3], [burst(15, 16, every=0.1) | {"payload": payload}], [1], node={"strategy": "event"}),
            tmp_path / str(payload),
        )
        for payload in (0, 2000)
    )
    assert small.numbers["normalized_cost"] == large.numbers["normalized_cost"] == 10
    assert [one.numbers["message_fragments"] for one in (small, large)] == [0, 40]


def test_rejected_events_without_a_record_are_counted(tmp_path):
    log = Log(2, 30.0)
    log.up(0, 1)
    log.add(1, 5.0, "event_rejected", event="0.1.1", giver=0, reason="unsigned")
    dropped = [{"reason": "unsigned", "datagrams": 7}, {"reason": "replayed", "datagrams": 2}]
    log.add(1, 6.0, "traffic", sent=[], received=[], dropped=dropped, datagrams_sent=0, datagrams_received=9)
    notes = analyse_run(runs.read(log.write(tmp_path / "run"))).notes
    assert any(note.startswith("only 1 of the 7 events that were dropped for their signatures") for note in notes)
