"""Which hosts run a roaming client, and with which token."""

from roamcast.emulation import roaming_clients


def test_a_roaming_host_gets_a_device_whose_token_depends_on_the_seed_and_the_host_but_not_the_epoch(monkeypatch):
    monkeypatch.setattr(roaming_clients, "RoamingNode", lambda *arguments: arguments)

    def make(seed, host, epoch):
        factory = roaming_clients.node_factory(seed, frozenset({1, 2}), lambda *arguments: ("broker", *arguments))
        return factory(host, epoch, "config", "environment", "decode")

    assert make(7, 0, 3) == ("broker", 0, 3, "config", "environment", "decode")
    assert make(7, 1, 3) == (1, 3, "config", "environment", "decode", make(7, 1, 4)[-1])
    tokens = {make(seed, host, 1)[-1] for seed in (1, 2) for host in (1, 2)}
    assert [len(token) for token in tokens] == [16] * 4
