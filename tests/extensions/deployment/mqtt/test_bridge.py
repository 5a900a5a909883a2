"""The bridge's rules in virtual time. test_mosquitto.py uses real brokers."""

import json
import signal
from unittest.mock import Mock, patch

import pytest
import trio

from roamcast.extensions.deployment.mqtt import bridge, outbox, presence
from roamcast.extensions.deployment.mqtt.connection import BrokerAddress
from roamcast.extensions.deployment.mqtt.message import BEST_EFFORT_LIFETIME
from roamcast.extensions.deployment.mqtt.session import SESSION, SessionRecord
from roamcast.node.client.errors import CheckpointError
from roamcast.node.host import DaemonError
from roamcast.node.host.control import paths
from roamcast.node.host.control.protocol import MAX_PAYLOAD
from roamcast.node.layers.durable.stream import MAX_WAIT
from roamcast.node.storage import StorageError, memory
from tests.node.support.host.mqtt_world import LATENCY, ModelConnection, NodeClient, mesh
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
        a.is_congested = True
        for text in "abcc":
            a.write("t", text, qos=0, retain=False)
        a.write("t", "d", retain=False)
        a.write("t", "e", qos=0)
        await trio.sleep(2.7)
        assert b.seen() == ["a", "b"], "a congested node gets one message a second"
        a.is_congested = False
        await trio.sleep(3)
    assert b.seen() == list("abde")
    assert a.logged("dropping messages") == 1
    assert b.notices() == [("overflow", "t")]


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("outage", ["link", "node", "far broker", "far bridge"])
@virtual_time
async def test_an_outage_discards_only_messages_with_qos_0_that_are_not_retained(outage):
    async with mesh() as (a, b):
        a.write("t", "before", qos=0, retain=False)
        await trio.sleep(1)
        {"link": a.leave, "node": a.stop_node, "far broker": b.broker.crash, "far bridge": b.stop_bridge}[outage]()
        await trio.sleep(10)
        for qos, retain in [(0, False), (0, False), (1, False), (0, False), (0, True)]:
            a.write(f"{qos}", f"{qos} {retain}", qos, retain)
            await trio.sleep(0.1)
        await trio.sleep(BEST_EFFORT_LIFETIME + 1)
        a.come_back()
        a.start()
        b.start()
        await trio.sleep(20)
        a.write("t", "after", qos=0, retain=False)
        await trio.sleep(1)
    assert sorted(b.seen()) == ["0 True", "1 False", "after", "before"]
    is_dropped_by_a_bridge = outage in ("node", "far broker")
    assert set(b.notices()) == ({("expired", "0")} if is_dropped_by_a_bridge else set())
    assert len(b.notices()) <= 2


@virtual_time
async def test_a_message_with_qos_0_passes_a_hole_and_a_late_message_is_marked():
    async with mesh() as (a, b):
        node = a.radio.brokers[0]
        a.write("t", "first", retain=False)
        await trio.sleep(3)
        with patch.object(node.durable, "_answer"):
            with patch.object(node.routing, "publish"):
                a.write("t", "old", retain=False)
                await trio.sleep(0.1)
            a.write("t", "new", retain=False)
            a.write("t", "QoS 0", qos=0, retain=False)
            await trio.sleep(1)
            assert b.seen() == ["first", "QoS 0"]
            await trio.sleep(MAX_WAIT)
        await trio.sleep(20)
    assert b.seen() == ["first", "QoS 0", "new", "old"]
    assert [message.payload for message in b.broker.seen if message.late] == [b"old"]


@virtual_time
async def test_a_backlog_shares_round_trips_and_writes_of_the_checkpoint():
    async with mesh(1) as [site]:
        program = NodeClient(site)
        with patch.object(site.checkpoint, "confirm", wraps=site.checkpoint.confirm) as write:
            for number in range(200):
                await program.publish({"topic": "t"}, b"%d" % number)
            await trio.sleep(20 * LATENCY)
    assert site.seen() == list(map(str, range(200)))
    assert 0 < write.call_count < 10


