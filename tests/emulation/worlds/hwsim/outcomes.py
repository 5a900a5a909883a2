"""Inside the guest: what a node's `Radio` learns from mac80211 about unicasts to a station, and to one that went off.

In ad hoc mode, mac80211 drops a frame to a station that it has never heard. That takes no airtime and has no report.

python outcomes.py OUT    writes the reports for each address family to OUT, as JSON
"""

from __future__ import annotations

import json
import os
import sys
import time
from contextlib import closing
from pathlib import Path

import trio

from roamcast.node import wire
from roamcast.node.ids import Peer
from roamcast.node.settings import Settings
from roamcast.node.shell.radio import Radio
from tests.emulation.worlds.hwsim import field
from tests.support.guest import NOBODY

THERE, DEAF = 1, 2
ETHERNET = {THERE: "02:00:00:00:01:00", DEAF: "02:00:00:00:02:00"}
PREFIXES = {"ipv4": "10.77.0.", "ipv6": "fe80::77:"}
ORDER = (DEAF, THERE, DEAF, DEAF, THERE)


class Recorder:
    def __init__(self) -> None:
        self.reports: list[tuple[int, bool]] = []

    def tick(self) -> float:
        return 0.0

    def linked(self) -> list[int]:
        return []

    def unicast_ended(self, to: int, acknowledged: bool) -> None:
        self.reports.append((to, acknowledged))


async def reports(family: str) -> list[tuple[int, bool]]:
    told = Recorder()
    with closing(Radio(Settings(0, "wlan0", family=family))) as radio:
        for counter, to in enumerate(ORDER):
            radio._known.remember(to, f"{PREFIXES[family]}{to + 1}")
            radio.unicast(to, wire.encode(Peer(0, 1), counter, [wire.RelayAck(1)]))
            with trio.fail_after(5.0):  # a report alone must end the wait
                await radio.wait()
            radio.read(told, told)
    return told.reports


def main(out: str) -> None:
    field.FOLDER.mkdir()
    field.make_radios(3)
    for number in range(3):
        field.command("ip", "netns", "add", f"n{number}")
        field.command("iw", "phy", f"phy{number}", "set", "netns", "name", f"n{number}")
        field.radio_up(number)
    time.sleep(8.0)
    field.command("ip", "-n", f"n{DEAF}", "link", "set", f"wlan{DEAF}", "down")
    field.kernel.setns(os.open("/run/netns/n0", os.O_RDONLY), field.kernel.CLONE_NEWNET)
    for prefix in PREFIXES.values():
        for to, ethernet in ETHERNET.items():
            field.command("ip", "neigh", "replace", f"{prefix}{to + 1}", "lladdr", ethernet, "dev", "wlan0")
    with Path(out).open("w") as file:
        trio.run(trio.sleep, 0)  # imports what the ordinary user may be unable to read
        os.setuid(NOBODY)
        json.dump({family: trio.run(reports, family) for family in PREFIXES}, file)


if __name__ == "__main__":
    main(sys.argv[1])
