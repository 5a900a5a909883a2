"""A planned stop without backfill: as a scenario's fault, and by SIGTERM to a node's process."""

import time
from contextlib import ExitStack

import pytest

from roamcast.node.client import Client
from roamcast.node.host.schedule import ContactSchedule
from tests.node.support.host.field_hosts import PATIENCE, Host, as_root, bridged, joined, received
from tests.node.support.host.loopback_node import roamcast
from tests.support import runs
from tests.support.netns import LIMITS, NETNS_MARKS

pytestmark = pytest.mark.expensive

# The center is the only way between the publisher and the subscriber, until the hosts 3 to 5 start.
GRID = """
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0], [0, 100], [100, 100], [200, 100]]
[radio]
range = 120
[node]
backfill_window = 0
[[workload.subscribe]]
hosts = [2]
filter = "x = 1"
[[workload.publish]]
hosts = [0]
at = 11
every = 0.01
event = { x = 1 }
[[faults]]
at = 12
host = 1
action = "stop"
""" + "".join(f'[[faults]]\nat = 5\nhost = {host}\naction = "start"\n' for host in (3, 4, 5))


@pytest.mark.parametrize("world", ["sim", pytest.param("netns", marks=NETNS_MARKS)])
def test_the_action_stop_loses_no_event(world, tmp_path):
    text = f'[run]\nduration = 18\ndeadline = 2\nworld = "{world}"\n{LIMITS if world == "netns" else ""}{GRID}'
    out = runs.run(runs.scenario_file(tmp_path, text), tmp_path / "run")
    published = [record["event"] for record in runs.of_kind(out, "published") if record["t"] < 16]
    delivered = [record["event"] for record in runs.of_kind(out, "delivered")]
    assert len(published) > 400
    assert delivered[: len(published)] == published
    assert runs.of_kind(out, "exchange_started")
    assert [record["node"] for record in runs.of_kind(out, "node_stopped")] == [1]


@pytest.fixture
def square(tmp_path):
    """Four nodes, each of which hears the previous and the next one."""
    config = tmp_path / "node.toml"
    config.write_text("[node]\nbackfill_window = 0\n")
    with bridged(4) as namespaces, ExitStack() as processes:
        hosts = [Host(namespace, node, tmp_path) for node, namespace in enumerate(namespaces)]
        for host in hosts:
            contacts = {(host.node + step) % 4: [0.0] for step in (-1, 1)}
            schedule = tmp_path / f"{host.node}.schedule"
            schedule.write_text(ContactSchedule(host.node, 600.0, contacts).to_json(time.time()))
            journal = host.records.with_suffix(".journal")
            host.start("--config", str(config), "--schedule", str(schedule), "--journal", str(journal))
            processes.enter_context(host.process)
            processes.callback(host.process.kill)
        joined(hosts)
        yield hosts


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
def test_sigterm_to_an_inner_broker_loses_no_event(square):
    inner = next(host for host in square if len(host.kinds("link_gained")) - len(host.kinds("link_lost")) == 2)
    with Client(square[inner.node - 1].socket) as publisher, Client(square[inner.node - 3].socket) as subscriber:
        subscriber.subscribe("n >= -1")
        received(publisher, subscriber, {"n": -1})
        for number in range(1500):
            if number == 1000:
                inner.process.terminate()
            publisher.publish({"n": number})
            time.sleep(0.003)
        assert inner.process.wait(PATIENCE) == 0
        publisher.publish({"n": 1500})
        numbers = [event.attributes["n"] for event in iter(lambda: subscriber.receive(2.0), None)]
    assert [number for number in numbers if number >= 0] == list(range(1501))
    assert [(stop["links"], stop["timed_out"]) for stop in inner.kinds("planned_stop")] == [(0, False)]
    replay = roamcast("journal", inner.records.with_suffix(".journal"), "--check", inner.records)
    assert replay.returncode == 0, replay.stderr
