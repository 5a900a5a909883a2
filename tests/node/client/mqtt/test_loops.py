"""Messages that circle through a second path between the brokers, in virtual time."""

import itertools
import random

import pytest
import trio

from roamcast.node.client.mqtt import bridge
from roamcast.node.client.mqtt.loops import PauseTest
from roamcast.node.client.mqtt.message import Message
from roamcast.node.host import DaemonError
from tests.node.support.host.mqtt_world import mesh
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
