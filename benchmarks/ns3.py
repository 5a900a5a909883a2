"""Builds and runs ns3.cc, which sends a scenario's packets in ns-3. Needs g++ and Debian's package libns3-dev."""

import resource
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from roamcast import mobility, topologies

SOURCE = Path(__file__).with_suffix(".cc")
LIBRARIES = ("core", "network", "internet", "mobility", "wifi", "aodv", "olsr")


class Packet(NamedTuple):
    time: float  # s
    source: int
    destination: int


class Result(NamedTuple):
    delivered: float  # % of the packets
    olsr_messages: int  # transmissions of HELLO and TC messages
    cpu: float  # s


def window_of(scenario: topologies.Scenario) -> tuple[float, float]:
    """Return the times (s) between which a packet counts."""
    return scenario.run.warm_up, scenario.run.duration - scenario.run.deadline


def build(folder: Path) -> Path:
    """Compile the program into a folder, in which it will also run. Exits if ns-3 is missing."""
    if not shutil.which("g++") or not Path("/usr/include/ns3").is_dir():
        sys.exit("found no g++ or no ns-3; install Debian's packages g++ and libns3-dev")
    program = folder / "ns3"
    libraries = [f"-lns3-{name}" for name in LIBRARIES]
    subprocess.run(["g++", "-O2", "-std=c++17", SOURCE, "-o", program, *libraries], check=True)
    return program


def run(program: Path, protocol: str, scenario: topologies.Scenario, packets: Sequence[Packet], payload: int) -> Result:
    """Route packets of `payload` bytes by "aodv" or "olsr", with the scenario's movement, range, window and seed."""
    folder = program.parent
    mobility.write(scenario.movement(), folder / "movement.tcl", "ns2")
    lines = [f"{time} {source} {destination}\n" for time, source, destination in packets]
    (folder / "packets.txt").write_text("".join(lines))
    start, end = window_of(scenario)
    options = {
        "protocol": protocol,
        "hosts": len(scenario.names),
        "range": scenario.radio.range,
        "payload": payload,
        "start": start,
        "end": end,
        "deadline": scenario.run.deadline,
        "RngRun": scenario.run.seed,
    }
    arguments = [f"--{name}={value}" for name, value in options.items()]
    before = _children_time()
    output = subprocess.check_output([program, *arguments], cwd=folder, text=True)
    sent, delivered, hellos, topology_controls = map(int, output.split())
    return Result(100 * delivered / sent, hellos + topology_controls, _children_time() - before)


def _children_time() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
