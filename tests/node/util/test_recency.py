"""Plain dicts that are bounded by the recency of their entries."""

from roamcast.node.util.recency import put_newest


def test_a_full_dict_loses_the_entry_that_was_stored_longest_ago():
    entries = {}
    for value, key in enumerate("abcad"):
        put_newest(entries, key, value, capacity=3)
    assert list(entries.items()) == [("c", 2), ("a", 3), ("d", 4)]
