"""The device client library: input validation, and the state file that preserves a device's identity.

Roaming over real sockets is tested in tests/emulation/worlds/netns/test_roaming.py.
"""

import json
import os
import signal
import threading
import time
from contextlib import closing
from functools import partial

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, netlink
from roamcast.node import wire
from roamcast.node.client import ClientError
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.received import Received
from roamcast.node.client.roaming import RoamingClient
from roamcast.node.config import NodeConfig
from roamcast.node.host import DaemonError
from roamcast.node.host.files import file_lock
from roamcast.node.host.identity import session_token
from roamcast.node.host.keys import keyfile
from roamcast.node.host.network.udp import SAMPLE
from roamcast.node.layers.durable.program import Gap
from roamcast.node.layers.durable.subscriber import Update
from tests.node.support.host.field_hosts import PATIENCE, as_root, own_port, until
from tests.support.namespace import in_new_namespace


@pytest.fixture(autouse=True)
def short_close(monkeypatch):
    """No broker is in range here, so `close` waits until its deadline."""
    monkeypatch.setattr("roamcast.node.roaming_node.STOP_DEADLINE", 0.2)


def test_bad_interface_and_missing_id(tmp_path):
    with pytest.raises(ClientError, match="there is no interface nosuch0; there are lo"):
        RoamingClient("nosuch0", id=70, state=False)
    with pytest.raises(ClientError, match="give its id, too"):
        RoamingClient("lo", state=tmp_path / "device.json")


@pytest.mark.parametrize("strategy", ["flood", "structureless", "semi_probabilistic", "mpl"])
def test_the_settings_of_a_network_without_a_tree_are_accepted(strategy):
    with pytest.raises(ClientError, match="there is no interface"):  # which is checked after the settings
        RoamingClient("nosuch0", config=NodeConfig(strategy=strategy))


@pytest.mark.parametrize(
    ("given", "reported"),
    [
        ({"config": NodeConfig(roam_margin=30)}, "config.roam_margin: found 30; expected a number from 0 to 1"),
        (
            {"config": NodeConfig(retransmission="false")},
            "config.retransmission: found 'false'; expected true or false",
        ),
        ({"config": NodeConfig(advertisements=True)}, "config.advertisements: found True; expected a string"),
        ({"port": 0}, "port: found 0; expected a number from 1"),
        ({"id": -1}, "id: found -1; expected a number from 0"),
        ({"records": "~/a.jsonl"}, "records: found '~/a.jsonl'; expected a literal path"),
        ({"id": 7, "records": "a", "state": "./a"}, "state: found ./a; expected a different path from records"),
    ],
)
def test_invalid_settings(tmp_path, monkeypatch, given, reported):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ClientError, match=reported):
        RoamingClient("nosuch0", **given)
    assert list(tmp_path.iterdir()) == []


def test_configuration_warnings_are_logged(caplog):
    with pytest.raises(ClientError, match="no interface"):
        RoamingClient("nosuch0", config=NodeConfig(secret="/etc/roamcast/group.key", roam_dwell=3))
    [reported] = caplog.messages
    assert reported.startswith("config.secret: looks like a path")


@as_root
def test_unsent_events_and_failures_are_reported(caplog):
    def walk() -> None:
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
        netlink.set_up(7)
        for events in (0, 2):
            with RoamingClient(addresses.INTERFACE, id=7, state=False) as client:
                for _ in range(events):
                    client.publish({"a": 1})
            client.close()
        assert caplog.messages == ["closed with 2 events that no broker has acknowledged; wait until `unsent` is 0"]
        assert list(client) == []
        with open(tap), RoamingClient(addresses.INTERFACE, id=7, state=False) as client:
            client._call(lambda: client._env.call_later(0.1, lambda: 1 / 0))
            list(client)

    assert in_new_namespace(walk).startswith("ClientError: the node has failed: ")


