"""Real nodes with the default settings lose and repeat no event where they meet their users' programs."""

import random
import sys
import time

import pytest

from roamcast import Client
from tests.node.support.host.field_hosts import PATIENCE, as_root, until
from tests.node.support.host.program_hosts import ROAMCAST, WALKER, program_hosts
from tests.support.command import here

pytestmark = [as_root, pytest.mark.needs("ip")]


def start_nodes(*hosts, options=()):
    for host in hosts:
        host.start_node(*options)
    for host in hosts:
        until(lambda host=host: host.status()["neighbors"], "the nodes do not meet")


@pytest.mark.extended
def test_a_logger_that_widens_its_filter_gets_the_events_of_a_sensor_out_of_range(tmp_path):
    gaps = []
    with program_hosts(2, tmp_path) as (sensor, logger):
        start_nodes(sensor, logger)
        with Client(sensor.socket) as publisher:
            with Client(logger.socket, catch_up=tmp_path / "log.db") as client:
                client.subscribe("value > 30")
                time.sleep(0.5)
                first = publisher.publish({"value": 40})
                assert client.receive(PATIENCE).id == first
                sensor.set_in_range(False)
                until(lambda: not sensor.status()["neighbors"], "the nodes do not part")
                missed = [publisher.publish({"value": 40}) for _ in range(20)]
                time.sleep(2)
                client.subscribe("value > 25")
                client.unsubscribe("value > 30")
            with Client(logger.socket, catch_up=tmp_path / "log.db", on_gap=gaps.append) as client:
                sensor.set_in_range(True)
                expected = [*missed, publisher.publish({"value": 26})]
                for event in expected:
                    assert client.receive(PATIENCE).id == event
    assert gaps == []


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("has_key", [False, True])
def test_pub_and_status_name_a_shared_id_and_the_events_survive_its_correction(tmp_path, has_key):
    options = ("--keys", tmp_path / "keys") if has_key else ()
    if has_key:
        assert here("key", "new", tmp_path / "keys", cwd=tmp_path).returncode == 0
    with program_hosts(3, tmp_path) as (original, logger, twin):
        start_nodes(original, logger, options=options)
        logger.subscribe("sub", "--catch-up", "sub.db")
        original.publish([-1])
        until(lambda: logger.values("sub"), "the first event does not arrive")
        twin.start_node(*options, node=1)
        until(twin.has_shared_id, "the twin does not notice")
        twin.publish(range(100))
        original.publish(range(100, 200))
        assert twin.text("pub.err").count("also has the id 1,") == 1
        twin.start("status", *ROAMCAST, "status").wait(PATIENCE)
        assert "both have the id 1," in twin.text("status.out")
        assert "firewall" not in twin.text("status.out")
        twin.stop("node")
        twin.start_node(*options, node=3)
        until(lambda: len(set(logger.values("sub"))) == 201, "events are lost")
        assert sorted(logger.values("sub")) == list(range(-1, 200))


@pytest.mark.expensive
def test_a_roaming_publishers_events_arrive_once_although_its_broker_crashes(tmp_path):
    rng = random.Random(1)
    with program_hosts(2, tmp_path) as (broker, walker):
        broker.start_node()
        broker.subscribe("ordinary")
        broker.subscribe("durable", "--catch-up", "sub.db")
        walker.start("walker", sys.executable, "-c", WALKER, 0, 0.01)

        def wait_for_new_events():
            published = len(walker.lines("walker"))
            for name in ("ordinary", "durable"):
                until(lambda name=name: max(broker.values(name), default=0) > published, "no further events")
            return published

        for _ in range(8):
            wait_for_new_events()
            time.sleep(rng.random())
            broker.stop("node", is_crash=True)
            broker.start_node()
        published = wait_for_new_events()
        ordinary = broker.values("ordinary")
        assert len(ordinary) == len(set(ordinary))
        assert broker.values("durable")[:published] == list(range(published))
