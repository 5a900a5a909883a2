"""ns-2's traffic files, as cbrgen.tcl writes them, read as tables of [[workload.flows]].

    set udp_(0) [new Agent/UDP]
    $ns_ attach-agent $node_(1) $udp_(0)
    set null_(0) [new Agent/Null]
    $ns_ attach-agent $node_(2) $null_(0)
    set cbr_(0) [new Application/Traffic/CBR]
    $cbr_(0) set interval_ 0.25
    $cbr_(0) attach-agent $udp_(0)
    $ns_ connect $udp_(0) $null_(0)
    $ns_ at 2.5 "$cbr_(0) start"

The meaning and the defaults are those of ns-2.35 (tools/cbr_traffic.cc and tcl/lib/ns-source.tcl). Other sources than
CBR are skipped. In particular, FTP has no rate of its own, but the one that TCP's congestion control finds.
"""

import math
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.mobility.io.ns2 import tcl
from roamcast.mobility.io.textfile import TraceError, read_lines
from roamcast.topologies.scenario.errors import show
from roamcast.topologies.scenario.hosts import Naming
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.schema.workload import MAX_PAYLOAD, MIN_INTERVAL

RANDOM_JITTER = 0.25  # The jitter that, like `random_`, keeps each gap within half an interval of the mean.
_PLAIN_HINT = "expected the plain lines that cbrgen.tcl writes, with numbers in place of variables"
_NEW_AGENT = re.compile(r"\s*set\s+\S+\s+\[\s*(new\s+(Agent|Application)/|\$\w+\s+create-connection\s)")
_QUANTITY = re.compile(r"(\d+\.?\d*(?:[eE][+-]?\d\d?)?|\.\d+)([A-Za-z]*)", re.ASCII)
_SECONDS = {"": 1.0, "s": 1.0, "ms": 1e-3, "us": 1e-6}
_BITS_PER_SECOND = {
    prefix + unit: factor * bits
    for prefix, factor in {"": 1.0, "k": 1e3, "K": 1e3, "m": 1e6, "M": 1e6}.items()
    for unit, bits in {"": 1, "b": 1, "bps": 1, "B": 8}.items()
}
_NO_UNIT = {"": 1.0}


class TrafficFile(NamedTuple):
    """The content of a traffic file."""

    name: str
    flows: list[dict[str, Any]]  # a table for each period in which a CBR source sends
    skipped: list[str]  # the type of each other source, such as "FTP"


@dataclass(eq=False)
class _Endpoint:
    """An agent or an application."""

    type: str  # the class, such as Application/Traffic/CBR
    host: int | None = None  # of an agent
    peer: _Endpoint | None = None  # of an agent
    agent: _Endpoint | None = None  # of an application
    size: int = 210  # bytes
    rate: float = 448e3  # bit/s
    interval: float | None = None  # s; only Agent/CBR keeps the interval when the size changes
    random: bool = False
    max_packets: float = math.inf
    switches: list[tuple[float, bool, int]] = field(default_factory=list)  # time (s), whether it starts, line


def is_traffic_file(path: Path) -> bool:
    """Return whether the first command of a file creates an agent or a connection."""
    try:
        commands = (line for line in read_lines(path) if line.strip() and not line.lstrip().startswith("#"))
        return bool(_NEW_AGENT.match(next(commands, "")))
    except TraceError:
        return False


def read(path: Path, naming: Naming) -> TrafficFile:
    """Return the flows of a file, in which `$node_(3)` is the host "3". Raises InputError."""
    script = _Script(naming)
    try:
        for line, text in tcl.join_continuations(path, enumerate(read_lines(path), 1)):
            for command in tcl.split_commands(path, line, text.strip()):
                if not script.execute(command, line):
                    tcl.parse_line(path, line, command)  # refuses a command that is not known to be harmless
        sources = [endpoint for endpoint in script.endpoints if any(starts for _, starts, _ in endpoint.switches)]
        flows = [table for source in sources if source.type.endswith("/CBR") for table in _flow_tables(source)]
    except TraceError as error:
        if error.line is None:
            hint = "give tables, or an ns-2 traffic file relative to the scenario"
            raise InputError(f"{show(path.name)}, which cannot be read ({error.problem.split(';')[0]})", hint) from None
        raise InputError(f"{show(text.strip())} in line {error.line} of {path.name}", _PLAIN_HINT) from None
    except InputError as error:
        raise InputError(f"{error.found} of {path.name}", error.hint) from None
    skipped = [source.type.rpartition("/")[2] for source in sources if not source.type.endswith("/CBR")]
    if not flows:
        others = f"only {skipped[0]} sources, which have no constant rate," if skipped else "no source that starts"
        raise InputError(f"{others} in {path.name}", "give a file from `ns cbrgen.tcl -type cbr`")
    return TrafficFile(path.name, flows, skipped)


