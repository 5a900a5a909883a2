"""The remedies for a host's network set-up."""

from types import SimpleNamespace

import pytest

from roamcast.node.host.network import problems


@pytest.mark.parametrize(
    ("program", "is_outgoing", "fix"),
    [
        ("ufw", False, "sudo ufw allow in on wlan0 to any port 7000:7002 proto udp"),
        ("ufw", True, "sudo ufw allow out on wlan0 to any port 7000:7002 proto udp"),
        ("firewall-cmd", False, "--permanent --add-port=7000-7002/udp"),
        ("firewall-cmd", True, "`udp dport 7000-7002 accept` into the output chain"),
        ("nft", False, "`udp dport 7000-7002 accept` into the input chain"),
    ],
)
def test_the_fix_opens_all_three_ports_in_the_firewall_that_is_installed(monkeypatch, program, is_outgoing, fix):
    monkeypatch.setattr(problems, "shutil", SimpleNamespace(which=lambda name, path: name == program))
    assert fix in problems.firewall("wlan0", 7000, is_outgoing).fix


def test_sysctl_takes_a_slash_for_the_dot_of_an_interface():
    assert problems.reverse_path("eth0.7", "10.0.0.5", 5).fix.endswith("net.ipv4.conf.eth0/7.rp_filter=0")
