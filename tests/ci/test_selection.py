"""The budgets for changed subjects and for the rotation."""

from tests.ci.selection import Case, affected, shards


def test_the_budget_goes_to_the_closest_and_cheapest_tests():
    distances = {"own": 0, "near": 1, "far": 2, "other": None}
    cases = [Case(f"{file}::{cost}", "extended", cost) for file in reversed(distances) for cost in (5, 2)]
    chosen, left = affected(cases, distances, budget=10)
    assert [case.nodeid for case in chosen] == ["own::2", "own::5", "near::2"]
    assert left == 3


def test_a_slow_test_runs_only_for_its_own_subject():
    own = Case("own::test", "slow", 1)
    assert affected([own, Case("near::test", "slow", 1)], {"own": 0, "near": 1}, budget=10) == ([own], 0)


def test_every_test_is_in_one_shard_even_if_it_exceeds_the_budget():
    cases = [Case(f"file::{index}", "slow", cost) for index, cost in enumerate([4, 6, 1, 30, 2])]
    assert [[case.cost for case in shard] for shard in shards(cases[::-1], budget=10)] == [[4, 6], [1], [30], [2]]
