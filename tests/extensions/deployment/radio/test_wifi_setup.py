"""The commands that `roamcast radio` plans, given real `iw` output.

The samples come from virtual radios (iw 5.19, mac80211_hwsim, in a Debian guest) and from published reports of a
Raspberry Pi 4.
"""

import argparse
import os
import subprocess
import sys

import pytest

from roamcast.extensions.deployment.radio import wifi_steps
from roamcast.extensions.deployment.radio.wifi_steps import Step
from roamcast.node.host.network import wifi_setup
from roamcast.node.host.network.wifi_setup import Interface, Network, WirelessError
from tests.node.support.host.field_hosts import environment
from tests.node.support.host.iw_output import HWSIM, MANET, PHY, REG

PI = """Wiphy phy0
        Supported interface modes:
                 * IBSS
                 * managed
                 * AP
                 * P2P-client
                 * P2P-GO
                 * P2P-device
        Band 1:
                Frequencies:
                        * 2412 MHz [1] (20.0 dBm)
                        * 2467 MHz [12] (disabled)
        Band 2:
                Frequencies:
                        * 5520 MHz [104] (20.0 dBm) (no IR, radar detection)
                        * 5745 MHz [149] (disabled)
"""
OLD = "\tBand 1:\n\t\tFrequencies:\n\t\t\t* 2472 MHz [13] (20.0 dBm) (passive scanning, no IBSS)\n"
NEW = "\tBand 1:\n\t\tFrequencies:\n\t\t\t* 2412.0 MHz [1] (20.0 dBm)\n"
WLAN0 = Interface("wlan0", 0, "02:00:00:00:00:00", "managed", "", 0)


def test_interfaces_with_and_without_a_name():
    assert wifi_setup.parse_interfaces(HWSIM) == [
        Interface("", 3, "42:00:00:00:03:00", "P2P-device", "", 0),
        Interface("wlan3", 3, "02:00:00:00:03:00", "managed", "", 0),
        Interface("wlan0", 0, "02:00:00:00:00:00", "IBSS", "manet", 2412),
    ]
    assert wifi_setup.parse_interfaces("") == []
    assert wifi_setup.parse_interfaces("phy#0\n\tInterface w\n\t\tssid two words \n")[0].ssid == "two words "


def test_modes_and_channels_of_old_and_new_iw():
    radio = wifi_setup.parse_phy(PHY)
    assert radio.modes == {"IBSS", "managed", "AP/VLAN", "mesh point", "P2P-device"}
    assert [c.number for c in radio.channels if not c.forbidden] == [1, 11, 36]
    assert [c.number for c in wifi_setup.parse_phy(PI).channels if not c.forbidden] == [1]
    assert wifi_setup.parse_phy(OLD).channels[0].forbidden
    assert wifi_setup.parse_phy(NEW).channels == ((1, 2412, ""),)
    assert wifi_setup.parse_country(REG) == "US"
    assert wifi_setup.parse_country("nothing") == "00"


@pytest.mark.parametrize(
    ("network", "text", "expected"),
    [
        (
            Network("ibss", "manet", 14),
            PHY,
            "channel 14 is forbidden in the regulatory domain US: it is disabled; use one of 1, 11, 36",
        ),
        (Network("ibss", "manet", 52), PHY, "it requires radar detection"),
        (Network("ibss", "manet", 169), PHY, "unless an access point is heard first"),
        (Network("ibss", "manet", 7), PHY, "this radio has no channel 7; it may use 1, 11, 36"),
        (Network("mesh", "web", 1), PI, "does not support mesh point mode.*a USB one"),
        (Network("ibss", "manet", 1), "Wiphy phy0\n", "does not support IBSS mode"),
    ],
)
def test_unavailable_modes_and_channels(network, text, expected):
    with pytest.raises(WirelessError, match=expected):
        wifi_setup.frequency(network, wifi_setup.parse_phy(text), "US")


