"""Who answers a greeting, and how often."""

import pytest

from roamcast.node.core.link.discovery.greetings import Greetings
from tests.node.support.lone_node import LoneNode

STARTING, ESTABLISHED = 8, 9  # sequence numbers


def test_only_beacons_between_a_starting_and_an_established_node_are_greetings():
    greetings = Greetings(LoneNode())
    pairs = [(STARTING, ESTABLISHED), (ESTABLISHED, STARTING), (1, STARTING), (ESTABLISHED, 500)]
    assert [greetings.is_greeting(*pair) for pair in pairs] == [True, True, False, False]


@pytest.mark.parametrize(("neighbors", "answers"), [(8, 1), (15, 1), (17, 0), (200, 0)])
def test_among_many_neighbors_only_a_share_answers(neighbors, answers):
    assert Greetings(LoneNode()).early_beacons(ESTABLISHED, neighbors) == answers  # the node draws 0.5


def test_the_answers_to_a_loop_of_restarts_are_limited_and_recover_after_a_pause():
    node = LoneNode()
    greetings = Greetings(node)
    for _ in range(2):
        assert [greetings.early_beacons(ESTABLISHED, 200) for _ in range(9)] == [0] * 9  # these cost no answer
        assert [greetings.early_beacons(ESTABLISHED, 3) for _ in range(6)] == [1, 1, 1, 1, 0, 0]
        node.run(2.5)
        assert [greetings.early_beacons(ESTABLISHED, 3) for _ in range(2)] == [1, 0]
        node.run(3600)


def test_a_starting_node_always_answers_twice_and_has_arrived_until_it_is_established():
    greetings = Greetings(LoneNode())
    assert not greetings.has_just_arrived(1)
    assert [greetings.early_beacons(1, 200) for _ in range(9)] == [2] * 9
    assert (greetings.has_just_arrived(STARTING), greetings.has_just_arrived(ESTABLISHED)) == (True, False)
