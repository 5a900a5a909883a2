"""The live map of a fleet, for `roamcast serve`."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from roamcast.analysis.live.fleet import DeviceReport, FleetView
from roamcast.analysis.live.snapshot import LiveMap
from roamcast.cli.errors import UserError
from roamcast.extensions.deployment.fleet import config
from roamcast.extensions.deployment.fleet.status import Monitor, is_stale


@contextmanager
def watch(path: Path) -> Iterator[LiveMap]:
    """Yield the live map of a fleet, while its devices are polled over SSH and the mesh."""
    fleet = config.load(path)
    monitor = Monitor(fleet)
    if not fleet.devices:
        raise UserError("\n".join(fleet.conflicts))
    for conflict in fleet.conflicts:
        print(f"roamcast: {conflict}", file=sys.stderr)

    def poll() -> list[DeviceReport]:
        return [
            DeviceReport(s.device.id, s.device.host, s.node, s.error, s.time, s.age, is_stale(fleet, s))
            for s in monitor.latest()
        ]

    view = FleetView(poll, fleet.scenario.movement() if fleet.desk else None)
    with monitor:
        yield LiveMap(fleet.name, view.snapshot, mesh_routing=fleet.scenario.node.tree == "none")
