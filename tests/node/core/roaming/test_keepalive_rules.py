"""When a device probes its broker, asks for others and leaves. Beacons are due every 0.5 s."""

from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.core.roaming.broker_selection import BrokerSelector
from roamcast.node.core.roaming.keepalive import Keepalive
from roamcast.node.core.roaming.solicitation import Solicitor
from roamcast.node.types import Peer
from tests.node.support.roaming_peers import IdealChannels

BROKER, OTHER = Peer(1, 1), Peer(2, 1)
LINK_TOKEN = 55


class Prober(IdealChannels):
    """The keepalive of a device that has received each beacon of BROKER, the last one just now."""

    keyed = False

    def __init__(self, saturated=False):
        super().__init__()
        self.is_saturated = lambda: saturated
        self.timeouts = []
        self._counters = count(1)
        self.selector = BrokerSelector(self)
        solicitor = Solicitor(self, lambda: False)
        self.keepalive = Keepalive(self, self.selector, solicitor, self, self._on_timeout, lambda: b"digest")
        for sequence in range(1, 61):
            self.run(0.5)
            self.hear(BROKER)
            self.selector.on_hello(BROKER, wire.Hello(sequence, 500, (), 0, 0, 0, False, ()))
        self.keepalive.start(BROKER, LINK_TOKEN)

    def _on_timeout(self):
        self.timeouts.append(len(self.sent))

    def hear(self, broker):
        assert self.selector.accept(broker, next(self._counters), b"")

    def hear_answer(self):
        self.hear(OTHER)
        self.selector.on_available(OTHER)
        self.keepalive.on_available()


@pytest.mark.parametrize(("saturated", "probed_after"), [(False, 0.585), (True, 0.65)])
def test_a_missing_beacon_is_probed_after_margin_and_jitter_and_later_on_a_saturated_channel(saturated, probed_after):
    device = Prober(saturated)
    for poll in (0.15, 0.4, 0.65):
        device.call_later(poll, device.keepalive.poll)
    device.run(probed_after - 0.005)
    assert not device.sent
    device.run(0.01)
    assert device.sent == [(1, wire.Alive(LINK_TOKEN, b"digest"))]


@pytest.mark.parametrize(
    ("sent_after", "saturated", "is_probed"), [(0.1, False, True), (-0.1, False, False), (0.1, True, False)]
)
def test_unanswered_data_is_probed_only_if_the_broker_is_silent_on_a_free_channel(sent_after, saturated, is_probed):
    device = Prober(saturated)
    sent_at = device.time + sent_after
    device.run(0.2)
    device.keepalive.on_unanswered_data(sent_at)
    assert len(device.take(wire.Alive)) == is_probed


@pytest.mark.parametrize(
    ("saturated", "is_heard", "leaves"), [(False, False, True), (True, False, False), (False, True, False)]
)
def test_a_device_solicits_and_leaves_after_three_tries_only_if_its_broker_is_silent_on_a_free_channel(
    saturated, is_heard, leaves
):
    device = Prober(saturated)
    device.run(2.001)
    if is_heard:
        device.hear(BROKER)
    assert (len(device.sent), device.broadcasts) == (1, [])
    device.hear_answer()
    device.run(0.2)
    assert device.timeouts == [3] * leaves
    assert bool(device.broadcasts) == leaves


def test_only_the_brokers_answer_for_this_attachment_ends_the_probe_and_the_search():
    device = Prober()
    device.run(2.001)
    for sender, link_token in [(OTHER, LINK_TOKEN), (BROKER, LINK_TOKEN + 1)]:
        device.keepalive.on_served(sender, wire.Served(link_token, ()))
    device.run(0.1)
    assert len(device.take(wire.Alive)) == 3
    device.keepalive.on_served(BROKER, wire.Served(LINK_TOKEN, ()))
    device.broadcasts.clear()
    device.run(1.99)
    assert (device.sent, device.broadcasts, device.timeouts) == ([], [], [])
    device.run(0.02)
    assert len(device.sent) == 1
