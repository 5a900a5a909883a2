"""The driver subscribes and publishes at the planned times."""

import pytest

from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.topologies.scenario.schema.workload import Publish, Subscribe
from tests.support.inputs.workloads import client_calls, table


def test_explicit_entries_happen_at_their_times():
    plan = table(
        subscribe=(Subscribe(hosts=(1,), filter="n exists", at=3.0, until=7.0),),
        publish=(Publish(hosts=(0,), at=1.0, every=0.5, until=2.5, event={"n": 1}), Publish(at=50.0, event={"n": 2})),
    )
    lines = client_calls(plan)
    assert [line for line in lines if line[2] in ("+n exists", "-n exists")] == [
        (3.0, 1, "+n exists"),
        (7.0, 1, "-n exists"),
    ]
    assert [line[:2] for line in lines if line[2] == {"n": 1}] == [(1.0, 0), (1.5, 0), (2.0, 0)]
    assert [line[:2] for line in lines if line[2] == {"n": 2}] == [(50.0, 0), (50.0, 1)]


def test_the_generator_keeps_its_interval_with_jitter():
    lines = client_calls(
        table(kinds=5, subscriptions=2, publish_interval=2.0, publish_jitter=0.1, payload=3, start=10.0)
    )
    events = [line for line in lines if isinstance(line[2], dict) and line[1] == 0]
    times = [line[0] for line in events]
    assert len(events) == pytest.approx(45, abs=1)
    assert 10.0 <= times[0] < 12.0
    for number, time in enumerate(times):
        assert abs(time - times[0] - 2.0 * number) <= 0.2 + 1e-9
    assert {line[2]["kind"] for line in events} == {f"k{kind:02d}" for kind in range(5)}
    assert all(len(line[3]) == 3 for line in events)
    wanted = [line[2] for line in lines if line[1] == 0 and str(line[2]).startswith("+")]
    assert len(set(wanted)) == 2
    assert all(text.startswith('+kind = "k0') for text in wanted)


def test_one_host_that_is_down_changes_nothing_for_the_others():
    plan = table(kinds=5, subscriptions=2, publish_interval=2.0)
    assert [line for line in client_calls(plan, hosts=3) if line[1] != 1] == client_calls(plan, hosts=3, down=(1,))


def test_spread_hosts_start_in_sequence_regardless_of_the_driver():
    workload = table(publish=(Publish(hosts=(2, 0, 1), at=10, every=6, spread=6, until=20, event={"a": 2}),))
    for only in (None, [2], [0], [1]):
        clock = Clock()
        seen = []

        class Broker:
            def __init__(self, host):
                self.host = host

            def publish(self, client, attributes, payload):
                seen.append((clock.now(), self.host))

            def subscribe(self, client, wanted):
                pass

        Driver(clock, workload, 3, 1, 60.0, Broker, only)
        clock.run(60.0)
        assert seen == [(t, h) for t, h in ((10, 2), (12, 0), (14, 1), (16, 2), (18, 0)) if only is None or h in only]
