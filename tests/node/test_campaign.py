"""A few short rounds of the campaign (tests/bench/bench_campaign.py runs many), and that it can fail."""

from __future__ import annotations

import random
from itertools import combinations

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.schema import config
from tests.node import campaign


@pytest.mark.parametrize("seed", [1, 5])
@pytest.mark.parametrize("keyed", [False, True])
def test_the_network_is_whole_again_and_with_a_key_was_never_touched(seed, keyed):
    found = campaign.play(seed, keyed, seconds=2.0)
    assert not found.missing and found.untouched is (True if keyed else None) and found.datagrams == 2000, found


def test_it_notices_a_node_that_takes_any_tag(monkeypatch):
    verify = wire.verify

    def only_copies(datagram, *rest):
        """Only its tag says whom a copy is for. If bystanders took copies, they would answer each other for ever."""
        if len(datagram) < wire._LAYOUT.size:
            verify(datagram, *rest)

    monkeypatch.setattr(wire, "verify", only_copies)
    assert campaign.play(1, keyed=True, seconds=1.0).untouched is False


def test_every_choice_of_every_key_comes_up():
    met = {pair for seed in range(400) for pair in campaign.configuration(random.Random(seed), True).items()}
    choices = {(name, value) for name, value in campaign.choices() if value != config.keys()[name].default}
    assert met == choices | {("secret", "emulated")}


def _pairs():
    """Any two choices that go together. The campaign found the one that is not marked as slow."""
    others = [(name, value) for name, value in campaign.choices() if value != config.keys()[name].default]
    for pair in map(dict, combinations(others, 2)):
        if len(pair) == 2 and not any(NodeConfig(**campaign.TIMES | pair).mismatches()):
            found = pair == {"forwarding": "simple", "optimize": "associativity"}
            yield pytest.param(pair, id=str(pair), marks=() if found else pytest.mark.slow)


@pytest.mark.parametrize("pair", list(_pairs()))
def test_any_two_choices_deliver_without_an_attacker(pair):
    field = campaign.Field(1, True, pair | {"secret": "emulated"})
    field.work(8.0)
    field.work(4.0, walking=False)
    assert not field.missing()
