"""Two group keys, the signing keys of the nodes 1 and 2, and their roster."""

import re

from roamcast.migrations.keys import FORMAT
from roamcast.node.host.keys import keyfile, roster

__all__ = ["FORMAT", "layout", "write"]


def write(folder):
    for node in (1, 2):
        keyfile.add(folder / "group.keys")
        roster.enroll(node, folder / f"{node}.key", folder / "roster")


def layout(folder):
    return {
        path.name: [re.sub("[0-9a-f]{64}", "KEY", line) for line in path.read_text().splitlines() if line[:1] != "#"]
        for path in sorted(folder.iterdir())
    }
