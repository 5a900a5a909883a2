"""Checks the radio, and starts its service."""

import json
import shutil
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Literal, TypedDict

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    ENABLED,
    HAS_SYSTEMD,
    NODE_FILE,
    RADIO_STATE,
    RADIO_UNIT,
)
from roamcast.extensions.deployment.fleet.device.agent.system import AgentError, query_program, run_program, sync_path

RADIO_TIMEOUT = 150.0  # Seconds for a search for the home network, and for three attempts to join the cell.


class RadioState(TypedDict):
    """The state that radio.py publishes."""

    network: Literal["home", "cell"] | None
    error: str | None


def check_radio(interface: str) -> None:
    """Raise AgentError unless the radio can be set up without locking the user out."""
    radios = [path.parent.name for path in Path("/sys/class/net").glob("*/phy80211")]
    if interface not in radios:
        fix = f"set `interface` to {' or '.join(radios)}" if radios else "the device has none, so leave out [radio]"
        raise AgentError(f"{interface} is not a radio; {fix}")
    if not shutil.which("iw"):
        raise AgentError("iw is not installed; install it on the device: sudo apt install iw")
    managed = query_program("nmcli", "-g", "GENERAL.STATE", "device", "show", interface).strip() == "100 (connected)"
    if HAS_SYSTEMD and (managed or RADIO_STATE.exists()):
        return
    if carries_ssh(interface):
        raise AgentError(
            f"ssh runs over {interface}, which cannot return to this network without NetworkManager; connect by cable"
        )
    query_program("rfkill", "unblock", "wifi")


def carries_ssh(interface: str) -> bool:
    client, _, zone = sys.argv[2].partition(" ")[0].partition("%")  # a link-local address names its interface
    if zone:
        return zone == interface
    return f" dev {interface} " in query_program("ip", "route", "get", client)


def start_radio() -> None:
    """With [radio], start its service, also at every boot, and wait until the radio is at home or in the cell."""
    if not has_radio_service():
        return
    if radio_state() is None:
        run_program("systemctl", "enable", "--now", RADIO_UNIT)
        sync_path(ENABLED)
    deadline = time.monotonic() + RADIO_TIMEOUT
    while (radio := radio_state()) is None:
        if time.monotonic() > deadline:
            raise AgentError(f"its radio is in no network; see `journalctl -u {RADIO_UNIT}` on the device")
        time.sleep(0.5)
    if not radio["network"]:
        raise AgentError(radio["error"])


def has_radio_service() -> bool:
    return HAS_SYSTEMD and "[radio]" in NODE_FILE.read_text().splitlines()


def radio_state() -> RadioState | None:
    """Return the radio service's state, if the service has seen the current settings."""
    with suppress(FileNotFoundError):
        radio = json.loads(RADIO_STATE.read_text())
        if radio["modified"] == NODE_FILE.stat().st_mtime_ns:
            return RadioState(network=radio["network"], error=radio["error"])
    return None