def test_a_forbidden_channel_is_not_replaced_by_the_same_number_in_another_band():
    radio = wifi_setup.parse_phy(
        "\t* 2412 MHz [1] (20.0 dBm)\n\t* 2472 MHz [13] (disabled)\n\t* 6015 MHz [13] (12.0 dBm)\n"
    )
    with pytest.raises(WirelessError, match="channel 13 is forbidden .* use one of 1, or set"):
        wifi_setup.frequency(Network("ibss", "manet", 13), radio._replace(modes=frozenset(["IBSS"])), "US")


def test_a_channel_maps_to_its_frequency():
    assert wifi_setup.frequency(MANET, wifi_setup.parse_phy(PI), "DE") == 2412
    assert wifi_setup.frequency(Network("mesh", "web", 36), wifi_setup.parse_phy(PHY), "US") == 5180


@pytest.mark.parametrize(
    ("network", "expected"),
    [
        (Network("ibss", "", 1), "1 to 32"),
        (Network("ibss", "ä" * 17, 1), "34 bytes"),
        (Network("mesh", "web", 1, bssid="02:ca:fe:00:00:01"), "no BSSID"),
        (Network("ibss", "manet", 1, bssid="01:ca:fe:00:00:01"), "02:ca:fe:00:00:01"),
        (Network("ibss", "manet", 1, bssid="nonsense"), "02:ca:fe:00:00:01"),
        (Network("ibss", "manet", 1, ("10.77.0.1",)), "10.77.0.1/24"),
        (Network("ibss", "manet", 1, ("10.77.0.1/33",)), "10.77.0.1/33"),
        (Network("ibss", "manet", 1, country="de"), "two capital letters"),
    ],
)
def test_invalid_networks(network, expected):
    with pytest.raises(WirelessError, match=expected):
        wifi_setup.check(network)


def test_find_interface():
    found = wifi_setup.parse_interfaces(HWSIM)
    with pytest.raises(WirelessError, match="there is no interface wlan9; the radios here are wlan3, wlan0"):
        wifi_setup.find_interface(found, "wlan9", ["lo", "eth0"])
    with pytest.raises(WirelessError, match="eth0 is not a radio; the radios here are wlan3, wlan0"):
        wifi_setup.find_interface(found, "eth0", ["lo", "eth0"])
    with pytest.raises(WirelessError, match="this host has no radio"):
        wifi_setup.find_interface([], "wlan0", ["lo"])
    assert wifi_setup.find_interface(found, "wlan3", []).phy == 3


@pytest.mark.parametrize(
    ("name", "nmcli", "supplicants", "sockets", "expected"),
    [
        ("wlan0", "wlan0:connected\nlo:unmanaged\n", [], [], "nmcli device set wlan0 managed no"),
        ("wlan0", "wlan0:disconnected\n", [], [], "NetworkManager manages wlan0"),
        ("wlan0", "wlan0:unmanaged\n", [], [], None),
        ("wlan0", "", [["-B", "-c/etc/wpa.conf", "-iwlan0"]], [], "wpa_supplicant holds wlan0; stop it"),
        ("wlan0", "", [["-u", "-s", "-O", "/run/wpa_supplicant"]], [], None),
        ("wlan0", "", [["-u", "-s"]], ["wlan0"], "wpa_supplicant holds wlan0"),
        ("wlan0", "", [["-u", "-s"]], ["p2p-dev-wlan0"], "a P2P device on the radio of wlan0"),
        ("wlan3", "", [["-u", "-s"]], [], "a P2P device on the radio of wlan3"),
        ("wlan3", "", [["-i", "wlan1"]], [], "a P2P device"),
        ("wlan0", "", [["-i", "wlan1"]], ["wlan1"], None),
    ],
)
def test_manager_conflicts(name, nmcli, supplicants, sockets, expected):
    found = wifi_setup.parse_interfaces(HWSIM)
    holder = wifi_steps.manager_conflict(wifi_setup.find_interface(found, name, []), found, nmcli, supplicants, sockets)
    assert holder is None if expected is None else expected in holder


