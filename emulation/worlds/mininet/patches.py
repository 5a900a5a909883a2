"""Changes to Mininet-WiFi that let it work without the programs that it would compile, and without wireless-tools.

Like the driver, this file runs in Mininet-WiFi's Python, and needs only the standard library of Python 3.11.
"""

import os
import socket
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

MAX_REPLY_BYTES = 1 << 14
NETLINK_GENERIC = 16
GENERIC_HEADER = struct.Struct("=IHHIIBBH")  # length, family, flags, sequence, port, command, version, reserved
REQUEST, ACKNOWLEDGE, NLMSG_ERROR = 1, 4, 2  # netlink(7)
CONTROLLER, GET_FAMILY, FAMILY_ID, FAMILY_NAME = 16, 3, 1, 2  # include/uapi/linux/genetlink.h
NEW_RADIO, CUSTOM_REGULATION, RADIO_NAME = 4, 12, 17  # drivers/net/wireless/mac80211_hwsim.h
SET_NAMESPACE, WIPHY, PID = 49, 1, 82  # include/uapi/linux/nl80211.h
REGULATIONS = Path("/lib/firmware/regulatory.db")

Name = tuple[str, str]  # of a node, and of its interface
# What Mininet-WiFi or the script has told the stand-in for wmediumd:
settings: dict[tuple[str, Name], float] = {}  # by "power", "gain", "height" or "medium", and by radio
links: dict[tuple[str, Name, Name], float] = {}  # by "snr" or "error_prob", and by the two radios
joining: set[Any] = set()  # the radios that were told to join an access point, and have not been seen there yet


class Failed(Exception):
    """An error whose message is complete without a traceback."""


def refusal(message: str) -> Callable[..., None]:
    """Return a function that takes any arguments, and raises Failed."""

    def refuse(*_: Any, **__: Any) -> None:
        raise Failed(message)

    return refuse


def replace_hwsim_mgmt() -> None:
    """Let Mininet-WiFi work without the program hwsim_mgmt, with which it creates and deletes radios."""
    from mn_wifi import clean
    from mn_wifi.module import Mac80211Hwsim

    def create_hwsim(self: Any, number: int) -> None:
        self.get_phys()  # which sets the prefix
        self.hwsim_ids.append(str(new_radio(f"{self.prefix}{number:02d}")))

    def popen(command: list[str], **options: Any) -> Any:
        # its clean-up goes on to unload the module, which deletes the radios anyway
        return subprocess.Popen(["true"] if command[0] == "hwsim_mgmt" else command, **options)

    Mac80211Hwsim.create_hwsim = create_hwsim
    clean.Popen = popen


def new_radio(name: str) -> int:
    """Create a mac80211_hwsim radio in this network namespace, and return its id. Raises OSError."""
    settings = {RADIO_NAME: name.encode() + b"\0"}
    if not knows_countries():  # so that the radio may still send at 5 GHz
        settings[CUSTOM_REGULATION] = bytes(4)
    return _command("MAC80211_HWSIM", NEW_RADIO, settings)


def move_radio(index: int, pid: int) -> None:
    """Move the radio with this wiphy index into a process's network namespace. Raises OSError."""
    _command("nl80211", SET_NAMESPACE, {WIPHY: struct.pack("=I", index), PID: struct.pack("=I", pid)})


def _command(family_name: str, command: int, settings: dict[int, bytes]) -> int:
    """Send a command of generic netlink, and return the code in its acknowledgement. Raises OSError."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_GENERIC) as sock:

        def request(family: int, flags: int, command: int, fields: dict[int, bytes]) -> bytes:
            body = b""
            for attribute, value in fields.items():
                body += struct.pack("=HH", 4 + len(value), attribute) + value + bytes(-len(value) % 4)
            sock.send(GENERIC_HEADER.pack(GENERIC_HEADER.size + len(body), family, flags, 0, 0, command, 1, 0) + body)
            reply = sock.recv(MAX_REPLY_BYTES)
            kind, code = struct.unpack_from("=4xH10xi", reply)
            if kind == NLMSG_ERROR and code < 0:
                raise OSError(-code, os.strerror(-code), family_name)
            return reply

        description = request(CONTROLLER, REQUEST, GET_FAMILY, {FAMILY_NAME: family_name.encode() + b"\0"})
        attributes = description[GENERIC_HEADER.size :]
        while (header := struct.unpack_from("=HHH", attributes))[1] != FAMILY_ID:
            attributes = attributes[header[0] + -header[0] % 4 :]
        acknowledgement = request(header[2], REQUEST | ACKNOWLEDGE, command, settings)
        return int(struct.unpack_from("=16xi", acknowledgement)[0])


def knows_countries() -> bool:
    """Return whether the kernel can load the countries' rules for channels, which the guest cannot."""
    return REGULATIONS.exists() and "User Mode Linux" not in Path("/proc/cpuinfo").read_text()


