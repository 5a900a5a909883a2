"""The state file and the session token of the roaming client 7."""

import json

from roamcast.migrations.node_state import FORMAT
from roamcast.node.host.identity import claim_state, session_token

__all__ = ["FORMAT", "layout", "write"]


def write(folder):
    claim_state(folder / "7.json", 7)
    session_token(folder / "7.json")


def layout(folder):
    return {"state": json.loads((folder / "7.json").read_text()), "token": (folder / "7.json.key").stat().st_size}
