"""The SQL function `filter_matches`, on the rows that Spark would give it."""

from pyspark.sql import Row

from roamcast.analysis.sql.views import filter_matches


def test_all_constraints_must_hold_and_a_null_gives_null():
    constraints = [Row(name="x", op=op, values=[Row(n=limit)]) for op, limit in ((">", 1.0), ("<", 5.0))]
    events = [[Row(name="x", value=Row(n=value))] for value in (3.0, 7.0)]
    assert [filter_matches(constraints, event) for event in (*events, [], None)] == [True, False, False, None]
    assert (filter_matches([], events[0]), filter_matches(None, events[0])) == (True, None)
