"""The containers of testbed.py with 802.11 radios and NetworkManager, and an access point on the laptop.

This runs only in the guest. `system` is the root of `device_system.make`.
"""

import os
import struct
import subprocess
import time
from collections.abc import Collection
from pathlib import Path

from tests.emulation.worlds.hwsim.field import make_radios
from tests.support.machines import testbed
from tests.support.machines.testbed import run

UNITS = ("dbus.service", "dbus.socket", "NetworkManager.service", "wpa_supplicant.service")
RFKILL_OP_CHANGE = 2  # linux/rfkill.h
ACCESS_POINT = """\
interface=wlan0
bridge=switch
ssid=home
hw_mode=g
channel=6
wpa=2
rsn_pairwise=CCMP
wpa_passphrase=raspberry
"""
PROFILE = """\
[connection]
id=preconfigured
type=wifi
[wifi]
ssid=home
[wifi-security]
key-mgmt=wpa-psk
psk=raspberry
[ipv4]
method=manual
address1={address}
"""


class RadioBed(testbed.Bed):
    """The devices in `cabled` have a cable. The others have only Wi-Fi, and a profile for the access point."""

    has_radios = True

    def __init__(self, folder: Path, count: int, system: Path, cabled: Collection[int]) -> None:
        assert os.uname().nodename == "guest"
        self._cabled = cabled
        time.sleep(2)  # NetworkManager does not expect to start in the kernel's first second
        run("mount", "-t", "cgroup2", "none", "/sys/fs/cgroup")
        database = next(system.glob("usr/lib/firmware/regulatory.db-*"))
        Path("/run/regulatory.db").write_bytes(database.read_bytes())
        Path("/sys/module/firmware_class/parameters/path").write_text("/run")
        run("iw", "reg", "reload")
        make_radios(count + 1)
        super().__init__(folder, count, system)
        self._move_radio(count, self.namespace)
        (folder / "hostapd.conf").write_text(ACCESS_POINT)
        command = ["ip", "netns", "exec", self.namespace, "hostapd", folder / "hostapd.conf"]
        hostapd = self.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL))
        self.callback(hostapd.terminate)

    def set_in_range(self, number: int, in_range: bool) -> None:
        """Carry a device away from all other radios, or back."""
        Path(f"/sys/kernel/debug/ieee80211/phy{number}/hwsim/group").write_text(str(1 if in_range else 2 << number))

    def set_blocked(self, number: int, blocked: bool) -> None:
        """Switch a radio off, or on. The device cannot undo that, because it has no /dev/rfkill."""
        event = struct.pack("=IBBBB", number, 0, RFKILL_OP_CHANGE, blocked, 0)  # index, type, operation, soft, hard
        with open("/dev/rfkill", "r+b", buffering=0) as control:
            control.write(event)

    def iw(self, number: int, *words: object) -> str:
        return run("nsenter", f"--net=/run/netns/{self.devices[number].namespace}", "iw", "dev", "wlan0", *words)

    def change_battery(self, number: int) -> None:
        device = self.devices[number]
        device.power_off()
        self._ip(device.namespace, "link set wlan0 down", "address flush dev wlan0")
        self.iw(number, "set", "type", "managed")
        device.power_on()

    def _move_radio(self, number: int, namespace: str) -> None:
        run("iw", "phy", f"phy{number}", "set", "netns", "name", namespace)
        self._ip(namespace, f"link set wlan{number} name wlan0")

    def _wire(self, device: testbed.Device) -> None:
        self._add_namespace(device.namespace)
        self._move_radio(device.number, device.namespace)
        (device.root / "var/run").symlink_to("/run")
        units = self.system / "usr/lib/systemd/system"
        additions = {
            **{f"local/lib/systemd/system/{unit}": (units / unit).read_text() for unit in UNITS},
            "etc/systemd/system/multi-user.target": f"Wants={' '.join(UNITS)}\n",
            "etc/passwd": "messagebus:x:110:65534::/:/bin/false\n",
            "etc/group": "messagebus:x:110:\n",
            "etc/NetworkManager/NetworkManager.conf": "[keyfile]\nunmanaged-devices=interface-name:eth0\n",
        }
        if device.number in self._cabled:
            self._add_cable(device)
        else:
            profile = PROFILE.format(address=f"10.56.0.{device.number + 10}/24")
            additions["etc/NetworkManager/system-connections/preconfigured.nmconnection"] = profile
        for name, text in additions.items():
            path = device.root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch(0o600 if path.suffix == ".nmconnection" else 0o644)
            path.write_text(path.read_text() + text)
