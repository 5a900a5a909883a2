"""Bridges between sites, with real Mosquitto: uplinks, prefixes, changed topics and large retained stores."""

import contextlib
import queue
import time

import pytest
from paho.mqtt import client as paho

from roamcast.extensions.deployment.mqtt.loops import COPY_TIME, NOTICE_LAPS, TRIAL_LAPS
from tests.node.support.host.loopback_node import node, nodes
from tests.node.support.host.mosquitto_site import QUIET, WAIT, Site, sites, until

__all__ = ["node", "nodes", "sites"]  # fixtures
pytestmark = [pytest.mark.expensive, pytest.mark.needs("mosquitto", "mosquitto_pub", "mosquitto_sub")]


def link_brokers(a, b, protocol):
    """Let Mosquitto itself carry `farm/#` from b back to a."""
    a.start_broker()
    uplink = f"connection up\naddress 127.0.0.1:{a.port}\nbridge_protocol_version {protocol}\ntopic farm/# out 1"
    b.start_broker(f"allow_anonymous true\n{uplink}")
    a.subscribe()
    b.watch_notices()
    a.start_bridge("--out", "farm/#")
    b.start_bridge("--in", "farm/#")
    a.publish("farm/valve", "-m", "toggle")


def test_a_circle_of_one_way_uplinks_looks_like_a_poll_so_it_brings_a_notice_and_stops_no_bridge(sites):
    a, b = sites
    link_brokers(a, b, "mqttv311")
    until(lambda: len(a.received()) > 2 * NOTICE_LAPS)
    assert until(b.notices) == [("repeating", "farm/valve")]
    assert "bridge_protocol_version mqttv50" in b.output("bridge")
    assert [site.programs["bridge"].poll() for site in sites] == [None, None]


@pytest.mark.real_time
@pytest.mark.parametrize("protocol", ["mqttv311", "mqttv50"])
def test_a_message_reaches_a_server_and_each_of_three_brokers_with_an_uplink_once(node, tmp_path, protocol):
    node.start()
    with contextlib.ExitStack() as stack:
        server, *sites = (stack.enter_context(contextlib.closing(Site(tmp_path, node.socket))) for _ in range(4))
        server.start_broker()
        for site in sites:
            uplink = f"connection up{site.port}\naddress 127.0.0.1:{server.port}\ntopic sensors/# both 1"
            site.start_broker(f"allow_anonymous true\n{uplink}\nbridge_protocol_version {protocol}")
            site.start_bridge()
        for site in (server, *sites):
            site.subscribe()
        sites[0].publish("sensors/rain", "-m", 2)
        sites[1].publish("sensors/level", "-r", "-m", 5)
        sites[2].publish("local", "-m", 1)
        until(lambda: all("local 1" in site.received() for site in sites))
        time.sleep(QUIET)
        assert server.received() == ["sensors/rain 2", "sensors/level 5"]
        for site in sites:
            assert sorted(site.received()) == ["local 1", "sensors/level 5", "sensors/rain 2"]
            assert site.programs["bridge"].poll() is None


@pytest.mark.parametrize("hiding", ["", "notifications false", "acl"])
def test_a_message_stops_circling_even_if_the_brokers_hide_their_uplinks(node, tmp_path, hiding):
    node.start()
    (tmp_path / "acl").write_text("topic readwrite #\ntopic readwrite $roamcast/#\n")
    with contextlib.ExitStack() as stack:
        server, a, b = (stack.enter_context(contextlib.closing(Site(tmp_path, node.socket))) for _ in range(3))
        server.start_broker()
        for site in (a, b):
            uplink = f"connection up{site.port}\naddress 127.0.0.1:{server.port}\ntopic farm/# both 1"
            settings = f"acl_file {tmp_path}/acl\n{uplink}" if hiding == "acl" else f"{uplink}\n{hiding}"
            site.start_broker(f"allow_anonymous true\n{settings}")
            site.start_bridge("farm/#")
        b.subscribe()
        b.watch_notices()
        a.publish("farm/valve", "-m", "toggle")
        until(lambda: "leaving out messages" in a.output("bridge") and ("loop", "farm/valve") in b.notices())
        time.sleep(QUIET)
        copies = len(b.received())
        time.sleep(COPY_TIME)
        a.publish("farm/valve", "-m", "next")
        until(lambda: "farm/valve next" in b.received())
        time.sleep(QUIET)
        assert b.received() == ["farm/valve toggle"] * copies + ["farm/valve next"]
        assert copies <= (8 * TRIAL_LAPS if hiding else 1)


