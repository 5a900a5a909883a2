"""Threat model, row 2: delivery is normal within 60 s after an attack stops.

The network is the chain 0 - 1 - 2 - 3, with a device at broker 0. Each attack is a function of the attacker and a step
number. A single step in an idle network is often the harder case, because no later message exposes it.
"""

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.filters import parse
from roamcast.node.types import LinkId, Peer
from tests.node.security.network import MAX_U32, RECOVERY_TIME, SECRET, hello, scatter, warmed_up

DEVICE = 4
DIRECTIONS = ((1, 2), (2, 1), (0, DEVICE), (DEVICE, 0))  # (impersonated host, victim)
ATTACKS = []


def attack(**settings):
    """Register an attack on a network with these settings."""

    def register(function):
        ATTACKS.append(pytest.param(function, settings, id=" ".join([function.__name__, *map(str, settings.values())])))
        return function

    return register


def filter_hashes(attacker):
    return tuple(parse(attacker.network.subscription(host)).hash for host in attacker.network.hosts)


@attack()
def highest_counter(attacker, step):
    for sender, victim in DIRECTIONS:
        attacker.send(Peer(sender, 1), MAX_U32, victim, wire.Challenge(bytes(8)))


@attack()
def false_restart(attacker, step):
    for sender, victim in DIRECTIONS:
        attacker.send(Peer(sender, MAX_U32 - step % 3), step, victim, hello(step, victim))


@attack()
def empty_beacon(attacker, step):
    for sender, victim in DIRECTIONS:
        attacker.spoof(sender, victim, hello(1000 + step))


@attack()
def device_as_neighbor(attacker, step):
    attacker.spoof(DEVICE, 0, wire.MoveOut(attacker.links[DEVICE, 0].link_token, False))
    for sequence in (1, 17, 18, 19):
        attacker.spoof(DEVICE, 0, hello(20 * step + sequence, 0))


@attack()
def invented_neighbors(attacker, step):
    for node in range(100 + 6 * step, 106 + 6 * step):
        for counter in range(1, 5):
            attacker.send(Peer(node, 1), counter, 1, hello(counter, 1, leader=node))
        attacker.send(Peer(node, 1), 5, 1, wire.Relay(1, wire.Join(1, None, (), (node, 1), (), 0)))


@attack()
def reset(attacker, step):
    for sender, victim in DIRECTIONS[::2]:
        attacker.spoof(sender, victim, wire.Reset(attacker.links[sender, victim].link_token))


def acknowledge_jammed_events(attacker, directions, cumulative, selective):
    network = attacker.network
    for sender, victim in directions:
        ((_, link_token, expected),) = attacker.next_segment(victim, sender)
        network.unlink(sender, victim)
        for _ in range(2):
            network.brokers[victim].publish("app", {"x": 0})
        network.run(0.01)
        attacker.spoof(sender, victim, wire.Ack(victim, link_token, expected + cumulative, selective, 0))
        network.link(sender, victim)


@attack()
def false_ack(attacker, step):
    acknowledge_jammed_events(attacker, DIRECTIONS[::2], cumulative=2, selective=0)


@attack()
def false_selective_ack(attacker, step):
    acknowledge_jammed_events(attacker, DIRECTIONS[1::2], cumulative=0, selective=1)


@attack()
def segments_ahead(attacker, step):
    for sender, victim in DIRECTIONS:
        for ahead in range(1, 4):
            attacker.spoof_in_channel(sender, victim, wire.Unsub(()), ahead)


@attack()
def unfinished_message(attacker, step):
    for sender, victim in DIRECTIONS:
        attacker.spoof(sender, victim, wire.ChannelFragment(attacker.next_segment(sender, victim), False, bytes(1000)))


@attack()
@attack(forwarding="covering")
@attack(strategy="leased")
def unsubscribe(attacker, step):
    attacker.spoof_in_channel(2, 1, wire.Unsub(filter_hashes(attacker)))


