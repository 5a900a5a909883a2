"""A device's report: the part of its status that `fleet status` and the live map show, in about 100 bytes of CBOR."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

import cbor2

from roamcast.extensions.deployment.fleet.device import agent

COUNTERS = ("published", "delivered_remote")
INTERFACE_KEYS = ("name", "state", "cell")
# Factors that turn coordinates into integers, in steps of about 0.1 m.
POSITION_SCALES = {("x", "y"): 10, ("latitude", "longitude"): 10**6}
MAX_ERROR = 300  # Characters of an error message that a report carries.


class NodeSummary(NamedTuple):
    """Selected values of a node's status (docs/reference/control-protocol.md)."""

    node: int
    uptime: int
    mode: str | None
    leader: int | None
    parent: int | None
    repairing: bool
    children: list[int]
    neighbors: list[int]
    position: tuple[tuple[int, int] | None, tuple[int, int] | None]
    counters: tuple[int, int]
    interfaces: list[tuple[str, str, str | None]]

    @classmethod
    def of(cls, status: Mapping[str, Any]) -> NodeSummary:
        """Return the summary of a status."""
        fix = status["position"] or {}
        values = {
            **status,
            "uptime": round(status["uptime"]),
            "neighbors": [neighbor["node"] for neighbor in status["neighbors"]],
            "position": [
                None if fix.get(keys[0]) is None else [round(fix[key] * scale) for key in keys]
                for keys, scale in POSITION_SCALES.items()
            ],
            "counters": [status["counters"][name] for name in COUNTERS],
            "interfaces": [[interface[key] for key in INTERFACE_KEYS] for interface in status["interfaces"]],
        }
        return cls._make(values[name] for name in cls._fields)

    def status(self) -> dict[str, Any]:
        """Return the values in the form of a status."""
        scaled = zip(POSITION_SCALES.items(), self.position, strict=True)
        fix = {
            key: value / scale for (keys, scale), pair in scaled if pair for key, value in zip(keys, pair, strict=True)
        }
        return self._asdict() | {
            "neighbors": [{"node": node} for node in self.neighbors],
            "position": fix or None,
            "counters": dict(zip(COUNTERS, self.counters, strict=True)),
            "interfaces": [dict(zip(INTERFACE_KEYS, values, strict=True)) for values in self.interfaces],
        }


class Report(NamedTuple):
    """The state of a device."""

    sequence: int | None  # of its latest command; None while that is being executed
    error: str | None
    run: str | None
    time: int | None  # s of the scenario
    free: int  # MB on the card
    node: NodeSummary | None


def encode(sequence: int | None, error: str | None, state: agent.DeviceState, node: Mapping[str, Any] | None) -> bytes:
    """Return the report for the results of `agent.state` and `agent.node_status`."""
    report = Report(
        sequence,
        error and error[:MAX_ERROR],
        agent.run_id(state),
        None if state["time"] is None else int(state["time"]),
        state["free"] // 10**6,
        NodeSummary.of(node) if node else None,
    )
    return cbor2.dumps(report)
