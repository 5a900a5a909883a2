"""A fourth reading of the node by an attacker: a datagram or two whose effect never ended, and a stranger's junk."""

from __future__ import annotations

import pytest

from node import wire
from node.filters import parse
from tests.node.roaming_world import DEVICE, World, begun, published

WANTED = parse('kind = "a"')


# ---- a device's channel has no digest ---------------------------------------------------------------------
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
