"""`roamcast mqtt` between real nodes, mosquitto, mosquitto_pub and mosquitto_sub."""

import contextlib
import json
import random
import signal
import subprocess
import time
from collections import Counter

import pytest

from roamcast import Client
from roamcast.extensions.deployment.mqtt.message import BEST_EFFORT_LIFETIME
from roamcast.node.schema.record_values import RESUMING_CLIENT_PREFIX
from tests.node.support.host.field_hosts import own_port, serves
from tests.node.support.host.loopback_node import node, nodes
from tests.node.support.host.mosquitto_site import QUIET, ROAMCAST, WAIT, Site, hosts, sites, states, until
from tests.support import netns, runs
from tests.support.command import ENVIRONMENT, here
from tests.support.real_time import safety

__all__ = ["hosts", "node", "nodes", "sites"]  # fixtures
pytestmark = [pytest.mark.expensive, pytest.mark.needs("mosquitto", "mosquitto_pub", "mosquitto_sub")]

# Host 0 reaches host 4 through host 1, and then through 2 or 3. Those two do not hear each other.
DIAMOND = f"""
[run]
duration = 600
world = "netns"
{netns.LIMITS}
[radio]
range = 110
[mobility]
positions = [[0, 60], [100, 60], [180, 0], [180, 120], [260, 60]]
[node]
hello_interval = 0.3
leader_interval = 0.6
[[workload.publish]]  # in place of the default workload, whose subscriptions would pass for those of the bridges
hosts = [0]
at = 599
event = {{ kind = "unused" }}
"""


def test_a_host_is_reported_gone_and_later_gets_all_retained_values(hosts):
    a, b = hosts
    b.cut_power()
    with a.client() as client:
        for number in range(1100):
            client.publish(f"homeassistant/sensor/{number}/config", b"x" * 900, qos=1, retain=True)
    until(lambda: a.retained(states=True) == states(1, 0), 3)
    b.start_host()
    until(lambda: len(b.retained()) == 1100, 2)
    until(lambda: a.retained(states=True) == states(1, 1), 2)
    for restarted in (["broker"], ["broker", "bridge"]):
        for name in restarted:
            b.stop(name, signal.SIGKILL)
        b.start_broker()
        if "bridge" in restarted:
            b.start_bridge()
        until(lambda: len(b.retained()) == 1100, 2)
    assert a.retained() == b.retained()


def test_brokers_agree_after_simultaneous_writes(hosts):
    a, b = hosts
    with a.client() as first, b.client() as second:
        for number in range(200):
            first.publish(f"lamp/{number}", "on", retain=True)
            second.publish(f"lamp/{number}", "off", retain=True)
            time.sleep(0.005)
    until(lambda: a.retained() == b.retained(), 1)
    assert len(a.retained()) == 200


def test_a_bridges_restart_loses_no_message_and_no_deletion(hosts):
    a, b = hosts
    b.subscribe()
    for topic in ("alarm", "door", "window"):
        a.publish(topic, "-r", "-m", "on")
    until(lambda: len(b.retained()) == 3)
    a.stop("bridge", signal.SIGKILL)
    until(lambda: states(0)[0] in a.retained(states=True))
    with a.client() as client:
        for number in range(10):
            client.publish("meter", number, qos=1)
        client.publish("alarm", "", qos=1, retain=True)
        client.publish("door", "", qos=0, retain=True)
    a.start_bridge()
    until(lambda: a.retained() == b.retained() == ["window on"], 0.5)
    until(lambda: sorted(line for line in b.received() if "meter" in line) == [f"meter {n}" for n in range(10)])


def test_the_session_and_the_versions_survive_a_persistent_brokers_restart(sites):
    a, b = sites
    a.start_broker(a.persistence())
    b.start_broker()
    b.subscribe()
    for site in sites:
        site.start_bridge()
    for topic in ("changed", "deleted"):
        a.publish(topic, "-r", "-m", "old")
    b.publish("marker", "-r", "-m", "x")
    until(lambda: a.retained() == b.retained())
    b.publish("marker", "-r", "-n")
    until(lambda: a.retained() == b.retained())
    a.stop("bridge")
    with a.client() as client:
        for number in range(50):
            client.publish("meter", number, qos=1)
    a.stop("broker")
    b.publish("changed", "-r", "-m", "new")
    b.publish("deleted", "-r", "-n")
    a.start_broker(a.persistence())
    a.start_bridge()
    until(lambda: a.retained() == b.retained() == ["changed new"], 0.5)
    until(lambda: sum("meter" in line for line in b.received()) == 50)


