"""Runs as root on the stock kernel: a container roams in Mininet-WiFi, behind a cable and behind a virtual radio.

The argument is a folder with `wheelhouse/`, which gets the runs. tests/system/test_stock_kernel.py judges them.
"""

import os
import sys
from pathlib import Path

from tests.support.machines import loop_bed
from tests.support.machines.testbed import run

INTERFACES = {"cable": "lab0", "radio": "spare0"}


def add_radios(bed: loop_bed.CableBed) -> None:
    """Give the laptop and the device a radio each."""
    run("modprobe", "--remove", "mac80211_hwsim")
    run("modprobe", "mac80211_hwsim", "radios=2")
    for phy, namespace in zip(os.listdir("/sys/class/ieee80211"), (bed.namespace, bed.device.namespace), strict=True):
        [radio] = os.listdir(f"/sys/class/ieee80211/{phy}/device/net")
        run("iw", "dev", radio, "del")  # before NetworkManager takes it
        run("iw", "phy", phy, "set", "netns", "name", namespace)
        run("ip", "netns", "exec", namespace, "iw", "phy", phy, "interface", "add", "spare0", "type", "managed")


def main(out: Path) -> None:
    with loop_bed.CableBed(out / "bed") as bed:
        (bed.folder / "wheelhouse").symlink_to(out / "wheelhouse")
        add_radios(bed)
        for name, interface in INTERFACES.items():
            values = "run.world=mininet", f"hosts.3.interface={interface}"
            print(loop_bed.finish(loop_bed.start_walk(bed, out / name, *values), 0), flush=True)
        assert loop_bed.leftovers(bed.device) == ""


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())
