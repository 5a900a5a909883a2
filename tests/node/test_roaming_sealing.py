"""A listener learns no key and can neither replay nor alter an attachment. A false broker learns nothing of use."""

from __future__ import annotations

import io
import json
from base64 import b64encode
from contextlib import ExitStack
from random import Random
from types import SimpleNamespace

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from roamcast.emulation.devices import node_factory
from roamcast.node import daemon, wire
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.ids import Peer
from roamcast.node.journal import JournaledBroker, open_journal, replay
from roamcast.node.roaming import door, handoff, identity, proofs, sealing
from roamcast.node.roaming.proofs import holds
from roamcast.node.roaming.sealing import PRIME, Sealer, Secrets
from roamcast.node.settings import Settings
from tests.node.roaming_world import DEVICE, World, attached, begun, broker_of, one, published
from tests.node.test_roaming_liars import Liar, liar_world, overheard

PORT = ("random", "now", "broadcast", "unicast", "record", "source", "call_later")
WEAK = [value.to_bytes(256, "big") for value in (0, 1, PRIME - 1, PRIME, PRIME + 1)] + [b"", b"\2"]


def test_the_prime_is_that_of_the_rfc():
    """By its definition in appendix A.1, with e from its series."""
    term, e, k = 1 << 1918 + 64, 0, 0
    while term:
        e, k = e + term, k + 1
        term //= k
    assert PRIME == 2**2048 - 2**1984 + ((e >> 64) + 560316) * 2**64 - 1


@pytest.mark.parametrize("secret", ["", "emulated"])
def test_the_key_is_in_no_datagram(secret, monkeypatch):
    air, encode = [], wire.encode
    monkeypatch.setattr(wire, "encode", lambda *parts: air.append(encode(*parts)) or air[-1])
    world = begun(secret=secret)
    world.hear(DEVICE, [3])
    world.run(6.0)
    device, session = world.sim.brokers[DEVICE], world.sim.brokers[3].sessions.of[DEVICE]
    assert one(world, "handed_over", to=3) and session.key == device._at.key != device._key
    assert air and not any(
        key in datagram for datagram in air for key in (device._key, session.key, session.tickets[0])
    )


def stolen(world: World, name: int) -> tuple[Secrets, wire.Attach]:
    """What the device gives a false broker that answers its KNOCK in this broker's name."""
    device, broker = world.sim.brokers[DEVICE], world.sim.brokers[name].me
    world.hear(DEVICE, [])
    world.run(3.0)
    said, false = overheard(device), Sealer(broker, b"false")
    device._ask(broker)
    invite = wire.Invite(device._at.nonce, bytes(16), false.public)
    device._invited(broker, invite)
    return false.open(device.me, invite, said[-1], holds), said[-1]


@pytest.mark.parametrize("name", [0, 3], ids=["as its broker", "as another"])
@pytest.mark.parametrize(("near", "names_holder"), [(0, False), (2, False), (2, True), (3, True)])
def test_what_a_false_broker_learns_does_not_make_it_the_device(name, near, names_holder):
    world = begun()
    session = world.sim.brokers[0].sessions.of[DEVICE]
    secrets, _ = stolen(world, name)
    events = published(world, 3)
    liar = Liar(world, 5, near)
    liar.host, liar.counter = DEVICE, 100_000
    world.sim.sources[liar.radio] = world.sim.sources[DEVICE]
    for turn, liar.key in enumerate((secrets.key, *secrets.tickets), 9):
        for liar.keys in ({}, dict.fromkeys(world.brokers, liar.key)):
            liar.epoch += 1
            liar.attach(turn, [(0, session.id, 0)] * names_holder, nonce=liar.epoch)
            world.run(0.3)
    assert world.sim.brokers[0].sessions.of.get(DEVICE) is session and not world.kinds("handed_over")
    assert world.drops()["bad_proof" if near else "attach_identity"] and len(session.buffer) == len(events)


def test_a_ticket_and_a_signature_are_good_for_one_move():
    world = begun()
    broker = world.sim.brokers[0]
    (link,), device = broker.routing.links, world.sim.brokers[DEVICE].me
    secrets, said = stolen(world, 1)
    true = wire.Stop(
        *device, said.turn, 7, said.holders, said.signature, (proofs.of_stop(secrets.tickets[0], 7),), (1,), ()
    )
    for change in ({"turn": 99}, {"epoch": 2}, {"route": (9, 1)}, {"holders": ()}):
        broker.link_message(link, true._replace(**change))
    assert world.drops()["bad_proof"] == 4 == handoff.SIGNATURES
    broker.link_message(link, true._replace(turn=100))
    assert world.drops()["too_often"] == 1 and DEVICE in broker.sessions.of
    broker.link_message(link, true)
    assert DEVICE not in broker.sessions.of


def test_a_ticket_for_an_earlier_life_of_a_broker_does_not_make_the_device_an_impostor():
    """The device has attached to the new life, too, but the answer was lost."""
    world, liar = liar_world()
    liar.attach(filters=['kind = "a"'])
    other = Liar(world, 5, 3)
    other.counter, other.keys = 1000, {0: b"of the life before"}
    other.attach(turn=2, holders=[(0, 99, 0)])
    world.run(0.5)
    assert one(world, "handoff")["outcome"] == "unknown" and 5 in world.sim.brokers[3].sessions.of


