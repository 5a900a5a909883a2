"""CPU time per delivered event of two real brokers on a veth pair: Roamcast, and bridged mosquittos beside it.

One publisher (`pub -l`) is at one end and one subscriber at the other. Only the two brokers' CPU time counts. Roamcast
writes its records; mosquitto uses QoS 1 without persistence. Roamcast is driven through its command line alone, so any
checkout can be measured.
"""

import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from benchmarks.processes import cpu_time

PACED_SECONDS = 6
UNPACED_EVENTS = 4000
TIMEOUT = 60.0  # s
ADDRESSES = ("10.77.0.1", "10.77.0.2")


def roamcast(command: list[str], env: dict[str, str], rate: float | None) -> float:
    """Return the CPU seconds per event at `rate` events/s, or unpaced for None. Raises RuntimeError if one is lost.

    `command` starts Roamcast's command line, and `env` is added to this process's environment.
    """
    with _two_hosts(env) as hosts:
        brokers = []
        sockets = [hosts.folder / f"{host}.sock" for host in (0, 1)]
        for host, control in enumerate(sockets):
            config = control.with_suffix(".toml")
            config.write_text(
                f'id = {host}\ninterface = "wire"\ncontrol = "{control}"\n'
                f'records = "{control.with_suffix(".jsonl")}"\nstate = "{control.with_suffix(".state")}"\n'
            )
            brokers.append(hosts.start(host, [*command, "node", f"--config={config}"]))
        hosts.wait_for("the nodes to start", lambda: all(control.exists() for control in sockets))
        publish = [*command, "pub", f"--control={sockets[0]}", "-l"]
        return _measure(hosts, brokers, publish, [*command, "sub", f"--control={sockets[1]}", 'kind = "temp"'], rate)


def mosquitto(rate: float | None) -> float:
    """Return the same for two bridged mosquittos."""
    common = "user root\nlistener 1883\nallow_anonymous true\nmax_queued_messages 0\n"
    bridge = f"connection bridge\naddress {ADDRESSES[1]}\ntopic temp out 1\n"
    with _two_hosts({}) as hosts:
        brokers = []
        for host, settings in ((1, common), (0, common + bridge)):
            (config := hosts.folder / f"{host}.conf").write_text(settings)
            brokers.append(hosts.start(host, ["mosquitto", "-c", str(config)]))
            hosts.wait_for("mosquitto to start", lambda: hosts.log.read_text().count(" running\n") == len(brokers))
        options = ["-t", "temp", "-q", "1"]
        return _measure(hosts, brokers, ["mosquitto_pub", *options, "-l"], ["mosquitto_sub", *options], rate)


class _Hosts:
    """Starts programs in two network namespaces. `resources` ends them."""

    def __init__(self, resources: ExitStack, env: dict[str, str]) -> None:
        self.folder = Path(resources.enter_context(tempfile.TemporaryDirectory()))
        self.log = self.folder / "errors"
        self.namespaces = [f"bench-{os.getpid()}-{host}" for host in (0, 1)]
        self._resources = resources
        self._env = os.environ | env
        self._processes: list[subprocess.Popen] = []

    def start(self, host: int, command: list[str], output: Path = Path(os.devnull)) -> subprocess.Popen:
        command = ["ip", "netns", "exec", self.namespaces[host], *command]
        with output.open("wb") as stdout, self.log.open("ab") as stderr:
            process = subprocess.Popen(command, env=self._env, stdin=subprocess.PIPE, stdout=stdout, stderr=stderr)
        self._processes.append(self._resources.enter_context(process))
        self._resources.callback(process.kill)
        return process

    def wait_for(self, goal: str, done: Callable[[], bool]) -> None:
        deadline = time.monotonic() + TIMEOUT
        while not done():
            if time.monotonic() > deadline or any(process.poll() is not None for process in self._processes):
                raise RuntimeError(f"gave up waiting for {goal}:\n{self.log.read_text()}")
            time.sleep(0.05)


@contextmanager
def _two_hosts(env: dict[str, str]) -> Iterator[_Hosts]:
    def ip(arguments: str) -> None:
        subprocess.run(["ip", *arguments.split()], check=True)

    with ExitStack() as resources:
        hosts = _Hosts(resources, env)
        for name in hosts.namespaces:
            ip(f"netns add {name}")
            resources.callback(ip, f"netns delete {name}")
        ip(f"-n {hosts.namespaces[0]} link add wire type veth peer name wire netns {hosts.namespaces[1]}")
        for name, address in zip(hosts.namespaces, ADDRESSES, strict=True):
            ip(f"-n {name} address add {address}/24 brd + dev wire")
            ip(f"-n {name} link set wire up")
            ip(f"-n {name} link set lo up")
        yield hosts


def _measure(
    hosts: _Hosts, brokers: list[subprocess.Popen], publish: list[str], subscribe: list[str], rate: float | None
) -> float:
    received = hosts.folder / "received"
    hosts.start(1, subscribe, received)
    publisher = hosts.start(0, publish)

    def send(phase: str, value: int) -> None:
        publisher.stdin.write(f'{{"kind": "temp", "phase": "{phase}", "value": {value}}}\n'.encode())
        publisher.stdin.flush()

    def probe_arrives() -> bool:
        send("probe", 0)
        return received.stat().st_size > 0

    hosts.wait_for("a route to the subscriber", probe_arrives)
    time.sleep(0.5)  # for the remaining probes
    count = round(rate * PACED_SECONDS) if rate else UNPACED_EVENTS
    before = sum(map(cpu_time, brokers))
    began = time.monotonic()
    for number in range(count):
        if rate:
            time.sleep(max(began + number / rate - time.monotonic(), 0.0))
        send("measured", number)
    hosts.wait_for(f"all {count} events", lambda: received.read_bytes().count(b"measured") >= count)
    return (sum(map(cpu_time, brokers)) - before) / count
