"""Threat model, row 3: with signatures, a key holder cannot publish in another's name.

The tests of the signature module cover the indirect paths, such as backfill, recovery and handoff.
"""

import pytest

from tests.node.security.network import SECRET, warmed_up

FORGERIES = {  # from a genuine event of publisher 0, and one that the attacker has signed as host 2
    "unsigned": lambda genuine, own: genuine._replace(sequence=99, signature=b""),
    "reused signature": lambda genuine, own: genuine._replace(sequence=99, payload=b"forged"),
    "attacker's signature": lambda genuine, own: own._replace(source=0, sequence=99),
}


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("signatures", [True, False], ids=["signed", "control"])
@pytest.mark.parametrize("forgery", FORGERIES)
def test_an_impersonated_event_is_delivered_only_without_signatures(forgery, signatures):
    network, attacker = warmed_up(3, secret=SECRET, signatures=signatures)
    received = []
    network.brokers[1].attach("victim", received.append)
    network.brokers[1].subscribe("victim", "x = 0")
    for publisher in (0, 2):
        network.brokers[publisher].publish("app", {"x": 0})
        network.run(0.5)
    attacker.spoof_in_channel(2, 1, FORGERIES[forgery](*received))
    network.run(0.5)
    assert attacker.accepted == 1
    assert [event.source for event in received] == ([0, 2] if signatures else [0, 2, 0])
