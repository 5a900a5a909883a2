"""Hand-written status reports of a fleet's devices."""

from roamcast.analysis.live.fleet import DeviceReport


def device(node: int, neighbors: list[int], parent: int | None = None, north: float | None = None) -> DeviceReport:
    """Return the report of a device that is `north` m from 48° N, 11° E, or has no fix."""
    status = {
        "position": None if north is None else {"latitude": 48 + north / 111_190, "longitude": 11.0},
        "neighbors": [{"node": other} for other in neighbors],
        "leader": 0,
        "parent": parent,
        "children": [],
        "mode": "tree",
        "repairing": False,
        "counters": {"published": 0, "delivered_remote": 0},
    }
    return DeviceReport(node, f"roam-{node}", status)