def replace_iwconfig() -> None:
    """Let stations join open access points with `iw`, because newer systems lack `iwconfig`."""
    from mn_wifi.link import IntfWireless

    def connect(self: Any, access_point: Any) -> None:
        self.pexec(["iw", "dev", self.name, "disconnect"])  # Mininet-WiFi does not always leave the previous one
        self.pexec(["iw", "dev", self.name, "connect", access_point.ssid, access_point.mac])
        self.setConnected(access_point)
        joining.add(self)

    IntfWireless.iwconfig_connect = IntfWireless.iw_connect = connect


def apply_mode(radio: Any) -> None:
    """Limit an ad hoc or mesh radio with mode="b" to those rates, as hostapd does for an access point."""
    if type(radio).__name__ in ("adhoc", "mesh") and radio.mode == "b" and not getattr(radio, "bitrates", None):
        radio.pexec(["iw", "dev", radio.name, "set", "bitrates", "legacy-2.4", "1", "2", "5.5", "11"])


def keep_joining(radio: Any) -> None:
    """Repeat a radio's attempt to join its open access point, unless it is there.

    Linux gives up if a scan or a handshake fails, whereas Mininet-WiFi takes the station as joined.
    """
    access_point = radio.associatedTo
    if not hasattr(access_point, "ssid") or access_point.encrypt:  # wpa_supplicant repeats its own attempts
        joining.discard(radio)
    elif radio.pexec(["iw", "dev", radio.name, "link"])[0].startswith(f"Connected to {access_point.mac.lower()}"):
        joining.discard(radio)
    else:  # Linux refuses this while an attempt is under way
        radio.pexec(["iw", "dev", radio.name, "connect", access_point.ssid, access_point.mac])


def replace_wmediumd() -> None:
    """Keep Mininet-WiFi from starting wmediumd, and note for our medium what it would tell it."""
    from mn_wifi.wmediumdConnector import WStarter, w_server

    def name(reference: Any) -> Name:
        return reference.get_station_name(), reference.get_intf_name()

    def note_setting(kind: str, attribute: str) -> Callable[[Any], None]:
        def note(update: Any) -> None:
            settings[kind, name(update.staintf)] = float(getattr(update, attribute))

        return note

    def note_link(link: Any) -> None:
        kind, value = ("snr", link.snr) if hasattr(link, "snr") else ("error_prob", link.errprob)
        first, second = sorted([name(link.sta1intf), name(link.sta2intf)])
        links[kind, first, second] = float(value)

    def start(self: Any, links: list[Any], **_: Any) -> None:
        for link in links:
            note_link(link)

    WStarter.start = start
    w_server.update_txpower = w_server.send_txpower_update = note_setting("power", "sta_txpower")
    w_server.update_gain = w_server.send_gain_update = note_setting("gain", "sta_gain")
    w_server.update_height = w_server.send_height_update = note_setting("height", "sta_height")
    w_server.update_medium = w_server.send_medium_update = note_setting("medium", "sta_medium_id")
    w_server.update_link_snr = w_server.send_snr_update = note_link
    w_server.update_link_errprob = w_server.send_errprob_update = note_link
    # The survey reads the positions from the stations, and the medium learns addresses from the frames.
    w_server.update_pos = w_server.register_interface = w_server.unregister_interface = lambda _: None
    for call in ("update_link_specprob", "update_gaussian_random"):
        setattr(w_server, call, refusal(f"w_server.{call} needs wmediumd; use error_prob or logNormalShadowing"))
