"""Which hosts were congested, and when."""

import pytest

from roamcast.analysis.delivery.congestion import Periods, find_congestion
from tests.analysis.support.in_memory import summary_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log


def test_a_period_ends_with_its_record_and_any_of_the_hosts_suffices():
    periods = Periods([frame("host t", (1, 20.0), (2, 50.0)), frame("host t", (1, 10.0))], 2.0)
    spans = [(0, 7), (0, 8), (10, 11), (11, 17), (11, 18), (21, 60)]
    assert [periods.overlap([0, 1], *span) for span in spans] == [False, True, True, False, True, False]
    assert periods.overlap([1, 2], 21, 60)


@pytest.mark.parametrize("records_load", [False, True])
def test_radios_and_nodes_have_their_own_periods_and_an_overflow_needs_a_recorded_load(records_load):
    log = Log(3, 60.0)
    log.add(-1, 10.0, "radio_overflow", host=1, frames=1)
    log.add(2, 10.0, "queueing", max_delay=1.0, dropped=0)
    log.add(0, 10.0, "queueing", max_delay=0.1, dropped=0)
    if records_load:
        log.add(-1, 30.0, "radio_load", load_max=0.1, congested=[])
    radios, nodes, queues = find_congestion(summary_of(log), interval=5.0)
    assert [radios.overlap([1], t, t) for t in (6, 9)] == [False, records_load]
    assert [nodes.overlap([2], t, t) for t in (4, 6)] == [False, True]
    assert not radios.overlap([2], 0, 60)
    assert not nodes.overlap([0, 1], 0, 60)
    assert [queues.overlap([host], 0, 60) for host in range(3)] == [True, False, True]
