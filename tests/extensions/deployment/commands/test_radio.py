"""`roamcast radio`: flags and node.toml. tests/extensions/deployment/radio/test_wifi_setup.py covers its commands."""

import pytest

from roamcast.cli.main import build_parser
from roamcast.extensions.deployment.commands import radio
from roamcast.node.host import settings
from tests.support.command import here


@pytest.mark.parametrize(("flags", "name"), [([], "a"), (["--ibss", "b"], "b")])
def test_flags_override_the_file_key_by_key(tmp_path, flags, name):
    (tmp_path / "n").write_text('radio = {ibss = "a", channel = 1, country = "DE"}')
    args = build_parser("radio").parse_args(["up", "wlan0", f"--config={tmp_path / 'n'}", "--channel=6", *flags])
    _, network = radio._resolve_network(args, settings.read(args.config))
    assert (network.name, network.channel, network.country) == (name, 6, "DE")


def test_up_succeeds_for_a_node_without_a_network(tmp_path):
    (tmp_path / "n").write_text('id = 1\naddress = "10.77.0.1"')
    assert here("radio", "up", "--config", "n", cwd=tmp_path).returncode == 0


@pytest.mark.parametrize("option", ["--wait=5", "--country=DE"])
def test_down_takes_no_network_options(tmp_path, option):
    result = here("radio", "down", "wlan0", option, "--dry-run", cwd=tmp_path)
    assert result.returncode == 2
    assert "only `radio up` takes" in result.stderr
