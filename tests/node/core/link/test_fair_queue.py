"""The fair queue's turns and drops, and the flows of events."""

from roamcast.extensions.papers import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.fair_queue import (
    FLOWS_PER_PUBLISHER,
    NO_EVENT,
    QUANTUM,
    FairQueue,
    flow_of,
    flow_of_message,
)


def filled(**flows):
    """Return a queue of items such as "a0", from a list of sizes for each flow."""
    queue = FairQueue()
    for flow, sizes in flows.items():
        for index, size in enumerate(sizes):
            queue.add(flow, f"{flow}{index}", f"{flow}{index}", size)
    return queue


def drain(queue):
    return list(iter(queue.pop, None))


def test_flows_get_equal_bytes_and_keep_their_order():
    queue = filled(a=[QUANTUM] * 3, b=[QUANTUM // 2 + 1] * 4)
    assert drain(queue) == ["a0", "b0", "b1", "a1", "b2", "b3", "a2"]
    assert (len(queue), queue.bytes, queue.peek(), queue.drop()) == (0, 0, None, None)


def test_a_large_item_costs_its_flow_several_turns():
    assert drain(filled(a=[3 * QUANTUM, 1], b=[QUANTUM] * 4)) == ["a0", "b0", "b1", "b2", "a1", "b3"]


def test_a_new_flow_goes_before_those_with_a_backlog():
    queue = filled(a=[QUANTUM] * 3, b=[QUANTUM] * 3)
    assert [queue.pop(), queue.pop()] == ["a0", "b0"]
    queue.add("c", "c0", "c0", 10)
    assert queue.pop() == "c0"


def test_a_flow_that_keeps_running_empty_cannot_starve_another():
    queue = filled(a=[QUANTUM] * 3)
    queue.pop()
    sent = []
    for index in range(4):
        queue.add("b", index, "b", 10)
        sent.append(queue.pop())
        queue.peek()
    assert "a1" in sent


def test_peek_shows_the_next_item_and_changes_no_turn():
    flows = {"a": [900] * 5, "b": [200] * 9, "c": [3000, 10]}
    queue = filled(**flows)
    for expected in drain(filled(**flows)):
        assert queue.peek() == queue.peek() == queue.pop() == expected


def test_an_item_is_found_and_removed_by_its_key():
    queue = filled(a=[10, 20, 30], b=[40])
    assert not queue.add("b", "a1", "other", 5)
    assert queue.get("a1") == queue.remove("a1") == "a1"
    assert queue.get("a1") is queue.remove("a1") is None
    assert queue.remove("b0") == "b0"
    assert (queue.bytes, list(queue), drain(queue)) == (40, ["a0", "a2"], ["a0", "a2"])


def test_the_oldest_item_of_the_flow_with_most_bytes_is_dropped():
    queue = filled(a=[10] * 5, b=[45, 45])
    assert [queue.drop(), queue.drop(), queue.drop()] == ["b0", "a0", "b1"]


def test_an_item_that_is_sent_in_parts_shares_the_turns():
    queue = filled(a=[5 * QUANTUM], b=[10])
    queue.charge(QUANTUM)
    queue.shrink("a0", QUANTUM)
    assert (queue.bytes, queue.bytes_by_flow()) == (4 * QUANTUM + 10, {"a": 4 * QUANTUM, "b": 10})
    assert (queue.oldest(), list(queue.items_of("b")), drain(queue)) == ("a0", ["b0"], ["b0", "a0"])


def event(source=1, **attributes):
    return wire.Event(source, 1, 1, 0.0, 0, attributes, b"")


def test_a_flow_is_a_publisher_and_a_topic_or_else_a_kind():
    assert flow_of(event(kind="status", level=1)) == flow_of(event(kind="status", level=2))
    assert flow_of(event(topic="a", kind="status")) == flow_of(event(topic="a", kind="picture"))
    events = [event(kind="status"), event(kind="picture"), event(2, kind="status"), event(topic="a"), event()]
    assert len({flow_of(one) for one in events}) == len(events)


def test_a_message_is_in_the_flow_of_the_event_that_it_wraps():
    status = event(kind="status")
    messages = [wire.HandOut(1, False, wire.Late(0, status)), wire.Gray(7, status), wire.Reset(7)]
    assert [flow_of_message(one, NodeConfig()) for one in messages] == [flow_of(status), flow_of(status), NO_EVENT]


def test_a_publisher_has_a_bounded_number_of_flows():
    assert len({flow_of(event(kind=number)) for number in range(1000)}) == FLOWS_PER_PUBLISHER


def test_the_events_of_a_publisher_share_one_flow_if_they_are_tagged_for_pull_recovery():
    events = [event(1, kind="status"), event(1, kind="picture"), event(2, kind="status")]
    first, second, other = (flow_of_message(wire.TaggedEvent(*one[:7], (), ()), NodeConfig()) for one in events)
    assert NO_EVENT != first == second != other
