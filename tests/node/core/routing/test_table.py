"""The subscription table's digests, and batches of filters."""

from hypothesis import given
from hypothesis import strategies as st

from roamcast.node.core.base import capacity
from roamcast.node.core.routing.table import MAX_BATCH_BYTES, SubscriptionTable, batches
from roamcast.node.filters import parse


def test_batches_fit_a_datagram_and_a_long_filter_goes_alone():
    filters = [parse(f"x = {i}") for i in range(200)] + [parse('long = "' + "y" * 1000 + '"')]
    cut = list(batches(filters))
    assert [f for part in cut for f in part] == filters
    assert cut[-1] == (filters[-1],)
    assert all(len(part) <= 64 and sum(len(f.key) for f in part) <= 900 for part in cut[:-1])
    assert list(batches([])) == []


def test_the_table_digest_equals_the_digest_of_its_filter_set():
    table = SubscriptionTable()
    filters = [parse(f"x = {i}") for i in range(5)]
    for f in filters:
        table.add("a", f)
    for f in reversed(filters):
        table.add("b", f)
    assert table.digest("a") == table.digest("b") != table.digest("nobody")
    table.remove("a", filters[2].hash)
    assert table.digest("a") != table.digest("b")
    table.add("a", filters[2])
    assert not table.add("a", filters[2])
    assert table.digest("a") == table.digest("b")
    for f in filters:
        table.remove("a", f.hash)
    assert table.digest("a") == table.digest("nobody")
    assert not table.filters_of("a")
    assert len(table) == 5


@given(st.lists(st.tuples(st.booleans(), st.integers(0, 5), st.sampled_from(["l", "m"])), max_size=40))
def test_matching_returns_all_matching_filters(changes):
    table = SubscriptionTable()
    filters = [parse(f"x >= {k}") for k in range(6)]
    for add, k, hop in changes:
        table.add(hop, filters[k]) if add else table.remove(hop, filters[k].hash)
        for x in (0, 3, 9):
            assert table.matching({"x": x}) == sorted(key for key, one in table if one.matches({"x": x}))


def test_each_batch_is_as_full_as_its_bytes_allow():
    overhead = len(parse(f"x = '{'x' * 280}'").key) - 280
    filters = [parse(f"x = '{letter * (MAX_BATCH_BYTES // 3 - overhead)}'") for letter in "abcdefg"]
    assert list(map(len, batches(filters))) == [3, 3, 1]


def test_tables_share_both_limits_and_a_known_filter_needs_only_an_entry(monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_FILTERS", capacity.FilterLimit(3, 100, 1000))
    monkeypatch.setattr(capacity, "TABLE_ENTRIES", 6)
    table = SubscriptionTable()
    table.share_capacity(3)
    known = parse("x = 1")
    table.add("a", known)
    assert (table.exceeded_by(known), table.exceeded_by(parse("x = 2"))) == (None, ("filters", 1))
    table.add("b", known)
    assert table.exceeded_by(known) == ("entries", 2)
