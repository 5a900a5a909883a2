"""Reading node.toml."""

from dataclasses import fields
from pathlib import Path

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.host import settings
from roamcast.node.host.settings import SettingsError, read


@pytest.mark.parametrize(
    ("line", "reported"),
    [
        ('base_rate = "x"', "radio.base_rate: found 'x'"),
        ("data_rate = -1", "radio.data_rate: found -1"),
    ],
)
def test_an_invalid_rate_names_its_table(tmp_path, line, reported):
    (tmp_path / "s.toml").write_text(f"[run]\n[radio]\n{line}\n")
    with pytest.raises(settings.SettingsError, match=reported):
        settings.read(tmp_path / "s.toml")


def test_all_errors_are_reported_at_once(tmp_path):
    path = tmp_path / "node.toml"
    path.write_text(
        'id = "one"\nrecrods = "a"\naddress = "10.0.0"\nstate = "~/state"\n'
        '[node]\nstrategy = "best"\nhello_interval = -1\n'
        '[radio]\nibss = "walk"\nchannel = 1\ncountry = "de"\naddresses = ["10.7.0.1"]\n'
    )
    with pytest.raises(SettingsError) as raised:
        read(path)
    keys = ["id", "recrods", "address", "state", "node.strategy", "node.hello_interval", "radio", "radio"]
    assert [line.split(": ")[:2] for line in str(raised.value).splitlines()] == [[str(path), key] for key in keys]


def test_byte_order_mark_and_crlf(tmp_path):
    (tmp_path / "node.toml").write_bytes(b"\xef\xbb\xbfid = 1\r\ninterface = 'lo'\r\n")
    assert read(tmp_path / "node.toml").keys == {"node": 1, "interface": "lo"}


@pytest.mark.parametrize("key", [item.name for item in fields(NodeConfig) if type(item.default) is str])
def test_an_unknown_choice_is_refused(tmp_path, key):
    (tmp_path / "node.toml").write_text(f'[node]\n{key} = "nonsense"\n')
    if key in ("secret", "odmrp_groups"):  # free text
        assert getattr(read(tmp_path / "node.toml").config, key) == "nonsense"
        return
    expected = "IPv4 addresses" if key == "seeds" else " or "
    with pytest.raises(SettingsError, match=f'node.{key}: found "nonsense"; expected .*{expected}'):
        read(tmp_path / "node.toml")


def test_a_scenario_can_replace_the_node_file():
    file = read(Path(__file__).resolve().parents[3] / "topologies" / "park-12.toml")
    assert file.keys == {}
    assert file.network is None


def test_a_scenario_supplies_its_radio_rates(tmp_path):
    """In a scenario, the rates of [node] default to those of [radio], and a base scenario can set either."""
    path = tmp_path / "x.toml"
    path.write_text("[run]\nduration = 60\n[radio]\nbase_rate = 1e6\ndata_rate = 11e6\n[node]\ndata_rate = 5.5e6\n")
    config = read(path).config
    assert (config.base_rate, config.data_rate) == (1e6, 5.5e6)
    path.write_text('base = "park.toml"\n[run]\nduration = 60\n')
    with pytest.raises(SettingsError, match="x.toml: base: found 'park.toml'; give a self-contained scenario"):
        read(path)


def test_the_radio_table_configures_the_wireless_network(tmp_path):
    path = tmp_path / "node.toml"
    path.write_text('[radio]\nmesh = "web"\nchannel = 6\naddresses = ["10.7.0.1/24", "fd77::1/64"]\ncountry = "DE"\n')
    network = read(path).network
    assert (network.mode, network.name, network.channel, network.country) == ("mesh", "web", 6, "DE")
    assert network.addresses == ("10.7.0.1/24", "fd77::1/64")
    path.write_text('[radio]\nibss = "web"\nchannel = 6\ncountry = "Germany"\n')
    with pytest.raises(SettingsError, match="two capital letters"):
        read(path)


def test_a_radio_keeps_its_bssid_and_seeds_may_be_a_list():
    radio = {"ibss": "walk", "channel": 6, "bssid": "02:ca:fe:00:00:01"}
    node = {"tree": "fixed", "seeds": ["10.0.0.1:4710", "10.0.0.2:7000"]}
    file = settings.parse(Path("node.toml"), {"radio": radio, "node": node, "origin": [-90, 180]})
    assert (file.network.bssid, file.network.country, file.keys) == ("02:ca:fe:00:00:01", None, {"origin": [-90, 180]})
    assert (file.given, file.scenario) == (("tree", "seeds"), False)
    assert all(seed in file.config.seeds for seed in node["seeds"])


def test_a_scenarios_root_must_be_an_id():
    node = {"strategy": "colored", "tree": "colored", "diameter": 3, "root": 2}
    document = {"hosts": {"numbers": "ids"}, "node": node}
    file = settings.parse(Path("s.toml"), document)
    assert (file.config.root, file.given, file.scenario) == (2, tuple(node), True)
    with pytest.raises(SettingsError, match="a node reads it as an id"):
        settings.parse(Path("s.toml"), document | {"hosts": {"numbers": "names"}})
