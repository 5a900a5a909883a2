"""Brokers converge on their retained values, in virtual time."""

import random

import pytest
import trio

from roamcast.node.mqtt import bridge
from roamcast.node.mqtt.message import Message
from tests.node.support.mqtt_world import NodeClient, mesh
from tests.support.trio_tests import trio_test

virtual_time = trio_test(virtual_time=True)


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.extended) for seed in range(1, 200))])
@virtual_time
async def test_three_brokers_agree_after_random_writes_deletions_restarts_and_partitions(seed):
    rng = random.Random(seed)
    is_durable = seed % 2 == 0  # otherwise, a broker returns to an earlier save, or to none
    expected = {}  # for the topics with a single writer
    async with mesh(3, seed=seed) as sites:
        for step in range(40):
            site = rng.choice(sites)
            if rng.random() < 0.1:
                site.skew = rng.uniform(-1e6, 1e6)
            if is_durable or rng.random() < 0.2:
                site.broker.save()
            if rng.random() < 0.5:
                faults = [site.stop_bridge, site.stop_node, site.broker.crash, site.cut_power, site.leave]
                rng.choice([*faults, site.come_back, *[site.start] * 4])()
            elif site.broker.up:
                topic = rng.choice(["a", "a", "b", f"only/{site.number}"])
                text = rng.choice(["", "on", str(step), str(step)])
                site.write(topic, text, qos=rng.randrange(2))
                if is_durable and topic.startswith("only/"):
                    expected[topic] = text
            await trio.sleep(rng.choice([0.001, 0.001, 0.006, 0.02, 0.5, 3]))
        for site in sites:
            site.start()
            site.come_back()
        await trio.sleep(20)
        first, second, third = (site.retained() for site in sites)
    assert first == second == third
    assert {topic: first.get(topic, "") for topic in expected} == expected


@virtual_time
async def test_a_write_that_crosses_the_bridges_own_is_restored():
    async with mesh(1) as [site]:
        await NodeClient(site).publish({"topic": "t"}, b"mesh", retain=True)
        await trio.sleep(0.001)
        site.write("t", "local")
        await trio.sleep(1)
    assert site.seen() == ["local", "mesh", "local"]


@pytest.mark.parametrize("inbound", [["#"], []])
@virtual_time
async def test_the_later_write_in_a_partition_wins_despite_a_slow_clock(inbound):
    async with mesh(bridged=False) as (a, b):
        b.skew = -86400
        b.leave()
        a.start_bridge()
        b.start_bridge(inbound=inbound)
        for site, text in [(a, "earlier"), (b, "later")]:
            await trio.sleep(6)
            site.write("t", text)
        b.come_back()
        await trio.sleep(10)
    assert a.seen() == ["earlier", "later"]
    assert b.seen() == ["later"]


@pytest.mark.parametrize("qos", [0, 1])
@virtual_time
async def test_changes_at_either_end_cross_once_after_a_bridges_restart(qos):
    async with mesh() as (a, b):
        for topic in ("kept", "changed", "deleted here", "deleted there"):
            a.write(topic, "old")
        await trio.sleep(1)
        a.stop_bridge()
        await trio.sleep(1)
        a.write("changed", "new", qos)
        a.write("deleted here", "", qos)
        b.write("deleted there", "", qos)
        await trio.sleep(1)
        a.start_bridge()
        await trio.sleep(4)
    assert a.retained() == b.retained() == {"kept": "old", "changed": "new"}
    assert len(a.seen()) == len(b.seen()) == 7


@virtual_time
async def test_a_broker_that_returns_to_an_earlier_save_reverts_nothing():
    async with mesh() as (a, b):
        a.write("changed", "old")
        a.write("deleted", "old")
        await trio.sleep(1)
        a.broker.save()
        for topic, text in [("changed", "new"), ("deleted", ""), ("added", "new")]:
            a.write(topic, text)
        await trio.sleep(1)
        a.cut_power()
        a.leave()
        a.start()
        await trio.sleep(12)
        a.come_back()
        await trio.sleep(8)
    assert a.retained() == b.retained() == {"changed": "new", "added": "new"}


@virtual_time
async def test_a_value_of_unknown_age_replaces_only_one_of_the_same_host():
    async with mesh() as (a, b):
        a.write("own", "mesh")
        b.write("foreign", "mesh")
        b.write("equal", "stored")
        await trio.sleep(1)
        a.cut_power()
        for topic in ("own", "foreign", "equal", "new"):
            a.write(topic, "stored")
        a.broker.seen.clear()
        a.start()
        await trio.sleep(12)
    assert a.retained() == b.retained() == {"own": "stored", "foreign": "mesh", "equal": "stored", "new": "stored"}
    assert a.seen() == ["mesh"]


@virtual_time
async def test_neither_a_truncated_snapshot_nor_an_expiry_is_a_deletion():
    async with mesh() as (a, b):
        a.write("t", "x")
        a.write("expiring", "y", expires_at=100)
        await trio.sleep(1)
        a.stop_bridge()
        del a.broker.stored["expiring"]
        a.broker.max_answer = 1
        a.start_bridge()
        await trio.sleep(5)
    assert b.seen() == ["x", "y"]


@virtual_time
async def test_a_write_that_the_broker_dropped_in_a_burst_is_found(monkeypatch):
    monkeypatch.setattr(bridge, "BROKER_QUEUE", 10)
    async with mesh() as (a, b):
        for _ in range(10):
            a.write("t", "x")
        a.broker.stored["t"] = Message("t", b"last", True)
        await trio.sleep(4)
    assert b.retained() == {"t": "last"}
