"""The cache for functions of filters."""

from roamcast.node.filters import parse
from roamcast.node.filters.caching import Cached


def test_results_are_kept_by_all_arguments_until_those_exceed_the_limit():
    a, b, c = (parse(f"x = {number}") for number in (1, 2, 3))
    calls = []
    count = Cached(lambda *filters: calls.append(filters) or len(calls), max_bytes=4 * len(a.key))
    pairs = [(a, b), (b, a), (a, b), (a, c), (a, b), (a, c), (b, a), (a, c)]
    assert [count(*pair) for pair in pairs] == [1, 2, 1, 3, 4, 3, 5, 6]