def test_a_restarted_bridge_catches_up(node, sites):
    site = sites[0]
    options = "--catch-up", site.folder / "checkpoint"
    site.start_broker()
    site.start_bridge(*options)
    site.subscribe()
    with Client(node.socket) as client:
        client.publish({"topic": "meter"}, b"1")
        until(site.received)
        site.stop("bridge", signal.SIGKILL)
        client.publish({"topic": "meter"}, b"2")
    site.start_bridge(*options)
    until(lambda: "meter 2" in site.received())
    # The kill may precede the confirmation of the first message, which is then repeated.
    assert site.received() in (["meter 1", "meter 2"], ["meter 1", "meter 1", "meter 2"])


def test_stopping_the_bridges_during_a_burst_neither_loses_nor_repeats_a_message(sites):
    a, b = sites
    for site in sites:
        site.start_broker("allow_anonymous true\nmax_queued_messages 1000000")
        site.start_bridge()
    b.subscribe()
    with a.client() as client:
        for number in range(1000):
            client.publish("meter", number, qos=1)
    until(b.received)
    for site in (b, a):
        assert site.stop("bridge") == 0
    for site in sites:
        site.start_bridge()
    until(lambda: "meter 999" in b.received())
    assert b.received() == [f"meter {number}" for number in range(1000)]


@pytest.mark.parametrize(("limit", "reason"), [("message_size_limit", "refused"), ("max_packet_size", "too_large")])
def test_pictures_above_the_limit_of_the_node_or_the_far_broker_become_notices(sites, limit, reason):
    a, b = sites
    a.start_broker()
    b.start_broker(f"allow_anonymous true\n{limit} 100000")
    for site in sites:
        site.start_bridge()
    b.subscribe("%l")
    b.start("gaps", "mosquitto_sub", "-p", b.port, "-i", "gaps", "-t", "roamcast/bridge/+/gap")
    until(lambda: "gaps 0 roamcast" in b.output("broker"))
    for flags in ([], ["-r"]):
        for size in (1000, 150_000, 300_000, 2000):
            a.publish(f"picture/{size}", "-s", *flags, text="x" * size)
    until(lambda: len(b.received()) == 4 and b.output("gaps").count("\n") >= 4)
    assert b.received() == ["1000", "2000"] * 2
    notices = [json.loads(line) for line in b.output("gaps").splitlines()]
    expected = [("picture/150000", reason)] * 2 + [("picture/300000", "too_large")] * 2
    assert sorted((notice["topic"], notice["reason"]) for notice in notices) == expected


def test_a_message_keeps_qos_0_and_is_not_replayed_after_an_outage_of_the_node(node, sites):
    a, b = sites
    for site in sites:
        site.start_broker()
        site.start_bridge()
    b.subscribe("%q %p", "-q", 1)
    a.publish("steer", "-q", 0, "-m", "fresh")
    until(b.received)
    node.end(signal.SIGKILL)
    a.publish("steer", "-q", 0, "-m", "stale")
    a.publish("steer", "-m", "kept")
    time.sleep(BEST_EFFORT_LIFETIME + 1)
    node.start()
    until(lambda: "1 kept" in b.received())
    assert b.received() == ["0 fresh", "1 kept"]


def test_mqtt_5_properties_cross(sites):
    a, b = sites
    for site in sites:
        site.start_broker()
        site.start_bridge()
    b.subscribe("%E|%C|%R|%D|%F|%P")
    properties = "content-type text/plain,response-topic re/1,correlation-data 42,payload-format-indicator 1"
    properties += ",user-property k 2,user-property k 1,message-expiry-interval 1000"
    words = [word for one in properties.split(",") for word in ("-D", "publish", *one.split())]
    for flags in ([], ["-r"]):
        a.publish("t", "-V", 5, "-m", "x", *words, *flags)
    until(lambda: len(b.received()) == 2)
    for line in b.received():
        expiry, _, rest = line.partition("|")
        assert 1000 - WAIT < int(expiry) <= 1001
        assert rest.startswith("text/plain|re/1|42|1|k:2")
        assert "k:1" in rest


