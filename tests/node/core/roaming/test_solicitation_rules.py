"""One search for brokers after another, at a device and at a broker. Times are in seconds."""

from itertools import accumulate

import pytest

from roamcast.node import wire
from roamcast.node.core.roaming import solicitation
from roamcast.node.core.roaming.keepalive import WAIT_AFTER_LINK_UP
from roamcast.node.core.roaming.solicitation import SolicitationResponder, Solicitor
from roamcast.node.types import Peer
from tests.node.support.roaming_peers import DEVICE, IdealChannels, LoneDevice


def broadcast_times(host, seconds=20):
    """Run, and return the times of the broadcasts since the last call, from the first one on."""
    host.run(seconds)
    times = [time - host.broadcasts[0][0] for time, _ in host.broadcasts]
    host.broadcasts.clear()
    return times


def test_each_search_has_its_own_pauses_however_the_previous_one_has_ended():
    host = IdealChannels()
    solicitor = Solicitor(host, lambda: False)
    for _ in range(2):
        solicitor.start_in_new_cell()
        assert broadcast_times(host) == pytest.approx([0, *accumulate(solicitation.PAUSES_IN_NEW_CELL[:-1])])
        solicitor.start()
        solicitor.stop()
        assert broadcast_times(host) == [0]
        solicitor.start()
        solicitor.start()
        assert broadcast_times(host) == pytest.approx([0, *accumulate(solicitation.PAUSES[:-1])])


def test_a_broker_answers_each_round_once_unless_enough_others_have_answered_in_that_round():
    host = IdealChannels()
    host.two_way = {}
    handlers = SolicitationResponder(host, host, lambda: True).hop_handlers
    for others in (solicitation.ENOUGH_ANSWERS, solicitation.ENOUGH_ANSWERS - 1) * 2:
        for device in (DEVICE, DEVICE + 1):
            handlers[wire.Solicit](Peer(device, 1), wire.Solicit())
        for broker in range(others):
            handlers[wire.Available](Peer(broker + 1, 1), wire.Available())
        assert len(broadcast_times(host)) == (others < solicitation.ENOUGH_ANSWERS)


def test_after_each_change_of_cell_a_device_soon_moves_to_the_broker_that_answers_even_if_it_was_avoided():
    host = LoneDevice()
    host.in_range = {1}
    host.accept(session=77)
    for broker in (2, 1, 2):
        host.run(1)
        host.device._selector.back_off(broker)
        host.in_range = {broker}
        start = host.time
        host.device.link_up()
        host.receive(broker, wire.Available())
        assert host.accept(session=77)[0] == broker
        assert host.time - start == pytest.approx(WAIT_AFTER_LINK_UP)


def test_a_broker_that_is_back_in_range_starts_a_new_history_each_time():
    host = LoneDevice()
    host.device.move_out()
    qualities = []
    for _ in range(3):
        host.in_range = {1}
        host.run(2)
        candidate = host.device._selector._candidates[1]
        qualities.append((candidate.quality(host.time), host.time - candidate.entry.first_heard_at))
        host.in_range = set()
        host.run(20)
    assert qualities == qualities[:1] * 3


@pytest.mark.parametrize(("ago", "has_answer", "asks"), [(0.049, False, False), (0.051, False, True), (9, True, False)])
def test_a_device_skips_its_turn_just_after_another_has_asked_or_a_broker_has_answered(ago, has_answer, asks):
    host = IdealChannels()
    solicitor = Solicitor(host, lambda: has_answer)
    solicitor.overheard()
    host.run(ago)
    solicitor.start()
    assert len(host.broadcasts) == asks


@pytest.mark.parametrize(("neighbors", "longest"), [(0, 0.004), (4, 0.02), (40, 0.06)])
def test_the_answers_are_spread_over_a_slot_for_each_broker_up_to_a_limit(neighbors, longest):
    host = IdealChannels()
    host.two_way = dict.fromkeys(range(1, neighbors + 1))
    SolicitationResponder(host, host, lambda: True).hop_handlers[wire.Solicit](Peer(DEVICE, 1), wire.Solicit())
    host.run(1)
    assert host.broadcasts == [(longest / 2, wire.Available())]
