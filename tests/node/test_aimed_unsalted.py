"""Python salts the hashes of text and bytes, but not those of numbers. A member must not choose where the keys of a
large table stand: each lookup would then pass thousands of them, for the price of one step."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.filters import Constraint, Filter, Index, parse, zones
from roamcast.node.ids import LinkId
from roamcast.node.routing.table import SubscriptionTable
from tests.node.test_aimed import grown, say

PERIOD = 61  # an integer's hash is its remainder by 2**61 - 1, so a run of that many bits adds nothing


def runs_of_filters(runs: int) -> frozenset[Filter]:
    """The filters of each run match or fail together."""
    return frozenset(parse(f"b{run} = 1 and z{n} exists") for run in range(runs) for n in range(10, 10 + PERIOD))


def test_a_member_cannot_give_the_cells_of_a_zone_one_hash(monkeypatch):
    """With 15 runs, 23 datagrams made each slice take seconds."""
    cut, seen = zones._cut, []
    monkeypatch.setattr(zones, "_cut", lambda cells, *more: seen.append(cells) or cut(cells, *more))
    sum(zones.measuring(frozenset([parse("x exists")]), runs_of_filters(5)))
    assert len(seen[-1]) == len(set(map(hash, seen[-1]))) == 2**5 - 1


def test_cells_of_many_filters_count_by_their_width(monkeypatch):
    def steps() -> int:
        return sum(zones.measuring(frozenset([parse("x exists")]), runs_of_filters(4)))

    narrow = steps()
    monkeypatch.setattr(zones, "WIDE", PERIOD)
    assert steps() > narrow + 4 * PERIOD * (2**4 - 1)


def test_a_member_cannot_choose_where_its_values_and_filters_stand():
    values = [*range(1, 17), *(n + 0.5 for n in range(16))]
    filters = [Filter([Constraint("a", "in", values), Constraint("b", "!=", [n])]) for n in range(40)]
    table, link = SubscriptionTable(), LinkId(0, 1, 2)
    for wanted in filters:
        table.add(link, wanted)
    index = table.links
    (kind,) = next(iter(index._entries.values())).block._kinds.values()
    chosen = {*map(hash, values), *range(40), *map(hash, filters)}
    for keys in (index._equal["a"], kind._slots, index._entries):
        assert len(keys) >= len(values) and chosen.isdisjoint(map(hash, keys))


def test_equal_numbers_still_stand_in_one_place():
    index = Index()
    for text in ("a = 0", "a = 1", "a = true", 'a = "0x1"', f"a = {2**53}"):
        index.add(parse(text), text)
    for value, text in ((-0.0, "a = 0"), (1.0, "a = 1"), (True, "a = true"), (2.0**53, f"a = {2**53}")):
        assert index.match({"a": value}) == {text}


def test_no_counter_is_kept_under_the_only_bytes_without_a_salt():
    world = grown((0, 1), recovery="subscriber_pull")
    say(world, 1, 0, wire.Counters(((b"", ((5, 1, 1),)), (bytes(16), ((5, 1, 1),)))))
    world.run(0.1)
    assert hash(b"") == 0 and list(world.brokers[0].recovery._latest._highest) == [(bytes(16), 5, 1)]
