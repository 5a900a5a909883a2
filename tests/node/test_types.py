"""Validation of routes, and paths in a tree."""

import pytest

from roamcast.node.types import EventId, LinkId, has_loop, is_valid_route_record, link_text, route_index, tree_path

LOCAL = 5


@pytest.mark.parametrize(
    "route, sender, index",
    [
        ((1, LOCAL), 1, 1),
        ((1, 2, LOCAL, 3), 2, 2),
        ((1, 2, LOCAL, 3), 1, 0),
        ((1, 2, LOCAL, 3), 3, 0),
        ((LOCAL, 1), 1, 0),
        ((1, 2), 2, 0),
        ((), 1, 0),
        ((1, 2, LOCAL, 2), 2, 0),
        ((1, LOCAL, LOCAL), 1, 0),
        ((1, 1, LOCAL), 1, 0),
        ((1, LOCAL, 2, LOCAL), 2, 0),
    ],
)
def test_route_index(route, sender, index):
    assert route_index(route, LOCAL, sender) == index


@pytest.mark.parametrize(
    "route, sender, valid",
    [
        ((1,), 1, True),
        ((1, 2), 2, True),
        ((1, 2), 1, False),
        ((), 1, False),
        ((LOCAL,), LOCAL, False),
        ((LOCAL, 2), 2, False),
        ((2, 1, 2), 2, False),
        ((1, 1, 2), 2, False),
    ],
)
def test_route_record_validation(route, sender, valid):
    assert is_valid_route_record(route, LOCAL, sender) is valid


def test_a_tree_path_turns_at_the_lowest_common_ancestor():
    assert tree_path((4, 2, 1, 0), (5, 3, 1, 0)) == (4, 2, 1, 3, 5)
    assert tree_path((1, 0), (2, 1, 0)) == (1, 2)
    assert tree_path((1, 0), (2, 3)) == ()


def test_a_link_knows_its_ends_and_does_not_take_its_token_for_one():
    link = LinkId.between(5, 2, 9)
    assert [node for node in range(10) if link.has_end(node)] == [2, 5]
    assert [(a, b) for a in range(10) for b in range(10) if link.joins(a, b)] == [(2, 5), (5, 2)]


def test_records_show_links_and_events_in_their_documented_form():
    link = LinkId.between(12, 3, 0xBEEF)
    assert str(link) == link_text(link) == "3-12.0000beef"
    assert (link.other_end(3), link.other_end(12)) == (12, 3)
    assert str(EventId(source=4, epoch=70, sequence=9)) == "4.70.9"


def test_a_route_has_a_loop_if_any_node_recurs():
    assert [has_loop(route) for route in [(), (1, 2, 3), (1, 2, 3, 2, 4)]] == [False, False, True]
