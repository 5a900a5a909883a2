"""Messages between brokers that have uplinks, in virtual time. test_sites.py uses real ones."""

import random
from collections import Counter

import pytest
import trio

from roamcast.extensions.deployment.mqtt import loops
from roamcast.extensions.deployment.mqtt.loops import (
    COPY_TIME,
    MAX_LAP,
    NOTICE_LAPS,
    TRIAL_LAPS,
    UPLINK_DELAY,
    LoopGuard,
    key_of,
)
from roamcast.extensions.deployment.mqtt.message import Message
from tests.node.support.host.mqtt_world import mesh
from tests.support.trio_tests import trio_test

TOGGLE = Message("farm/valve", b"toggle", retain=False)
SETTLING_TIME = 45  # s, for the trials of two circles, one after the other


def is_withheld(guard, message, now, has_uplinks=True):
    key = key_of(message.topic, message.payload)
    guard.on_arrival(message.topic, key, has_uplinks, now)
    return guard.withholds(message.topic, key, has_uplinks, now, now)


@pytest.mark.parametrize(("age", "has_uplinks", "is_copy"), [(0, True, True), (0, False, False), (1, True, False)])
def test_a_message_is_a_copy_only_between_uplinks_and_if_the_broker_has_just_had_it(age, has_uplinks, is_copy):
    guard = LoopGuard()
    for now in (1e6, 2e6):
        guard.from_broker(TOGGLE, now)
        assert is_withheld(guard, TOGGLE, now + COPY_TIME + age, has_uplinks) == is_copy


def test_uplinks_are_no_evidence_on_a_topic_whose_message_has_come_by_the_mesh_alone():
    guard = LoopGuard()
    other = TOGGLE._replace(topic="farm/pump")
    assert guard.on_arrival(TOGGLE.topic, 0, True, 1e6) == UPLINK_DELAY
    assert not is_withheld(guard, TOGGLE._replace(payload=b"other"), 1e6)
    for now in (2e6, 3e6):
        for message in (TOGGLE, other):
            guard.from_broker(message, now)
        assert [is_withheld(guard, message, now) for message in (TOGGLE, other)] == [False, True]


def test_the_evidence_outlasts_an_outage_of_an_uplink_and_a_broker_without_one():
    guard = LoopGuard()
    for now, has_uplinks in ((1e6, False), (2e6, True)):
        assert not is_withheld(guard, TOGGLE._replace(payload=b"by the mesh alone"), now, has_uplinks)
        guard.from_broker(TOGGLE, now + 100)
        assert is_withheld(guard, TOGGLE, now + 100)


@pytest.mark.parametrize(("lap", "notices"), [(MAX_LAP - 0.01, [NOTICE_LAPS]), (MAX_LAP + 0.01, [])])
def test_quick_equal_messages_are_neither_held_nor_dropped_and_bring_one_notice(lap, notices):
    guard = LoopGuard()
    suspected = []
    for count in range(1, 200):
        assert not is_withheld(guard, TOGGLE, count * lap)
        assert not guard.is_on_trial(TOGGLE.topic, count * lap)
        suspected += [count] * guard.take_suspicion(TOGGLE.topic, key_of(TOGGLE.topic, TOGGLE.payload))
    assert suspected == notices


@pytest.mark.seeds(20, extended=100)
def test_two_sites_that_send_the_same_bursts_at_any_period_lose_nothing(seed):
    rng = random.Random(seed)
    guard = LoopGuard()
    period, burst = 10 ** rng.uniform(-1.5, 0.7), rng.choice([1, 1, 3, 8])
    for count in range(100 * burst):
        now = count // burst * period + count % burst * 0.001
        guard.from_broker(TOGGLE, now)
        assert not is_withheld(guard, TOGGLE, now, has_uplinks=False)


def share_a_server(sites, delay, is_announced=True):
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
        if is_announced:
            site.broker.status["$SYS/broker/connection/up/state"] = b"1"
        site.start_bridge()
    return at_server


