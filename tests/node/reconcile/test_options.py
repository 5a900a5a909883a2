"""The effect of each setting under each protocol that accepts it. Times are in seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.reconcile.informed import Informed
from roamcast.node.reconcile.notified import Notified
from roamcast.node.reconcile.path import ReconfigurationPath
from roamcast.node.reconcile.timed import Timed
from tests.node.support.reconcile.figure_6 import BLACK, GRAY
from tests.node.support.reconcile.lone_broker import LOCAL, LoneBroker

PATH = (1, LOCAL, 2, 3)


def new_end(protocol, **config):
    """Return a broker that has just opened a replacement link to 2, and the id of the lost link."""
    broker = LoneBroker(protocol, **config)
    broker.add_link(1, GRAY, BLACK)
    broker.forget_output()
    lost, new = broker.link(1, 3), broker.link(LOCAL, 2)
    broker.report(lost, new, PATH, "new_near")
    broker.core.gained(new)
    return broker, lost


def activate(broker, lost, *held):
    if wire.InformedActivate in broker.core.reconciler.routed_handlers:
        broker.core.routed_message(PATH[:2], wire.InformedActivate(lost, 0, 1, tuple(one.hash for one in held)))


def assert_sent_after(broker, seconds, messages):
    broker.wait(seconds - 0.01)
    assert broker.take() == []
    broker.wait(0.02)
    assert broker.take() == messages


@pytest.mark.parametrize("protocol", [Notified, Informed, ReconfigurationPath])
@pytest.mark.parametrize("flush", ["broadcast", "piggyback", "path"])
def test_a_new_end_sends_flush_as_the_setting_says(protocol, flush):
    broker, lost = new_end(protocol, flush=flush)
    activate(broker, lost)
    sent = [message for *_, message in broker.core.take_sent()]
    if flush == "piggyback":
        assert [(type(message), message.reconfiguration_id) for message in sent] == [(wire.SubFlush, lost)]
    else:
        assert [type(message) for message in sent] == [wire.Sub, wire.Flush]
        assert sent[-1] == wire.Flush(lost, PATH if flush == "path" else ())


@pytest.mark.parametrize("protocol", [Notified, Informed, ReconfigurationPath])
@pytest.mark.parametrize(
    ("sender", "path", "recipients"),
    [
        (1, PATH, [2]),
        (2, PATH, [1]),
        (1, (), [2, 4]),
        (4, PATH, [1, 2]),
        (1, (1, LOCAL, 9), [2, 4]),
        (1, (1, LOCAL), []),
    ],
)
def test_flush_follows_its_path_in_either_direction_or_else_goes_to_all(protocol, sender, path, recipients):
    broker = LoneBroker(protocol)
    links = {neighbor: broker.add_link(neighbor) for neighbor in (1, 2, 4)}
    broker.forget_output()
    flush = wire.Flush(broker.link(7, 8), path)
    for _ in range(2):
        broker.core.receive(links[sender], flush)
    assert broker.take() == [(neighbor, "Flush") for neighbor in recipients]


@pytest.mark.parametrize("protocol", [Informed, ReconfigurationPath])
def test_tagged_filters_wait_for_the_subscription_timer(protocol):
    broker, lost = new_end(protocol, subscription_timer=3.0)
    activate(broker, lost, GRAY)
    broker.take()
    assert_sent_after(broker, 3.0, [(2, "Sub")])


def test_a_new_end_does_without_activate_after_the_activate_wait():
    broker, _ = new_end(Informed, activate_wait=3.0)
    assert_sent_after(broker, 3.0, [(2, "Sub"), (2, "Flush")])


@pytest.mark.parametrize("protocol", [Timed, Notified, Informed, ReconfigurationPath])
def test_each_lost_link_to_one_neighbor_has_its_own_timer(protocol):
    timer = "path_wait" if protocol is ReconfigurationPath else "unsubscription_timer"
    broker = LoneBroker(protocol, **{timer: 7.0})
    broker.add_link(4)
    for subscription in (GRAY, BLACK):
        broker.lose(broker.add_link(1, subscription))
        broker.wait(2.0)
    broker.take()
    assert_sent_after(broker, 3.0, [(4, "Unsub")])
    assert_sent_after(broker, 1.99, [(4, "Unsub")])


def test_without_a_path_the_unsubscription_timer_counts_from_the_loss():
    broker = LoneBroker(ReconfigurationPath, path_wait=9.0, unsubscription_timer=5.0)
    broker.add_link(4)
    lost = broker.add_link(1, GRAY)
    broker.lose(lost)
    broker.wait(2.0)
    broker.report(lost, broker.link(4, 2), None, "old_near")
    broker.take()
    assert_sent_after(broker, 3.0, [(4, "Unsub")])
