"""What a device reports about itself."""

from __future__ import annotations

import json
import re
import socket
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    COMMAND,
    CONTROL,
    CURRENT_RUN,
    NODE_FILE,
    RADIO_UNIT,
    RUN_FILE,
    SOFTWARE,
    STATE,
)
from roamcast.extensions.deployment.fleet.device.agent.services import (
    enabled_units,
    has_failed,
    is_enabled,
    last_message,
)
from roamcast.extensions.deployment.fleet.device.agent.system import as_node_user, free_bytes, node_user, query_program
from roamcast.extensions.deployment.fleet.device.agent.wifi import RadioState, has_radio_service, radio_state

if TYPE_CHECKING:  # an outdated Python lacks this name
    from typing import NotRequired


class RunStart(TypedDict):
    """A run and its times, as a device is given them."""

    id: str
    begins: float  # Unix time of the scenario's time 0, by the laptop's clock
    duration: float  # seconds of the scenario
    monotonic: float  # the scenario's time 0 on the device's monotonic clock
    join_delay: NotRequired[float]  # seconds until the radio leaves its home network


class RunState(RunStart):
    """The content of RUN_FILE."""

    start: float  # Unix time of the scenario's time 0, by the device's clock
    boot: str  # the `boot_id` for which `monotonic` holds
    format: NotRequired[int]  # the result of `stored_format`


class DeviceState(TypedDict):
    """The result of `state`."""

    release: str | None  # None until Roamcast is installed
    version: str | None
    run: RunState | None  # the latest run, which may have ended
    time: float | None  # seconds of the scenario that have passed
    free: int  # bytes on the card
    radio: RadioState | None
    enabled: bool  # the node has been started, and not stopped since


class DoctorCheck(TypedDict):
    """One result of `roamcast doctor device`."""

    name: str
    level: Literal["ok", "note", "problem"]
    found: str
    fix: str


def run_id(state: DeviceState) -> str | None:
    """Return the id of a device's latest run, if any."""
    return state["run"]["id"] if state["run"] else None


def radio_error(state: DeviceState) -> str | None:
    """Return the error of a device's radio service, if any."""
    return state["radio"]["error"] if state["radio"] else None


def state() -> DeviceState:
    """Return the release, the latest run, the radio's state, whether the node is enabled, and the free bytes."""
    result = DeviceState(
        release=None,
        version=None,
        run=None,
        time=None,
        free=free_bytes(STATE),
        radio=radio_state(),
        enabled=is_enabled(),
    )
    for path in SOFTWARE.glob("lib/*/site-packages/roamcast/node/__init__.py"):
        result["release"] = SOFTWARE.resolve().name
        result["version"] = re.findall(r'__version__ = "(.*)"', path.read_text())[0]
    with suppress(FileNotFoundError):
        result["run"] = json.loads(RUN_FILE.read_text())
    with as_node_user(), suppress(OSError, ValueError):
        result["time"] = json.loads((CURRENT_RUN / "progress.json").read_text())["time"]
    return result


@as_node_user()
def node_status() -> dict[str, Any] | None:
    """Return the node's status (docs/reference/control-protocol.md), or None if the node does not answer."""
    with suppress(OSError, ValueError, KeyError), socket.socket(socket.AF_UNIX) as control:
        control.settimeout(5)
        control.connect(str(CONTROL))
        control.sendall(b'{"do":"status"}\n')
        with control.makefile("rb") as lines:
            lines.readline()  # the greeting
            reply = dict(json.loads(lines.readline()))
            return reply if reply.pop("ok") else None
    return None


def failed_service() -> str | None:
    """Return the name and the last message of an enabled service that is down."""
    units = [RADIO_UNIT] * has_radio_service() + enabled_units()
    return next((f"{unit} is down: {last_message(unit)}" for unit in units if has_failed(unit)), None)


def doctor() -> list[DoctorCheck]:
    """Return the checks of `roamcast doctor device`."""
    user, group = node_user()
    options: dict[str, Any] = {"user": user, "group": group, "extra_groups": [] if user else None, "cwd": "/"}
    output = query_program(COMMAND, "doctor", "device", "--json", "--config", NODE_FILE, **options)
    return list(json.loads(output or "[]"))