@pytest.mark.extended_after(1)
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


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("brokers", "delay", "qos", "retain"),
    [(2, 0.1, 1, False), (2, 0.1, 0, False), (2, 0.3, 1, True), (3, 0.05, 1, False), (3, 0.3, 0, False)],
)
@trio_test(virtual_time=True)
async def test_a_circle_through_hidden_uplinks_ends_and_later_messages_come_once(brokers, delay, qos, retain):
    async with mesh(brokers, bridged=False) as sites:
        at_server = share_a_server(sites, delay, is_announced=False)
        await trio.sleep(5)
        sites[0].write("farm/valve", "toggle", qos, retain)
        for _ in range(40):
            await trio.sleep(0.5)
            assert len(at_server) < 100 * brokers
        laps = len(at_server)
        await trio.sleep(COPY_TIME)
        assert len(at_server) == laps
        sites[0].write("farm/valve", "next", qos, retain)
        await trio.sleep(5)
    copies = [site.seen().count("next") for site in sites]
    assert min(copies) >= 1
    if retain:  # the versions end such a circle during the first hold, which leaves no evidence
        assert max(copies) <= 1 + 2 * TRIAL_LAPS  # the message itself, and the laps in each direction
    else:
        assert max(copies) <= (1 if qos else brokers)


@pytest.mark.extended
@trio_test(virtual_time=True)
async def test_a_client_that_polls_between_two_brokers_with_uplinks_loses_nothing():
    async with mesh(bridged=False) as (a, b):
        share_a_server([a, b], 0.1)
        await trio.sleep(5)
        for _ in range(2 * NOTICE_LAPS):
            a.write("meter/get", "power", retain=False)
            await trio.sleep(1)
    assert (len(b.seen()), b.notices()) == (2 * NOTICE_LAPS, [])


@pytest.mark.extended
@trio_test(virtual_time=True)
async def test_two_sites_may_send_the_same_messages():
    async with mesh() as sites:
        for _ in range(400):
            for site in sites:
                site.write("pump/state", "running", retain=False)
            await trio.sleep(0.015)
        await trio.sleep(5)
    assert [len(site.seen()) for site in sites] == [800, 800]


async def broken_rules(seed):
    """Let sites write bursts of equal and other messages, with uplinks that are absent, announced or hidden.

    Each site must get every message, and the network must then fall silent. Between announced uplinks, the equal of a
    site's own message cannot be told from its copy, so there a notice may stand for it.
    """
    rng = random.Random(seed)
    uplinks = rng.choice(["absent", "announced", "hidden"])
    async with mesh(rng.choice([2, 2, 3]), bridged=uplinks == "absent") as sites:
        if uplinks != "absent":
            share_a_server(sites, rng.uniform(0.02, 0.3), is_announced=uplinks == "announced")
            await trio.sleep(5)
        written = Counter()
        own_texts = {site: set() for site in sites}
        for _ in range(rng.randint(1, 3)):
            writers = rng.sample(sites, rng.choice([1, 2]))
            # Only topics under farm/ have a second path. Each copy of a message circles there, so few are written.
            topic, repeats = rng.choice([("farm/valve", 1), ("shed/meter", rng.choice([2, 70]))])
            text = f"{topic} {rng.randrange(2)}"
            period = 10 ** rng.uniform(-2, -0.7)
            for _ in range(repeats):
                for site in writers:
                    site.write(topic, text, retain=False)
                    written[text] += 1
                    own_texts[site].add(text)
                await trio.sleep(period)
        await trio.sleep(SETTLING_TIME)
        seen = {site: Counter(site.seen()) for site in sites}
        await trio.sleep(COPY_TIME)
        broken = {"endless" for site in sites if Counter(site.seen()) != seen[site]}
        for site in sites:
            for text in written - seen[site]:
                has_notice = ("loop", text.split()[0]) in site.notices()
                if not (uplinks == "announced" and text in own_texts[site] and has_notice):
                    broken.add("lost")
        return broken


@pytest.mark.seeds(1, extended=6, expensive=200)
@trio_test(virtual_time=True)
async def test_no_history_loses_a_message_or_lets_one_circle_for_ever(seed):
    assert await broken_rules(seed) == set()


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("name", "replacement", "rule"),
    [("_has_evidence", lambda state, has_uplinks: True, "lost"), ("MAX_LAP", 0.0, "endless")],
    ids=["drops without evidence", "no trials"],
)
@trio_test(virtual_time=True)
async def test_the_histories_find_the_fault_without_a_mechanism(name, replacement, rule, monkeypatch):
    monkeypatch.setattr(loops, name, replacement)
    for seed in range(100):
        if rule in await broken_rules(seed):
            return
    pytest.fail(f"no history is {rule}")