def test_a_message_crosses_without_a_property_that_the_node_refuses(node, sites):
    a, b = sites
    for site in sites:
        site.start_broker()
        site.start_bridge()
    b.subscribe("%p|%P")
    for token in ("x" * 1500, "short"):
        a.publish("door", "-V", 5, "-m", "open", "-D", "publish", "user-property", "token", token)
    until(lambda: len(b.received()) == 2 or node.process.poll() is not None)
    assert [line.partition("roamcast:")[0] for line in b.received()] == ["open|", "open|token:short "]
    assert "Traceback" not in node.said.read_text()


@pytest.mark.needs("openssl")
def test_tls_with_a_client_certificate(node, sites, tmp_path):
    a, _ = sites
    cert = tmp_path / "cert.pem"
    key = tmp_path / "key.pem"
    request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*request.split(), "-keyout", key, "-out", cert], check=True, capture_output=True)
    port = own_port()
    a.start_broker(
        f"allow_anonymous true\nlistener {port} 127.0.0.1\n"
        f"cafile {cert}\ncertfile {cert}\nkeyfile {key}\nrequire_certificate true"
    )
    broker = f"--broker=mqtts://127.0.0.1:{port}"
    a.start_bridge(broker, expect="certificate is not trusted", name="refused")
    assert a.programs["refused"].wait(WAIT) == 2
    a.start_bridge(broker, "--cafile", cert, "--cert", cert, "--key", key)
    with Client(node.socket, WAIT) as client:
        client.subscribe('topic = "up"')
        a.publish("up", "-s", text="x" * 200_000)
        assert len(client.receive(WAIT).payload) == 200_000
        client.publish({"topic": "down"}, b"y" * 200_000, retain=True)
    until(lambda: a.retained() == ["down " + "y" * 200_000])


def test_wildcards_directions_and_native_events(node, sites):
    a, b = sites
    a.start_bridge("s/#", "s/+/t", "--out", "up", expect="waiting for the MQTT broker")
    for site in sites:
        site.start_broker()
        site.subscribe()
    b.start_bridge("s/+/t", "up")
    until(lambda: "bridging" in a.output("bridge"))
    b.publish("up", "-m", "b")
    topics = ["s/1/t", "s/1/2/t", "other", "up"]
    for topic in topics:
        a.publish(topic, "-m", "a")
    until(lambda: "up a" in b.received())
    with Client(node.socket) as client:
        client.publish({"topic": "s/\0/t"})
        client.publish({"topic": "s/2/t", "air": {"temp": 1}})
    native = 's/2/t {"air": {"temp": 1}}'
    until(lambda: all(native in site.received() for site in sites))
    assert a.received() == [*(f"{topic} a" for topic in topics), native]
    assert b.received() == ["up b", "s/1/t a", "up a", native]
    assert a.stop("bridge") == 0


def test_a_second_bridge_between_a_node_and_a_broker_is_told_of_the_first(sites):
    a, _ = sites
    a.start_broker()
    a.start_bridge()
    a.start_bridge("--broker", f"localhost:{a.port}", expect="--catch-up FILE", name="second")
    assert a.programs["second"].wait(WAIT) == 2
    assert "another bridge is running" in a.output("second")


def test_retained_messages_survive_every_restart_without_duplicates(node, sites):
    a, b = sites
    for site in sites:
        site.start_broker()
    b.subscribe()
    a.publish("old", "-r", "-m", 1)
    a.start_bridge()
    a.publish("valve", "-r", "-m", 1)
    b.start_bridge()
    until(lambda: len(b.received()) == 2)

    for site in sites:
        site.stop("bridge")
    a.publish("valve", "-r", "-m", 2)
    for site in sites:
        site.start_bridge()
    until(lambda: "valve 2" in b.received())

    a.stop("broker")
    a.start_broker()
    until(lambda: a.retained() == ["old 1", "valve 2"])
    a.publish("old", "-r", "-n")
    a.publish("new", "-r", "-m", 1)
    until(lambda: "new 1" in b.received())

    node.end(signal.SIGKILL)
    a.publish("during", "-r", "-m", 1)
    node.start()
    node.ready()
    with Client(node.socket) as client:
        client.subscribe('topic = "new"')
        assert client.receive(WAIT).payload == b"1"
    time.sleep(QUIET)
    assert sorted(b.received()) == ["during 1", "new 1", "old (null)", "old 1", "valve 1", "valve 2"]
    assert a.retained() == b.retained() == ["during 1", "new 1", "valve 2"]


