"""The wait that a scenario's durable subscribers choose."""

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe


@pytest.mark.parametrize(("max_wait", "is_ordered"), [(None, True), (0, False)])
def test_a_restarted_subscriber_gets_its_backlog_before_the_fresh_events_only_if_it_waits(max_wait, is_ordered):
    flow = {"pairs": [[0, 1]], "at": 10, "until": 24, "every": 0.1, "payload": 1000}
    scenario = topologies.build(
        {
            "run": {"duration": 40, "warm_up": 10, "capture": False},
            "mobility": {"positions": [[0, 0], [100, 0]]},
            "radio": {"data_rate": 1e6, "base_rate": 1e6, "standard": "802.11b"},
            "node": {"backfill_window": 0},
            "workload": {"catch_up": True, "flows": flow} | ({} if max_wait is None else {"max_wait": max_wait}),
            "faults": [{"at": 12, "host": 1, "action": "crash"}, {"at": 20, "host": 1, "action": "start"}],
        }
    )
    numbers = []

    def record(time, node, kind, fields):
        if kind == "delivered":
            numbers.append(int(fields["event"].rpartition(".")[2]))

    observe(scenario, record)
    assert sorted(numbers) == list(range(1, 141))
    assert (numbers == sorted(numbers)) == is_ordered
