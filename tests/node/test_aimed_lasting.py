"""A fourth reading of the node by an attacker: a datagram or two whose effect never ended, and a stranger's junk."""

from __future__ import annotations

import io
from functools import partial

import pytest

from roamcast.node import wire
from roamcast.node.event import id_of
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.journal import JournaledBroker, replay
from roamcast.node.keyring import KEY_BYTES, Key
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import DEVICE, World, begun, published
from tests.node.test_aimed import drops, grown, listening, say
from tests.node.test_aimed_again import displace, event, hear
from tests.node.test_aimed_ahead import listen

WANTED = parse('kind = "a"')


# ---- forged messages in a channel -------------------------------------------------------------------------
def forge(world: World, sender: int, to: int, message: wire.Message, ahead: int = 0) -> None:
    """One DATA in the channel between the device and broker 0, as a listener can make it."""
    station, victim, link = world.sim.brokers[sender].station, world.sim.brokers[to], world.sim.brokers[DEVICE]._at.link
    station.unicast(to, wire.Data(((to, link.nonce, victim.links.received_position(link) + ahead),), message))


@pytest.mark.parametrize("secret", ["", "emulated"], ids=["no key", "a member"])
@pytest.mark.parametrize("when", ["while it is idle", "just before it publishes", "in advance"])
def test_one_forged_unwant_does_not_cut_a_device_off(when, secret):
    """If the device uses the same number at once, the acknowledgement looks right to it."""
    world = begun(secret=secret)
    forge(world, DEVICE, 0, wire.Unwant((WANTED.hash,)), ahead=when == "in advance")
    if when != "while it is idle":
        world.run(0.001)
        published(world, 2 if when == "in advance" else 1, 0.001, host=DEVICE)
    world.run(5.0)
    before, events = world.got(DEVICE), published(world, 3)
    world.run(1.0)
    assert world.got(DEVICE) == before + events and world.kinds("acknowledgement_forged")


def test_a_forged_message_in_place_of_ready_does_not_keep_a_device_from_publishing():
    world = begun(hears=())
    world.subscribe(3, 'kind = "a"')
    world.hear(DEVICE, [0])
    while world.sim.brokers[DEVICE].broker is None:
        world.run(0.005)
    forge(world, 0, DEVICE, wire.Settled(9, 9))
    world.run(5.0)
    events = published(world, 3, host=DEVICE)
    world.run(1.0)
    assert world.got(3) == events


def test_repeats_on_a_lossy_link_are_not_taken_for_forgeries():
    world = begun(loss=0.3)
    published(world, 100, 0.05, host=DEVICE)
    published(world, 100, 0.05)
    assert len(world.got(DEVICE)) > 150 and not world.kinds("acknowledgement_forged")


@pytest.mark.parametrize("secret", ["", "emulated"], ids=["no key", "a member"])
@pytest.mark.parametrize(("places", "ahead"), [(1, 0), (20, 0), (3, 5)])
@pytest.mark.parametrize("true_ones", ["later", "at once", "as the ACK comes"])
def test_forged_messages_on_a_tree_link_are_recorded_with_the_events_that_they_displace(
    true_ones, places, ahead, secret
):
    world, got = listening((0, 1), (1, 2), secret=secret)
    sender, victim = world.brokers[0], world.brokers[1]
    sender.attach("c", print)
    link = sender.tree.links[1]
    first, acknowledge, events = victim.links.received_position(link) + ahead, victim.env.unicast, []

    def publish() -> None:
        events.extend(str(sender.publish("c", {})) for _ in range(20))

    def crossing(to: int, datagram: bytes) -> None:
        victim.env.unicast = acknowledge
        acknowledge(to, datagram)
        publish()

    hear(world, 0, 1, *(wire.Data(((1, link.nonce, first + k),), wire.Unsub((WANTED.hash,))) for k in range(places)))
    if true_ones == "at once":
        world.at(world.time + 0.0031, publish)
    elif true_ones == "as the ACK comes":
        victim.env.unicast = crossing
    world.run(5.0)
    assert world.of_kind("acknowledgement_forged") and sender.tree.links[1] != link
    dropped = {one["event"] for one in world.of_kind("event_dropped")}
    assert set(events) <= dropped | {str(id_of(one)) for one in got}
    got.clear()
    publish()
    world.run(1.0)
    assert len(got) == 20


# ---- tree links that waited for ever ---------------------------------------------------------------------
def test_a_forged_selective_acknowledgement_does_not_stall_a_quiet_link():
    """The radio loses a SUB. The true ACKs that follow look like those of a neighbor that has paused."""
    world = grown((0, 1))
    parent, child, got = world.brokers[0], world.brokers[1], []
    link = child.tree.links[0]
    parent.attach("c", print)
    child.attach("c", got.append)
    world.hears[1].clear()
    child.subscribe("c", "a exists")
    child.subscribe("c", "b exists")
    lost = child.links.sent_position(link) - 1
    world.run(0.01)
    world.link(0, 1)
    hear(world, 0, 1, wire.Ack(1, link.nonce, lost - 1, 1))
    world.run(1)
    child.subscribe("c", "c exists")
    world.run(45)
    parent.publish("c", {"c": 1})
    world.run(1)
    assert got
    assert world.of_kind("acknowledgement_forged", 1)


def test_a_rec_that_is_never_acknowledged_does_not_end_the_healing_of_its_link():
    """A member has broker 1 send a REC to broker 0, and takes the place of the RECACK with an UNSUB."""
    world = grown((0, 1), (1, 2), reconcile="path")
    got, victim, link = listen(world, 0), world.brokers[1], world.brokers[0].tree.links[1]
    rid = LinkId(0, 2, 7)
    say(world, 2, 1, wire.Reserve(rid, link, (2, 1, 0)))
    world.run(0.1)
    say(world, 2, 1, wire.Rec(rid, (), ()))
    for pause in (10, 59):  # the snapshot at the path's end undoes the first UNSUB
        displace(world, 0, 1, wire.Unsub((parse("*").hash,)))
        world.run(pause)
    victim.attach("c", print)
    victim.publish("c", {})
    world.run(1)
    assert got
    assert not victim.routing.holding.assumed


# ---- a stranger without the key ----------------------------------------------------------------------------
def test_junk_does_not_fill_the_journal_and_is_replayed_as_it_was_counted(tmp_path):
    journal = io.StringIO()
    world = RadioWorld(1, make=partial(JournaledBroker, journal), secret="emulated")
    world.run(10)
    quiet, broker = journal.tell(), world.brokers[0]
    seal = wire.Seal(Key(0, bytes(KEY_BYTES)), b"stranger")
    junk = [wire.encode(Peer(7, 1), 1, [wire.Flood(event(bytes(1000)))], one) for one in (seal, None)] + [bytes(2048)]
    for _ in range(1000):
        assert not any(broker.datagram_received(datagram, None, b"stranger") for datagram in junk)
        world.run(0.01)
    world.stop(0)
    assert journal.tell() - quiet < 10_000 and drops(world, "forged") == drops(world, "oversize") == 1000
    (path := tmp_path / "journal").write_text(journal.getvalue())
    assert list(replay(path, pytest.fail)) == world.records
