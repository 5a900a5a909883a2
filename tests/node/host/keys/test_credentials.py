"""The rules for keys, which the daemon and RoamingClient share."""

import pytest
import tomli_w

from roamcast import ClientError, NodeConfig, RoamcastError, RoamingClient
from roamcast.node.host import startup


@pytest.mark.parametrize(
    ("files", "config", "message"),
    [
        ({"keys": "a"}, {"secret": "only for these tests"}, "secret: found together with a key file"),
        ({}, {"encryption": True}, "encryption: found true without a group key"),
        ({"signing_key": "a", "roster": "b"}, {"signatures": True}, "signatures: found true without a group key"),
        ({"keys": "a", "roster": "b"}, {}, "roster: found, but node.signatures is false"),
        ({"keys": "missing"}, {}, "missing: No such file"),
    ],
)
def test_the_daemon_and_the_roaming_client_refuse_the_same_keys(tmp_path, files, config, message):
    path = tmp_path / "node.toml"
    path.write_text(tomli_w.dumps({"id": 7, "interface": "lo", **files, "node": config}))
    with pytest.raises(RoamcastError, match=message):
        startup.load_settings(path, {})
    with pytest.raises(ClientError, match=message):
        RoamingClient("lo", id=7, config=NodeConfig(**config), **files)
