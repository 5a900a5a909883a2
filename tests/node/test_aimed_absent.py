"""A stranger without a key, who leaves something behind in the name of a host that is not there yet."""

from __future__ import annotations

from itertools import count

import pytest
import trio

from roamcast.node import wire
from roamcast.node.ids import LinkId, Peer
from roamcast.node.neighbors import PEERS
from roamcast.node.shell import thinning
from roamcast.node.shell.logs import FieldRecords, pieces
from tests.node.attacked_chain import Field
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import DEVICE, begun, published
from tests.node.test_aimed_tables import arrives
from tests.node.test_roaming_liars import Liar


# ---- tree links without a channel ---------------------------------------------------------------------------
def by_a_session(intruder: Intruder) -> None:
    """The link opens after its neighbor has gone. A device then takes the same channel, and closes it."""
    intruder.meet(0)
    link = intruder.ask(0)
    intruder.part(0)
    intruder.tell(link, wire.Resync(9))
    intruder.attach(0, link.nonce)
    intruder.say(0, wire.MoveOut(link.nonce, True))


def by_an_exchange(intruder: Intruder) -> None:
    """The channel is that of an exchange that has fallen back, and runs out."""
    intruder.meet(0)
    intruder.meet(9)
    own, link = intruder.join(9), intruder.ask(0)
    intruder.tell(own, wire.Lock(link.nonce, (0, 9, 1), 0), wire.Abort(link.nonce, "timeout", True))
    intruder.activate(link)
    intruder.say(0, wire.Reset(link.nonce))


@pytest.mark.parametrize(("attack", "config"), [(by_a_session, {}), (by_an_exchange, {"make_before_break": "on"})])
def test_a_tree_link_does_not_outlive_its_channel(attack, config):
    """Nothing else would end it, and its broker would never merge with the host whose id it has."""
    world = RadioWorld(2, **config)
    attack(Intruder(world, 1))
    assert 0 in world.brokers[1].tree.links
    world.link(0, 1)
    assert arrives(world, 0, 1, wait=10)


def test_a_join_that_was_not_granted_opens_no_link():
    """Until it is, its nonce is 0."""
    world = RadioWorld(2)
    world.link(0, 1)
    world.run(5)
    intruder = Intruder(world, 1)
    intruder.meet(9)
    intruder.relay(9, wire.Join(1, None, (), (0, 9, 1), ()))  # refused, because it would close a cycle
    intruder.activate(LinkId(1, 9, 0))
    assert 9 not in world.brokers[1].tree.links


def test_hosts_that_are_no_neighbors_get_no_more_links_than_neighbors_could():
    world = RadioWorld(1, max_links=4)
    intruder, links = Intruder(world, 0), []
    for name in range(1, 10):
        intruder.meet(name)
        links.append(intruder.ask(name))
    for name, link in enumerate(links, 1):
        world.brokers[0].neighbors.channel_failed(name)  # quicker than beacons that list nobody
        intruder.tell(link, wire.Resync(9))
    assert len(world.brokers[0].tree.links) == 4
    intruder.meet(1000)
    assert intruder.join(1000) in world.brokers[0].routing.links, "they keep no neighbor out"
    assert len(world.brokers[0].tree.links) == 4


# ---- a device's id at its former broker ---------------------------------------------------------------------
def test_an_impostor_at_a_former_broker_does_not_keep_the_device_out_of_all_others():
    """The device names that broker at each attachment, and the broker refuses each STOP in good faith."""
    world = begun()
    world.hear(DEVICE, [])
    world.run(world.sim.brokers[0].config.client_age + 10)
    liar = Liar(world, 5, 0)
    liar.host = DEVICE
    liar.attach(filters=["z = 1"])
    world.hear(DEVICE, [2])
    world.run(25.0)
    events = published(world, 20, 1.0)
    assert world.got(DEVICE) == events and len(world.kinds("refused")) == 1


# ---- records that come faster than a step of thinning -------------------------------------------------------
@pytest.mark.parametrize("kind", ["event_dropped", "delivered"])
def test_thinning_keeps_pace_with_a_flood_of_records(tmp_path, monkeypatch, kind):
    """One event leaves a record for each link. More come while the thread is at work. A step is small here."""
    monkeypatch.setattr(thinning, "STEP", 5_000)
    path, budget = tmp_path / "0.jsonl", 40_000
    records = FieldRecords(path, 0, budget, None)
    records.append(0.0, "node_started", {"epoch": 1})
    sync = records._sync_all

    def flooded(full):
        for number in range(600):
            records.append(1.0, kind, {"event": f"9.1.{number}", "link": "0-9.00000001"})
        records.flush()
        return sync(full)

    records._sync_all = flooded
    for number in range(20):
        records.append(1.0, "published", {"event": f"0.1.{number}"})
        trio.run(records.keep)
    assert sum(piece.stat().st_size for piece in pieces(path)) <= budget
    assert sum(piece.read_text().count('"published"') for piece in pieces(path)) == 20


# ---- an id that was taken while its node was away -------------------------------------------------------------
@pytest.mark.parametrize("way", ["twice", "crowd"])
def test_whoever_has_taken_an_absent_nodes_id_is_recorded_and_holds_it_only_while_he_sends(way):
    """Without a key this cannot be prevented (docs/security.md): `crowd` gets past any memory of former holders."""
    field, counters = Field(), count(1)
    field.unlink(1, 2)
    field.run(6.0)
    if way == "twice":
        field.every(1.0, 7.0, lambda _: field.forge(1, Peer(2, 1), next(counters), wire.Reset(1), source=b"first"))
        field.run(9.0)
    else:
        for name in range(100, 100 + PEERS):
            field.forge(1, Peer(name, 1), 1, wire.Reset(1))
    field.every(1.0, 8.0, lambda _: field.forge(1, Peer(2, 1), next(counters), wire.Reset(1)))
    field.run(0.5)
    field.link(1, 2)
    field.run(6.5)
    assert 2 not in field.brokers[1].neighbors.two_way and field.of_kind("identity_conflict", 1)
    field.run(5.0)
    assert 2 in field.brokers[1].tree.links
