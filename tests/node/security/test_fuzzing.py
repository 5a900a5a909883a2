"""Short rounds of the fuzz campaign, and checks that the campaign can fail."""

from itertools import combinations

import pytest

from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from tests.node.security import fuzzer
from tests.node.security.network import ATTACKER_ADDRESS, SECRET

NON_DEFAULT = [(name, value) for name, value in fuzzer.setting_choices() if value != fuzzer.DEFAULTS[name]]
RIVALS = "aodv", "olsr", "dsdv", "dsr", "gpsr", "odmrp"  # which most settings do not affect
GROUP_SIZE = 6  # settings that one run combines


@pytest.mark.extended
@pytest.mark.parametrize("seed", [1, 5])
@pytest.mark.parametrize("role", fuzzer.ROLES)
@pytest.mark.expensive_after(1)
def test_round_finds_no_violation(role, seed):
    result = fuzzer.run_round(seed, role, datagrams=2000, seconds=2.0)
    assert result.datagrams == 2000
    assert not result.violations
    assert role == "outsider" or result.accepted > 400


@pytest.mark.expensive
def test_round_detects_a_missing_mac_check(monkeypatch):
    monkeypatch.setattr("roamcast.node.wire.datagram.compare_digest", lambda *_: True)
    accepted, records, *_ = fuzzer.run_round(1, "outsider", datagrams=500, seconds=1.0).violations
    assert accepted.startswith("accepted")
    assert records.startswith("records differ")


def test_round_detects_a_leak_and_a_lasting_fault(monkeypatch):
    receive = Broker.datagram_received
    leaked = []

    def faulty_receive(broker, datagram, signal, source):
        if source == ATTACKER_ADDRESS:
            leaked.append(bytes(2_000_000))
        return not leaked and receive(broker, datagram, signal, source)

    monkeypatch.setattr(Broker, "datagram_received", faulty_receive)
    growth, delivery = fuzzer.run_round(1, "no key", datagrams=500, seconds=1.0).violations
    assert growth.startswith("memory")
    assert delivery.startswith("wrong")


@pytest.mark.expensive
def test_random_settings_cover_every_choice():
    seen = {pair for seed in range(400) for pair in fuzzer.random_settings(seed, keyed=True).items()}
    assert seen == {*NON_DEFAULT, ("secret", SECRET)}


@pytest.mark.expensive
@pytest.mark.parametrize("role", fuzzer.ROLES)
def test_round_on_an_encrypted_fixed_network(role, monkeypatch):
    settings = {"tree": "fixed", "max_degree": 3} | ({} if role == "no key" else {"secret": SECRET, "encryption": True})
    monkeypatch.setattr(fuzzer, "random_settings", lambda seed, keyed: settings)
    assert not fuzzer.run_round(1, role, 4000, 10.0).violations


@pytest.mark.expensive
@pytest.mark.parametrize("strategy", ["structureless", "semi_probabilistic", "mpl", "shortest_path"])
def test_round_with_devices_and_without_a_tree(strategy, monkeypatch):
    monkeypatch.setitem(fuzzer.TIMERS, "tree", "none")
    monkeypatch.setattr(fuzzer, "random_settings", lambda seed, keyed: {"strategy": strategy})
    assert not fuzzer.run_round(1, "no key", 4000, 10.0).violations


@pytest.mark.expensive
@pytest.mark.parametrize("seed", [1, 2])
def test_round_with_devices_and_forged_changes_of_mode(seed, monkeypatch):
    monkeypatch.setattr(fuzzer, "random_settings", lambda seed, keyed: {"strategy": "adaptive"})
    assert not fuzzer.run_round(seed, "no key", 4000, 10.0).violations


def is_valid(settings):
    return not any(NodeConfig(**fuzzer.TIMERS | settings).conflicts())


def valid_pairs():
    pairs = [dict(pair) for pair in combinations(NON_DEFAULT, 2) if pair[0][0] != pair[1][0]]
    return [pair for pair in pairs if pair.get("strategy") not in RIVALS and is_valid(pair)]


def covering_array(pairs):
    """Return few valid groups of settings that together hold all pairs, as AETG finds them (Cohen et al., 1997)."""
    uncovered = {frozenset(pair.items()) for pair in pairs}
    groups = []
    for pair in pairs:
        if frozenset(pair.items()) not in uncovered:
            continue
        group = dict(pair)
        while len(group) < GROUP_SIZE:
            gains = {one: sum(frozenset((one, other)) in uncovered for other in group.items()) for one in NON_DEFAULT}
            useful = sorted((one for one in gains if gains[one] and one[0] not in group), key=gains.get, reverse=True)
            best = next((one for one in useful if is_valid(group | dict([one]))), None)
            if best is None:
                break
            group.update([best])
        uncovered -= set(map(frozenset, combinations(group.items(), 2)))
        groups.append(group)
    return groups


def combined_settings():
    """Yield a pair that once crashed, groups that hold every pair, and each pair alone, which no third can mask."""
    yield {"forwarding": "simple", "optimize": "associativity"}
    pairs = valid_pairs()
    for group in covering_array(pairs):
        yield pytest.param(group, marks=pytest.mark.extended)
    for pair in pairs:
        yield pytest.param(pair, marks=pytest.mark.expensive)


@pytest.mark.parametrize("settings", list(combined_settings()), ids=str)
def test_combined_settings_deliver_without_an_attacker(settings):
    network = fuzzer.ring(1, settings | {"secret": SECRET}, roam_until=0.0)
    network.run_workload(12.0)
    assert not network.delivery_errors()