def test_the_plan_for_ad_hoc_mode():
    commands = [" ".join(step.command) for step in wifi_steps.up(WLAN0, MANET, 2412)]
    assert commands == [
        "ip link set dev wlan0 down",
        "ip address flush dev wlan0",
        "iw dev wlan0 set type ibss",
        "ip link set dev wlan0 addrgenmode eui64",
        "ip address replace fe80::ff:fe00:0/64 dev wlan0 nodad",
        "sysctl -w net/ipv6/conf/wlan0/accept_ra=0",
        "sysctl -w net/ipv4/conf/wlan0/accept_redirects=0",
        "sysctl -w net/ipv6/conf/wlan0/accept_redirects=0",
        "sysctl -w net/ipv4/conf/all/accept_redirects=0",
        "ip ntable change name arp_cache dev wlan0 retrans 30",
        "ip ntable change name ndisc_cache dev wlan0 retrans 30",
        "ip link set dev wlan0 up",
        "iw dev wlan0 set power_save off",
        "iw dev wlan0 ibss join manet 2412 fixed-freq mcast-rate 6",
        "ip address replace 169.254.196.116/16 brd + dev wlan0",
    ]
    fixed = Network("ibss", "manet", 1, ("10.77.0.1/24", "fd77::1/64"), "02:ca:fe:00:00:01", "DE")
    commands = [" ".join(step.command) for step in wifi_steps.up(WLAN0, fixed, 2412)]
    assert commands[-3:] == [
        "iw dev wlan0 ibss join manet 2412 fixed-freq 02:ca:fe:00:00:01 mcast-rate 6",
        "ip address replace 10.77.0.1/24 brd + dev wlan0",
        "ip address replace fd77::1/64 dev wlan0",
    ]
    assert [step.command for step in wifi_steps.country_steps(fixed)] == [("iw", "reg", "set", "DE")]
    assert wifi_steps.country_steps(MANET) == []


@pytest.mark.parametrize(("megahertz", "base_rate", "megabits"), [(2412, 5.5e6, "5.5"), (5180, 1e6, "6")])
def test_broadcasts_use_the_closest_rate_of_the_band(megahertz, base_rate, megabits):
    [join] = (step.command for step in wifi_steps.up(WLAN0, MANET, megahertz, base_rate) if "join" in step.command)
    assert join[-2:] == ("mcast-rate", megabits)


def test_the_mesh_plan_disables_layer_2_forwarding():
    commands = [" ".join(step.command) for step in wifi_steps.up(WLAN0, Network("mesh", "web", 6), 2437)]
    assert "iw dev wlan0 set type mp" in commands
    assert "iw dev wlan0 mesh join web freq 2437 mcast-rate 6 mesh_fwding=0" in commands


@pytest.mark.parametrize(("type_", "leaves"), [("IBSS", "ibss"), ("mesh point", "mesh"), ("managed", None)])
def test_the_plan_for_down(type_, leaves):
    commands = [" ".join(step.command) for step in wifi_steps.down(WLAN0._replace(type=type_))]
    assert commands[-8:] == [
        "ip link set dev wlan0 down",
        "sysctl -w net/ipv6/conf/wlan0/accept_ra=1",
        "sysctl -w net/ipv4/conf/wlan0/accept_redirects=1",
        "sysctl -w net/ipv6/conf/wlan0/accept_redirects=1",
        "ip ntable change name arp_cache dev wlan0 retrans 1000",
        "ip ntable change name ndisc_cache dev wlan0 retrans 1000",
        "ip address flush dev wlan0",
        "iw dev wlan0 set type managed",
    ]
    assert commands[:-8] == ([f"iw dev wlan0 {leaves} leave"] if leaves else [])


