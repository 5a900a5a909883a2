"""The bridge's rules in virtual time. test_mosquitto.py uses real brokers."""

import signal
from unittest.mock import AsyncMock

import pytest
import trio

from roamcast.node.client.errors import OutcomeUnknownError
from roamcast.node.host.control.protocol import MAX_PAYLOAD
from roamcast.node.mqtt import bridge, outbox, presence
from tests.node.support.mqtt_world import NodeClient, mesh
from tests.support.trio_tests import trio_test

virtual_time = trio_test(virtual_time=True)


@pytest.mark.parametrize("retain", [False, True])
@virtual_time
async def test_only_messages_of_local_clients_cross_and_only_in_their_direction(retain):
    async with mesh(bridged=False) as (a, b):
        a.start_bridge(["out"], ["in"])
        b.start_bridge()
        await trio.sleep(1)
        a.write("out", "bridged", retain=retain, mark="2.1.1")
        for name, site in [("a", a), ("b", b)]:
            for topic in ("in", "out"):
                site.write(topic, f"{name} {topic}", retain=retain)
            await trio.sleep(1)
    assert a.seen() == ["bridged", "a in", "a out", "b in"]
    assert b.seen() == ["a out", "b in", "b out"]
    assert a.log == ["bridging broker:0: out out to the mesh, in in from it"]


@virtual_time
async def test_a_full_queue_drops_only_messages_with_qos_0_that_are_not_retained(monkeypatch):
    monkeypatch.setattr(outbox, "MAX_BYTES", 2)
    async with mesh() as (a, b):
        a.client.congested = True
        for text in "abc":
            a.write("t", text, qos=0, retain=False)
        a.write("t", "d", retain=False)
        a.write("t", "e", qos=0)
        await trio.sleep(2.7)
        assert b.seen() == ["a", "b"], "a congested node gets one message a second"
        a.client.congested = False
        await trio.sleep(3)
    assert b.seen() == list("abde")
    assert a.logged("dropping messages") == 1


@virtual_time
async def test_the_broker_keeps_a_message_until_the_node_has_it():
    async with mesh() as (a, b):
        a.stop_node()
        a.write("t", "x", retain=False)
        await trio.sleep(2)
        a.stop_bridge()
        a.start()
        await trio.sleep(8)
    assert b.seen() == ["x"]
    assert a.logged("went away") == 1


@virtual_time
async def test_a_publication_that_the_node_never_answered_is_repeated():
    async with mesh(1) as [site]:
        site.client.publish = AsyncMock(side_effect=[OutcomeUnknownError(), None])
        site.write("t", "x", retain=False)
        await trio.sleep(0.1)
    assert [call.args[1] for call in site.client.publish.mock_calls] == [b"x", b"x"]


@virtual_time
async def test_events_wait_for_the_broker_unless_they_expire():
    async with mesh(1) as [site]:
        program = NodeClient(site)
        await program.publish({"topic": "t"}, b"in flight")
        await trio.sleep(0.001)
        site.broker.crash()
        await trio.sleep(0.1)
        await program.publish({"topic": "t", "mqtt_expiry": 1}, b"expired")
        await program.publish({"topic": "t"}, b"waiting")
        await trio.sleep(2)
        site.start()
        await trio.sleep(1)
    assert site.seen() == ["in flight", "waiting"]
    assert site.logged("broker:0: refused") == site.logged("lost the bridge's session") == 1


@virtual_time
async def test_an_oversize_message_is_dropped_with_one_warning_a_minute():
    async with mesh(1) as [site]:
        for time, warnings in [(6, 1), (65.5, 1), (66.5, 2)]:
            await trio.sleep_until(time)
            site.write("largest", "x" * MAX_PAYLOAD, retain=False)
            site.write("larger", "x" * (MAX_PAYLOAD + 1), retain=False)
            await trio.sleep(0.1)
            assert site.logged("dropped a message") == warnings


@virtual_time
async def test_a_message_with_oversize_properties_crosses_without_them():
    async with mesh() as (a, b):
        a.write("t", "x", properties={"CorrelationData": bytes(2000)})
        await trio.sleep(1)
    assert b.seen() == ["x"]
    assert a.logged("dropped a message's properties") == 1


@pytest.mark.parametrize(
    ("attributes", "options", "payloads"),
    [
        pytest.param({"n": 1}, {"payload": b"x"}, ["x"], id="payload"),
        pytest.param({"n": 1}, {}, ['{"n": 1}'], id="attributes as JSON"),
        pytest.param({}, {}, [""], id="empty"),
        pytest.param({"mqtt": "other:1883"}, {}, [""], id="empty, from another broker"),
        pytest.param({"n": 1}, {"clear": True}, [""], id="cleared"),
        pytest.param({"mqtt": "broker:0"}, {}, [], id="from this broker"),
        pytest.param({"mqtt_response_topic": "#", "mqtt_user_properties": [1]}, {"payload": b"x"}, ["x"], id="invalid"),
        pytest.param({"topic": 7}, {}, [], id="number as topic"),
        pytest.param({"topic": "a/#"}, {}, [], id="wildcard in topic"),
    ],
)
@virtual_time
async def test_a_programs_event_becomes_a_marked_message(attributes, options, payloads):
    async with mesh(1) as [site]:
        await NodeClient(site).publish({"topic": "t"} | attributes, **options)
        await trio.sleep(0.1)
    assert site.seen() == payloads
    for message in site.broker.seen:
        assert message.mark.startswith("0.1.")
        assert not message.properties
    assert site.logged("not valid in MQTT") == ("topic" in attributes)


@virtual_time
async def test_each_broker_knows_which_bridges_it_reaches_even_across_its_bridges_restart():
    async with mesh() as (a, b):
        await trio.sleep(presence.TIMEOUT + 2)
        assert a.states() == b.states() == [1, 1]
        b.cut_power()
        a.stop_bridge()
        await trio.sleep(1)
        assert a.states() == [0, 1]
        a.start()
        await trio.sleep(presence.TIMEOUT + 2)
        assert a.states() == [1, 0]
        b.start()
        await trio.sleep(presence.HEARTBEAT_INTERVAL + 5)
        assert a.states() == b.states() == [1, 1]


@virtual_time
async def test_the_bridge_waits_for_its_node_until_sigterm(tmp_path):
    log = []
    with trio.fail_after(5):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(bridge.run, tmp_path / "absent", None, [], [], log.append)
            await trio.sleep(1)
            signal.raise_signal(signal.SIGTERM)
    assert [line.partition(":")[0] for line in log] == ["waiting for the node"]