def test_the_state_file_keeps_the_identity(tmp_path):
    state = tmp_path / "device.json"
    key = session_token(state)
    assert session_token(state) == key
    assert len(key) == 16
    assert (tmp_path / "device.json.key").stat().st_mode & 0o777 == 0o600
    assert session_token(None) != session_token(None)
    (tmp_path / "device.json.key").write_bytes(b"short")
    with pytest.raises(DaemonError, match="not the token of a device"):
        session_token(state)


@pytest.mark.parametrize("option", ["state", "records"])
def test_a_locked_file_is_refused(tmp_path, option):
    with file_lock(tmp_path / "file"), pytest.raises(ClientError, match=f"another running node .* for `{option}=`"):
        RoamingClient("lo", id=7, **{"state": False, option: tmp_path / "file"})
    assert list(tmp_path.iterdir()) == []


@as_root
def test_a_signal_interrupts_receive():

    def send_signal() -> None:
        time.sleep(0.3)
        # Signal this thread, so that the signal itself does not interrupt the other thread's wait.
        signal.pthread_kill(threading.get_ident(), signal.SIGINT)

    def wait() -> None:
        signal.alarm(60)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
        netlink.set_up(7)
        with RoamingClient(addresses.INTERFACE, id=7, state=False) as client:
            threading.Thread(target=send_signal).start()
            client.receive()
        os.close(tap)

    assert in_new_namespace(wait).startswith("KeyboardInterrupt")


@as_root
def test_host_records_are_written(tmp_path):
    def walk() -> None:
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
        netlink.set_up(7)
        with RoamingClient(addresses.INTERFACE, id=7, state=False, records=tmp_path / "7.jsonl") as client:
            client.publish({"a": 1}, bytearray(b"taken"))
            with pytest.raises(ClientError, match="payload: found str"):
                client.publish({"a": 2}, "refused")
            for _ in range(SAMPLE):  # no broker is in range
                client._call(lambda: client._roaming_node.endpoint.broadcast(wire.Leave(1)))
        os.close(tap)

    in_new_namespace(walk)
    kinds = [json.loads(line)["kind"] for line in (tmp_path / "7.jsonl").read_text().splitlines()]
    assert {"clock", "datagram_sent"} <= set(kinds)
    assert kinds.count("published") == 1


