"""Builds and runs ns3.cc, which sends a scenario's packets in ns-3. Needs g++ and Debian's package libns3-dev."""

import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks import kept
from roamcast import mobility, topologies

SOURCE = Path(__file__).with_suffix(".cc")
PROTOCOLS = ("aodv", "olsr", "dsdv", "dsr")
LIBRARIES = ("core", "network", "internet", "mobility", "propagation", "wifi", *PROTOCOLS)


class Packet(NamedTuple):
    time: float  # s
    source: int
    destination: int


class Result(NamedTuple):
    fates: dict[str, int]  # the packets by their last fate: "delivered", or the reason for their loss
    routing_messages: int  # transmissions, by all hosts
    cpu: float  # s

    @property
    def delivered(self) -> float:
        """The percentage of the packets that arrived by the deadline."""
        return self.share("delivered")

    def share(self, fate: str) -> float:
        """Return the percentage of the packets with this fate."""
        return 100 * self.fates.get(fate, 0) / sum(self.fates.values())


def window_of(scenario: topologies.Scenario) -> tuple[float, float]:
    """Return the times (s) between which a packet counts."""
    return scenario.run.warm_up, scenario.run.duration - scenario.run.deadline


def build(source: Path) -> Path:
    """Return the program of a C++ file, which is compiled once. Exits if ns-3 is missing."""
    program = kept.path_for(source.read_text())
    if not program.exists():
        if not shutil.which("g++") or not Path("/usr/include/ns3").is_dir():
            sys.exit("found no g++ or no ns-3; install Debian's packages g++ and libns3-dev")
        libraries = [f"-lns3-{name}" for name in LIBRARIES]
        unfinished = program.with_suffix(f".{os.getpid()}")
        subprocess.run(["g++", "-O2", "-std=c++17", source, "-o", unfinished, *libraries], check=True)
        unfinished.replace(program)
    return program


def run(
    protocol: str,
    scenario: topologies.Scenario,
    packets: Sequence[Packet],
    payload: int,
    attributes: Mapping[str, object] = {},
    sample: int = 0,
    renew: bool = False,
) -> Result:
    """Route packets of `payload` bytes by one of PROTOCOLS, with the scenario's movement, range, window and seed.

    `attributes` change ns-3's defaults, by names such as "ns3::aodv::RoutingProtocol::EnableHello".
    The result is kept, unless you `renew` it. Each number as `sample` has its own run, and so its own CPU time.
    """
    if protocol not in PROTOCOLS:
        raise ValueError(f"ns-3 has no protocol {protocol!r}; choose from {', '.join(PROTOCOLS)}")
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
        **attributes,
    }
    command = [str(build(SOURCE)), *(f"--{name}={value}" for name, value in options.items())]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        mobility.write(scenario.movement(), folder / "movement.tcl", "ns2")
        lines = [f"{time} {source} {destination}\n" for time, source, destination in packets]
        (folder / "packets.txt").write_text("".join(lines))
        movement = (folder / "movement.tcl").read_text()
        return Result(**kept.result(lambda: _execute(command, folder), command, movement, lines, sample, renew=renew))


def _execute(command: list[str], folder: Path) -> dict[str, Any]:
    before = _children_time()
    output = subprocess.check_output(command, cwd=folder, text=True)
    return json.loads(output) | {"cpu": _children_time() - before}


def _children_time() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
