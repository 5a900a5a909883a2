"""Borrows a radio from NetworkManager and wpa_supplicant. A reboot gives it back, whatever happens to Roamcast."""

import os
import subprocess
from contextlib import suppress

from roamcast.node.host import checks


def take(interface: str) -> None:
    """Make NetworkManager and wpa_supplicant let go of a radio, and unblock it."""
    _query("nmcli", "radio", "wifi", "on")
    _query("rfkill", "unblock", "wifi")
    _query("nmcli", "device", "set", interface, "managed", "no")
    # Its P2P device keeps a Pi's radio busy, but another radio may need it.
    if checks.radios() == [interface] and _query("systemctl", "is-enabled", "wpa_supplicant") != "masked-runtime":
        _query("systemctl", "mask", "--runtime", "--now", "wpa_supplicant")


def give_back(interface: str) -> None:
    """Undo `take`. NetworkManager then connects as it does after a boot."""
    _query("systemctl", "unmask", "--runtime", "wpa_supplicant")
    _query("systemctl", "start", "--no-block", "wpa_supplicant")
    _query("nmcli", "device", "set", interface, "managed", "yes", "autoconnect", "yes")


def home_networks() -> set[str]:
    """Return the SSIDs to which NetworkManager would connect a free radio."""
    rows = (line.split(":") for line in _query("nmcli", "-g", "UUID,TYPE,AUTOCONNECT,ACTIVE", "connection").split())
    uuids = [uuid for uuid, *properties in rows if properties == ["802-11-wireless", "yes", "no"]]
    return {_query("nmcli", "--escape", "no", "-g", "802-11-wireless.ssid", "connection", "show", one) for one in uuids}


def is_connecting(interface: str) -> bool:
    """Return whether NetworkManager has chosen a network for a radio."""
    return bool(_query("nmcli", "-g", "GENERAL.CONNECTION", "device", "show", interface))


def _query(*command: str) -> str:
    """Return the output of a command that may fail or be missing."""
    with suppress(FileNotFoundError, subprocess.TimeoutExpired):
        result = subprocess.run(command, capture_output=True, timeout=30, env=os.environ | {"LC_ALL": "C.UTF-8"})
        return result.stdout.decode(errors="replace").removesuffix("\n")
    return ""
