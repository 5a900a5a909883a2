"""Messages between brokers that have uplinks, in virtual time. test_sites.py uses real ones."""

import pytest
import trio

from roamcast.extensions.deployment.mqtt.loops import COPY_TIME, FIRST_CUT, MAX_LAP, UPLINK_DELAY, LoopGuard
from roamcast.extensions.deployment.mqtt.message import Message
from tests.node.support.host.mqtt_world import mesh
from tests.support.trio_tests import trio_test

TOGGLE = Message("farm/valve", b"toggle", retain=False)


def test_a_message_is_a_copy_only_if_the_broker_had_an_equal_one_at_about_its_time():
    guard = LoopGuard()
    for now in (1e6, 2e6):
        guard.from_broker(TOGGLE, now)
        assert not guard.withholds(TOGGLE._replace(payload=b"other"), now)
        assert guard.delay(TOGGLE.topic) == 0
        assert guard.withholds(TOGGLE, now + COPY_TIME)
        assert guard.delay(TOGGLE.topic) == guard.delay("unknown") == UPLINK_DELAY
        assert not guard.withholds(TOGGLE, now + COPY_TIME + 1)


@pytest.mark.parametrize(("lap", "cuts"), [(MAX_LAP - 0.01, [FIRST_CUT, 2 * FIRST_CUT]), (MAX_LAP + 0.01, [])])
def test_only_quick_laps_are_cut_and_ever_more_rarely(lap, cuts):
    guard = LoopGuard()
    for start in (1e6, 2e6):
        assert [count for count in range(1, 200) if guard.withholds(TOGGLE, start + count * lap)] == cuts


def share_a_server(sites, delay):
    """Copy each broker's messages on farm/ to the others without their marks, as uplinks with MQTT 3.1.1 do."""
    at_server = []

    async def download(site, message, qos):
        await trio.sleep(delay)
        relays, site.broker.relays = site.broker.relays, []
        site.broker.publish(message._replace(mark=None), qos)
        site.broker.relays = relays

    def uplink(source):
        def upload(message, qos):
            if message.topic.startswith("farm/"):
                at_server.append(message)
                for site in sites:
                    if site is not source:
                        site._nursery.start_soon(download, site, message, qos)

        return upload

    for site in sites:
        site.broker.relays.append(uplink(site))
        site.broker.status["$SYS/broker/connection/up/state"] = b"1"
        site.start_bridge()
    return at_server


@pytest.mark.parametrize("retain", [False, True])
@pytest.mark.parametrize(("delay", "most_copies"), [(0.1, 1), (3, 3)])
@trio_test(virtual_time=True)
async def test_copies_between_three_brokers_do_not_multiply_even_if_the_server_is_slow(retain, delay, most_copies):
    async with mesh(3, bridged=False) as sites:
        at_server = share_a_server(sites, delay)
        await trio.sleep(5)
        sites[0].write("farm/valve", "toggle", retain=retain)
        await trio.sleep(60)
    assert 1 <= len(at_server) <= most_copies
    assert all(1 <= len(site.seen()) <= most_copies for site in sites)


@pytest.mark.extended
@trio_test(virtual_time=True)
async def test_a_client_that_polls_between_two_brokers_with_uplinks_loses_nothing():
    async with mesh(bridged=False) as (a, b):
        share_a_server([a, b], 0.1)
        await trio.sleep(5)
        for _ in range(2 * FIRST_CUT):
            a.write("meter/get", "power", retain=False)
            await trio.sleep(1)
    assert (len(b.seen()), b.notices()) == (2 * FIRST_CUT, [])


@trio_test(virtual_time=True)
async def test_two_sites_may_send_the_same_messages():
    async with mesh() as sites:
        for _ in range(400):
            for site in sites:
                site.write("pump/state", "running", retain=False)
            await trio.sleep(0.015)
        await trio.sleep(5)
    assert [len(site.seen()) for site in sites] == [800, 800]
