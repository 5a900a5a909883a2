"""Nothing is lost in silence, and nothing old or private crosses, between real nodes and a real Mosquitto."""

import signal
import sqlite3
import sys
import time
from contextlib import closing

import pytest

from roamcast import Client
from roamcast.extensions.deployment.mqtt.pacing import BACKLOG_AGE
from roamcast.node.host.boot import is_clock_synchronized
from tests.node.support.host.field_hosts import QUICK
from tests.node.support.host.loopback_node import node, nodes
from tests.node.support.host.mosquitto_site import QUIET, ROAMCAST, WAIT, network, sites, until

__all__ = ["node", "nodes", "sites"]  # fixtures
pytestmark = pytest.mark.needs("mosquitto", "mosquitto_pub", "mosquitto_sub")

SLOW_APPLICATION = """
import sys, time
from paho.mqtt import client as paho

def handle(client, _, message):
    print(message.payload.decode(), flush=True)
    time.sleep(float(sys.argv[2]))

client = paho.Client(paho.CallbackAPIVersion.VERSION2, "slow", clean_session=False)
client.on_message = handle
client.connect("127.0.0.1", int(sys.argv[1]))
client.subscribe("meter", 1)
client.loop_forever()
"""


def start_application(site, seconds_per_message):
    site.start("application", sys.executable, "-c", SLOW_APPLICATION, site.port, seconds_per_message)
    until(lambda: "slow 1 meter" in site.output("broker"))


def publish_natively(node, count):
    with Client(node.socket, WAIT) as client:
        for number in range(count):
            client.publish({"topic": "meter"}, b"%d" % number, synced=False)


@pytest.mark.real_time
@pytest.mark.parametrize(
    ("settings", "seconds_per_message"),
    [
        pytest.param("sys_interval 1", 0.003, marks=pytest.mark.extended, id="quick"),
        pytest.param("", 0.02, marks=pytest.mark.expensive, id="defaults"),
    ],
)
def test_a_slow_application_gets_a_whole_backlog_while_qos_0_passes_it(node, sites, settings, seconds_per_message):
    site, _ = sites
    site.start_broker(f"allow_anonymous true\n{settings}")
    site.start_bridge()
    site.stop("bridge")
    start_application(site, seconds_per_message)
    site.subscribe()
    site.watch_notices()
    publish_natively(node, 3000)
    time.sleep(BACKLOG_AGE)
    site.start_bridge()
    until(site.received)
    with Client(node.socket, WAIT) as client:
        client.publish({"topic": "steer", "best_effort": True}, b"left")
    until(lambda: "2999" in site.output("application") or site.notices())
    assert site.output("application").split() == [str(number) for number in range(3000)]
    assert site.received().index("steer left") < 2500
    assert site.notices() == []


@pytest.mark.expensive
def test_a_burst_that_overflows_an_applications_queue_brings_a_notice(node, sites):
    site, _ = sites
    site.start_broker("allow_anonymous true\nsys_interval 1\nmax_queued_messages 100")
    site.start_bridge()
    start_application(site, 0.05)
    site.watch_notices()
    publish_natively(node, 400)
    assert set(until(site.notices)) == {("slow_subscriber", None)}


@pytest.mark.parametrize(
    ("count", "notices"),
    [
        pytest.param(3000, [("broker_overflow", "meter/#")], marks=pytest.mark.extended),
        pytest.param(900, [], marks=pytest.mark.expensive),
    ],
)
def test_what_the_broker_drops_while_the_bridge_is_down_brings_a_notice_where_it_was_wanted(sites, count, notices):
    a, b = sites
    for site in sites:
        site.start_broker("allow_anonymous true\nsys_interval 1")
    a.start_bridge("meter/#", "other/#")
    b.start_bridge("meter/+")
    b.subscribe()
    b.watch_notices()
    a.stop("bridge")
    a.send("meter/1", range(count))
    a.start_bridge("meter/#", "other/#")
    until(lambda: len(b.notices()) >= len(notices))  # without a later message
    a.publish("meter/1", "-m", "last")
    until(lambda: "meter/1 last" in b.received())
    assert b.notices() == notices
    assert b.received()[:-1] == [f"meter/1 {number}" for number in range(min(count, 1000))]


