"""The evidence that orders two retained writes, and hosts that have different evidence."""

import math

import pytest

from roamcast.node import wire
from roamcast.node.layers.carry.write_order import is_later
from roamcast.node.wire.events import MAX_AGE
from roamcast.node.wire.stamp import NO_STAMP, Stamp, with_stamp
from tests.support.fault_network import FaultNetwork

REBOOTED = Stamp(uncertainty=math.inf)


@pytest.mark.parametrize(
    ("stamp", "age", "other_stamp", "other_age", "verdict"),
    [
        (NO_STAMP, 10, REBOOTED, 12, True),
        (NO_STAMP, 10, REBOOTED, 11, None),
        (NO_STAMP, 900, REBOOTED, 12, None),
        (REBOOTED, 10, REBOOTED, 900, None),
        (Stamp(waited=20), 0, NO_STAMP, 10, False),
        (Stamp(uncertainty=8), 0, NO_STAMP, 10, True),
        (Stamp(uncertainty=9), 0, NO_STAMP, 10, None),
        (NO_STAMP, MAX_AGE / 1000, NO_STAMP, MAX_AGE / 1000 + 900, None),
        (REBOOTED._replace(date=502), 90, REBOOTED._replace(date=500), 10, True),
        (REBOOTED._replace(date=501), 90, REBOOTED._replace(date=500), 10, None),
        (REBOOTED._replace(date=502), 90, REBOOTED, 10, None),
        pytest.param(Stamp(date=9e9), 90, Stamp(date=500), 10, False, id="a wrong date does not last"),
    ],
)
def test_ages_tell_if_their_intervals_lie_apart_and_otherwise_dates(stamp, age, other_stamp, other_age, verdict):
    event = with_stamp(wire.Event(1, 1, 1, 0.0, 0, {}, b""), stamp)
    other = with_stamp(wire.Event(2, 1, 1, 0.0, 0, {}, b""), other_stamp)
    assert is_later(event, age, other, other_age) is verdict
    assert is_later(other, other_age, event, age) is (None if verdict is None else not verdict)


def values(net):
    return [net.value_at(host, "valve") for host in net.hosts]


@pytest.mark.parametrize("reboot", [False, True])
def test_a_value_from_before_a_reboot_yields_to_one_from_after_it(reboot):
    net = FaultNetwork(2)
    net.start()
    net.publish(0, "valve")
    net.publish(0, "valve")
    net.end(0, "stop", reboot)
    net.run(30)
    net.start(0)
    net.run(15)
    shut = net.publish(1, "valve")
    net.run(10)
    net.set_links([(0, 1)])
    net.run(4)
    assert values(net) == [shut.id] * 2


@pytest.mark.parametrize(("synchronized", "winner"), [((0, 1), 1), ((0,), 0)])
def test_only_two_synchronized_clocks_tell_a_write_from_while_the_other_host_was_off(synchronized, winner):
    net = FaultNetwork(2, synchronized=synchronized)
    net.start()
    net.publish(0, "valve")
    writes = [net.publish(0, "valve")]
    net.run(1)
    net.end(0, "crash", reboot=True)
    net.run(5)
    writes.append(net.publish(1, "valve"))
    net.run(5)
    net.set_links([(0, 1)])
    net.start(0)
    net.run(4)
    assert values(net) == [writes[winner].id] * 2


def test_a_host_that_can_tell_convinces_one_that_cannot():
    net = FaultNetwork(3)
    net.set_links([(0, 1)])
    net.start()
    net.run(3)
    net.publish(0, "valve")
    net.publish(0, "valve")
    net.run(2)
    net.end(0, "crash", reboot=True)
    net.run(5)
    later = net.publish(2, "valve")
    net.run(5)
    net.set_links([(0, 1), (1, 2)])
    net.start(0)
    net.run(6)
    assert values(net) == [later.id] * 3
