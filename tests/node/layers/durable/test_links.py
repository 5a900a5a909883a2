"""The field `silences`."""

from roamcast.node.layers.durable import links
from roamcast.node.layers.durable.links import NO_EVENT, Link


def test_links_and_hints_count_back_from_the_last_event_and_the_later_of_two_equal_hints_wins():
    stated = [Link(11, 48), Link(12, NO_EVENT, 0), Link(13, -2, 777)]
    hinted = [Link(0xABCD0001, 30), Link(0xABCD0002, 20), Link(0x12340000, NO_EVENT)]
    field = links.encode(50, 9, stated, hinted, nonce=1)
    assert links.decode(field, 50) == (9, {link.tag: link for link in stated}, {0xABCD: 30, 0x1234: NO_EVENT})


def test_short_tags_that_collide_with_one_nonce_differ_with_another():
    assert links.short_tag(0xABCD0001, 0x9E3779B0) != links.short_tag(0xABCD0002, 0x9E3779B0)


def test_an_own_tag_differs_by_generation_version_and_filters():
    assert len({links.own_tag(*parts) for parts in [(1, 2, 3), (9, 2, 3), (1, 9, 3), (1, 2, 9)]}) == 4
