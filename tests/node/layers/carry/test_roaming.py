"""The retained values of a roaming client. It is host 2, and the brokers 0 and 1 do not hear each other."""

import pytest

from roamcast.node import wire
from roamcast.node.layers.carry.roaming import OFFER_DELAY
from tests.support.fault_network import FaultNetwork, Watcher


def attached(**config):
    net = FaultNetwork(3, roaming=[2], **config)
    net.set_links([(0, 2)])
    net.start()
    net.run(2)
    return net


def sent(net, message):
    net.sim.flush_records()
    rows = (row for _, host, kind, fields in net.records if (host, kind) == (2, "traffic") for row in fields["sent"])
    return sum(row["messages"] for row in rows if row["type"] == message.name)


@pytest.mark.parametrize("writer", [0, 2])
def test_each_subscriber_gets_the_value_once_whether_the_earlier_ones_stay_or_not(writer):
    net = attached()
    value = net.publish(writer, "valve")
    watchers = []
    for name in "abc":
        net.run(1)
        watchers.append(Watcher(net.nodes[2], name))
        net.run(1)
        if name == "a":
            net.nodes[2].detach(name)
    assert [watcher.received for watcher in watchers] == [[value.id]] * 3


def test_a_subscriber_that_starts_out_of_range_gets_the_value_on_its_return():
    net = attached()
    value = net.publish(0, "valve")
    net.watch(2)
    net.run(1)
    net.set_links([])
    net.run(4)
    second = Watcher(net.nodes[2], "second")
    net.set_links([(0, 2)])
    net.run(2)
    assert net.watchers[2].received == second.received == [value.id]


@pytest.mark.parametrize("has_older_value", [False, True])
def test_a_subscriber_gets_a_write_that_no_broker_has_yet_and_gets_it_once(has_older_value):
    net = attached()
    if has_older_value:
        net.publish(0, "valve")
    net.set_links([])
    net.run(4)
    value = net.publish(2, "valve")
    net.watch(2)
    net.nodes[2].attach("brief", pytest.fail)
    net.nodes[2].subscribe("brief", "wanted = true")
    net.nodes[2].detach("brief")
    net.run(0.1)
    assert net.watchers[2].received == [value.id]
    net.set_links([(0, 2)])
    net.run(5)
    assert net.watchers[2].received == [value.id]


@pytest.mark.parametrize("config", [{}, {"signatures": True, "secret": "emulated", "backfill_window": 1.0}])
def test_a_broker_with_an_older_value_gets_the_newer_one_and_does_not_pass_its_own_on(config):
    net = attached(**config)
    net.publish(1, "valve")
    net.publish(1, "valve")
    net.run(5)
    newer = net.publish(0, "valve")
    net.watch(2)
    net.run(2)
    net.set_links([(1, 2)])
    net.run(6)
    assert (net.watchers[2].received, net.value_at(1, "valve")) == ([newer.id], newer.id)


def test_a_write_that_has_waited_out_of_range_is_as_old_as_it_is():
    net = attached()
    net.set_links([])
    net.run(4)
    net.publish(2, "valve")
    net.publish(2, "valve")
    net.run(5)
    newer = net.publish(0, "valve")
    net.run(5)
    net.set_links([(0, 2)])
    net.run(3)
    assert net.value_at(0, "valve") == newer.id


def test_confirmed_writes_outlast_power_cuts_until_a_broker_has_them_on_its_disk():
    net = attached()
    net.set_links([])
    writes = {f"key{number}": net.publish(2, f"key{number}").id for number in range(40)}
    net.run(0.1)
    net.end(2, "crash", reboot=True)
    net.start(2)
    net.sim.disks[0].is_full = True
    for broker in (0, 1):
        net.set_links([(broker, 2)])
        net.run(5)
        assert {key: net.value_at(broker, key) for key in writes} == writes
    offers = sent(net, wire.CarryOffer)
    net.end(2, "stop", reboot=True)
    net.run(6)
    net.start(2)
    net.run(3)
    assert sent(net, wire.CarryOffer) == offers > 0


def test_a_write_wins_over_the_value_that_the_client_has_just_received():
    net = attached()
    net.watch(2)
    for _ in range(4):  # Ages cannot order writes that are so close.
        net.run(5)
        net.publish(0, "valve")
        net.publish(0, "valve")
        net.run(0.05)
        answer = net.publish(2, "valve")
        net.run(2)
        assert net.value_at(0, "valve") == net.value_at(2, "valve") == answer.id


def test_a_write_may_replace_a_value_whose_offer_is_on_its_way():
    net = attached()
    for _ in range(2):
        net.publish(2, "valve")
        net.run(OFFER_DELAY + 1e-6)
        latest = net.publish(2, "valve")
        net.run(5)
        offers = sent(net, wire.CarryOffer)
        net.run(5)
        assert (net.value_at(0, "valve"), sent(net, wire.CarryOffer)) == (latest.id, offers)