def test_a_link_local_address_is_deterministic_and_in_range():
    addresses = {wifi_steps.link_local(f"b8:27:eb:00:{k >> 8:02x}:{k & 255:02x}") for k in range(3000)}
    assert len(addresses) > 2900  # 3,000 draws from 65,024 addresses give about 68 collisions
    assert all(1 <= int(a.split(".")[2]) <= 254 and a.startswith("169.254.") and a.endswith("/16") for a in addresses)
    assert wifi_steps.link_local("B8:27:EB:00:00:01") == wifi_steps.link_local("b8:27:eb:00:00:01")


def test_is_joined():
    assert wifi_setup.is_joined("ibss", "Joined IBSS 52:d7:30:53:f0:8c (on wlan1)\n\tSSID: manet\n\tfreq: 2412\n", "")
    assert not wifi_setup.is_joined("ibss", "Not connected.\n", HWSIM)
    assert wifi_setup.is_joined(
        "mesh", "Not connected.\n", "\ttype mesh point\n\tchannel 6 (2437 MHz), width: 20 MHz\n"
    )
    assert not wifi_setup.is_joined("mesh", "Not connected.\n", "\ttype mesh point\n\twiphy 0\n")


@pytest.mark.parametrize(
    ("said", "advice"),
    [
        ("RTNETLINK answers: Operation not possible due to RF-kill", "nmcli radio wifi on, or without NetworkManager"),
        ("command failed: Device or resource busy (-16)", "pgrep -a wpa_supplicant"),
        ("command failed: Operation not supported (-95)", "a USB one"),
        ("", "no output"),
    ],
)
def test_a_failed_command_gets_advice(said, advice):
    step = Step(("iw", "dev", "wlan0", "set", "type", "ibss"), "")
    assert wifi_steps.explain(step, said).startswith("`iw dev wlan0 set type ibss` failed")
    assert advice in wifi_steps.explain(step, said)


# ---- the command, with a fake `iw`
@pytest.fixture
def radio_command(tmp_path):
    """Run `roamcast radio` with these scripts as `iw` and `ip`. Their invocations are logged in `asked`."""
    (tmp_path / "phy").write_text(PHY)
    (tmp_path / "dev").write_text(HWSIM)
    iw = f"""#!/bin/sh
PATH=/usr/bin:/bin
echo iw "$@" >> {tmp_path}/asked
case "$*" in
  dev) cat {tmp_path}/dev;; "phy phy0 info") cat {tmp_path}/phy;; "reg get") echo "country US: DFS-FCC";;
  "dev wlan0 link") echo "Not connected.";; "dev wlan0 set power_save off") echo "not supported (-95)" >&2; exit 161;;
esac
"""
    for name, text in (("iw", iw), ("ip", f'#!/bin/sh\necho ip "$@" >> {tmp_path}/asked\n')):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)

    def run(*arguments: str, path: str = f"{tmp_path}:/usr/bin:/bin") -> subprocess.CompletedProcess:
        (tmp_path / "asked").write_text("")
        done = subprocess.run(
            [sys.executable, "-P", "-m", "roamcast.cli", "radio", *arguments],
            capture_output=True,
            text=True,
            env={**environment(), "PATH": path},
        )
        done.asked = (tmp_path / "asked").read_text().splitlines()
        return done

    return run


def test_a_dry_run_only_prints(radio_command):
    done = radio_command("up", "wlan0", "--ibss", "manet", "--channel", "1", "--country", "DE", "--dry-run")
    assert done.returncode == 0
    assert "iw reg set DE" in done.stdout
    assert "ibss join manet 2412 fixed-freq mcast-rate 6" in done.stdout
    assert not [line for line in done.asked if "set" in line or "join" in line or line.startswith("ip")]


