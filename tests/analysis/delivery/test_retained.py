"""How long each retained event was its key's value."""

import math

from roamcast.analysis.delivery.state import replacement_times
from tests.analysis.support.chain import columns


def test_a_value_lasts_until_its_key_is_set_or_cleared():
    rows = [(3, "clear", "a", True), (1, "old", "a", False), (2, "new", "a", False), (1.5, "other", "b", False)]
    assert replacement_times(columns("t event key clear", rows)) == {"old": 2, "new": 3, "other": math.inf}
