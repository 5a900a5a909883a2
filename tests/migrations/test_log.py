"""A node serves the log of each format, and refuses that of a later one."""

import struct
from functools import partial

import pytest

from roamcast import Client
from roamcast.migrations.node_log import FORMAT, checksum
from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.core.base import stored_event
from roamcast.node.host.keys import keyfile, roster
from roamcast.node.layers.carry.persistence import COPIES_BYTES
from roamcast.node.storage import Row
from tests.migrations.databases import query
from tests.migrations.writers import log
from tests.node.support.client_world import subscriber
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import node, nodes, roamcast
from tests.node.support.radio_world import RadioWorld
from tests.support.stored import archives, name_of, unpack

__all__ = ["node", "nodes"]  # fixtures

each_format = pytest.mark.parametrize("archive", archives("log"), ids=name_of)


def unpack_after_a_reboot(archive, folder):
    unpack(archive, folder)
    query(folder / log.DATABASE, "UPDATE clock SET boot = 'earlier'")
    query(folder / "checkpoint", "UPDATE client SET boot = 'earlier'")


@pytest.mark.extended
@each_format
def test_a_subscriber_gets_every_event_that_it_missed_before_the_upgrade(archive, node, tmp_path):
    unpack_after_a_reboot(archive, tmp_path)
    log.start(node)
    gaps = []
    events = []
    with Client(node.socket, catch_up=tmp_path / "checkpoint", on_gap=gaps.append) as client:
        last = client.publish({"n": 100})
        while (event := client.receive(PATIENCE)).id != last:
            events.append(event)
    with Client(node.socket) as client:
        client.subscribe('topic = "mode"')
        assert client.receive(PATIENCE).payload == b"eco"
    readings = [(event.attributes, event.payload) for event in events if not event.retain]
    assert (readings, gaps) == ([log.reading(n) for n in log.UNREAD], [])
    assert query(tmp_path / log.DATABASE, "SELECT data FROM header") == [(struct.pack("!HI", FORMAT.version, 1),)]


@each_format
def test_other_nodes_still_accept_the_signature_of_a_stored_retained_value(archive, tmp_path):
    unpack(archive, tmp_path)
    [(data,)] = query(tmp_path / log.DATABASE, "SELECT data FROM carried")
    event = wire.decode_message(wire.encode_message(stored_event.decode(data[COPIES_BYTES:])))
    keys = keyfile.read(tmp_path / "group.keys")
    signing = roster.read(1, tmp_path / "1.key", tmp_path / "roster")
    receiver = RadioWorld(1, make=partial(Broker, keys=keys, signing=signing), signatures=True).brokers[0]
    assert receiver.signatures.admits(event, 1)
    assert not receiver.signatures.admits(event._replace(payload=b"off"), 1)


@pytest.mark.extended
@each_format
def test_the_log_on_a_copied_card_is_set_aside(archive, nodes, tmp_path):
    unpack_after_a_reboot(archive, tmp_path)
    clone = nodes("1", 2)
    clone.start()
    clone.ready()
    with Client(clone.socket) as client:
        assert client.status()["log"]["bytes"] == 0
    assert "found the events of node 1" in clone.said.read_text()


def test_the_rows_for_other_publishers_which_a_single_node_lacks_are_unchanged():
    world, broker = subscriber()
    broker.deliver("c", wire.Event(7, 9, 1, 0.5, 1, {"n": 1}, b""))
    world.stop(0)
    assert world.disks[0].tables["delivered"] == [Row(0x1_C000_000A, 4.0, bytes.fromhex("3fe0000000000000"))]


@pytest.mark.extended
def test_a_later_format_is_refused_and_left_untouched(nodes, tmp_path):
    unpack(archives("log")[-1], tmp_path)
    header = Row(1, 0.0, struct.pack("!HI", FORMAT.version + 1, 1) + b"more")
    query(tmp_path / log.DATABASE, "UPDATE header SET data = ?, checksum = ?", header.data, checksum(*header))
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    result = roamcast(*nodes("1", 2).command()[4:])
    [message] = result.stderr.splitlines()
    assert result.returncode == 2
    assert f"{log.DATABASE}: found version {FORMAT.version + 1} " in message
    assert f"up to version {FORMAT.version};" in message
    assert {path: path.read_bytes() for path in before} == before
