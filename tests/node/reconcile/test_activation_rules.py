"""One broker as an end of informed link activation. Each test takes the same broker through two reconfigurations."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.reconcile import MAX_RECONFIGURATIONS
from roamcast.node.reconcile.informed import Informed
from roamcast.node.reconcile.notified import Notified
from roamcast.node.reconcile.path import ReconfigurationPath
from tests.node.support.reconcile.figure_6 import BLACK, GRAY, T_S
from tests.node.support.reconcile.lone_broker import LOCAL, LoneBroker

PATH = (1, LOCAL, 2, 3)


@pytest.mark.parametrize("protocol", [Informed, ReconfigurationPath])
@pytest.mark.parametrize("is_early", [False, True])
def test_each_activate_holds_its_filters_back_for_t_s_even_if_it_precedes_the_link(protocol, is_early):
    broker = LoneBroker(protocol)
    previous = broker.add_link(1, GRAY, BLACK)
    for held, other in ((GRAY, BLACK), (BLACK, GRAY)):
        for _ in range(2 * MAX_RECONFIGURATIONS):  # of links that never open
            broker.core.routed_message(PATH[:2], wire.InformedActivate(broker.link(1, 3), 0, 1, ()))
        lost, new = broker.link(1, 3), broker.link(LOCAL, 2)
        activate = wire.InformedActivate(lost, 0, 1, (held.hash,))
        if is_early:
            broker.core.routed_message(PATH[:2], activate)
        broker.report(lost, new, PATH, "new_near")
        broker.core.gained(new)
        if not is_early:
            broker.core.routed_message(PATH[:2], activate)
        broker.wait(T_S - 0.01)
        assert [message for *_, message in broker.core.take_sent()] == [wire.Sub((other,), None), wire.Flush(lost, ())]
        broker.wait(0.02)
        assert broker.core.take_sent() == [(2, "Sub", wire.Sub((held,), None))]
        broker.lose(new)
    assert list(broker.core.routing.links) == [previous]


@pytest.mark.parametrize("protocol", [Informed, ReconfigurationPath])
def test_a_new_link_that_is_lost_while_it_waits_is_never_activated(protocol):
    broker = LoneBroker(protocol)
    for _ in range(2):
        lost, new = broker.link(1, 3), broker.link(LOCAL, 2)
        broker.report(lost, new, PATH, "new_near")
        broker.core.gained(new)
        broker.lose(new)
        broker.settle()
        assert not broker.records("link_activated") + broker.take()


def test_an_old_end_that_is_also_the_new_end_needs_no_activate():
    broker = LoneBroker(Informed)
    broker.add_link(4, GRAY)
    for _ in range(2):
        lost, new = broker.add_link(3, BLACK), broker.link(LOCAL, 2)
        broker.forget_output()
        broker.lose(lost)
        broker.report(lost, new, (LOCAL, 2, 3), "old_near", "new_near")
        broker.core.gained(new)
        assert broker.recorded("link_activated", "cause") == ["shared"]
        assert (broker.take(), broker.routed) == ([(2, "Sub"), (2, "Flush")], [])
        broker.lose(new)


@pytest.mark.parametrize("protocol", [Notified, Informed, ReconfigurationPath])
@pytest.mark.parametrize("is_early", [False, True])
def test_each_flush_ends_the_deferral_even_if_it_precedes_the_loss(protocol, is_early):
    broker = LoneBroker(protocol)
    other = broker.add_link(1)
    for _ in range(2):
        lost = broker.add_link(3, BLACK)
        if is_early:
            broker.core.receive(other, wire.Flush(lost, ()))
        broker.forget_output()
        broker.lose(lost)
        if not is_early:
            broker.core.receive(other, wire.Flush(lost, ()))
        assert broker.take() == [(1, "Unsub")]
        assert broker.recorded("unsubscriptions_processed", "cause") == ["flush"]


@pytest.mark.parametrize("path", [(LOCAL, 1, 3), (4, LOCAL, 1, 2, 3)])
def test_an_old_end_sends_no_activate_along_a_path_that_lacks_the_new_link_or_this_end(path):
    broker = LoneBroker(Informed)
    broker.report(broker.link(LOCAL, 3), broker.link(1, 2), path, "old_near")
    assert (broker.routed, broker.core.drops) == ([], ["bad_path"])


def test_the_fragments_of_activate_fit_a_datagram_on_a_long_route():
    broker = LoneBroker(Informed)
    broker.add_link(1)
    lost = broker.add_link(3, *[parse(f"x = {number}") for number in range(70)])
    broker.lose(lost)
    broker.report(lost, broker.link(1, 2), (LOCAL, *range(1 << 20, (1 << 20) + 58), 1, 2, 3), "old_near")
    assert [len(message.filters) for _, message in broker.routed] == [45, 25]


def test_the_records_of_an_activation_name_the_lost_and_the_new_link():
    broker = LoneBroker(Informed)
    broker.add_link(1, GRAY, BLACK)
    lost, new = broker.link(1, 3), broker.link(LOCAL, 2)
    broker.report(lost, new, PATH, "new_near")
    broker.core.gained(new)
    broker.core.routed_message(PATH[:2], wire.InformedActivate(lost, 0, 1, (GRAY.hash, BLACK.hash)))
    broker.settle()
    activated = {"reconfiguration_id": str(lost), "link": str(new), "held_filters": 2, "cause": "informed"}
    assert broker.records("link_activated") == [(LOCAL, activated)]
    assert broker.records("subscriptions_released") == [(LOCAL, {"link": str(new)})]


@pytest.mark.parametrize("protocol", [Notified, Informed, ReconfigurationPath])
def test_a_sub_that_carries_flush_keeps_its_request_for_backfill(protocol):
    broker = LoneBroker(protocol, flush="piggyback")
    link = broker.add_link(1)
    requests = []
    broker.core.routing.handle_sub = lambda *arguments: requests.append(arguments)
    broker.core.receive(link, wire.SubFlush((GRAY,), 1500, broker.link(7, 8)))
    assert requests == [(link, (GRAY,), 1500)]