def test_signatures_are_those_of_a_library_and_nothing_else_verifies():
    for seed in range(8):
        secret, message = Random(seed).randbytes(32), bytes(seed)
        theirs = Ed25519PrivateKey.from_private_bytes(secret)
        signer, signature = theirs.public_key().public_bytes_raw(), theirs.sign(message)
        assert (identity.public(secret), identity.sign(secret, message)) == (signer, signature)
        assert identity.verifies(signer, message, signature)
        assert not identity.verifies(signer, message + b"x", signature)
        assert not identity.verifies(secret, message, signature)
    beyond = (int.from_bytes(signature[32:], "little") + identity._ORDER).to_bytes(32, "little")
    assert not any(identity.verifies(signer, message, one) for one in (b"", bytes(64), signature[:32] + beyond))
    assert not any(identity.verifies(one, message, signature) for one in (b"", bytes(32), b"\xff" * 32))


def test_only_the_broker_opens_a_seal_and_only_for_its_sender():
    device, broker, key = Peer(4, 1), Peer(0, 1), Secrets(b"k" * 16, (b"t" * 16,))
    opener = Sealer(broker, b"right")
    invite = wire.Invite(7, b"c" * 16, opener.public)
    message = Sealer(device, b"own").seal(key, broker, invite, wire.Attach(7, 1, ((1, 2, 3),), (), *[b""] * 5))
    assert opener.open(device, invite, message._replace(sealed=message.sealed[:16] + bytes(16)), holds) is None
    assert opener.open(device, invite, message, holds) == key
    assert Sealer(broker, b"a listener's guess").open(device, invite, message, holds) is None
    assert (
        opener.open(Peer(4, 2), invite, message, holds) is None
        and opener.open(Peer(5, 1), invite, message, holds) is None
    )


def test_the_largest_attach_fits_a_datagram():
    most = 2**32 - 1
    holders, paths = ((most, most, 2**64 - 1),) * 8, ((most,) * 16,) * 8
    message = sealing.fitted(wire.Attach(most, most, holders, paths, bytes(32), bytes(64), b"", b"", b""))
    message = message._replace(public=bytes(256), sealed=bytes(144), proof=bytes(16))
    assert len(message.paths) == 8 and message.paths[3:] == paths[3:]
    assert wire.encoded_size(message) + wire.overhead(tagged=True) <= wire.MAX_DATAGRAM


def test_a_recorded_attach_opens_nothing():
    """Not at once, not behind its own KNOCK, and not at another broker; the session that it opened is gone."""
    world, liar = liar_world()
    recorded = liar.request(77, 1)
    liar.say(recorded)
    liar.say(wire.MoveOut(77, True))
    liar.say(recorded)
    for liar.near in (0, 1):
        world.hear(5, [liar.near])
        liar.say(wire.Knock(77))
        liar.say(recorded)
    assert len(world.kinds("session_opened")) == 1 and world.drops()["attach_unproven"] == 3


def test_an_attach_that_was_held_back_opens_nothing():
    world, liar = liar_world()
    recorded = liar.request(77, 1)
    world.run(door.LASTS)
    liar.say(recorded)
    assert not world.kinds("session_opened") and world.drops()["attach_unproven"] == 1


def test_an_altered_attach_opens_nothing_and_leaves_the_invite_to_the_true_one():
    world, liar = liar_world()
    true = liar.request(77, 1)
    changes = {
        "nonce": 78,
        "turn": 2,
        "holders": ((1, 2, 3),),
        "paths": ((1,),),
        "signer": bytes(32),
        "signature": bytes(64),
        "public": (PRIME - int.from_bytes(true.public, "big")).to_bytes(256, "big"),
        "sealed": bytes([true.sealed[0] ^ 1]) + true.sealed[1:],
        "proof": bytes(16),
    }
    assert set(changes) == set(true._fields)
    for name, value in [*changes.items(), ("sealed", b"")]:
        liar.say(true._replace(**{name: value}))
    assert not world.kinds("session_opened") and world.drops()["attach_unproven"] == len(changes) + 1
    liar.say(true)
    assert world.sim.brokers[0].sessions.of[5].key == liar.key_for(0)


def test_a_device_takes_no_weak_value_and_no_altered_answer():
    world = begun(hears=())
    device = world.sim.brokers[DEVICE]
    said = overheard(device)
    device._ask(Peer(0, 1))
    at = device._at
    for weak in WEAK:
        device._invited(at.broker, wire.Invite(at.nonce, bytes(16), weak))
    assert said == [wire.Knock(at.nonce)]
    for secret in (b"first", b"second"):
        device._invited(at.broker, wire.Invite(at.nonce, bytes(16), Sealer(at.broker, secret).public))
    assert [type(message) for message in said] == [wire.Knock, wire.Attach]
    true = attached(device, at, 5)
    for change in ({"session": 6}, {"refused": "full"}, {"path": (9,)}, {"proof": b""}):
        device._attached(at.broker, true._replace(**change))
    assert broker_of(world) is None and world.drops()["bad_proof"] == len(WEAK) + 4
    device._attached(at.broker, true)
    assert broker_of(world) == 0


