"""Signed events, against an attacker with the group key, its own signing key and a tree link."""

import random
from collections import Counter, defaultdict

import cbor2
import pytest

from roamcast.extensions.papers import wire
from roamcast.node import schema
from roamcast.node.broker.broker import Broker
from roamcast.node.core.link.auth import signing
from roamcast.node.core.link.auth.keys import Key, Keyring
from roamcast.node.core.link.auth.signing import SigningKeys
from roamcast.node.core.routing import duplicates
from roamcast.node.layers.signatures import Signatures
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import LIMITS
from tests.node.support import roaming_world
from tests.node.support.lossy_air import LoneHost
from tests.node.support.radio_world import RadioWorld

PUBLISHER, VICTIM, MEMBER, BEHIND = range(4)
PRIVATE = [random.Random(node).randbytes(32) for node in range(5)]
ROSTER = {node: (signing.public_key(PRIVATE[node]),) for node in range(4)}
OLD, NEW = Key(0, b"o" * 32), Key(1, b"n" * 32)


class Group(RadioWorld):
    """The publisher, the member and one more broker hear only the victim. Each has a client that subscribes to all."""

    def __init__(self, signatures=True, **config):
        self.got = defaultdict(list)
        super().__init__(4, make=self._broker, secret="emulated", signatures=signatures, **config)
        self.link(PUBLISHER, VICTIM, MEMBER)
        self.link(VICTIM, BEHIND)
        self.run(25 if config.get("tree") == "colored" else 8)

    def _broker(self, node, *rest):
        return Broker(node, *rest, keys=Keyring((OLD,), 0), signing=SigningKeys(PRIVATE[node], ROSTER))

    def boot(self, node):
        broker = super().boot(node)
        broker.attach("app", self.got[node].append)
        broker.subscribe("app", "n >= 0")

    def publish(self, node=PUBLISHER):
        self.brokers[node].publish("app", {"n": 1}, b"genuine")
        self.run(1)
        return self.got[node][-1]

    def next_event(self, node=PUBLISHER, **changes):
        """Return the node's next event, with its genuine signature."""
        event = wire.Event(node, self.epochs[node], 1, 8.0, 0, {"n": 1}, b"genuine")._replace(**changes)
        return self.signed_by(node, event)

    def signed_by(self, node, event):
        return self.brokers[node].signatures.published(event) if self.config.signatures else event

    def forged(self, event):
        """Sign as the member, but with the key id of the claimed source, so that only Ed25519 detects the forgery."""
        signature = self.signed_by(MEMBER, event).signature
        return event._replace(signature=signature and b"\0" + ROSTER[event.source][0][:1] + signature[2:])

    def send(self, message):
        member = self.brokers[MEMBER]
        member.links.send(list(member.routing.links), message)

    def payloads(self, node):
        return [event.payload for event in self.got[node]]

    def drops(self, node=VICTIM):
        self.brokers[node].flush_records()
        rows = [row for record in self.of_kind("traffic", node) for row in record["dropped"]]
        return sum((Counter({row["reason"]: row["datagrams"]}) for row in rows), Counter())

    def rejected(self):
        return {(one["node"], one["received_from"], one["reason"]) for one in self.of_kind("event_rejected")}


def flood(group, event):
    group.brokers[MEMBER].endpoint.broadcast(wire.StrategyEvent(b"", 0, event))


def flood_in_fragments(group, event):
    encoded = wire.encode_message(wire.StrategyEvent(b"", 0, event))
    for index, data in enumerate((encoded[:20], encoded[20:])):
        group.brokers[MEMBER].endpoint.broadcast(wire.BroadcastFragment(1, index, 2, data))


def in_color(group, event):
    group.send(wire.InColor(group.brokers[MEMBER].routing.current.color, event))


def from_cache(group, event):
    group.brokers[MEMBER].core.recovery.cache.add(event, True, None)