@pytest.mark.parametrize("victim", ["connection", "bridge"])
@virtual_time
async def test_a_batch_that_is_cut_short_continues_in_order(victim):
    async with mesh(1) as [site]:
        publish = site.broker.publish

        def publish_and_fail_once(message, *arguments):
            publish(message, *arguments)
            if site.seen() == list("ab") and message.payload == b"b":
                site.broker.connections[0].scope.cancel() if victim == "connection" else site.stop_bridge()
                site.broker.connections.clear()

        site.broker.publish = publish_and_fail_once
        program = NodeClient(site)
        for text in "abcd":
            await program.publish({"topic": "t"}, text.encode())
        await trio.sleep(0.1)
        assert site.seen() == list("ab")
        await program.publish({"topic": "t"}, b"e")
        site.start()
        await trio.sleep(3)
    assert site.seen() == list("ababcde")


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
async def test_a_burst_shares_commits_and_is_acknowledged_only_after_them(monkeypatch):
    async with mesh(1) as [site]:
        monkeypatch.setattr(memory, "COMMIT_TIME", 1.0)
        for number in range(20):
            site.write("t", str(number), retain=False)
        await trio.sleep(0.9)
        assert len(site.broker.queue) == 20
        await trio.sleep(4)  # each of two batches may wait for a commit in progress, and then for its own
        assert not site.broker.queue


@virtual_time
async def test_messages_that_arrive_during_a_commit_wait_only_for_the_next():
    async with mesh(1) as [site]:
        for _ in range(3):
            await NodeClient(site).publish({"kind": "other"})
            await trio.sleep(0.001)
        site.write("t", "x", retain=False)
        await trio.sleep(0.1)
        assert not site.broker.queue


@virtual_time
async def test_messages_that_a_crashed_node_had_not_committed_are_repeated_in_order():
    async with mesh() as (a, b):
        a.leave()
        a.radio.envs[0].storage.commit = Mock()
        for text in "abc":
            a.write("t", text, retain=False)
        await trio.sleep(1)
        a.stop_node()
        a.write("t", "d", retain=False)
        a.start_node()
        a.come_back()
        await trio.sleep(20)
    assert b.seen() == list("abcd")


@pytest.mark.parametrize("is_known", [False, True])
@virtual_time
async def test_messages_wait_while_the_nodes_disk_is_full(is_known):
    async with mesh() as (a, b):
        with patch.object(a.radio.envs[0].storage, "commit", lambda _, done: done(StorageError("full"))):
            if is_known:
                await NodeClient(a).publish({"kind": "other"})
            for text in "ab":
                a.write("t", text, retain=False)
                await trio.sleep(4)
            assert len(a.broker.queue) == 2
        await trio.sleep(4)
    assert b.seen() == ["a", "b"]
    assert a.logged("holding messages back") == 1


@virtual_time
async def test_events_wait_while_the_checkpoint_cannot_be_written():
    async with mesh() as (a, b):
        with patch.object(b.checkpoint, "confirm", side_effect=CheckpointError("full")):
            for text in "ab":
                a.write("t", text, retain=False)
            await trio.sleep(3)
        await trio.sleep(2)
    assert b.seen() == ["a", "b"]


@virtual_time
async def test_the_next_bridge_gets_an_event_that_the_broker_has_not_acknowledged():
    async with mesh(1) as [site]:
        await NodeClient(site).publish({"topic": "t"}, b"x")
        await trio.sleep(0.001)
        site.broker.crash()
        await trio.sleep(2)
        site.stop_bridge()
        assert site.seen() == []
        site.start()
        await trio.sleep(3)
    assert site.seen() == ["x"]


@pytest.mark.parametrize("retain", [False, True])
@virtual_time
async def test_a_message_at_which_the_broker_disconnects_holds_up_no_others(retain):
    async with mesh() as (a, b):
        publish = b.broker.publish

        def disconnect_or_publish(message, *arguments):
            if message.payload == b"bad":
                while b.broker.connections:
                    b.broker.connections.pop().scope.cancel()
            else:
                publish(message, *arguments)

        b.broker.publish = disconnect_or_publish
        a.write("t", "bad", retain=retain)
        a.write("t", "good", retain=False)
        await trio.sleep(6)
    assert b.seen() == ["good"]
    assert b.logged("keeps disconnecting") == 1
    assert b.notices() == [("refused", "t")]


