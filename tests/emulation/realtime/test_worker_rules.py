"""What a worker and its nodes make of the supervisor's requests. The nodes are real, and their radios are absent."""

import json
import signal
import time
from contextlib import ExitStack
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
import trio

from roamcast.emulation.realtime import fidelity, node, worker
from roamcast.emulation.realtime.ipc import Channel
from tests.support.plans import chain_plan


class Ended(BaseException):
    """In place of the end of the process."""


class SilentRadio(MagicMock):
    def __init__(self, *arguments, **options):
        counts = {"unsent": 1, "refused": 2, "broadcasts_sent": 4, "received": 8}
        super().__init__(**counts, **{"source.return_value": b"source"})

    def _get_child_mock(self, **options):
        return MagicMock(**options)


def end(code):
    raise Ended


@pytest.fixture
def serve(tmp_path, monkeypatch):
    """Serve host 1 for as long as a script of requests lasts, and return the plan, its ends and its records."""

    def serve(*requests):
        async def supervise():
            for request in requests:
                if request == "await the end":
                    await trio.lowlevel.wait_readable(reports.fileno())
                    ends.append(reports.receive())
                else:
                    supervisor.send({"host": 1} | request)
            supervisor.send({"end": True})

        async def main():
            with trio.fail_after(60):
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(supervise)
                    await worker._Worker(plan, {1: -1}, exits, channel).serve([1])

        plan = chain_plan(tmp_path)
        (supervisor, channel), (reports, exits) = Channel.pair(), Channel.pair()
        for resource in (plan.poll, supervisor, channel, reports, exits):
            stack.callback(resource.close)
        supervisor.send({"began": time.monotonic() - 10})
        ends = []
        with pytest.RaisesGroup(Ended, flatten_subgroups=True):
            trio.run(main)
        return plan, ends, [json.loads(line) for line in (tmp_path / "nodes/1.jsonl").read_text().splitlines()]

    monkeypatch.chdir(tmp_path)
    for folder in ("nodes", "control"):
        (tmp_path / folder).mkdir()
    monkeypatch.setattr(node, "UdpTransport", SilentRadio)
    monkeypatch.setattr(worker, "os", SimpleNamespace(_exit=end))
    monkeypatch.setattr(worker, "gc", SimpleNamespace(freeze=list))
    with ExitStack() as stack:
        yield serve


@pytest.mark.parametrize(
    ("signals", "says_farewell"),
    [
        ([signal.SIGKILL], False),
        ([signal.SIGSTOP, signal.SIGKILL], False),
        ([signal.SIGTERM], True),
        ([signal.SIGSTOP, signal.SIGINT], True),
    ],
)
def test_each_epoch_is_reported_and_recorded_in_the_runs_time_and_adds_to_the_counts(serve, signals, says_farewell):
    ending = [*({"signal": number} for number in signals), "await the end"]
    plan, ends, records = serve(*ending, {"start": 2}, *ending, {"signal": signal.SIGSTOP}, {"start": 3})
    assert ends == [{"host": 1, "epoch": epoch, "code": 0} for epoch in (1, 2)]
    lives = [(one["kind"], one["epoch"]) for one in records if one["kind"] in ("node_started", "node_stopped")]
    assert [epoch for kind, epoch in lives if kind == "node_started"] == [1, 2, 3]
    assert [epoch for kind, epoch in lives if kind == "node_stopped"] == [1, 2] * says_farewell
    assert all(10 <= one["t"] < 100 for one in records)
    counters = plan.nodes[1].counters
    names = fidelity.UNSENT, fidelity.REFUSED, fidelity.BROADCASTS_SENT, fidelity.NODE_RECEIVED
    assert [counters[name] for name in names] == [3, 6, 12, 24]
    assert 10 <= counters[fidelity.LAST_HEARTBEAT] / 1e9 < 100
    assert plan.nodes[1].worst >= 10  # its start was that late