FLOODING = {"tree": "none", "strategy": "flood"}
COLORED = {"tree": "colored", "strategy": "colored", "diameter": 3, "refresh": 4.0, "lease": 12.0}
PATHS = {
    "tree": ({}, Group.send),
    "without retransmission": ({"retransmission": False}, Group.send),
    "replay": ({}, lambda group, event: group.send(wire.Late(5, event))),
    "exchange": ({"make_before_break": "on"}, lambda group, event: group.send(wire.Gray(1, event))),
    "pull": (
        {"recovery": "publisher_pull"},
        lambda group, event: group.send(wire.TaggedEvent(*event[:7], (), (), event.signature)),
    ),
    "recovery": ({"recovery": "push"}, from_cache),
    "flooding": (FLOODING, flood),
    "flooded fragments": (FLOODING, flood_in_fragments),
    "colored": (COLORED, in_color),
}


@pytest.mark.extended_after(5)
@pytest.mark.parametrize("on", [False, True])
@pytest.mark.parametrize("path", PATHS)
def test_key_holder_cannot_forge_or_suppress_an_event(path, on):
    config, send = PATHS[path]
    group = Group(on, **config)
    send(group, group.forged(group.next_event(payload=b"false")))
    group.run(6)
    if not on:
        assert b"false" in group.payloads(VICTIM)
        return
    victim = group.brokers[VICTIM]
    assert (VICTIM, MEMBER, "bad_signature") in group.rejected()
    assert not victim.routing._seen.contains(PUBLISHER, 1, 1)
    assert victim.core.recovery is None or not victim.core.recovery.has_received((PUBLISHER, 1, 1))
    group.publish()
    assert group.payloads(VICTIM) == group.payloads(BEHIND) == [b"genuine"]


@pytest.mark.parametrize("path", ["replay", "pull", "recovery"])
def test_signature_survives_backfill_and_recovery(path):
    config, send = PATHS[path]
    group = Group(**config)
    send(group, group.next_event())
    group.run(10)
    assert group.payloads(VICTIM) == [b"genuine"]
    assert not group.rejected()


def test_only_handoff_nests_a_list_of_messages():
    def hidden(table):
        kinds = [field.type for field in table.fields if field.type.contains("message")]
        return len(kinds) > 1 or any(kind.kind != "message" for kind in kinds)

    assert [name for name, table in schema.messages().items() if hidden(table)] == ["HANDED", "SESSION"]


def test_every_field_but_the_hop_count_is_signed():
    group = Group()
    genuine = group.next_event()
    changes = {
        "source": (4, "unknown_signer"),
        "epoch": (2, "bad_signature"),
        "sequence": (2, "bad_signature"),
        "published": (8.5, "bad_signature"),
        "attributes": ({"n": 1.0}, "bad_signature"),
        "payload": (b"", "bad_signature"),
        "options": (b"\x81\x01", "bad_signature"),
        "silences": (b"\x80", "bad_signature"),
        "signature": (b"", "unsigned"),
    }
    assert {*changes, "hop_count", "stamp"} == set(genuine._fields)
    for name, (value, reason) in changes.items():
        group.send(genuine._replace(**{name: value}))
        group.run(0.2)
        assert group.of_kind("event_rejected")[-1]["reason"] == reason
    assert len(group.of_kind("event_rejected")) == len(changes)
    assert not group.got[VICTIM]


@pytest.mark.parametrize(
    ("config", "send"),
    [
        ({}, lambda group, event: group.send(event._replace(hop_count=255))),
        (FLOODING, lambda group, event: flood(group, event._replace(hop_count=255))),
        ({}, lambda group, event: group.send(wire.Late(2**32 - 1, event))),
    ],
    ids=["hops", "hops of a flood", "age"],
)
@pytest.mark.parametrize("on", [False, True])
def test_altered_unsigned_fields_do_not_suppress_an_event(config, send, on):
    group = Group(on, backfill_window=10, **config)
    group.run(group.config.backfill_window)
    send(group, group.next_event())
    group.run(1)
    assert bool(group.got[BEHIND]) == on


