"""The clock and the operator warnings of a real host."""

import itertools
import json
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
import trio
import trio.testing
from trio.testing import MockClock

from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.network.udp import UdpTransport
from roamcast.node.host.settings import Settings
from tests.support.trio_tests import trio_test


@pytest.mark.parametrize("stalled", range(5))
def test_a_stall_between_two_clock_readings_at_startup_does_not_shift_the_clock(monkeypatch, stalled):
    clock = MockClock()
    readings = itertools.count()

    def wall():
        now = 1000.0 + clock.current_time()
        clock.jump(0.5 if next(readings) == stalled else 0.0)
        return now

    async def incarnation(radio):
        with monkeypatch.context() as patch:
            machine = SimpleNamespace(time=wall, monotonic=clock.current_time)
            patch.setattr("roamcast.node.host.environment.time", machine)
            port = HostEnvironment(Settings(node=1, began=990.0), radio, 1)
            assert port.tick() == pytest.approx(10.0 + clock.current_time())

    with closing(UdpTransport(Settings(node=1, interface="lo", broadcast="127.255.255.255", port=0))) as radio:
        trio.run(incarnation, radio, clock=clock)


def test_operator_warnings(capsys):
    async def incarnation():
        radio = UdpTransport(Settings(node=1, interface="lo", broadcast="127.255.255.255", port=0))
        try:
            port = HostEnvironment(Settings(node=1), radio, 1)
            port.record("identity_conflict", peer=7, epochs=[3, 9])
            port.record("limit_reached", name="datagram_counter", limit=2**32 - 1)
            port.record("limit_reached", name="neighbors", limit=256)
            port.record("diameter_exceeded", hops=5)
        finally:
            radio.close()

    trio.run(incarnation)
    said = capsys.readouterr().err.splitlines()
    assert len(said) == 3
    assert "two running nodes have the id 7 (boot epochs 3 and 9)" in said[0]
    assert "start the node again" in said[1]
    assert "a path of 5 hops" in said[2]
    assert "raise node.diameter" in said[2]


def test_time_is_monotonic_if_the_run_starts_in_the_future():
    async def incarnation(radio):
        port = HostEnvironment(Settings(node=1, began=time.time() + 3600), radio, 1)
        assert port.now() <= port.tick() < 0

    with closing(UdpTransport(Settings(node=1, interface="lo", broadcast="127.255.255.255", port=0))) as radio:
        trio.run(incarnation, radio)


@pytest.mark.parametrize("sign", [1, -1])
@pytest.mark.parametrize(("size", "is_recorded"), [(0, False), (0.03125, False), (0.0625, True), (300, True)])
def test_the_first_record_after_a_suspend_or_a_step_either_way_is_a_clock_record(
    tmp_path, monkeypatch, sign, size, is_recorded
):
    step = sign * size
    clock = trio.testing.MockClock()
    steps = []
    machine = SimpleNamespace(time=lambda: clock.current_time() + sum(steps), monotonic=clock.current_time)
    monkeypatch.setattr("roamcast.node.host.environment.time", machine)  # a test cannot put the machine to sleep

    async def incarnation(radio):
        port = HostEnvironment(Settings(1, records=tmp_path / "r"), radio, 1)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(port.watch_clock)
            await trio.testing.wait_all_tasks_blocked()
            steps.append(step)
            for counter in (1, 2):
                clock.jump(0.25)
                port.tick()
                port.record("datagram_sent", counter=counter)
            nursery.cancel_scope.cancel()
        port.records.close()

    with closing(UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=0))) as radio:
        trio.run(incarnation, radio, clock=clock)
    records = map(json.loads, (tmp_path / "r").read_text().splitlines())
    assert [(one["t"], one.get("unix_time")) for one in records if one["kind"] != "machine_clock"] == [
        (0, 0),
        *[(0.25, 0.25 + step)] * is_recorded,
        (0.25, None),
        (0.5, None),
    ]


def warnings_about(capsys, *records):
    """Return the lines that a daemon prints for these pairs of kind and fields."""

    async def incarnation(radio):
        env = HostEnvironment(Settings(node=1), radio, 1)
        env.logs_neighbors = True
        for kind, fields in records:
            env.record(kind, **fields)

    with closing(UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=0))) as radio:
        trio.run(incarnation, radio)
    return capsys.readouterr().err.splitlines()


@pytest.mark.parametrize(
    ("kind", "fields", "text", "lines"),
    [
        ("neighbor_up", {"neighbor": 4}, "neighbor 4 is up", 2),
        ("neighbor_down", {"neighbor": 4, "reason": "one_way"}, "4 is down: it no longer hears this node", 2),
        ("settings_differ", {"key": "k", "ours": 1, "theirs": 2, "neighbor": 4}, "1 here but 2 at neighbor 4", 1),
        ("traffic", {"dropped": [{"reason": "unauthenticated", "datagrams": 1}]}, "have no group key", 1),
        ("traffic", {"dropped": [{"reason": "short", "datagrams": 1}]}, "", 0),
        ("event_rejected", {"event": "5.1.1", "received_from": 4, "reason": "r"}, "of node 5, from node 4", 1),
        ("event_evicted", {"key": "door"}, "dropped the retained value 'door'", 2),
        ("event_evicted", {}, "", 0),
        ("storage_failed", {"error": "full"}, "full; the node keeps forwarding", 2),
        ("event_dropped", {"reason": "overflow"}, "raise node.channel_queue", 1),
        ("event_dropped", {"reason": "congestion"}, "raise node.queue_delay", 1),
        ("seed_unreachable", {"address": "a", "attempts": 3}, "seed a does not answer (attempt 3)", 2),
    ],
)
def test_a_repeated_record_warns_once_unless_each_case_is_news(capsys, kind, fields, text, lines):
    assert [text in line for line in warnings_about(capsys, (kind, fields), (kind, fields))] == [True] * lines


@trio_test()
async def test_a_timer_counts_from_its_input_and_the_machines_clock_has_the_nodes_start(monkeypatch):
    clock = SimpleNamespace(monotonic=lambda: 7010.0, time=lambda: 1.8e9)
    monkeypatch.setattr("roamcast.node.host.environment.time", clock)
    records, due, lateness = [], [], []
    log = SimpleNamespace(append=lambda *record: records.append(record))
    env = HostEnvironment(Settings(1, port=7000), None, 1, log, origin=7000.0)
    env.callbacks = SimpleNamespace(call_at=lambda at, action: due.append(at))
    env.on_timer = lateness.append
    with trio.move_on_after(0):
        await env.watch_clock()
    clock.monotonic = lambda: 7013.0  # the input takes time
    env.call_later(2.0, print)
    env._before_timer(*due)
    assert (due, lateness, env.totals.port) == ([7012], [1], 7000)
    (_, _, machine), wall = records[:2]
    assert (machine["monotonic_start"], wall) == (7000, (10, "clock", {"unix_time": 1.8e9}))
