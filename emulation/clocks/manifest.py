"""What a run's manifest says about aligned clocks."""

import math
from datetime import UTC, datetime

from roamcast.emulation.clocks.alignment import Clocks


def clock_manifest(start: float | None, clocks: Clocks) -> dict[str, object]:
    """Return the manifest's entries for the Unix time of the run's start, and for the clocks' error bounds."""
    entries = []
    for (node, epoch), clock in sorted(clocks.items()):
        error = round(clock.error, 6) if math.isfinite(clock.error) else None
        entries.append({"node": node, "epoch": epoch, "method": clock.method, "error": error})
    started = None if start is None else datetime.fromtimestamp(start, UTC).isoformat(timespec="seconds")
    return {"started": started, "epoch": start, "clocks": entries}