@pytest.mark.parametrize(("retain", "attempts"), [(True, bridge.MAX_ATTEMPTS), (False, 1 + bridge.MAX_ATTEMPTS)])
@pytest.mark.parametrize("succeeds", [False, True])
@virtual_time
async def test_a_message_is_given_up_only_after_its_last_attempt(retain, attempts, succeeds):
    async with mesh(1) as [site]:
        publish = site.broker.publish
        failures = []

        def disconnect_or_publish(message, *arguments):
            if message.payload == b"x" and not (succeeds and len(failures) == attempts - 1):
                failures.append(message)
                while site.broker.connections:
                    site.broker.connections.pop().scope.cancel()
            else:
                publish(message, *arguments)

        site.broker.publish = disconnect_or_publish
        await NodeClient(site).publish({"topic": "t"}, b"x", retain=retain)
        await trio.sleep(6)
    assert len(failures) == attempts - succeeds
    assert (site.seen(), site.notices()) == ((["x"], []) if succeeds else ([], [("refused", "t")]))


@virtual_time
async def test_only_a_best_effort_event_is_published_with_qos_0():
    async with mesh(1) as [site]:
        with patch.object(site.broker, "publish", wraps=site.broker.publish) as publish:
            for is_best_effort in (True, False):
                await NodeClient(site).publish({"topic": "t", "best_effort": is_best_effort}, b"x")
                await trio.sleep(0.1)
    assert [qos for (message, qos, _), _ in publish.call_args_list if message.topic == "t"] == [0, 1]


@virtual_time
async def test_the_broker_does_not_return_a_forwarded_message_to_the_bridge():
    async with mesh(1) as [site]:
        await NodeClient(site).publish({"topic": "t"}, b"x")
        await trio.sleep(1.5 * LATENCY)
        assert site.seen() == ["x"]
        assert not [message for message in site.broker.queue.values() if message.topic == "t"]


@virtual_time
async def test_a_restarted_bridge_passes_the_sessions_backlog_to_the_node_before_it_takes_its_snapshot():
    async with mesh(1) as [site]:
        site.stop_bridge()
        await trio.sleep(0.1)
        site.log.clear()
        site.is_congested = True
        for text in "abcde":
            site.write("t", text, retain=False)
        site.start()
        await trio.sleep(3)
        assert not site.logged("bridging")
        site.is_congested = False
        await trio.sleep(2)
    assert site.logged("bridging") == 1