@pytest.mark.expensive
def test_a_burst_that_overflows_the_queue_of_a_running_bridge_brings_a_notice(node, sites):
    a, b = sites
    for site in sites:
        site.start_broker("allow_anonymous true\nsys_interval 1")
        site.start_bridge()
    b.watch_notices()
    node.end()
    a.send("meter", range(12_000))
    node.start()
    assert set(until(b.notices)) == {("broker_overflow", "#")}


@pytest.mark.expensive
def test_a_broker_that_has_lost_the_session_brings_a_notice(sites):
    a, b = sites
    for site in sites:
        site.start_broker()
        site.start_bridge()
    b.watch_notices()
    a.stop("bridge")
    a.publish("meter", "-m", "queued")
    a.stop("broker")
    a.start_broker()
    a.start_bridge()
    assert until(b.notices) == [("session_lost", "#")]


@pytest.mark.extended
def test_commands_from_before_the_first_start_do_not_arrive_after_a_reboot(tmp_path):
    with network(tmp_path, 2) as (sender, valve):
        checkpoint = valve.folder / "bridge.db"
        sender.start_host()
        sender.send("valve/set", range(20))
        sender.stop("bridge")
        time.sleep(3)
        sender.programs["node"].send_signal(signal.SIGSTOP)
        try:
            valve.start_node()
            valve.start_broker()
            valve.start_bridge("--catch-up", checkpoint)
            valve.stop("bridge")
            with closing(sqlite3.connect(checkpoint)) as database, database:
                database.execute("UPDATE client SET boot = 'earlier'")
            valve.subscribe()
            valve.watch_notices()
            valve.start_bridge("--catch-up", checkpoint)
        finally:
            sender.programs["node"].send_signal(signal.SIGCONT)
        with Client(sender.control, WAIT) as client:
            client.publish({"topic": "valve/set"}, b"new")
        until(lambda: "valve/set new" in valve.received())
        assert valve.received() == ["valve/set new"]
        if not is_clock_synchronized():
            assert set(until(valve.notices)) == {("undated", "valve/set")}


@pytest.mark.extended
def test_old_values_yield_if_a_rebooted_broker_has_kept_them_but_not_their_records(sites):
    """Mosquitto's plug-in persist-sqlite saves no retained topic that begins with $."""
    a, b = sites
    a.start_broker(a.persistence())
    b.start_broker()
    for site in sites:
        site.start_bridge()
    for topic in ("valve", "alarm", "kept"):
        b.publish(topic, "-r", "-m", "open")
    until(lambda: len(a.retained()) == 3)
    a.stop("bridge")
    for topic in ("session", "versions/valve", "versions/alarm", "versions/kept"):
        a.publish(f"$roamcast/{topic}", "-r", "-n")
    a.stop("broker")
    b.publish("valve", "-r", "-m", "closed")
    b.publish("alarm", "-r", "-n")
    a.start_broker(a.persistence())
    a.start_bridge()
    until(lambda: a.retained() == b.retained(), 0.2)
    time.sleep(QUIET)
    assert a.retained() == b.retained() == ["kept open", "valve closed"]
    assert "lost the versions" in a.output("bridge")


@pytest.mark.extended
def test_without_a_key_the_bridge_needs_named_topics(node, sites, tmp_path):
    site, _ = sites
    site.start_broker()
    site.publish("door/code", "-r", "-m", 4711)
    plain = *ROAMCAST, "mqtt", "--control", node.socket, "--broker", f"127.0.0.1:{site.port}"
    assert site.start("bridge", *plain).wait(WAIT) == 2
    assert "no group key" in site.output("bridge")
    with Client(node.socket) as client:
        assert client.status()["counters"]["published"] == 0
    site.stop("bridge")
    site.start("bridge", *plain, "--in", "lamp/#")
    until(lambda: "bridging" in site.output("bridge"))
    site.stop("bridge")

    node.end()
    (tmp_path / "keyed.toml").write_text(QUICK)
    (tmp_path / "keyed.toml").chmod(0o600)
    node.start("--config", str(tmp_path / "keyed.toml"))
    bridge = site.start("bridge", *plain)
    until(lambda: "bridging" in site.output("bridge"))
    node.end()
    node.start()
    assert bridge.wait(WAIT) == 2
