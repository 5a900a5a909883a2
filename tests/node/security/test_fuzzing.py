"""Short rounds of the fuzz campaign, and checks that the campaign can fail."""

from itertools import combinations

import pytest

from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from tests.node.security import fuzzer
from tests.node.security.network import ATTACKER_ADDRESS, SECRET

NON_DEFAULT = [(name, value) for name, value in fuzzer.setting_choices() if value != fuzzer.DEFAULTS[name]]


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


def valid_pairs():
    """Yield all valid pairs of settings. The pair in the default tier once crashed."""
    for pair in map(dict, combinations(NON_DEFAULT, 2)):
        if pair.get("strategy") in ("aodv", "olsr", "dsdv", "dsr", "gpsr", "odmrp"):  # too many pairs for CI
            continue
        if len(pair) == 2 and not any(NodeConfig(**fuzzer.TIMERS | pair).conflicts()):
            regression = pair == {"forwarding": "simple", "optimize": "associativity"}
            yield pytest.param(pair, id=str(pair), marks=() if regression else pytest.mark.extended)


@pytest.mark.parametrize("pair", list(valid_pairs()))
def test_pair_of_settings_delivers_without_an_attacker(pair):
    network = fuzzer.ring(1, pair | {"secret": SECRET}, roam_until=0.0)
    network.run_workload(12.0)
    assert not network.delivery_errors()
