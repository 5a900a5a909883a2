"""Messages that circle through a second path between the brokers, in virtual time."""

import itertools
import random

import pytest
import trio

from roamcast.node.client.mqtt import bridge
from roamcast.node.client.mqtt.loops import Echoes, PauseTest
from roamcast.node.client.mqtt.message import Message
from roamcast.node.host import DaemonError
from tests.node.support.host.mqtt_world import NodeClient, mesh
from tests.support.trio_tests import trio_test

TOGGLE = Message("farm/valve", b"toggle", retain=False)


@pytest.mark.parametrize(("lap", "copies"), [(0.01, 1), (0.05, 3), (0.3, 1), (2.0, 1)])
def test_a_circling_message_is_found_at_the_first_test(lap, copies):
    test = PauseTest()
    arrivals = [1e6 + lap * copy / copies for copy in range(copies)]
    paused_until = 0
    for _ in range(10 + 5 * copies):
        now = arrivals.pop(0)
        paused_until = max(paused_until, now + test.on_message(TOGGLE, now, can_pause=True))
        arrivals.append(paused_until + lap)
    assert test.has_found_loop


def gaps(rhythm, seconds, seed):
    draw = random.Random(seed)
    return {
        "steady": itertools.repeat(seconds),
        "bursts": itertools.cycle([0.001] * 9 + [seconds]),
        "random": (draw.expovariate(1 / seconds) for _ in itertools.count()),
        "slowing": itertools.chain([0.01] * 9, itertools.repeat(seconds)),
    }[rhythm]


@pytest.mark.parametrize("seconds", [0.02, 0.2, 0.35, 0.6, 1.0])
@pytest.mark.parametrize("rhythm", ["steady", "bursts", "random", "slowing"])
def test_a_client_that_repeats_itself_is_no_loop_and_is_rarely_delayed(rhythm, seconds):
    for seed in range(10):
        test = PauseTest()
        times = itertools.accumulate(itertools.islice(gaps(rhythm, seconds, seed), 1000))
        paused = sum(test.on_message(TOGGLE, now, can_pause=True) for now in times)
        assert not test.has_found_loop
        assert paused <= 3.2


def share_a_server(sites):
    """Copy each broker's messages to the others without their marks, as bridges with MQTT 3.1.1 do."""

    def relay(source):
        def copy(message, qos):
            for site in sites:
                if site is not source:
                    relays, site.broker.relays = site.broker.relays, []
                    site.broker.publish(message._replace(mark=None), qos)
                    site.broker.relays = relays

        return copy

    for site in sites:
        site.broker.relays.append(relay(site))
        site.broker.stored["$SYS/broker/connection/up/state"] = Message("", b"1", retain=True)


@trio_test(virtual_time=True)
async def test_copies_that_multiply_between_three_gateways_stop_a_bridge(monkeypatch):
    monkeypatch.setattr(bridge, "STORM_TICKS", 1)  # the model has no limit of throughput
    monkeypatch.setattr(bridge, "ECHO_STORM", 5)

    async def toggle():
        async with mesh(3) as sites:
            share_a_server(sites)
            sites[0].write("farm/valve", "toggle", retain=False)
            await trio.sleep(15)

    with pytest.raises(ExceptionGroup) as caught:
        await toggle()
    assert caught.group_contains(DaemonError, match="farm/valve: stopped a loop")


@trio_test(virtual_time=True)
async def test_two_sites_may_send_the_same_messages():
    async with mesh() as sites:
        for _ in range(400):
            for site in sites:
                site.write("pump/state", "running", retain=False)
            await trio.sleep(0.015)
        await trio.sleep(5)
    assert [len(site.seen()) for site in sites] == [800, 800]


def test_an_echo_equals_a_message_that_was_delivered_in_the_last_five_seconds():
    echoes = Echoes()
    for now in (100, 200):
        echoes.on_delivery(TOGGLE, now)
        for message in (TOGGLE, TOGGLE._replace(topic="other"), TOGGLE._replace(payload=b"other")):
            for delay in (1, 5, 5.1):
                echoes.on_message(message, now + delay)
        assert (echoes.take_count(), echoes.topic) == (2, "farm/valve")


def test_the_first_pause_waits_until_the_outbox_is_short():
    test = PauseTest()
    pauses = [test.on_message(TOGGLE, 1e6 + count / 4, can_pause=count >= 12) for count in range(13)]
    assert pauses == [0] * 12 + [0.2]


@pytest.mark.parametrize("has_uplink", [True, False])
@trio_test(virtual_time=True)
async def test_a_message_that_returns_after_each_pause_stops_only_a_bridge_whose_broker_has_an_uplink(
    monkeypatch, has_uplink
):
    async def come_back():
        await trio.sleep(0.2)
        sites[0].write("farm/valve", "toggle", retain=False)

    async def publish(client, attributes, *arguments, **options):
        if "topic" in attributes:
            sites[0]._nursery.start_soon(come_back)

    monkeypatch.setattr(NodeClient, "publish", publish)
    errors = []
    try:
        async with mesh(1) as sites:
            if has_uplink:
                share_a_server(sites)
            await come_back()
            await trio.sleep(8)
    except* DaemonError as group:
        errors.append(str(bridge._first(group)).partition(": messages")[0])
    assert errors == ["farm/valve: stopped a loop"] * has_uplink
