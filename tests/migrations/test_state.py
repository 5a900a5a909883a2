"""A host keeps its identity with the state of each format, and refuses that of a later one."""

import json

import pytest

from roamcast import ClientError, RoamingClient
from roamcast.migrations.node_state import FORMAT
from roamcast.node.host.identity import claim_state, session_token
from tests.support.stored import archives, name_of, unpack


@pytest.mark.parametrize("archive", archives("state"), ids=name_of)
def test_a_roaming_client_keeps_its_identity(archive, tmp_path):
    token = (unpack(archive, tmp_path) / "7.json.key").read_bytes()
    assert claim_state(tmp_path / "7.json", 7)
    assert session_token(tmp_path / "7.json") == token
    assert not claim_state(tmp_path / "7.json", 8)


def test_a_later_format_is_refused_and_left_untouched(tmp_path):
    text = json.dumps({"format": FORMAT.version + 1, "host": 7})
    (tmp_path / "7.json").write_text(text)
    with pytest.raises(ClientError, match=f"7.json: found version {FORMAT.version + 1} .* version {FORMAT.version};"):
        RoamingClient("lo", id=7, state=tmp_path / "7.json")
    assert (tmp_path / "7.json").read_text() == text
    assert not list(tmp_path.glob("*.db"))
