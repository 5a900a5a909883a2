"""Durable subscriptions of hosts that are awake, or in range, for less than a heartbeat takes to cross the network."""

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.node.storage import PARTS
from tests.support.fault_network import FaultNetwork


def sleeper(awake, seed, roams=False, **churn):
    """A sensor wakes every 20 s. Five commands wait for its durable subscription, two hops away."""
    rhythm = {"distribution": "fixed", "uptime": awake, "downtime": 20 - awake, "phase": 20, "hosts": ["sensor"]}
    return {
        "run": {"duration": 130, "seed": seed},
        "hosts": {"names": ["sink", "relay", "sensor"]},
        "mobility": {"model": "static", "positions": [[0, 0], [100, 0], [200, 0]]},
        "churn": rhythm | churn,
        "workload": {
            "catch_up": True,
            "roam": ["sensor"] if roams else [],
            "subscribe": [{"hosts": ["sensor"], "filter": 'kind = "command"'}],
            "publish": [{"hosts": ["sink"], "at": 30, "every": 20, "until": 120, "event": {"kind": "command"}}],
        },
    }


def commands(tables):
    """Return the numbers of the commands in the order of their first delivery."""
    numbers = {}

    def on_record(time, host, kind, fields):
        if kind == "delivered":
            numbers.setdefault(int(fields["event"].rsplit(".")[-1]), time)

    observe(topologies.build(tables), on_record)
    return list(numbers)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("awake", "keys"),
    [
        (0.5, {"crash_share": 1, "reboot": True}),
        (0.5, {"crash_share": 0}),
        (0.5, {"crash_share": 1, "reboot": True, "roams": True}),
        (2, {"crash_share": 0}),
    ],
)
def test_a_subscriber_that_sleeps_gets_all_its_commands(awake, keys):
    assert commands(sleeper(awake, seed=3, **keys)) == [1, 2, 3, 4, 5]


def test_a_roaming_client_that_wakes_does_not_wait_for_a_beacon():
    net = FaultNetwork(2, roaming=[1])
    net.set_links([(0, 1)])
    net.start(0)
    for _ in range(6):
        net.run(5.1)  # each waking meets the beacons at another phase
        net.start(1)
        net.run(0.05)
        assert net.nodes[1].broker == 0
        net.end(1, "crash", reboot=True)


def test_a_roaming_client_that_wakes_asks_again_as_soon_as_it_has_a_broker():
    net = FaultNetwork(3, roaming=[2])
    net.set_links([(0, 1), (1, 2)])
    net.start()
    reader = net.subscribe(2)
    net.run(6)
    commands = [net.publish(0).id]
    net.run(2)
    for _ in range(3):
        net.end(2, "stop", reboot=True)
        net.run(1)
        commands.append(net.publish(0).id)
        net.run(20)
        net.start(2)
        net.run(0.25)
        assert [delivery.id for delivery in reader.deliveries] == commands


def test_a_publisher_that_wakes_for_half_a_second_hands_over_its_log():
    net = FaultNetwork(3)
    net.set_links([(0, 1)])
    net.start()
    reader = net.subscribe(0)
    net.run(6)
    reading = net.publish(2)
    net.run(0.1)
    net.end(2, "crash", reboot=True)
    net.set_links([(0, 1), (1, 2)])
    net.run(1)
    net.start(2)
    net.run(0.5)
    assert [delivery.id for delivery in reader.deliveries] == [reading.id]


def test_events_that_take_several_wakings_arrive_and_leave_no_parts_behind():
    net = FaultNetwork(2)
    net.set_links([(0, 1)])
    net.start()
    reader = net.subscribe(1)
    net.run(6)
    net.end(1, "crash", reboot=True)
    files = [net.publish(0, size=200_000).id for _ in range(2)]
    wakings = 0
    while len({delivery.id for delivery in reader.deliveries}) < 2 and wakings < 30:
        net.run(70)  # longer than the routing keeps the events
        net.start(1)
        net.run(0.5)
        net.end(1, "stop", reboot=True)
        wakings += 1
    assert [delivery.id for delivery in reader.deliveries] == files
    assert wakings > 3
    net.run(6)
    assert net.sim.disks[1].tables[PARTS] == []


def test_a_power_cut_keeps_the_parts_that_have_just_arrived():
    net = FaultNetwork(2)
    net.set_links([(0, 1)])
    net.start()
    net.subscribe(1)
    net.run(6)
    net.end(1, "crash", reboot=True)
    net.publish(0, size=200_000)
    net.run(70)
    net.start(1)
    net.run(0.22)  # less than the interval between two ordinary commits
    net.end(1, "crash", reboot=True)
    assert len(net.sim.disks[1].tables[PARTS]) > 3


def test_a_value_that_has_missed_its_writers_disk_still_reaches_a_durable_subscriber():
    net = FaultNetwork(3, roaming=[2])
    net.set_links([(0, 1)])
    net.start()
    reader = net.subscribe(2)
    net.run(3)
    logged = net.publish(0)
    net.run(1)
    net.sim.disks[0].is_full = True
    value = net.publish(0, "valve")
    net.run(2)
    net.end(0, "crash", reboot=True)
    net.sim.disks[0].is_full = False
    net.start(0)
    net.run(3)
    net.set_links([(0, 1), (1, 2)])
    net.run(10)
    assert not value.is_confirmed
    assert [delivery.id for delivery in reader.deliveries] == [logged.id, value.id]
