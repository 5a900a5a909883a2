"""Runs in the guest: emulated runs with a device behind the kernel's virtual radios. It writes observed.json.

The devices have systemd and NetworkManager. Device 0 has a cable for SSH, and device 1 has only the home Wi-Fi.
test_behind_a_radio.py judges the observations.
"""

import json
import os
from pathlib import Path

from tests.emulation.worlds.hwsim.field import make_radios
from tests.support.machines import loop_bed
from tests.support.machines.radio_testbed import RadioBed
from tests.support.machines.testbed import run

# Like a Pi's driver, this iw creates a cell with its own BSSID, whichever one is requested.
IW_OF_A_PI = """\
#!/bin/sh
[ "$3 $4" = "ibss join" ] || exec /usr/sbin/iw "$@"
exec /usr/sbin/iw dev $2 ibss join $5 $6 fixed-freq 02:b8:27:eb:00:01
"""
CHAIN = loop_bed.start_chain, "hosts.1.interface=spare0"
WALK = loop_bed.start_walk, "hosts.3.interface=spare0"
RUNS = {
    "plain": CHAIN,
    "keyed": (*CHAIN, *loop_bed.KEYS),
    "hwsim": (*CHAIN, "run.world=hwsim"),
    "mininet": (*CHAIN, "run.world=mininet"),
    "pi": CHAIN,
    "walk-netns": WALK,
    "walk-hwsim": (*WALK, "run.world=hwsim"),
    "without a cable": (*CHAIN, "hosts.1.ssh=roam-1.local"),
}


def main(out: Path) -> None:
    observed = {}
    with RadioBed(Path("/run/bed"), 2, out / "system", cabled={0}) as bed:
        (bed.folder / "wheelhouse").symlink_to(out / "wheelhouse")
        make_radios(1)
        [phy] = os.listdir("/sys/class/ieee80211")
        [radio] = os.listdir(f"/sys/class/ieee80211/{phy}/device/net")
        run("ip", "link", "set", radio, "name", "spare0")
        run("iw", "phy", phy, "set", "netns", "name", bed.namespace)
        for name, (start, *values) in RUNS.items():
            iw = bed.devices[0].root / "local/bin/iw"
            if name == "pi":
                iw.write_text(IW_OF_A_PI)
                iw.chmod(0o755)
            process = start(bed, out / name, *values)
            _, errors = process.communicate()
            iw.unlink(missing_ok=True)
            observed[name] = {
                "code": process.returncode,
                "errors": errors,
                "leftovers": "".join(map(loop_bed.leftovers, bed.devices)),
                "device": bed.devices[0].shell("sleep 5; nmcli -t device"),
                "laptop": run("ip", "netns", "exec", bed.namespace, "iw", "dev", "spare0", "info"),
            }
            (out / "observed.json").write_text(json.dumps(observed, indent=1))


if __name__ == "__main__":
    main(Path.cwd())
