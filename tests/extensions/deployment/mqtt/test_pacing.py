"""The pace of a backlog, against a model of Mosquitto's queue, and in a bridge in virtual time."""

import pytest
import trio

from roamcast.extensions.deployment.mqtt import statistics
from roamcast.extensions.deployment.mqtt.pacing import STALL_TIME, WINDOW, Pacer
from tests.node.support.host.mqtt_world import NodeClient, mesh
from tests.support.trio_tests import trio_test


def drain(pacer, start, count, rate, abandoned=0):
    """Send a backlog to a subscriber that takes `rate` messages a second. Return the seconds and the longest queue."""
    queued = longest = tenths = 0
    while count or queued:
        now = start + tenths / 10
        if tenths % 100 == 0:
            pacer.on_report(round(queued) + abandoned, now)
        while count and pacer.room(now) >= 1:
            pacer.on_sent(now)
            count -= 1
            queued += 1
        longest = max(longest, queued)
        queued = max(queued - rate / 10, 0)
        tenths += 1
        assert tenths < 100_000
    for idle in (10, 20):
        pacer.on_report(abandoned, now + idle)
    return tenths / 10, longest


@pytest.mark.parametrize(("rate", "seconds"), [(0.5, 6100), (10, 330), (50, 70), (200, 35), (10_000, 35)])
def test_a_backlog_never_fills_the_queue_and_keeps_a_slow_subscriber_busy(rate, seconds):
    pacer = Pacer(1e6 - 10)
    for start in (1e6, 1e6 + 7000):
        took, longest = drain(pacer, start, 3000, rate)
        assert longest < 1000
        assert took <= seconds


def test_the_pace_grows_while_the_subscribers_keep_up():
    took, _ = drain(Pacer(-10), 0, 86_400, rate=10_000)
    assert took <= 190


@pytest.mark.parametrize(("abandoned", "delay"), [(200, 0), (499, STALL_TIME), (1000, STALL_TIME)])
def test_the_queue_of_an_absent_subscriber_holds_a_backlog_up_only_once(abandoned, delay):
    took, longest = drain(Pacer(-10), 0, 3000, 50, abandoned)
    assert delay + 60 <= took <= delay + 90
    assert longest < 1000


@pytest.mark.parametrize(("limit", "rate", "seconds"), [(1000, 50, 250), (1000, 1000, 130), (10**6, 1000, 130)])
def test_an_absent_subscriber_to_the_same_topics_holds_a_backlog_up_only_once(limit, rate, seconds):
    """Mosquitto stores a message once, so the present subscriber's queue shows only when the other one is full."""
    pacer = Pacer(1e6 - 10)
    sent = taken = reported_drops = longest = tenths = 0
    while taken < 8000:
        now = 1e6 + tenths / 10
        if tenths % 100 == 0:
            drops = max(sent - limit, 0)
            stored = min(sent, limit) + min(sent - taken, drops)
            pacer.on_report(stored, now, drops - reported_drops)
            reported_drops = drops
        while sent < 8000 and pacer.room(now) >= 1:
            pacer.on_sent(now)
            sent += 1
        longest = max(longest, sent - taken)
        taken = min(taken + rate // 10, sent)
        tenths += 1
        assert tenths <= 10 * seconds
    assert longest <= 1000


async def publish(site, numbers):
    program = NodeClient(site)
    for number in numbers:
        await program.publish({"topic": "t"}, b"%d" % number)


@trio_test(virtual_time=True)
async def test_a_bridge_that_stops_within_a_backlog_has_confirmed_only_what_it_has_forwarded(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.deployment.mqtt.pacing.WINDOW", 10)
    async with mesh(1) as [site]:
        site.stop_bridge()
        await publish(site, range(25))
        await trio.sleep(5)
        for count in (10, 20):
            site.start_bridge()
            await trio.sleep(5)
            assert len(site.seen()) == count
            site.stop_bridge()
            await trio.sleep(0.1)
        site.start_bridge()
        await trio.sleep(5)
    assert site.seen() == list(map(str, range(25)))


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("outage", ["none", "bridge", "node"])
@trio_test(virtual_time=True)
async def test_messages_that_waited_at_the_sender_are_paced_and_new_ones_are_not(monkeypatch, outage):
    monkeypatch.setattr("roamcast.extensions.deployment.mqtt.pacing.WINDOW", 10)
    monkeypatch.setattr("roamcast.extensions.deployment.mqtt.pacing.BACKLOG_AGE", 1000)
    async with mesh() as (a, b):
        {"none": list, "bridge": a.stop_bridge, "node": a.stop_node}[outage]()
        await trio.sleep(1)
        for number in range(25):
            a.write("t", str(number), retain=False)
        await trio.sleep(1)
        a.start()
        await trio.sleep(20)
        assert len(b.seen()) == (25 if outage == "none" else 10)
        b.broker.report(STORED=30, RETAINED=30)
        await trio.sleep(20)
    assert b.seen() == list(map(str, range(25)))


@trio_test(virtual_time=True)
async def test_a_broker_without_statistics_gets_a_backlog_too():
    async with mesh(1, bridged=False) as [site]:
        del site.broker.status[statistics.STORED]
        site.start_bridge()
        await trio.sleep(1)
        site.stop_bridge()
        await publish(site, range(WINDOW + 1))
        await trio.sleep(5)
        site.start_bridge()
        await trio.sleep(12)
    assert len(site.seen()) == WINDOW + 1
    assert site.logged("sends no statistics")


@trio_test(virtual_time=True)
async def test_each_rise_of_the_brokers_drops_brings_a_notice_if_the_bridge_has_just_forwarded():
    async with mesh(1) as [site]:
        for dropped, is_forwarding, notices in [
            (5, False, 0),
            (5, True, 0),
            (6, True, 1),
            (9, True, 2),
            (10, False, 2),
        ]:
            await trio.sleep(40)
            await publish(site, range(is_forwarding))
            await trio.sleep(1)
            site.broker.report(DROPPED=dropped)
            await trio.sleep(2)
            assert site.notices() == [("slow_subscriber", None)] * notices
