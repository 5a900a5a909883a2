"""The text of a gap notice."""

import pytest

from roamcast.node.layers.durable.gap import Gap
from roamcast.node.schema.record_values import GAP_REASONS


@pytest.mark.parametrize(("after", "span"), [(None, "before 7.2.9"), ("7.1.4", "between 7.1.4 and 7.2.9")])
def test_a_notice_names_the_publisher_the_span_and_the_reason(after, span):
    text = str(Gap(7, after, "7.2.9", "overflow"))
    assert text == f"events of node 7 {span} may be missing: {GAP_REASONS['overflow']}"