@as_root
def test_a_client_loses_as_many_events_of_each_burst_and_a_restarted_one_continues(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.node.client.inbox.MAX_QUEUED_EVENTS", 3)

    def walk() -> None:
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
        netlink.set_up(7)
        with RoamingClient(addresses.INTERFACE, id=7, state=False) as client:
            client.subscribe("n exists")
            for bursts in (1, 2, 3):
                for n in range(5):
                    client.publish({"n": n})
                assert [event.attributes["n"] for event in iter(lambda: client.receive(0), None)] == [0, 1, 2]
                assert client.lost == 2 * bursts
        files = {"state": tmp_path / "state", "catch_up": tmp_path / "checkpoint"}
        for n in range(2):
            with RoamingClient(addresses.INTERFACE, id=7, **files) as client:
                client.subscribe("n exists")
                client.publish({"n": n})
                if n:
                    assert [client.receive(20).attributes["n"] for _ in range(2)] == [0, 1]
        os.close(tap)

    assert in_new_namespace(walk) == ""


@as_root
def test_a_device_has_the_options_and_areas_of_a_local_client():
    def walk() -> None:
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
        netlink.set_up(7)
        square = (0, 10, 20, 30)
        with RoamingClient(addresses.INTERFACE, id=7, state=False) as client:
            client.subscribe("n.m exists", square)
            client.set_position(25, 5)
            client.publish({"n": {"m": 1}})
            client.set_position(5, 25)
            for options in ({"area": square}, {"radius": 7.5}, {"max_hops": 2}, {"retain": "key", "clear": True}):
                event_id = client.publish({"n": {"m": 2}}, b"data", **options)
                assert client.receive(0)._replace(published=0.0, age=0.0) == Received(
                    event_id, {"n": {"m": 2}}, b"data", 0, 0.0, position=(5, 25), **options
                )
            client.unsubscribe("n.m exists", square)
            client.publish({"n": {"m": 3}})
            assert client.receive(0) is None
        os.close(tap)

    assert in_new_namespace(walk) == ""


def test_events_wait_for_a_busy_program_although_they_exceed_the_queue_of_its_connection():
    events = [wire.Event(4, 5, number, 10.5, 2, {"n": number}, bytes(100_000)) for number in range(50)]
    with RoamingClient("lo", id=7, state=False, port=own_port()) as client:
        connection = client._programs.connections[client.name]
        for event in events:
            assert client._call(partial(connection._deliver, event))
            until(lambda: not connection.status()["bytes"], "nobody reads the connection")
        assert [client.receive(PATIENCE).attributes["n"] for _ in events] == list(range(50))
        assert client.lost == 0


def test_a_restarted_device_keeps_its_filters_and_continues_after_its_confirmed_event(tmp_path):
    def connect():
        files = {"state": tmp_path / "state", "keys": tmp_path / "keys"}
        return closing(RoamingClient("lo", id=7, port=own_port(), catch_up=checkpoint, **files))

    _, keys = keyfile.add(tmp_path / "keys")
    checkpoint = Checkpoint()
    with connect() as client:
        assert [client.subscribe(text) for text in ("n>0", "m>0")] == ["n > 0", "m > 0"]
        client.unsubscribe("m>0")
        sent = [client.publish({"n": n}, synced=n == 3) for n in (1, 2, 3)]
        events = [client.receive(PATIENCE, confirm=False) for _ in sent]
        client.confirm(events[0])
        assert (client.broker, client.unsent, client._roaming_node.endpoint.keys) == (None, 3, keys)
    assert list(checkpoint.subscriptions) == ["n > 0"]
    assert [(text, claim.number) for text, claim in checkpoint.claims] == [("m > 0", 1)]
    with connect() as client:
        assert [client.receive(PATIENCE).id for _ in range(2)] == sent[1:]
        assert [(lag.publisher, lag.events) for lag in client.lag()] == [(7, 0)]


def test_a_device_with_an_id_keeps_its_log_by_default(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.node.client.roaming.default_state", lambda node: tmp_path / f"new/{node}.json")
    checkpoint = Checkpoint()
    with RoamingClient("lo", id=7, port=own_port(), catch_up=checkpoint) as client:
        client.subscribe("n > 0")
        sent = [client.publish({"n": n}) for n in (1, 2)]
    with RoamingClient("lo", id=7, port=own_port(), catch_up=checkpoint) as client:
        assert [client.receive(PATIENCE).id for _ in sent] == sent
    assert (tmp_path / "new/7.json").exists()


def test_a_device_without_a_state_reports_each_gap_but_the_loss_of_its_own_log():
    gaps = [Gap(7, None, "7.1.1", "log_lost"), Gap(8, None, "8.1.1", "log_lost"), Gap(7, None, "7.1.2", "expired")]
    event = wire.Event(4, 5, 6, 10.5, 2, {"n": 1}, b"hi")
    reported = []
    with RoamingClient("lo", id=7, state=False, port=own_port(), catch_up=True, on_gap=reported.append) as client:
        send = client._programs.connections[client.name]._send_update
        for gap in gaps:
            client._call(partial(send, Update(gap.publisher, "cursor", gap=gap)))
        client._call(partial(send, Update(4, "cursor", event, recovered=True, late=True, age=1000.0)))
        received = client.receive(PATIENCE)
    assert reported == gaps[1:]
    assert received._replace(age=0.0) == Received("4.5.6", {"n": 1}, b"hi", 2, 10.5, recovered=True, late=True)
    assert received.age >= 1000


@pytest.mark.parametrize(
    ("given", "reported"),
    [
        ({"address": "127.0.0.1"}, "give only one of the two"),
        ({"signing_key": "key"}, "signing_key belongs to one client"),
        ({"config": NodeConfig(advertisements="on")}, 'use "off" everywhere'),
        ({"config": NodeConfig(tree="fixed")}, 'use "maodv" everywhere'),
    ],
)
def test_settings_with_which_no_broker_would_serve_the_device_are_refused(given, reported):
    with pytest.raises(ClientError, match=reported):
        RoamingClient("nosuch0", **given)