def test_a_retained_value_from_the_mesh_replaces_the_mqtt_brokers_value(node, sites):
    a, _ = sites
    a.start_broker()
    a.publish("valve", "-r", "-m", "old")
    a.publish("other", "-r", "-m", "kept")
    with Client(until(lambda: serves(node.socket) and node.socket)) as client:
        client.publish({"topic": "valve"}, b"new", retain=True)
        client.subscribe("topic exists")
        a.start_bridge()
        assert [client.receive(WAIT).payload for _ in range(2)] == [b"new", b"kept"]
        assert a.retained() == ["other kept", "valve new"]
        assert client.receive(0) is None


def test_a_broker_with_passwords(sites, tmp_path):
    a, _ = sites
    subprocess.run(["mosquitto_passwd", "-c", "-b", tmp_path / "accounts", "ann", "for tests"], check=True)
    (tmp_path / "password").write_text("for tests\n")
    a.start_broker(f"password_file {tmp_path / 'accounts'}")
    a.start_bridge(expect="refuses the connection (Not authorized)", name="refused")
    assert a.programs["refused"].wait(WAIT) == 2
    a.start_bridge("--username", "ann", "--password-file", tmp_path / "password")


@netns.needs_netns
@pytest.mark.real_time
def test_messages_cross_three_hops_exactly_once_even_during_a_repair(tmp_path):
    run = tmp_path / "run"

    def status(host: int) -> dict:
        return json.loads(here("status", "--run", run, "--host", host, "--json", cwd=tmp_path).stdout)

    def links(host: int) -> list[int]:
        with Client(run / f"control/{host}.sock") as client:
            return [queue["neighbor"] for queue in client.status()["queues"] if queue["filters"]]

    a, b = (Site(tmp_path, run / f"control/{host}.sock", *ROAMCAST, "exec", run, host, "--") for host in (0, 4))
    with netns.running(runs.scenario_file(tmp_path, DIAMOND), run), contextlib.closing(a), contextlib.closing(b):
        for site in (a, b):
            until(lambda: serves(site.control))
            site.start_broker()
            site.subscribe()
            site.start_bridge("walk/+")
        until(lambda: links(0) and links(4))
        [relay] = links(4)
        assert [neighbor["node"] for neighbor in status(1)["neighbors"]] == [0, 2, 3]

        publisher = a.start("stream", "mosquitto_pub", "-p", a.port, "-t", "walk/n", "-l")
        expected = []

        def send() -> bool:
            publisher.stdin.write(b"%d\n" % len(expected))
            expected.append(f"walk/n {len(expected)}")
            return True

        until(lambda: send() and len(b.received()) > 20)
        with subprocess.Popen(
            [*ROAMCAST, "exec", run, str(relay), "--", "ip", "link", "set", "wlan0", "down"], env=ENVIRONMENT
        ):
            until(lambda: send() and links(4) == [5 - relay])
        until(lambda: send() and len(b.received()) > 40)
        until(lambda: len(b.received()) >= len(expected))
        picture = random.Random(1).randbytes(128 * 1024).hex()
        b.publish("walk/picture", "-s", text=picture)
        expected.append(f"walk/picture {picture}")
        until(lambda: len(a.received()) >= len(expected))
        time.sleep(QUIET)
        with safety():
            assert Counter(a.received()) <= Counter(expected)
            assert Counter(b.received()) <= Counter(expected)
        assert sorted(a.received()) == sorted(b.received()) == sorted(expected)
    bridged = [
        record for record in runs.of_kind(run, "delivered") if record["client"].startswith(RESUMING_CLIENT_PREFIX)
    ]
    arrivals = [record for record in bridged if not record["event"].startswith(f"{record['node']}.")]
    assert {record["hops"] for record in arrivals} == {3}
    assert any(record["recovered"] for record in arrivals), "no message was under way during the repair"
