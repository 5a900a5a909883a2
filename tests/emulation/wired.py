"""`roamcast` with the stations of wired_stations.py in place of Mininet-WiFi's: python -m tests.emulation.wired run
..."""

from __future__ import annotations

import dataclasses
import sys
from pathlib import Path

from roamcast.cli.main import main
from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import network, world

radio.missing = lambda: ""  # or the run would move into the guest
network.python = lambda: sys.executable
network.DRIVER = Path(__file__).with_name("wired_stations.py")
world.WORLD = RealTimeWorld(dataclasses.replace(world.FABRIC, check=lambda: None))

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
