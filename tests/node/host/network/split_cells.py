"""Runs in the guest: `roamcast radio watch` on two groups of radios that meet, and on one radio that is alone.

The argument is a key of DRIVERS. The observations go to observed.json, and the watchdogs' logs lie next to it.
"""

import json
import os
import re
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

from roamcast.extensions.deployment.radio.wifi_watchdog import RESET_AFTER
from tests.emulation.worlds.hwsim.field import fork, make_radios
from tests.support.machines.testbed import run

GROUPS = (1, 1, 1, 2, 2, 2, 4)  # Radios hear each other if these masks overlap.
LONE = 6
NETWORK = ("--ibss", "walk", "--channel", "1")
TIMEOUT = 180.0  # Seconds in which cells must merge.
# Like brcmfmac, this iw joins a cell that it hears, or else creates a random one. It fixes that BSSID, because the
# kernel would otherwise merge the cells by their timers, with or without a watchdog.
IW = """\
#!/bin/sh
[ "$3 $4" = "ibss join" ] || exec /usr/sbin/iw "$@"
cell=$(/usr/sbin/iw dev $2 scan freq $6 flush | sed -n 's/^BSS \\([0-9a-f:]*\\).*/\\1/p' | {choice})
exec /usr/sbin/iw dev $2 ibss join $5 $6 fixed-freq ${{cell:-02$(od -An -N5 -tx1 /dev/urandom | tr ' ' :)}}
"""
DRIVERS = {
    "requested": '#!/bin/sh\nexec /usr/sbin/iw "$@"\n',
    "random": IW.format(choice="shuf -n 1"),
    # The strongest cell is that of the radio's own group.
    "strongest": IW.format(choice="awk -v own=\"$OWN_CELL\" 'best != own { best = $0 } END { print best }'"),
}


def set_group(number: int, mask: int) -> None:
    Path(f"/sys/kernel/debug/ieee80211/phy{number}/hwsim/group").write_text(str(mask))


def cell(number: int) -> str | None:
    link = run("nsenter", f"--net=/run/netns/n{number}", "/usr/sbin/iw", "dev", f"wlan{number}", "link")
    match = re.match(r"Joined IBSS (\S+)", link)
    return match and match[1]


def send_beacons(number: int) -> None:
    """Broadcast like a node, because a watchdog without traffic takes its radio to be isolated."""
    os.setns(os.open(f"/run/netns/n{number}", os.O_RDONLY), os.CLONE_NEWNET)
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        while True:
            with suppress(OSError):
                udp.sendto(b"", ("169.254.255.255", 9))
            time.sleep(1)


def merge(count: int) -> int | None:
    """Bring the first radios together. Return the seconds until they share a cell, or None after TIMEOUT."""
    began = time.monotonic()
    for number in range(count):
        set_group(number, 1)
    while time.monotonic() < began + TIMEOUT:
        if (first := cell(0)) and all(cell(number) == first for number in reversed(range(1, count))):
            return round(time.monotonic() - began)
        time.sleep(3)
    return None


def main(driver: str) -> None:
    iw = Path("/run/driver/iw")
    iw.parent.mkdir()
    iw.write_text(DRIVERS[driver])
    iw.chmod(0o755)
    make_radios(len(GROUPS))
    path = os.environ["PATH"]
    for number, mask in enumerate(GROUPS):
        set_group(number, mask)
        run("ip", "netns", "add", f"n{number}")
        run("iw", "phy", f"phy{number}", "set", "netns", "name", f"n{number}")
        log = os.path.abspath(f"{number}.log")
        own = f"02:ca:fe:00:00:0{mask}"
        assert os.waitpid(fork(number, log, "radio", "up", f"wlan{number}", *NETWORK, "--bssid", own), 0)[1] == 0
        os.environ.update(PATH=f"{iw.parent}:{path}", OWN_CELL=own)
        fork(number, log, "radio", "watch", f"wlan{number}", *NETWORK)
        os.environ["PATH"] = path
    for number in range(len(GROUPS)):
        threading.Thread(target=send_beacons, args=(number,), daemon=True).start()
    time.sleep(5)
    after_reset = time.monotonic() + RESET_AFTER + 10
    observed = {"split": [cell(number) for number in range(len(GROUPS))], "groups merged": merge(LONE)}
    time.sleep(max(after_reset - time.monotonic(), 0))
    observed |= {"lone cell": cell(LONE), "all merged": merge(len(GROUPS))}
    Path("observed.json").write_text(json.dumps(observed))


if __name__ == "__main__":
    main(sys.argv[1])
