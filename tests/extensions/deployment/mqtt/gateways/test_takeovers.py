"""Three gateways bridge one server's Mosquitto, and a fourth host has a broker of its own. All programs are real."""

import signal
import time

import pytest

from roamcast.extensions.deployment.mqtt.gateways.election import SILENCE, SPLIT_TIME
from roamcast.extensions.deployment.mqtt.outbox import MAX_BATCH
from tests.node.support.host.mosquitto_site import QUIET, WAIT, network, until
from tests.support.real_time import safety

pytestmark = [pytest.mark.real_time, pytest.mark.needs("mosquitto", "mosquitto_pub", "mosquitto_sub")]


def start_gateway(gateway, server, expect):
    gateway.start_bridge("--broker", f"127.0.0.1:{server.port}", "--catch-up", gateway.folder / "db", expect=expect)


@pytest.fixture
def farm(tmp_path):
    """The host, the server, and the gateways, of which the first is active."""
    with network(tmp_path, 5) as (host, *gateways, server):
        for site in (host, *gateways):
            site.start_node()
        for site in (host, server):
            site.start_broker()
            site.subscribe("%t %p", "-q", 1)
        host.start_bridge()
        for gateway, role in zip(gateways, ("bridging", "standing by", "standing by"), strict=True):
            start_gateway(gateway, server, role)
        until(lambda: "roamcast/bridge/0/state 1" in server.retained(states=True), 0.5)
        yield host, server, gateways


def exchange(host, server, numbers):
    host.send("up", numbers)
    server.send("down", numbers)


def await_all(host, server, count):
    expected = {f"{topic} {number}" for topic in ("up", "down") for number in range(count)}
    until(lambda: expected <= set(host.received()) & set(server.received()))
    time.sleep(QUIET)
    return sorted(expected)


def has_bridged(gateways):
    return [gateway for gateway in gateways if "bridging" in gateway.output("bridge")]


@pytest.mark.extended
def test_each_message_arrives_once_also_if_the_active_gateway_loses_its_power(farm):
    host, server, (first, *others) = farm
    exchange(host, server, range(100))
    await_all(host, server, 100)
    first.cut_power()
    exchange(host, server, range(100, 200))
    expected = await_all(host, server, 200)
    assert sorted(server.received()) == sorted(host.received()) == expected
    assert len(has_bridged(others)) == 1


@pytest.mark.expensive
def test_no_message_is_lost_while_one_gateway_after_another_is_killed_and_returns(farm):
    host, server, gateways = farm
    count = 0
    for _ in range(3):
        [active] = [one for one in gateways if one.output("bridge").splitlines()[-1].count("bridging")]
        exchange(host, server, range(count, count + 300))
        active.stop("bridge", signal.SIGKILL)
        exchange(host, server, range(count + 300, count + 400))
        count += 400
        expected = await_all(host, server, count)
        start_gateway(active, server, "standing by")
    for site in (host, server):
        assert len(site.received()) <= len(expected) + 3 * 2 * MAX_BATCH


@pytest.mark.expensive
def test_a_gateway_without_its_node_is_replaced_and_stands_by(farm):
    host, server, (first, *others) = farm
    first.stop("node", signal.SIGKILL)
    exchange(host, server, range(100))
    expected = await_all(host, server, 100)
    first.start_node()
    until(lambda: "connected to the node" in first.output("bridge"))
    time.sleep(QUIET)
    with safety():
        assert sorted(server.received()) == sorted(host.received()) == expected
    assert "standing by" in first.output("bridge")
    time.sleep(SPLIT_TIME + 3 * SILENCE)
    assert sum(gateway.output("bridge").count("bridging") for gateway in (first, *others)) == 2


@pytest.mark.expensive
def test_a_gateway_that_was_off_continues_from_the_cursors_in_the_server(farm):
    host, server, (first, second, third) = farm
    for gateway in (second, third):
        gateway.stop("bridge")
    exchange(host, server, range(100))
    await_all(host, server, 100)
    first.stop("bridge")
    exchange(host, server, range(100, 200))
    start_gateway(second, server, "bridging")
    expected = await_all(host, server, 200)
    assert sorted(server.received()) == sorted(host.received()) == expected


@pytest.mark.expensive
def test_a_gateway_with_other_topics_is_refused(farm):
    _, server, (_, second, _) = farm
    second.stop("bridge")
    second.start_bridge("--broker", f"127.0.0.1:{server.port}", "up", expect="the same topics and prefix")
    assert second.programs["bridge"].wait(WAIT) == 2
