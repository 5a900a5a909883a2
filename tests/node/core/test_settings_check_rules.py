"""The comparison of settings at node 0, one message at a time."""

import pytest

from roamcast.node import wire
from roamcast.node.core.settings_check import SettingsCheck
from roamcast.node.types import LinkId, Peer
from tests.node.support.roaming_peers import IdealChannels, event

LINK = LinkId(0, 4, 7)
COLORED = {"tree": "colored", "strategy": "colored", "diameter": 3, "lease": 2.5, "refresh": 0.5}


class Checker(IdealChannels):
    def __init__(self, **config):
        super().__init__(**config)
        self.check = SettingsCheck(self, self)

    def differences(self):
        return self.recorded("settings_differ", "neighbor", "key", "ours", "theirs")


@pytest.mark.parametrize(
    ("first", "second", "differences"),
    [
        ({}, {"make_before_break": "on"}, [("make_before_break", "off", "on")]),
        ({"location_tables": True}, {}, [("location_tables", "true", "false")]),
        ({"strategy": "adaptive"}, {"strategy": "subscription"}, []),
        ({"strategy": "wrapped", "lease": 20}, {"strategy": "wrapped", "lease": 40}, [("lease", "20", "40")]),
        (COLORED | {"root": 12345678}, COLORED | {"root": 12345679}, [("root", "12345678", "12345679")]),
    ],
)
def test_a_difference_names_the_neighbor_and_both_values(first, second, differences):
    ours, theirs = Checker(**first), Checker(**second)
    theirs.check.announce(LINK)
    ours.check.link_handlers[wire.Settings](LINK, theirs.take_one(wire.Settings))
    assert ours.differences() == [(4, *difference) for difference in differences]


def test_the_hop_messages_of_each_neighbor_reveal_its_strategy_and_its_retransmissions():
    node = Checker(strategy="subscription")
    for neighbor in (4, 4, 5):
        node.check.unhandled_message(neighbor, wire.Mode(1, 0, 0))
    node.check.unhandled_message(4, wire.Once(((0, 7),), event(1)))
    assert node.differences() == [
        (4, "strategy", "subscription", "adaptive"),
        (5, "strategy", "subscription", "adaptive"),
        (4, "retransmission", "true", "false"),
    ]


def test_an_adaptive_node_handles_only_the_flooded_events_that_have_its_header():
    node = Checker(strategy="adaptive")
    seen = []
    handlers = node.check.wrap_hop_handlers(
        {wire.StrategyEvent: lambda sender, message: seen.append("handled")}, lambda *_: seen.append("unhandled")
    )
    for header in (b"h", b""):
        handlers[wire.StrategyEvent](Peer(4, 1), wire.StrategyEvent(header, 0, event(1)))
    assert (seen, node.drops) == (["handled", "unhandled"], ["misplaced"])