def test_bad_signatures_are_counted_and_their_records_rate_limited(monkeypatch):
    group = Group()
    checks = []
    verify = signing.verify
    monkeypatch.setattr(signing, "verify", lambda *given: checks.append(given) or verify(*given))
    junk = group.forged(group.next_event(payload=b"false"))
    began = group.time
    for number in range(400):
        group.send(junk._replace(sequence=number))
    group.run(1)
    assert group.drops()["bad_signature"] == len(checks) == 400
    assert len(group.of_kind("event_rejected")) <= LIMITS["event_rejected_records"].total.burst + group.time - began
    group.send(junk)
    group.publish()
    group.publish(MEMBER)
    assert [event.source for event in group.got[BEHIND]] == [PUBLISHER, MEMBER]


def test_roster_change_revokes_a_publisher():
    group = Group()
    event = group.publish(MEMBER)
    group.brokers[BEHIND].change_signing(
        SigningKeys(PRIVATE[BEHIND], ROSTER | {MEMBER: (signing.public_key(PRIVATE[4]),)})
    )
    assert not group.brokers[BEHIND].signatures.admits(event, VICTIM)
    for _ in range(50):
        group.brokers[MEMBER].publish("app", {"n": 1})
    group.publish()
    assert group.rejected() == {(BEHIND, VICTIM, "unknown_signer")}
    assert [event.source for event in group.got[BEHIND]] == [MEMBER, PUBLISHER]


@pytest.mark.parametrize(
    ("keys", "reason"),
    [((OLD, NEW), None), ((NEW,), "unknown_group_key"), ((Key(0, b"x" * 32), NEW), "bad_signature")],
)
def test_removing_a_group_key_invalidates_its_events(keys, reason):
    group = Group()
    recorded = group.next_event(epoch=77)
    for broker in group.brokers.values():
        broker.rekey(Keyring(keys, NEW.number))
    group.send(recorded)
    group.publish()
    assert [event.epoch for event in group.got[VICTIM] if event.epoch != 1] == ([] if reason else [77])
    assert len(group.got[BEHIND]) == (1 if reason else 2)
    assert group.rejected() == ({(VICTIM, MEMBER, reason)} if reason else set())


@pytest.mark.parametrize("on", [False, True])
def test_signatures_prevent_redelivery_of_an_event_older_than_the_window(on):
    group = Group(on)
    first = group.next_event()
    for sequence in (1, 3000, 6000):
        group.send(group.next_event(sequence=sequence))
    group.run(duplicates.STALE_AFTER + 1)
    group.send(first)
    group.run(1)
    assert len(group.got[VICTIM]) == (3 if on else 4)


# ---- devices
DEVICE = 2


def roaming(on):
    """Return two brokers, and a device attached to the first. All subscribe to everything."""
    world = roaming_world.World(2, secret="emulated", signatures=on)
    for host in range(3):
        world.subscribe(host, "n >= 0")
    world.hear(DEVICE, [0])
    world.run(8)
    return world


def rejected(world):
    return [(host, fields["received_from"], fields["reason"]) for _, host, _, fields in world.kinds("event_rejected")]


def altered(world, source):
    event = wire.Event(source, 1, 50, 8.0, 0, {"n": 1}, b"genuine")
    node = world.sim.brokers[source]
    return (node.signatures.published(event) if node.signatures else event)._replace(payload=b"false")


@pytest.mark.parametrize("on", [False, True])
def test_devices_sign_and_verify_like_brokers(on):
    world = roaming(on)
    broker = world.sim.brokers[0]
    device = world.sim.brokers[DEVICE]
    broker.sessions.by_client[DEVICE].deliver(altered(world, 1))
    device.links.send(list(broker.sessions.links), wire.Publish(altered(world, DEVICE)))
    world.run(1)
    genuine = [world.publish(host, n=1) for host in (DEVICE, 1)]
    world.run(1)
    for host in (1, DEVICE):
        assert set(genuine) <= set(world.got(host))
        assert len(world.got(host)) == (2 if on else 3)
    assert sorted(rejected(world)) == ([(0, DEVICE, "bad_signature"), (DEVICE, 0, "bad_signature")] if on else [])


