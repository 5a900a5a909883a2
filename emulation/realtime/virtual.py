"""Whether this process runs in a guest with a virtual clock (emulation/guest), and what that means for a run."""

import json
import os
from pathlib import Path
from typing import Any

VARIABLE = "ROAMCAST_INSIDE_GUEST"  # set by the guest's first process
SHARES = "ROAMCAST_GUEST_SHARES"  # likewise: a JSON list of the folders that it shares with the machine
NOTE = (
    "this run used virtual time (user-mode Linux): computing takes no time, so nothing can be late, and the "
    "results do not show what the load would do to a real machine"
)


def in_guest() -> bool:
    """Return whether this process runs in the guest."""
    return SHARES in os.environ


def has_virtual_time() -> bool:
    """Return whether this process runs in the guest, unless that keeps real time for a run's real devices."""
    return VARIABLE in os.environ


def discards(path: Path) -> bool:
    """Return whether this process runs in a guest whose writes to `path` are lost when it ends."""
    shares = json.loads(os.environ.get(SHARES, "[]"))
    return in_guest() and not any(map(Path(os.path.realpath(path)).is_relative_to, shares))


def annotate(fidelity: dict[str, Any]) -> dict[str, Any]:
    """Return the manifest's fidelity table adapted to a guest, which cannot measure CPU time."""
    kept = {key: value for key, value in fidelity.items() if "processor" not in key}
    return {**kept, "real_time": False, "virtual_time": "uml", "notes": [NOTE, *fidelity.get("notes", ())]}