@attack()
def unsubscribe_device(attacker, step):
    attacker.spoof_in_channel(DEVICE, 0, wire.Unwant(filter_hashes(attacker)))
    attacker.spoof_in_channel(0, DEVICE, wire.Denied(filter_hashes(attacker)))


@attack()
def empty_snapshot(attacker, step):
    attacker.spoof_in_channel(1, 2, wire.Snapshot(0, True, ()))


@attack()
@attack(recovery="combined")
def event_numbers_ahead(attacker, step):
    for source in (0, 2, DEVICE):
        for sequence in (8 + step, 4000, 8000, scatter(step)):
            attacker.spoof_in_channel(3, 2, wire.Event(source, 1, sequence, 0.0, 0, {"x": 0}, b""))


@attack(tree="none", strategy="flood")
def flooded_numbers_ahead(attacker, step):
    for sequence in (8 + step, 8000, scatter(step)):
        attacker.spoof(3, 2, wire.StrategyEvent(b"", 0, wire.Event(0, 1, sequence, 0.0, 0, {"x": 0}, b"")))


@attack()
def leader_sequence_ahead(attacker, step):
    attacker.spoof_in_channel(0, 1, wire.Leader(0, 1, 2**31 + step, 0, False, (0,), 2**62 + step))


@attack()
def false_repair(attacker, step):
    attacker.spoof(2, 1, wire.Relay(scatter(step), wire.Replaced(attacker.links[0, 1], (1, 2, 5), (0, 2, 1))))
    attacker.spoof(2, 1, wire.Rreq(None, step, 2, 1, (), (3, 2), None))


@attack(reconcile="path")
def abandoned_reconfiguration(attacker, step):
    lost_link = LinkId(0, 2, step)
    attacker.spoof_in_channel(2, 1, wire.Reserve(lost_link, attacker.links[0, 1], (2, 1, 0)))
    attacker.network.run(0.1)
    attacker.spoof_in_channel(2, 1, wire.Rec(lost_link, (), ()))
    attacker.spoof_in_channel(0, 1, wire.Unsub(filter_hashes(attacker)))


@attack(make_before_break="on")
def abandoned_exchange(attacker, step):
    for message in (wire.Lock(step, (3, 2, 1), 1), wire.Begin(step), wire.Separator(step, True)):
        attacker.spoof_in_channel(3, 2, message)


@attack(strategy="wrapped")
def early_table_switch(attacker, step):
    for tag in range(3):
        attacker.spoof_in_channel(0, 1, wire.Switch(100 + 3 * step + tag))


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("secret", ["", SECRET], ids=["no key", "key holder"])
@pytest.mark.parametrize(("steps", "idle"), [(1, True), (50, False)], ids=["once", "sustained"])
@pytest.mark.parametrize(("attack_step", "settings"), ATTACKS)
@pytest.mark.expensive_after(4)
def test_delivery_is_normal_60_s_after_the_attack(attack_step, settings, steps, idle, secret):
    network, attacker = warmed_up(4, 0 if "tree" in settings else 1, secret=secret, **settings)
    for step in range(1, steps + 1):
        network.run(0.1)
        attack_step(attacker, step)
    assert attacker.accepted
    network.sniffers.clear()
    (network.run if idle else network.run_workload)(RECOVERY_TIME)
    for _ in range(3):  # a planted segment may displace a later event than the first
        assert not network.delivery_errors()


@pytest.mark.parametrize("host", [1, DEVICE], ids=["broker", "device"])
def test_a_changed_address_is_not_mistaken_for_spoofing(host):
    network, _ = warmed_up(4, 1)
    old_address = network.source
    network.source = lambda node: b"new address" if node == host else old_address(node)
    network.run_workload(15.0)
    assert not network.delivery_errors()


def test_a_restart_with_a_lower_epoch_is_not_mistaken_for_a_replay():
    network, _ = warmed_up()
    for epoch in (41, 6):
        network.crash(1)
        network.epochs[1] = epoch
        network.boot(1)
        network.run_workload(30.0)
        assert not network.delivery_errors()