@pytest.mark.parametrize("on", [False, True])
def test_handoff_verifies_each_event(on):
    world = roaming(on)
    world.hear(DEVICE, [])
    world.run(0.5)
    world.sim.brokers[0].sessions.by_client[DEVICE].deliver(altered(world, 1))
    genuine = [world.publish(0, n=number) for number in range(70)]  # more than one part
    world.hear(DEVICE, [1])
    world.run(15)
    assert [event for event in world.got(DEVICE) if event.source == 0] == genuine
    assert len(world.got(DEVICE)) == 70 + (not on)
    assert rejected(world) == ([(1, 0, "bad_signature")] if on else [])


# ---- the wire
def test_an_unsigned_event_omits_the_signature_field_and_has_one_encoding():
    event = wire.Event(1, 2, 3, 4.0, 5, {"n": 1}, b"p")
    items = [22, 1, 2, 3, 4.0, 5, {"n": 1}, b"p"]
    head = wire.encode(Peer(1, 1), 1, [wire.Reset(1)])[: wire.overhead() - 1]
    for message, sent in ((event, items), (event._replace(signature=b"s"), [*items, b"s"])):
        datagram = wire.encode(Peer(1, 1), 1, [wire.StrategyEvent(b"", 0, message)])
        assert datagram == head + cbor2.dumps([[wire.StrategyEvent.code, b"", 0, sent]])
        assert wire.decode(datagram).messages[0].event == message
        assert wire.decode_message(cbor2.dumps(sent)) == message
    for wrong in (
        [*items, b""],
        [*items, None],
        [*items, b"s", b""],
        [*items, b"s", b"o", b"x"],
        [*items, bytes(67)],
        items[:-1],
    ):
        with pytest.raises(wire.Malformed):
            wire.decode(head + cbor2.dumps([[50, wrong]]))


def lone_signer(keys=None, **config):
    host = LoneHost(**config)
    host.keys = Keyring((OLD, NEW), NEW.number)
    host.wait(1000)
    return host, Signatures(host, keys)


@pytest.mark.parametrize(("config", "earliest"), [({}, 990), ({"recovery": "push"}, 965), ({"carry": "epidemic"}, 3)])
def test_a_late_event_is_taken_to_be_no_older_than_the_protocols_can_make_it(config, earliest):
    _, signatures = lone_signer(backfill_window=10, cache_lifetime=25, **config)
    assert [signatures.publication_time(time) for time in (3, 995)] == [earliest, 995]


def test_each_key_of_a_publisher_is_accepted_during_a_change_and_a_rejection_names_the_event():
    roster = {1: ROSTER[2] + ROSTER[3]}
    host, receiver = lone_signer(SigningKeys(PRIVATE[0], roster))
    event = wire.Event(1, 6, 8, 12.5, 0, {"n": 1}, b"")
    signed = [lone_signer(SigningKeys(PRIVATE[index], roster))[1].published(event) for index in (2, 3, 4)]
    assert [receiver.admits(wire.Late(5, one), previous_hop=7) for one in signed] == [True, True, False]
    fields = {"event": "1.6.8", "published": 12.5, "received_from": 7, "reason": "unknown_signer"}
    assert host.records == [{"t": 1000, "kind": "event_rejected", **fields}]


def test_a_journal_keeps_the_whole_roster_and_no_private_key():
    roster = {7: ROSTER[0] + ROSTER[1], 12: ROSTER[2]}
    fields = signing.as_json(SigningKeys(PRIVATE[0], roster))
    assert signing.from_json(7, **fields) == SigningKeys(signing.emulated_key(7), roster)
    assert signing.as_json(SigningKeys(PRIVATE[0], None)) == signing.as_json(None) == {}
    assert signing.emulated_key(7) != signing.emulated_key(12)
    with pytest.raises(ValueError, match="32 bytes"):
        signing.from_json(7, {"7": ["00" * 32, "00" * 31]})
