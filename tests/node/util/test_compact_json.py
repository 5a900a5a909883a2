"""JSON without white space."""

import json
import math

from roamcast.node.util.compact_json import dumps


def test_the_result_is_that_of_the_standard_encoder_without_spaces_or_escaped_letters():
    value = {"z": [1, 2.5, None, (True, math.inf)], "a": {"é": 'line\n"two"', 7: []}}
    assert dumps(value) == json.dumps(value, separators=(",", ":"), ensure_ascii=False)