def test_invites_and_exponentiations_have_a_rate_and_weak_values_cost_none(monkeypatch):
    world, liar = liar_world()
    true, powers = liar.request(77, 1), []
    with monkeypatch.context() as patch:
        patch.setattr(sealing, "_power", lambda *numbers: powers.append(numbers) or bytes(256))
        for weak in WEAK:
            liar.say(true._replace(public=weak))
        assert not powers
        for _ in range(100):
            world.sim.brokers[0].sessions._attach(Peer(5, 1), true._replace(turn=2))
        assert len(powers) == door.OPENINGS
    with monkeypatch.context() as patch:
        patch.setattr(world.sim.brokers[0].station, "broadcast", liar.overheard.append)  # beyond the rate of unicasts
        for host in range(1000, 2000):
            world.sim.brokers[0].sessions._door.knock(Peer(host, 1), wire.Knock(1))
    assert len(liar.overheard) == 1 + door.INVITES and len(world.kinds("refused")) == 3
    assert world.drops()["attach_busy"] == 1100 - door.OPENINGS - door.INVITES
    world.run(1.0)
    liar.say(true)
    assert 5 in world.sim.brokers[0].sessions.of, "the knocks have not pushed its invite out"


def test_a_real_broker_takes_its_secret_from_the_system_and_not_from_its_random_stream():
    invites = []
    for _ in range(2):
        port = SimpleNamespace(epoch=1, random=Random(1), now=lambda: 0.0)
        broker = daemon.make_broker(Settings(0, "lo", config=NodeConfig()), port)
        said = overheard(broker)
        broker.sessions._door.knock(Peer(4, 1), wire.Knock(7))
        invites += said
    assert invites[0].public != invites[1].public and invites[0].challenge != invites[1].challenge


def forms(secret: bytes) -> list[bytes]:
    """As it is, in hex, as a number, and in base64 at each of the three offsets."""
    shifted = [b64encode(secret[skip:])[:-4] for skip in range(3)]
    return [secret, secret.hex().encode(), str(int.from_bytes(secret, "big")).encode(), *shifted]


def test_journals_replay_handoffs_and_lies_but_no_output_holds_a_secret(tmp_path):
    entropies = [Random(host).randbytes(32) for host in range(4)]
    paths = [tmp_path / f"{host}.journal" for host in range(4)]
    with ExitStack() as stack:

        def make(host: int, *rest) -> Broker:
            return JournaledBroker(stack.enter_context(open_journal(paths[host])), host, *rest, entropy=entropies[host])

        world = begun(make=node_factory(1, frozenset([DEVICE, 5]), make))
        world.hear(DEVICE, [])
        events = published(world, 3)
        world.hear(DEVICE, [2])
        world.run(6.0)
        liar = Liar(world, 5, 3)
        liar.say(liar.request(76, 1)._replace(proof=bytes(16)))
        liar.host, liar.counter = DEVICE, 100_000
        liar.attach(turn=9, holders=[(2, 1, 0)])
        world.run(1.0)
        drops = world.drops()
    assert world.got(DEVICE) == events and one(world, "handed_over", to=2)
    assert drops["attach_unproven"] == drops["bad_proof"] == 1
    for host, path in enumerate(paths):
        made = [
            {"t": round(t, 6), "node": at, "kind": kind, **more} for t, at, kind, more in world.records if at == host
        ]
        assert json.dumps(list(replay(path, pytest.fail))) == json.dumps(made)
        assert path.stat().st_mode & 0o077 == 0

    device = world.sim.brokers[DEVICE]
    sealers = [device._sealer, *(world.sim.brokers[host].sessions._door._sealer for host in range(4))]
    secrets = [
        device._key,
        *(held.key for held in device._holders),
        *entropies,
        *(sealer._exponent.to_bytes(32, "big") for sealer in sealers),
    ]
    secrets += [sealing._power(int.from_bytes(sealer.public, "big"), device._sealer._exponent) for sealer in sealers]
    outputs = b"".join(path.read_bytes() for path in paths) + repr(world.records).encode()
    assert not [form for secret in secrets for form in forms(secret) if form in outputs]


def test_the_journal_of_a_real_broker_does_not_depend_on_its_secret():
    """So nothing in it leads to the secret, in whatever encoding."""
    journals, publics = [io.StringIO(), io.StringIO()], set()
    for journal in journals:

        def make(host, epoch, config, env, decode, journal=journal) -> Broker:
            port = SimpleNamespace(epoch=epoch, **{name: getattr(env, name) for name in PORT})
            return daemon.make_broker(Settings(host, "lo", config=config), port, journal)

        world = World(1, make=node_factory(1, frozenset([1]), make))
        world.run(2.0)
        publics.add(world.sim.brokers[0].sessions._door._sealer.public)
    assert len(publics) == 2 and journals[0].getvalue() == journals[1].getvalue() != ""
