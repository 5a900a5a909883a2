"""Traces from the captures of an emulation."""

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.tracing.trace import read_trace
from tests.support import runs
from tests.support.netns import CHAIN, NETNS_MARKS

pytestmark = [*NETNS_MARKS, pytest.mark.expensive]
WORKLOAD = """
strategy = "subscription"
[radio]
links = [{ from = 1, to = 2, loss = 0.3 }]
[[workload.subscribe]]
hosts = [2]
filter = "x = 1"
[[workload.publish]]
hosts = [0]
at = 2.5
every = 0.02
until = 4
event = { x = 1 }
"""


def test_the_medium_log_adds_failed_attempts_to_the_captured_hops(tmp_path):
    result = analyse_run(runs.run(runs.scenario_file(tmp_path, CHAIN + WORKLOAD), tmp_path / "run"))
    delivered = result.tables.read("delivered")["event"].to_pylist()
    assert len(delivered) > 10

    def receptions(event: str) -> list[tuple[int, str, int, int | None]]:
        trace = read_trace(result.tables, event, result.run)
        assert trace.basis == "captures"
        return [
            (sent.sender, outcome, host, sent.attempt)
            for sent in trace.transmissions
            for outcome, hosts in sent.receivers.items()
            for host in hosts
        ]

    logged = [receptions(event) for event in delivered]
    assert all(
        [row[:3] for row in rows if row[1] == "received"] == [(0, "received", 1), (1, "received", 2)] for rows in logged
    )
    assert any({(1, "faded", 2, 1), (1, "received", 2, 2)} <= set(rows) for rows in logged)

    (result.run.path / "captures" / "medium.jsonl").unlink()  # as under a Mininet-WiFi script
    for event in delivered[:5]:
        assert [row for row in receptions(event) if row[1] == "received"] == [
            (0, "received", 1, None),
            (1, "received", 2, None),
        ]
