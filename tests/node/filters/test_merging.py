"""Perfect mergers of a set of filters."""

from roamcast.node.filters import Constraint, Filter, parse
from tests.node.support.mergers import mergers


def merged(*texts):
    """Return the members of each merger as text."""
    return {str(merger): sorted(map(str, members)) for merger, members in mergers(map(parse, texts)).items()}


def test_filters_merge_attribute_by_attribute_and_the_others_stay():
    grid = [f"a = {a} and b = {b}" for a in (1, 2) for b in (3, 4)]
    assert merged(*grid, "c < 5", "c > 5", "d in [1, 2]", "d = 3", "a = 1 and e = 3", "*") == {
        "a in [1, 2] and b in [3, 4]": grid,
        "c != 5": ["c < 5", "c > 5"],
        "d in [1, 2, 3]": ["d = 3", "d in [1, 2]"],
        "a = 1 and e = 3": ["a = 1 and e = 3"],
        "*": ["*"],
    }


def test_many_topics_merge_regardless_of_their_order_and_a_new_one_changes_only_its_group():
    *topics, new = (Filter([Constraint("x", "=", [number])]) for number in range(41))
    cache = {}
    before = mergers(topics, cache)
    assert before == mergers(reversed(topics))
    assert sorted(value for merger in before for value in merger.constraints[0].values) == list(range(40))
    after = mergers([*topics, new], cache)
    assert after == mergers([new, *topics])
    assert (len(before), len(after.keys() - before.keys()), len(cache)) == (2, 1, 2)
