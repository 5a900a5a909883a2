"""`collect` dates a sleep by the `clock` record that shows it, so that record comes before all others after it."""

from __future__ import annotations

import json
from contextlib import closing
from types import SimpleNamespace

import pytest
import trio
import trio.testing

from roamcast.node.host import daemon
from roamcast.node.host.settings import Settings
from roamcast.node.host.udp import UdpTransport


@pytest.mark.parametrize("asleep", [0, 300])
def test_the_first_record_after_a_sleep_is_the_clock(tmp_path, monkeypatch, asleep):
    clock, slept = trio.testing.MockClock(), []
    machine = SimpleNamespace(time=lambda: clock.current_time() + sum(slept), monotonic=clock.current_time)
    monkeypatch.setattr(daemon, "time", machine)  # a test cannot put the machine to sleep

    async def life(radio):
        port = daemon.HostEnvironment(Settings(1, records=tmp_path / "r"), radio, 1)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(port.watch_clock)
            await trio.testing.wait_all_tasks_blocked()
            slept.append(asleep)
            for counter in (1, 2):
                clock.jump(0.25)
                port.tick()
                port.record("datagram_sent", counter=counter)
            nursery.cancel_scope.cancel()
        port.records.close()

    with closing(UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=0))) as radio:
        trio.run(life, radio, clock=clock)
    records = map(json.loads, (tmp_path / "r").read_text().splitlines())
    assert [(one["t"], one.get("wall")) for one in records if one["kind"] != "machine_clock"] == [
        (0, 0),
        *[(0.25, 300.25)] * bool(asleep),
        (0.25, None),
        (0.5, None),
    ]
