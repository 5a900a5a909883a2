"""When a missing event is requested, and from whom."""

import pytest

from roamcast.node import wire
from roamcast.node.strategies.mesh.mpl.history import MAX_ENTRIES, History, split_tags, wire_size
from roamcast.node.strategies.mesh.mpl.requests import MAX_REQUESTED, Listing, Requests
from tests.node.support.recovery.budget_nodes import BudgetNode, Charges, saturate

SMALL = Listing(0.0, is_large=False)


class Node(BudgetNode):
    def __init__(self, **config):
        super().__init__(**config)
        self.history = History()
        self.is_receiving = False
        self.requests = Requests(self, self.budget, self.history, lambda: self.is_receiving)

    def sent(self):
        return [(time, request.recipient, request.tags) for time, request in self.broadcasts]


def test_five_attempts_ask_the_holder_at_doubling_intervals():
    node = Node()
    node.requests.add(3, {b"aaa": SMALL}, 0.1)
    node.run(20)
    times = [0.12, 0.29, 0.61, 1.23, 2.45]
    assert node.sent() == [(time, 3, b"aaa") for time in times]


def test_a_listing_after_the_last_attempt_starts_over():
    node = Node()
    node.requests.add(3, {b"aaa": SMALL}, 0.0)
    node.run(2.4)
    node.requests.add(4, {b"aaa": SMALL}, 0.0)
    node.run(0.1)
    assert node.sent()[5:] == [(2.42, 4, b"aaa")]


def test_the_latest_holder_is_asked():
    node = Node()
    for holder in (3, 4):
        node.requests.add(holder, {b"aaa": SMALL}, 0.0)
    node.run(0.1)
    assert node.sent() == [(0.02, 4, b"aaa")]


def test_an_event_that_arrives_is_not_requested():
    node = Node()
    node.requests.add(3, {b"aaa": SMALL}, 0.1)
    node.requests.remove(b"aaa")
    node.run(5)
    assert not node.sent()


def test_an_overheard_request_postpones_the_own_one_but_never_advances_it():
    node = Node()
    node.requests.add(3, {b"aaa": SMALL}, 0.0)
    node.requests.add(3, {b"bbb": SMALL}, 5.0)
    node.requests.overheard([b"aaa", b"bbb"])
    node.run(0.2)
    assert node.sent() == [(0.17, 3, b"aaa")]


def test_an_earlier_request_does_not_wait_for_a_later_one():
    node = Node()
    node.requests.add(3, {b"aaa": SMALL}, 0.1)
    node.requests.add(3, {b"bbb": SMALL}, 0.0)
    node.run(0.15)
    assert node.sent() == [(0.02, 3, b"bbb"), (0.12, 3, b"aaa")]


def test_one_request_names_one_holder_and_the_latest_events_first():
    node = Node()
    node.requests.add(3, {b"aaa": Listing(1.0, False), b"ccc": Listing(3.0, False)}, 0.0)
    node.requests.add(4, {b"bbb": Listing(2.0, False)}, 0.0)
    node.run(0.1)
    assert node.sent() == [(0.02, 3, b"cccaaa"), (0.08, 4, b"bbb")]


def test_a_large_event_is_not_requested_while_fragments_arrive():
    node = Node()
    node.is_receiving = True
    node.requests.add(3, {b"aaa": Listing(0.0, is_large=True), b"bbb": SMALL}, 0.0)
    node.run(0.05)
    node.is_receiving = False
    node.run(0.05)
    assert node.sent() == [(0.02, 3, b"bbb"), (0.08, 3, b"aaa")]


def test_requests_and_missing_events_are_bounded():
    node = Node()
    node.requests.add(3, {number.to_bytes(3): Listing(number, False) for number in range(MAX_ENTRIES + 1)}, 0.0)
    node.run(0.03)
    [(_, _, tags)] = node.sent()
    assert list(map(int.from_bytes, split_tags(tags))) == [MAX_ENTRIES - 1 - index for index in range(MAX_REQUESTED)]


def test_a_request_waits_for_its_turn_and_omits_the_events_that_arrive_meanwhile():
    node = Node()
    node.budget.charge(1.5)
    node.requests.add(3, {b"aaa": SMALL, b"bbb": SMALL}, 0.0)
    node.run(0.9)
    node.requests.remove(b"aaa")
    node.run(0.2)
    assert node.sent() == [(pytest.approx(1.0, abs=0.05), 3, b"bbb")]


@pytest.mark.parametrize(("is_saturated", "size", "share"), [(False, 1000, 1.0), (True, 1000, 0.1), (True, 100, 0.1)])
def test_the_requests_and_their_repairs_take_the_share_of_the_budget(is_saturated, size, share):
    node = Node(base_rate=1e6)
    load = node.budget.load
    node.history.add(node.event(0, size), node.time)
    if is_saturated:
        saturate(load)
    node.requests.add(3, {number.to_bytes(3): SMALL for number in range(500)}, 0.0)
    node.run(3)  # the slow start
    node.broadcasts.clear()
    node.run(4)
    repairs = sum(len(split_tags(tags)) for _, _, tags in node.sent())
    airtime = repairs * load.broadcast_airtime(wire_size(node.event(0, size)))
    airtime += sum(load.broadcast_airtime(wire.encoded_size(request)) for _, request in node.broadcasts)
    assert airtime == pytest.approx(4 * share, rel=0.04)


def test_a_request_pays_for_itself_and_for_a_repair_of_each_event():
    node = Node()
    node.history.add(node.event(0, 500), node.time)
    charges = Charges(node.budget)
    node.requests.add(3, {b"aaa": SMALL, b"bbb": SMALL}, 0.0)
    node.run(0.03)
    [(_, request)] = node.broadcasts
    sizes = [wire.encoded_size(request), *[wire_size(node.event(0, 500))] * 2]
    assert charges.recovery == pytest.approx(sum(map(node.budget.load.broadcast_airtime, sizes)))