class _Script:
    """The agents and applications that the commands so far have created."""

    def __init__(self, naming: Naming) -> None:
        self.endpoints: list[_Endpoint] = []
        self._variables: dict[str, _Endpoint] = {}
        self._naming = naming

    def execute(self, command: str, line: int) -> bool:
        """Apply a command, and return whether it concerns traffic. Raises InputError."""
        match re.sub(r"[\[\]]", " ", command).split():
            case ["set", name, "new", type] if type.startswith(("Agent/", "Application/", "Source/")):
                self._create(name, _Endpoint(type))
            case ["set", name, _, "create-connection", type, source, sink_type, destination, _]:
                sink = _Endpoint(f"Agent/{sink_type}", self._host(destination, line))
                self._create(name, _Endpoint(f"Agent/{type}", self._host(source, line), sink))
            case ["set", name, agent, "attach-source" | "attach-app", type]:
                self._create(name, _Endpoint(f"Application/{type}", agent=self._endpoint(agent, line)))
            case [_, "attach-agent", node, agent]:
                self._endpoint(agent, line).host = self._host(node, line)
            case [application, "attach-agent", agent]:
                self._endpoint(application, line).agent = self._endpoint(agent, line)
            case [_, "connect", first, second]:
                one, other = self._endpoint(first, line), self._endpoint(second, line)
                one.peer, other.peer = other, one
            case [_, "at", time, name, "start" | "stop" as action] if not name.startswith("$g("):  # SUMO's cars
                self._endpoint(name, line).switches.append((_quantity(time, _NO_UNIT, line), action == "start", line))
            case [name, "set", parameter, value] if name in self._variables:
                _set_parameter(self._variables[name], parameter, value, line)
            case [_, "at", _, name, "set", *_] if name in self._variables:
                raise InputError(f"a source that changes over time in line {line}", "stop it, and start another")
            case [type, "set", *_] if type.endswith("/CBR"):
                raise InputError(f"a default for all sources in line {line}", "set the value for each source")
            case _:
                return False
        return True

    def _create(self, name: str, endpoint: _Endpoint) -> None:
        self._variables[f"${name}"] = endpoint
        self.endpoints.append(endpoint)

    def _endpoint(self, word: str, line: int) -> _Endpoint:
        if word not in self._variables:
            raise InputError(
                f"{show(word)} in line {line}", "expected an agent or a source that an earlier line creates"
            )
        return self._variables[word]

    def _host(self, word: str, line: int) -> int:
        if not (node := tcl.NODE.fullmatch(word)):
            raise InputError(f"{show(word)} in line {line}", "expected a node, such as $node_(0)")
        return self._naming.host_in_line(node[2] or node[3], line)


def _set_parameter(endpoint: _Endpoint, parameter: str, value: str, line: int) -> None:
    """Set a parameter of a CBR source. Others, such as `fid_`, do not affect the load. Raises InputError."""
    if not endpoint.type.endswith("/CBR"):
        return
    if parameter in ("packetSize_", "packet_size_"):
        endpoint.size = int(_quantity(value, _NO_UNIT, line))
        if not 0 < endpoint.size <= MAX_PAYLOAD:
            raise InputError(f"packets of {value} bytes in line {line}", f"expected from 1 to {MAX_PAYLOAD:,}")
    elif parameter == "interval_":
        interval = _quantity(value, _SECONDS, line)
        endpoint.rate = 8 * endpoint.size / interval if interval else math.inf
        endpoint.interval = interval if endpoint.type.startswith("Agent/") else None
    elif parameter == "rate_":
        endpoint.rate = _quantity(value, _BITS_PER_SECOND, line)
    elif parameter == "random_":  # ns-2 binds it as a number, so a word such as `true` counts as 0
        endpoint.random = not value.isalpha() and _quantity(value, _NO_UNIT, line) != 0
    elif parameter == "maxpkts_":
        endpoint.max_packets = max(int(_quantity(value, _NO_UNIT, line)), 1)


def _quantity(word: str, units: dict[str, float], line: int) -> float:
    """Return a number with one of the units, multiplied by that unit's factor. Raises InputError."""
    if not (match := _QUANTITY.fullmatch(word)) or match[2] not in units:
        raise InputError(f"{show(word)} in line {line}", "expected a number, 0 or more")
    return float(match[1]) * units[match[2]]


def _flow_tables(source: _Endpoint) -> Iterator[dict[str, Any]]:
    """Yield a table for each period from a start of the source to its next stop. Raises InputError."""
    switches = sorted(source.switches, key=lambda switch: switch[0])
    where = f"in line {switches[0][2]}"
    agent = source.agent or source
    if agent.host is None or agent.peer is None or agent.peer.host in (None, agent.host):
        hint = "add `attach-agent` for the source and both its agents, and `connect` the agents"
        raise InputError(f"a source that does not connect two nodes {where}", hint)
    every = source.interval or (float(f"{8 * source.size / source.rate:.12g}") if source.rate else math.inf)
    if not MIN_INTERVAL <= every < math.inf:
        raise InputError(f"a source with an interval of {every:g} s {where}", f"expected {MIN_INTERVAL:g} s or more")
    table = {"pairs": [[agent.host, agent.peer.host]], "every": every, "payload": source.size}
    table["jitter"] = RANDOM_JITTER if source.random else 0.0
    remaining = source.max_packets
    start = None
    for time, starts, _ in (*switches, (math.inf, False, 0)):
        if starts and start is None:
            start = time
        elif not starts and start is not None:
            until = min(time, start + (remaining - 0.5) * every)
            if until > start:
                yield table | {"at": start} | ({"until": until} if until < math.inf else {})
            if time < math.inf:
                remaining -= math.ceil((time - start) / every)
            start = None
