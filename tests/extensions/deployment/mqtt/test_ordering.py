"""The order and the age of messages with QoS 0 that the mesh delays or loses, in virtual time."""

import contextlib
from unittest.mock import patch

import pytest
import trio

from roamcast.extensions.deployment.mqtt.message import BEST_EFFORT_LIFETIME
from roamcast.extensions.deployment.mqtt.ordering import MIN_WAIT
from tests.node.support.host.mqtt_world import mesh
from tests.support.trio_tests import trio_test

virtual_time = trio_test(virtual_time=True)


@contextlib.contextmanager
def delaying(site, delays):
    """Hold up the events of a site's node for the seconds that `delays` gives for their payloads' first letters."""
    node = site.radio.brokers[site.number]
    publish = node.routing.publish

    def publish_later(event, *arguments):
        delay = delays.get(event.payload[:1].decode(), 0)
        node.env.call_later(delay, lambda: publish(event, *arguments))

    with patch.object(node.routing, "publish", publish_later):
        yield


def send(site, *messages):
    for topic, text in messages:
        site.write(topic, text, qos=0, retain=False)


def letters(site):
    return "".join(text[0] for text in site.seen())


@virtual_time
async def test_data_waits_for_a_large_birth_but_another_first_level_does_not():
    async with mesh() as (a, b):
        for _ in range(2):
            with delaying(a, {"b": 1.4}):
                send(a, ("plant/birth", "b" * 20_000), ("plant/data", "1"), ("plant/data", "2"), ("steer", "s"))
                await trio.sleep(5)
    assert letters(b) == "sb12" * 2
    assert not any(message.late for message in b.broker.seen)


@pytest.mark.parametrize("is_first_retained", [True, False])
@virtual_time
async def test_a_retained_message_keeps_its_place(is_first_retained):
    async with mesh() as (a, b):
        with delaying(a, {"b": 1.4}):
            a.write("plant/config", "b" * 20_000, qos=0, retain=is_first_retained)
            a.write("plant/state", "1", qos=0, retain=not is_first_retained)
            await trio.sleep(5)
    assert letters(b) == "b1"


@virtual_time
async def test_a_missing_message_holds_up_the_others_only_briefly_and_is_marked_late():
    async with mesh() as (a, b):
        with delaying(a, {"b": 2.1}):
            send(a, ("plant/birth", "b"), ("plant/data", "1"), ("plant/data", "2"))
            await trio.sleep(MIN_WAIT + 1.1)
            assert letters(b) == "12"
            await trio.sleep(3)
    assert letters(b) == "12b"
    assert [message.late for message in b.broker.seen] == [False, False, True]


@virtual_time
async def test_waiting_for_a_lost_large_message_does_not_outdate_its_successors():
    async with mesh() as (a, b):
        with delaying(a, {"b": 1000}):
            send(a, ("plant/birth", "b" * 200_000), ("plant/data", "1"))
            await trio.sleep(2 * BEST_EFFORT_LIFETIME)
    assert letters(b) == "1"


@pytest.mark.parametrize("lost_topic", ["valves/7", "valves/8"], ids=["the same topic", "a topic not taken in"])
@virtual_time
async def test_a_message_does_not_wait_in_vain(lost_topic):
    async with mesh(bridged=False) as (a, b):
        a.start_bridge()
        b.start_bridge(inbound=["valves/7"])
        await trio.sleep(5)
        with delaying(a, {"x": 1000}):
            send(a, (lost_topic, "x" * 100_000), ("valves/7", "1"))
            await trio.sleep(1.1)
    assert letters(b) == "1"


@virtual_time
async def test_a_message_that_ages_in_the_mesh_is_dropped_with_a_notice():
    async with mesh() as (a, b):
        with delaying(a, {"x": BEST_EFFORT_LIFETIME + 0.5, "y": 1}):
            send(a, ("old", "x"), ("fresh", "y"))
            await trio.sleep(6)
    assert (letters(b), b.notices()) == ("y", [("expired", "old")])


@virtual_time
async def test_heartbeats_date_the_first_message_and_its_wait_in_the_bridge_counts():
    async with mesh() as (a, b):
        a.is_congested = True  # each message then waits in the bridge for a second
        with delaying(a, {"x": BEST_EFFORT_LIFETIME - 1}):
            send(a, ("old", "x"))
            await trio.sleep(5)
        send(a, ("fresh", "y"))
        await trio.sleep(2)
    assert (letters(b), b.notices()) == ("y", [("expired", "old")])
