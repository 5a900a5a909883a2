"""A few short rounds of the campaign (tests/bench/bench_campaign.py runs many), and that it can fail."""

from __future__ import annotations

import random

import pytest

from node import wire
from node.schema import config
from tests.node import campaign


@pytest.mark.parametrize("seed", [1, 5])
@pytest.mark.parametrize("keyed", [False, True])
def test_the_network_is_whole_again_and_with_a_key_was_never_touched(seed, keyed):
    found = campaign.play(seed, keyed, seconds=2.0)
    assert not found.missing and found.untouched is (True if keyed else None) and found.datagrams == 2000, found


def test_it_notices_a_node_that_takes_any_tag(monkeypatch):
    monkeypatch.setattr(wire, "verify", lambda *_: None)
    assert campaign.play(1, keyed=True, seconds=1.0).untouched is False


def test_every_choice_of_every_key_comes_up():
    met = {pair for seed in range(400) for pair in campaign.configuration(random.Random(seed), True).items()}
    choices = {(name, value) for name, value in campaign.choices() if value != config.keys()[name].default}
    assert met == choices | {("secret", "emulated")}
