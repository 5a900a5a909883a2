"""The sender's and the receiver's rules for messages with QoS 0. Timestamps are in microseconds."""

import math

from roamcast.extensions.deployment.mqtt.ordering import Predecessors, ReorderBuffer, first_level

SECOND = 1_000_000
START = 9000 * SECOND


def predecessors_of(*messages):
    """Return the predecessor of each message, given as its time since the start (s), topic and size."""
    predecessors = Predecessors()
    found = []
    for seconds, topic, size in messages:
        found.append(predecessors.of(topic, START + seconds * SECOND))
        predecessors.add(topic, START + seconds * SECOND, size)
    return found


def test_a_leading_slash_belongs_to_the_first_level():
    assert list(map(first_level, ["a", "a/b/c", "/a/b", ""])) == ["a", "a", "/a", ""]


def test_a_message_names_its_predecessor_while_its_group_has_had_several_topics_lately():
    found = predecessors_of((0, "a/1", 0), (1, "b/1", 0), (2, "a/2", 0), (3, "a/2", 0), (4, "a/2", 0), (8, "a/1", 0))
    assert found == [None, None, (START, 500, "a/1"), (START + 2 * SECOND, 500, ""), None, None]


def test_the_wait_covers_the_largest_message_of_the_last_three_seconds():
    sizes = 12_500, 25_000, 1250, 0, 0, 2500, 0
    found = predecessors_of(*((seconds, f"a/{seconds}", size) for seconds, size in enumerate(sizes)))
    assert [predecessor.wait for predecessor in found[1:]] == [1500, 2500, 2500, 2500, 2500, 700]


def test_a_topic_that_might_not_fit_an_attribute_is_not_named():
    assert predecessors_of((0, "a/" + "é" * 256, 0), (1, "a/1", 0)) == [None, None]


def test_each_group_waits_until_its_own_deadline():
    buffer = ReorderBuffer()
    for key, timestamp, after, deadline in [
        ("a", 20, 10, 5.0),
        ("a", 30, 20, 9.0),
        ("a", 50, 40, 8.0),
        ("b", 2, 1, 7.0),
    ]:
        assert buffer.put(key, timestamp, after, deadline, (key, timestamp)) == []
    assert buffer.take_overdue(4.9) == []
    for deadline, items in [(5.0, [("a", 20), ("a", 30)]), (7.0, [("b", 2)]), (8.0, [("a", 50)])]:
        assert buffer.deadline == deadline
        assert buffer.take_overdue(deadline) == items
    assert buffer.deadline == math.inf


def test_an_overtaken_message_leaves_at_once_and_does_not_turn_the_order_back():
    buffer = ReorderBuffer()
    assert buffer.put("a", 30, 0, 1.0, "third") == ["third"]
    assert buffer.put("a", 20, 10, 1.0, "second") == ["second"]
    assert buffer.put("a", 40, 30, 1.0, "fourth") == ["fourth"]
    assert (buffer.is_overtaken("a", 39), buffer.is_overtaken("b", 39)) == (True, False)
