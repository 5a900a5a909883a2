"""`roamcast sub` warns about a filter that no event can match."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node.filters import FilterError, parse, why_unsatisfiable
from tests.node.support.host.loopback_node import Node
from tests.support.command import here


@pytest.mark.parametrize(
    "text",
    [
        "a > 5 and a < 3",
        "a = 1 and a = 2",
        "a = 1 and a != 1",
        "a in [1, 2] and a > 2",
        "a > 3 and a <= 3",
        'a = "x" and a > 1',
        'a != "x" and a != 1',
        'b = 1 and a prefix "x" and a < 3',
        'a > "b" and a < "a"',
    ],
)
def test_a_contradiction_is_detected(text):
    assert why_unsatisfiable(parse(text))


@pytest.mark.parametrize("text", ["a in [1,000, 2,000]", "zip = 01234", "a > -010"])
def test_leading_zeros_are_refused(text):
    with pytest.raises(FilterError, match="leading zero"):
        parse(text)


NUMBERS = st.integers(-3, 3)
PARTS = st.builds("{} {} {}".format, st.sampled_from("ab"), st.sampled_from(["=", "!=", "<", "<=", ">", ">="]), NUMBERS)


@given(st.lists(PARTS, min_size=1, max_size=4).map(" and ".join), st.fixed_dictionaries({"a": NUMBERS, "b": NUMBERS}))
def test_a_satisfiable_filter_is_not_reported(text, event):
    if parse(text).matches(event):
        assert not why_unsatisfiable(parse(text))


@pytest.mark.expensive
def test_sub_prints_the_warning(tmp_path):
    node = Node(tmp_path)
    node.start()
    try:
        node.ready()
        result = here("sub", "--control", node.socket, "-W", 0.01, "a > 5 and a < 3", "a > 5", cwd=tmp_path)
    finally:
        node.end()
    assert result.stderr.count("warning: no event can ever match") == 1
