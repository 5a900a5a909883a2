"""Brokers converge on their retained values, in virtual time."""

import pytest
import trio

from roamcast.extensions.deployment.mqtt import bridge
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.retained import RECORDS, WRITERS
from tests.node.support.host.mqtt_world import NodeClient, mesh
from tests.support.trio_tests import trio_test

virtual_time = trio_test(virtual_time=True)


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


@pytest.mark.parametrize("restarted", ["bridge", "broker"])
@virtual_time
async def test_a_missed_write_is_of_unknown_age_only_at_the_first_contact_with_a_broker(restarted):
    async with mesh(1) as [site]:
        site.stop_bridge() if restarted == "bridge" else site.broker.crash()
        await trio.sleep(0.1)
        site.write("t", "missed", qos=0)
        site.start()
        await trio.sleep(3)
        version = int(site.broker.stored[RECORDS + "t"].payload.split()[0])
    assert version >= 2 * WRITERS, "only an undated value has the lowest tick"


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
