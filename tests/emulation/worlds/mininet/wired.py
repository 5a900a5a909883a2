"""The `roamcast` command with wired_stations.py in place of Mininet-WiFi."""

import dataclasses
import sys
from pathlib import Path

from roamcast.cli.main import main
from roamcast.emulation.guest import cache
from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import carrier, installation, network, world

radio.load_module = cache.is_built = lambda: None  # or the run would move into the guest
installation.find_python = lambda cwd: (sys.executable, [])
network.DRIVER = Path(__file__).with_name("wired_stations.py")
carrier._radios = lambda plan, namespaces: []
world.WORLD = RealTimeWorld(dataclasses.replace(world.BACKEND, missing=list))

if __name__ == "__main__":
    network.LOCK = Path(sys.argv[2]).with_suffix(".lock")  # beside the scenario, so that tests can run in parallel
    sys.exit(main(sys.argv[1:]))
