"""The cost of decoding CBOR."""

import cbor2
import pytest

from roamcast.node.schema import canonical


@pytest.mark.parametrize(
    ("value", "steps"),
    [
        ([0x80, 0x8080, 2**31 + 0x80, 2**40, 1.5, None], 4 + 6),
        ([b"\x80" * 23, b"\x80" * 24, b"\x80" * 300, "é" * 20], 4 + 4),
        ({"a": [[], {}], "b": -200}, 4 * 4 + 3),
        ([[]] * 20, 4 * 21),
    ],
    ids=["numbers", "strings", "nested", "only arrays"],
)
def test_an_item_costs_one_step_whatever_its_bytes_and_a_container_four(value, steps):
    encoded = cbor2.dumps(value)
    assert canonical.steps(encoded, 1000) == steps
    assert [canonical.exceeds(encoded, limit) for limit in (steps - 1, steps)] == [True, False]