@virtual_time
async def test_a_stopped_bridge_repeats_at_most_one_batch(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.deployment.mqtt.forwarder.MAX_BATCH", 3)
    async with mesh(1) as [site]:
        for text in "abcde":
            await NodeClient(site).publish({"topic": "t"}, text.encode())
        await trio.sleep(1.5 * LATENCY)  # the broker has the batch, and its acknowledgements are under way
        site.stop_bridge()
        await trio.sleep(0.1)
        site.start()
        await trio.sleep(2)
    assert site.seen() == list("abcabcde")


@virtual_time
async def test_a_batch_keeps_its_order_and_restores_no_retained_value_that_has_expired():
    async with mesh(1) as [site]:
        site.broker.crash()
        await trio.sleep(0.1)
        program = NodeClient(site)
        await program.publish({"topic": "old", "mqtt_expiry": 1}, b"expired", retain=True)
        await program.publish({"topic": "t"}, b"message")
        await program.publish({"topic": "value"}, b"value", retain=True)
        await program.publish({"topic": "t"}, b"last")
        await trio.sleep(2)
        site.start()
        await trio.sleep(1)
    assert (site.seen(), site.retained()) == (["message", "value", "last"], {"value": "value"})
    assert site.notices() == [("expired", "old")]


@virtual_time
async def test_a_gap_notice_needs_no_later_event_and_survives_a_restart_of_the_bridge():
    async with mesh(1) as [site]:
        site.stop_bridge()
        site.broker.crash()
        await trio.sleep(0.1)
        await NodeClient(site).publish({"topic": "t"}, b"x", lifetime=0.5)
        await trio.sleep(1)
        site.start_bridge()
        await trio.sleep(4)
        site.stop_bridge()
        await trio.sleep(0.1)
        site.start()
        await trio.sleep(4)
    assert site.notices() == [("expired", None)]


@virtual_time
async def test_a_gap_notice_reaches_the_log_and_the_broker_even_across_a_restart():
    async with mesh() as (a, b):
        a.write("t", "first", retain=False)
        await trio.sleep(5)
        b.leave()
        b.broker.crash()
        await trio.sleep(12)
        a.write("t", "expired", retain=False, expires_at=trio.current_time() + 1)
        a.write("t", "next", retain=False)
        await trio.sleep(3)
        b.come_back()
        await trio.sleep(20)
        assert b.logged("gap: events of node 0 between") == 1
        b.stop_bridge()
        b.start()
        await trio.sleep(5)
    first, notice, message = b.broker.seen
    assert first.payload == b"first"
    gap = json.loads(notice.payload)
    assert notice.topic == "roamcast/bridge/0/gap"
    assert gap.pop("after").startswith("0.1.")
    assert gap == {"publisher": 0, "before": message.mark, "reason": "expired"}


@virtual_time
async def test_a_bridge_with_other_topics_ends_its_earlier_subscriptions():
    async with mesh(1) as [site]:
        site.stop_bridge()
        site.start_bridge([], ["t"])
        await trio.sleep(1)
    assert list(site.checkpoint.subscriptions) == ["mqtt_topics exists", "mqtt_server exists", 'topic = "t"']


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
    assert site.notices() == [("expired", "t")]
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


@pytest.mark.parametrize(("qos", "retain"), [(0, False), (1, False), (1, True)])
@virtual_time
async def test_each_oversize_message_becomes_a_notice_where_it_was_wanted_even_after_a_partition(qos, retain):
    async with mesh(3, bridged=False) as (a, b, c):
        a.start_bridge()
        b.start_bridge([], ["big/#"])
        c.start_bridge([], ["other"])
        await trio.sleep(2)
        b.leave()
        for topic, size in [("big", MAX_PAYLOAD + 1), ("big", MAX_PAYLOAD + 1), ("big/" + "é" * 600, 1)]:
            a.write(topic, "x" * size, qos, retain)
        await trio.sleep(10)
        b.come_back()
        await trio.sleep(20)
    assert b.notices() == [("too_large", topic) for topic in ("big", "big", "big/" + "é" * 510)]
    assert a.notices() == c.notices() == b.seen() == []


@pytest.mark.parametrize(("qos", "retain"), [(0, False), (1, False), (1, True)])
@virtual_time
async def test_a_message_with_oversize_properties_crosses_without_them_and_with_a_notice(qos, retain):
    async with mesh() as (a, b):
        a.write("t", "x", qos, retain, properties={"CorrelationData": bytes(2000)})
        a.write("u", "y", qos, retain, properties={"CorrelationData": bytes(20)})
        await trio.sleep(1)
    assert b.seen() == ["x", "y"]
    assert (a.notices(), b.notices()) == ([], [("properties", "t")])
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
    assert site.notices() == ([("refused", "a/#")] if attributes.get("topic") == "a/#" else [])
    for message in site.broker.seen if payloads else ():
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
            waiting = bridge.Bridge(
                tmp_path / "absent", tmp_path / "db", BrokerAddress("broker", 1), [], [], log.append
            )
            nursery.start_soon(bridge.run, waiting)
            await trio.sleep(1)
            signal.raise_signal(signal.SIGTERM)
    assert [line.partition(":")[0] for line in log] == ["waiting for the node"]


@pytest.mark.parametrize("is_named", [True, False])
@virtual_time
async def test_a_waiting_bridge_names_the_socket_at_which_it_waits(tmp_path, monkeypatch, is_named):
    monkeypatch.setenv(paths.VARIABLE, str(tmp_path / "default"))
    control = tmp_path / "named" if is_named else None
    log = []
    with trio.move_on_after(1):
        await bridge.Bridge(control, tmp_path / "db", BrokerAddress("broker", 1), [], [], log.append).serve()
    assert log == [f"waiting for the node: none answers at {control or tmp_path / 'default'}"]


@trio_test(virtual_time=True)
async def test_each_site_adds_its_prefix_towards_the_mesh_and_takes_only_its_own_from_there():
    async with mesh(bridged=False) as (farm, office):
        farm.start_bridge(prefix="north/")
        office.start_bridge()
        await trio.sleep(2)
        farm.write("pump", "on", retain=False)
        for topic in ("north/valve", "south/valve", "valve"):
            office.write(topic, topic, retain=False)
        await trio.sleep(2)
        assert [message.topic for message in farm.broker.seen] == ["pump", "valve"]
        assert farm.seen() == ["on", "north/valve"]
        assert office.broker.seen[-1].topic == "north/pump"


@virtual_time
async def test_a_bridge_that_finishes_repeats_nothing_and_leaves_later_messages_to_the_next():
    with patch.object(bridge.Bridge, "serve", autospec=True, side_effect=bridge.Bridge.serve) as serve:
        async with mesh(1) as [site]:
            await NodeClient(site).publish({"topic": "t"}, b"in")
            await trio.sleep(1.5 * LATENCY)  # the acknowledgement is under way
            await serve.call_args.args[0].finish()
            assert site.checkpoint.cursors
            site.write("t", "out", retain=False)
            await NodeClient(site).publish({"topic": "t"}, b"later")
            await trio.sleep(1)
            assert (site.seen(), len(site.broker.queue)) == (["in", "out"], 1)
            site.stop_bridge()
            site.start()
            await trio.sleep(1)
            assert (site.seen(), len(site.broker.queue)) == (["in", "out", "later"], 0)


@virtual_time
async def test_a_bridge_with_other_topics_keeps_its_session_and_ends_only_the_patterns_that_are_gone():
    records = []
    async with mesh(1, bridged=False) as [site]:
        with patch.object(ModelConnection, "unsubscribe") as unsubscribe:
            for patterns in (["a", "b"], ["b", "c"], ["b"]):
                site.start_bridge(patterns[:1], patterns[1:])
                await trio.sleep(0.5)
                records.append(SessionRecord.decode(site.broker.stored[SESSION]))
                site.stop_bridge()
                await trio.sleep(0.1)
    assert records == [
        (records[0].client_id, patterns, True) for patterns in (["a", "b"], ["", "b", "c"], ["", "b", ""])
    ]
    assert [call.args for call in unsubscribe.call_args_list] == [(["a"],), (["c"],)]
    assert not site.logged("lost the bridge's session")


@virtual_time
async def test_a_second_bridge_on_one_broker_is_refused():
    with patch.object(ModelConnection, "listen", return_value=[b""]), pytest.raises(ExceptionGroup) as caught:
        async with mesh(1):
            pass
    assert caught.group_contains(DaemonError, match="another bridge uses this MQTT broker")


@pytest.mark.parametrize(("values", "is_cut", "warnings"), [(3, True, 1), (2, True, 0), (3, False, 0)])
@virtual_time
async def test_a_large_snapshot_without_its_end_gets_a_warning(monkeypatch, values, is_cut, warnings):
    async def read_without_the_end(connection, patterns):
        return await read(connection, patterns[:-1] if is_cut else patterns)

    read = ModelConnection.read
    monkeypatch.setattr(ModelConnection, "read", read_without_the_end)
    monkeypatch.setattr(bridge, "BROKER_QUEUE", 3)
    async with mesh(1, bridged=False) as [site]:
        for number in range(values):
            site.write(f"t/{number}", "x")
        site.start_bridge([], ["t/#"])
        await trio.sleep(0.5)
    assert site.logged("raise its max_queued_messages") == warnings
