"""Runs in the guest: follows the field tutorial with [radio], and writes what it sees to observed.json.

Device 0 has a cable, and devices 1 and 2 have only Wi-Fi. test_wifi_tutorial.py judges the observations.
"""

import json
import os
import re
import shlex
import shutil
import time
from collections.abc import Callable
from pathlib import Path

from roamcast.extensions.deployment import systemd
from roamcast.extensions.deployment.fleet.device import agent
from tests.support import pages
from tests.support.command import here
from tests.support.machines import testbed
from tests.support.machines.radio_testbed import RadioBed

OTHER_CELL = "02:00:00:00:00:01"
BROKEN_IW = '#!/bin/sh\ncase "$*" in *"ibss join"*) echo "failed (-95)"; exit 1;; esac\nexec /usr/sbin/iw "$@"\n'
# Like the Raspberry Pi's driver, this iw ignores a requested BSSID.
IW_WITHOUT_BSSID = """\
#!/bin/sh
for word; do shift; case "$word" in ??:??:??:??:??:??) ;; *) set -- "$@" "$word";; esac; done
exec /usr/sbin/iw "$@"
"""


class Tester:
    def __init__(self, bed: RadioBed, out: Path) -> None:
        self.bed = bed
        self.out = out
        self.observed: dict[str, object] = {}

    def note(self, name: str, value: object) -> None:
        print(f"{time.monotonic():.0f} s, {name}: {value}", flush=True)
        self.observed[name] = value
        (self.out / "observed.json").write_text(json.dumps(self.observed, indent=1))

    def fleet(self, verb: str, name: str = "", *options: str) -> None:
        """Run one of the tutorial's commands."""
        [line] = (line for line in pages.blocks(testbed.TUTORIAL, "sh") if f"fleet {verb} " in line)
        result = here(*shlex.split(line)[1:], *options, cwd=self.bed.folder)
        self.note(name or verb, {"code": result.returncode, "out": result.stdout, "err": result.stderr})

    def wait(self, name: str, condition: Callable[[], object], timeout: float = 60) -> None:
        """Note the seconds until a condition holds. Raises TimeoutError."""
        began = time.monotonic()
        while not condition():
            if time.monotonic() > began + timeout:
                raise TimeoutError(name)
            time.sleep(3)
        self.note(name, round(time.monotonic() - began))

    def cell(self, number: int) -> str | None:
        match = re.match(r"Joined IBSS (\S+)", self.bed.iw(number, "link"))
        return match and match[1]

    def in_one_cell(self, *numbers: int) -> bool:
        cell = self.cell(0)
        return bool(cell) and all(self.cell(number) == cell for number in numbers)

    def at_home(self, *numbers: int) -> bool:
        return all("SSID: home" in self.bed.iw(number, "link") for number in numbers)

    def replace_iw(self, number: int, script: str) -> None:
        iw = self.bed.devices[number].root / "local/bin/iw"
        iw.with_name("new").write_text(script)
        iw.with_name("new").chmod(0o755)
        iw.with_name("new").replace(iw)

    def start_with_a_broken_radio(self) -> None:
        for number in range(3):
            self.replace_iw(number, IW_WITHOUT_BSSID)
        self.wait("booted", lambda: self.at_home(1, 2))
        time.sleep(3)
        self.fleet("deploy")
        self.note("at home after deploy", self.at_home(1, 2))
        self.replace_iw(2, BROKEN_IW)
        self.fleet("start")
        # A device can also lose the access point briefly, when another container's wpa_supplicant exits.
        self.wait("left home", lambda: "type IBSS" in self.bed.iw(2, "info"))
        self.wait("gave up", lambda: self.at_home(2) and self.in_one_cell(1))
        time.sleep(3)
        self.fleet("status", "status after giving up")
        self.replace_iw(2, IW_WITHOUT_BSSID)
        self.fleet("start", "second attempt")
        self.wait("joined late", lambda: self.in_one_cell(1, 2))
        time.sleep(3)

    def break_radios(self) -> None:
        bed = self.bed
        bed.set_blocked(0, True)
        bed.change_battery(2)
        time.sleep(1)
        self.fleet("status", "status with a dead radio")
        bed.set_blocked(0, False)
        self.wait("revived", lambda: self.in_one_cell(1, 2))
        bed.devices[1].shell("ip link set wlan0 down")
        self.wait("rejoined", lambda: self.in_one_cell(1))

    def split_the_cell(self) -> None:
        bed = self.bed
        bed.set_in_range(0, False)
        # With fixed BSSIDs, the kernel merges no cells.
        for number, cell in enumerate([OTHER_CELL, self.cell(1), self.cell(2)]):
            bed.iw(number, "ibss", "leave")
            bed.iw(number, "ibss", "join", "walk", 2412, "fixed-freq", cell)
        time.sleep(6)
        self.fleet("status", "status when isolated")
        self.note("split", [self.cell(number) for number in range(3)])
        bed.set_in_range(0, True)
        self.wait("merged", lambda: self.in_one_cell(1, 2))
        time.sleep(6)
        self.fleet("status")

    def finish(self) -> None:
        self.fleet("stop")
        time.sleep(50)
        self.wait("returned", lambda: self.at_home(1, 2))
        time.sleep(3)
        self.fleet("collect", "", "--no-analysis")
        shutil.copytree(self.bed.folder / "runs/walk", self.out / "walk")

    def run_without_a_fleet(self) -> None:
        device = self.bed.devices[0]
        (device.root / "etc/systemd/system/own.service").write_text(
            systemd.unit(agent.COMMAND, agent.NODE_FILE, [agent.RUNS])
        )
        self.note("released", device.shell(f"systemctl stop {agent.RADIO_UNIT}; sleep 5; nmcli -t device"))
        device.shell("nmcli device set wlan0 managed no; systemctl mask --now wpa_supplicant; systemctl start own")
        device.shell("sleep 3; ip link set wlan0 down")
        self.wait("rejoined without a fleet", lambda: self.cell(0))


def main(out: Path) -> None:
    with RadioBed(Path("/run/bed"), 3, out / "system", cabled={0}) as bed:
        os.environ["PATH"] = bed.environment["PATH"]
        (bed.folder / "wheelhouse").symlink_to(out / "wheelhouse")
        tester = Tester(bed, out)
        try:
            tester.start_with_a_broken_radio()
            tester.break_radios()
            tester.split_the_cell()
            tester.finish()
            tester.run_without_a_fleet()
        finally:
            for device in bed.devices:
                (out / f"{device.number}.log").write_text(device.shell("journalctl -o short-monotonic"))


if __name__ == "__main__":
    main(Path.cwd())
