"""The rules of stall detection, on one node whose neighbors are silent."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Neighborhood
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.layers.stalls import StallDetection
from roamcast.node.types import LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from tests.node.support.lone_node import LoneNode

LINK = LinkId.between(0, 1, 7)


class Watcher(LoneNode):
    """Node 0, with the two-way neighbors 1 to 5. `stalls` has the times at which it has suspected a link."""

    def __init__(self, is_seeker=True):
        super().__init__()
        self.limiter = RateLimiter(self.env)
        self.stalls = []
        neighbors = Neighborhood()
        neighbors.two_way = {node: Peer(node, 1) for node in range(1, 6)}
        monitor = CongestionMonitor(self.config.data_rate)
        monitor.sample_first_try(0.001, self.time)  # a link that carries events has measured its round trip
        self.layer = StallDetection(
            self, neighbors, monitor, lambda _: is_seeker, lambda _: self.stalls.append(self.time)
        )

    def hear(self, sender, notice):
        self.layer.hop_handlers[wire.Stalled](Peer(sender, 1), notice)

    def receive_stream(self, gap):
        """Receive 100 events, and return the time of the last."""
        for _ in range(100):
            self.run(gap)
            self.layer.data_received(LINK)
        return self.time


def test_the_end_of_a_stream_is_noticed_as_quickly_after_a_long_pause():
    node = Watcher()
    for count in (1, 2):
        last_at = node.receive_stream(0.1)
        assert len(node.stalls) == count - 1
        node.run(3600)
        assert node.stalls[count - 1 :] == [pytest.approx(last_at + 0.15, abs=0.01)]


def test_only_the_seeker_awaits_a_stream_and_only_one_that_is_quicker_than_beacons():
    for node, gap in (Watcher(is_seeker=False), 0.1), (Watcher(), 0.9):
        node.receive_stream(gap)
        node.run(10)
        assert node.stalls == []


def test_a_link_stalls_three_times_in_a_row_and_then_every_ten_seconds():
    node = Watcher()
    for _ in range(2):
        start = node.time
        node.stalls.clear()
        for _ in range(15):
            node.layer.asks_for_ack(LINK)
            node.run(1.0)
        assert [int(at - start) for at in node.stalls][:3] == [0, 1, 2]
        assert len(node.stalls) == 4
        node.run(3600)


def test_a_link_that_has_closed_meanwhile_does_not_stall():
    node = Watcher()
    node.layer.asks_for_ack(LINK)
    node.layer.channel_closed(LINK)
    node.run(5)
    assert node.stalls == []


@pytest.mark.parametrize(("is_seeker", "notices"), [(True, []), (False, [wire.Stalled(0, 1, 7, False)])])
def test_only_the_end_that_cannot_replace_the_link_broadcasts_its_stall(is_seeker, notices):
    node = Watcher(is_seeker)
    node.layer.asks_for_ack(LINK)
    node.run(1)
    assert ([notice for _, notice in node.broadcasts], len(node.stalls)) == (notices, 1)


@pytest.mark.parametrize(("others", "repeats"), [((), 1), ((3,), 1), ((3, 4), 0), ((3, 4, 5), 0)])
def test_a_neighbor_repeats_a_notice_unless_two_others_have(others, repeats):
    node = Watcher()
    notice = wire.Stalled(1, 2, 7, False)
    for turn in (1, 2):
        for sender in (1, *others):
            node.hear(sender, notice)
        node.run(60)
        assert len(node.broadcasts) == turn * repeats


@pytest.mark.parametrize(
    ("origin", "seeker", "is_client", "repeats"),
    [(1, 9, False, 0), (1, 9, True, 1), (9, 2, False, 0), (9, 2, True, 0)],
)
def test_a_notice_is_repeated_only_from_a_neighbor_and_for_a_neighbor_or_a_client(origin, seeker, is_client, repeats):
    node = Watcher()
    node.hear(origin, wire.Stalled(origin, seeker, 7, is_client))
    node.run(1)
    assert len(node.broadcasts) == repeats


def test_the_notices_for_many_links_are_limited_and_repeated_again_after_a_pause():
    node = Watcher()
    for turn in (1, 2):
        for client in range(10, 30):
            node.hear(1, wire.Stalled(1, client, 7, True))
        node.run(60)
        assert len(node.broadcasts) == 8 * turn


@pytest.mark.parametrize(("return_gap", "asks"), [(None, True), (0.02, False)])
def test_a_rare_event_asks_for_an_ack_unless_a_stream_in_return_will_carry_one(return_gap, asks):
    node = Watcher(is_seeker=False)
    answers = []
    for _ in range(3):
        if return_gap:
            node.receive_stream(return_gap)
        else:
            node.run(2)
        answers.append(node.layer.asks_for_ack(LINK))
    assert answers == [asks] * 3
