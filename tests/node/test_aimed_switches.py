"""A leader that sends SWITCH too often stops no events between the brokers below it."""

from __future__ import annotations

import pytest

from tests.node.attacked_chain import Field


@pytest.mark.parametrize("config", [{}, {"hierarchical": True}, {"forwarding": "covering"}], ids=str)
@pytest.mark.parametrize(("pause", "burst"), [(1 / 15, 1), (4.0, 7)])
def test_early_switches_empty_no_table(pause, burst, config):
    field, late = Field(4, strategy="wrapped", **config), []
    liar, publisher, subscriber = field.brokers[0].routing, field.brokers[1], field.brokers[3]
    publisher.attach("c", print)
    subscriber.attach("late", late.append)
    field.every(pause, 12.0, lambda i: [liar._switch(100 + 10 * i + k, None) for k in range(burst)])
    field.run(0.55)
    field.every(0.1, 11.0, lambda i: publisher.publish("c", {"x": i}))
    field.run(1.95)
    subscriber.subscribe("late", "x >= 30")
    field.run(10.0)
    assert len(field.got) == 110 and len(late) == 80
    assert any("SWITCH" in one["what"] for one in field.of_kind("refused", 1))

    field.run(2 * field.config.lease)
    field.records.clear()
    publisher.publish("c", {"unwanted": 1})
    publisher.publish("c", {"x": 110})
    field.run(1.0)
    assert len(field.got) == 111 and len(field.of_kind("forwarded", 2)) == 1
