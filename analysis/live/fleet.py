"""Builds snapshots of a fleet from its nodes' status (docs/reference/control-protocol.md)."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy as np

from roamcast.analysis.live.snapshot import Host, Snapshot, undirected
from roamcast.analysis.report.map import LENGTH_SCALE, coordinates
from roamcast.mobility import Movement
from roamcast.mobility.geo import Origin, origin_from

GRID = 25.0  # m; the view changes in steps of this size, so that it does not follow every fix


class DeviceReport(NamedTuple):
    """The latest answer of a device."""

    node: int
    name: str
    status: dict[str, Any] | None  # None if its node did not answer
    error: str | None = None
    time: float | None = None  # s of the scenario
    age: float | None = None  # s
    stale: bool = False  # the device is out of reach, and these are its last known values


class FleetView:
    """Shows the devices that `poll` reports. In a desk replay, `movement` has their positions, by node id."""

    def __init__(self, poll: Callable[[], Sequence[DeviceReport]], movement: Movement | None = None) -> None:
        self._poll = poll
        self._movement = movement if movement is not None and movement.links is None else None
        self._origin: Origin | None = None if movement is None else movement.origin
        self._positions: dict[int, tuple[float, float]] = {}  # the last known ones

    def snapshot(self) -> Snapshot:
        reports = self._poll()
        answers = {report.node: report.status for report in reports if report.status and not report.stale}
        now = max((report.time for report in reports if report.time is not None and not report.stale), default=None)
        radio = undirected((node, other["node"]) for node, status in answers.items() for other in status["neighbors"])
        tree = undirected(
            (node, other)
            for node, status in answers.items()
            for other in (status["parent"], *status["children"])
            if other is not None
        )
        heard = {node for link in radio for node in link}
        hosts = {report.node: _host(report, report.node in heard) for report in reports}
        for report in reports:
            self._locate(report.node, (report.status or {}).get("position") or {}, now or 0.0)
            host = hosts[report.node]
            host.position = self._positions.get(report.node)
            host.age = report.age
            host.stale = report.stale
            if report.status:
                host.published = report.status["counters"]["published"]
                host.delivered = report.status["counters"]["delivered_remote"]
        status = f"{len(answers)} of {len(reports)} nodes answer" + ("" if now is None else f" · {now:.0f} s")
        return Snapshot(status, hosts, radio, tree, self._backdrop())

    def _locate(self, node: int, fix: dict[str, Any], now: float) -> None:
        if self._movement is not None:
            point = self._movement.trajectories[node].held(now)
        elif fix.get("latitude") is not None:
            latitude, longitude = fix["latitude"], fix["longitude"]
            self._origin = self._origin or origin_from(latitude, longitude, fix.get("x") or 0.0, fix.get("y") or 0.0)
            [point] = self._origin.to_meters(np.array([latitude]), np.array([longitude]))
        elif fix.get("x") is not None:
            point = np.array([fix["x"], fix["y"]])
        else:
            return
        self._positions[node] = float(point[0]), float(point[1])

    def _backdrop(self) -> dict[str, Any]:
        if not self._positions:
            return {}
        cells = np.rint(np.array(list(self._positions.values())) / GRID)
        box = [round(edge * GRID * LENGTH_SCALE) for edge in (*cells.min(axis=0) - 1, *cells.max(axis=0) + 1)]
        return {"box": box, "footprints": []} | coordinates(self._origin, box)


def _host(report: DeviceReport, is_heard: bool) -> Host:
    if (status := report.status) is None or report.stale:
        state = report.error or "stopped"
        return Host(report.name, is_heard, f"heard by its neighbors; {state}" if is_heard else state)
    return Host(
        report.name,
        up=True,
        state=report.error or "up",
        leader=status["leader"],
        parent=status["parent"],
        repairing=bool(status["repairing"]),
        broadcasting=status["mode"] == "broadcast",
    )
