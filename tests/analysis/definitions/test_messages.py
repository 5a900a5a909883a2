"""The phrases that messages share."""

from roamcast.analysis.definitions.messages import enumerate_briefly, format_times, list_counts, list_hosts


def test_a_long_list_ends_with_the_number_of_the_others():
    assert enumerate_briefly("abcdefgh") == "a, b, c, d, e, f, g, h"
    assert enumerate_briefly("abcdefghi") == "a, b, c, d, e, f, g, h and 1 more"


def test_hosts_are_distinct_and_in_the_order_of_their_ids():
    assert list_hosts([3, 3], {3: "ann"}) == "host ann"
    assert list_hosts([10, 3, 2, 3], {3: "ann"}) == "hosts 2, ann, 10"


def test_counts():
    assert list_counts({"SUB": 1, "EVENT": 2000}) == "EVENT (2,000), SUB (1)"
    assert [format_times(count) for count in (1, 2)] == ["once", "2 times"]