@pytest.mark.extended
@pytest.mark.skipif(os.geteuid() != 0, reason="setting up a radio needs root")
def test_joining_times_out(radio_command, tmp_path):
    done = radio_command("up", "wlan0", "--ibss", "manet", "--channel", "1", "--wait", "0.5", path=str(tmp_path))
    assert done.returncode == 2
    assert "wlan0 has not joined manet on channel 1 in 0.5 s" in done.stderr
    assert "iw dev wlan0 set power_save off: not supported (-95); done without" in done.stdout
    assert [line for line in done.asked if "join" in line] == [
        "iw dev wlan0 ibss join manet 2412 fixed-freq mcast-rate 6"
    ]


@pytest.mark.skipif(os.geteuid() != 0, reason="setting up a radio needs root")
@pytest.mark.expensive
def test_a_radio_is_taken_only_on_request_and_only_for_a_usable_network(radio_command, tmp_path):
    """tests/system/test_stock_pi.py takes one from the real NetworkManager."""
    (tmp_path / "nmcli").write_text(f'#!/bin/sh\necho nmcli "$@" >> {tmp_path}/asked\necho wlan0:connected\n')
    (tmp_path / "nmcli").chmod(0o755)
    for options, is_taken in (("1", False), ("14 --take", False), ("1 --take --dry-run", False), ("1 --take", True)):
        done = radio_command("up", "wlan0", "--ibss", "manet", "--channel", *options.split(), path=str(tmp_path))
        assert ("nmcli device set wlan0 managed no" in done.asked) == is_taken, options
        assert not [line for line in done.asked if "join" in line], "this NetworkManager never lets go"


@pytest.mark.expensive
def test_missing_arguments_and_tools(radio_command, tmp_path):
    for arguments, expected in (
        (("up",), "which interface?"),
        (("up", "wlan0"), "which network?"),
        (("up", "wlan0", "--give-back"), "only `radio down` takes"),
        (("down", "wlan0", "--take"), "only `radio up` takes"),
        (("up", "wlan0", "--ibss", "manet"), "which channel?"),
        (("up", "wlan0", "--ibss", "manet", "--channel", "14", "--dry-run"), "channel 14 is forbidden"),
        (("up", "wlan0", "--mesh", "web", "--channel", "1", "--bssid", "02:00:00:00:00:01"), "no BSSID"),
    ):
        done = radio_command(*arguments)
        assert done.returncode == 2, done.stderr
        assert expected in done.stderr, done.stderr
        assert done.stderr.count("\n") == 1, done.stderr
    done = radio_command("up", "wlan0", "--ibss", "manet", "--channel", "1", path=str(tmp_path / "empty"))
    assert done.returncode == 2
    assert "iw is not installed here; `apt install iw` installs it" in done.stderr


def test_root_is_required(monkeypatch, radio_command, tmp_path):
    from roamcast import RoamcastError
    from roamcast.extensions.deployment.commands import radio

    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    parser = argparse.ArgumentParser()
    radio.add_arguments(parser)
    with pytest.raises(RoamcastError, match="needs root: sudo roamcast radio up"):
        radio.run(parser.parse_args(["up", "wlan0", "--ibss", "manet", "--channel", "1"]))


def test_a_file_without_a_radio_table_leaves_the_interface_unchanged(tmp_path):
    (tmp_path / "node.toml").write_text('id = 1\ninterface = "eth0"\n')
    done = subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "radio", "up", "--config", str(tmp_path / "node.toml")],
        env=environment(),
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0
    assert "the interface stays as it is" in done.stdout


def test_a_radio_is_not_given_the_broadcast_address_of_its_network():
    wifi_setup.check(wifi_setup.Network("ibss", "a", 1, ("10.77.0.255/16", "10.77.0.1/31", "fd77::ff/120")))
    with pytest.raises(wifi_setup.WirelessError, match="10.77.0.255/24: it is its network's broadcast address"):
        wifi_setup.check(wifi_setup.Network("ibss", "a", 1, ("10.77.0.255/24",)))