def test_equal_pulses_all_cross_between_brokers_with_uplinks_for_other_topics(node, tmp_path):
    node.start()
    with contextlib.ExitStack() as stack:
        server, a, b = (stack.enter_context(contextlib.closing(Site(tmp_path, node.socket))) for _ in range(3))
        server.start_broker()
        for site in (a, b):
            uplink = f"connection up{site.port}\naddress 127.0.0.1:{server.port}\ntopic weather/# in"
            site.start_broker(f"allow_anonymous true\n{uplink}")
            site.start_bridge("meter/#")
        b.subscribe()
        b.watch_notices()
        for _ in range(70):
            a.send("meter/pulse", [1])
            time.sleep(0.1)
        a.send("meter/end", [0])
        until(lambda: "meter/end 0" in b.received())
        assert b.received() == ["meter/pulse 1"] * 70 + ["meter/end 0"]
        assert set(b.notices()) <= {("repeating", "meter/pulse")}


def test_a_client_that_asks_again_after_each_reply_is_no_loop(sites):
    a, b = sites
    a.start_broker()
    b.start_broker(f"allow_anonymous true\nconnection up\naddress 127.0.0.1:{a.port}\ntopic cloud/# out")
    a.start_bridge("--out", "farm/#")
    b.start_bridge("--in", "farm/#")
    arrivals = queue.Queue()
    poller, pump = (paho.Client(paho.CallbackAPIVersion.VERSION2) for _ in range(2))
    pump.on_message = lambda *_: arrivals.put(None)
    pump.on_subscribe = lambda *_: arrivals.put(None)
    for client, site in ((poller, a), (pump, b)):
        client.connect("127.0.0.1", site.port)
        client.loop_start()
    pump.subscribe("farm/get", 1)
    arrivals.get(timeout=WAIT)
    for _ in range(25):
        poller.publish("farm/get", "read", 1)
        arrivals.get(timeout=10)
        time.sleep(0.2)
    for client in (poller, pump):
        client.disconnect()
    assert a.programs["bridge"].poll() is None


def test_a_message_that_keeps_its_mark_comes_once_by_each_path(sites):
    a, b = sites
    link_brokers(a, b, "mqttv50")
    until(lambda: len(a.received()) >= 2)
    time.sleep(QUIET)
    assert a.received() == ["farm/valve toggle"] * 2


def test_a_second_bridge_on_one_broker_is_refused(sites):
    a, b = sites
    a.start_broker()
    a.start_bridge("a/#")
    own_file = "--catch-up", b.folder / "b.db"
    b.start_bridge("--broker", f"localhost:{a.port}", *own_file, "b/#", expect="another bridge uses this MQTT broker")
    assert b.programs["bridge"].wait(WAIT) == 2
    assert a.programs["bridge"].poll() is None


def test_a_prefix_is_added_towards_the_mesh_and_removed_from_it(sites):
    barn, base = sites
    for site in sites:
        site.start_broker()
        site.subscribe()
    barn.start_bridge("--prefix", "barn")
    base.start_bridge()
    barn.publish("pump/state", "-r", "-m", "broken")
    until(lambda: base.retained() == ["barn/pump/state broken"])
    for topic in ("well/pump/set", "barn", "barn/pump/set"):
        base.publish(topic, "-m", "off")
    until(lambda: len(barn.received()) >= 2)
    assert barn.received() == ["pump/state broken", "pump/set off"]


def test_changed_topics_keep_the_queue(sites):
    a, b = sites
    for site in sites:
        site.start_broker()
    b.subscribe()
    b.start_bridge()
    a.start_bridge("meter/#", "old/#")
    a.stop("bridge")
    for number in range(3):
        a.publish("meter/1", "-m", number)
    a.start_bridge("+/1", "meter/#")  # the new pattern sorts first, and matches the queued messages too
    for topic in ("old/2", "meter/1", "door/1"):
        a.publish(topic, "-m", "new")
    until(lambda: "door/1 new" in b.received())
    assert b.received() == ["meter/1 0", "meter/1 1", "meter/1 2", "meter/1 new", "door/1 new"]


def test_a_retained_store_that_the_broker_cuts_short_is_named(sites):
    a, _ = sites
    a.start_broker()
    with a.client() as client:
        for number in range(3000):
            client.publish(f"sensor/{number}/config", b"x" * 8000, retain=True)
    a.start_bridge("--in", "sensor/#")
    assert "raise its max_queued_messages" in a.output("bridge")
