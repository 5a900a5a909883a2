"""Fault histories on three real hosts, each with a node, Mosquitto, the bridge and `sub --catch-up`. Needs root.

Twice a second, each host publishes a numbered message with QoS 1 and a numbered event. It also writes or deletes
retained values. The brokers save every change, and the radio loses a tenth of the broadcasts.

The fault `away` cuts a host's radio, and `slow` makes each of its syncs take 1.5 s. `node`, `clients` and `broker` kill
programs. `power` kills all, and the host returns with a new boot id and uptime; unsynced writes survive. `image`,
`restore` and `reflash` are power cuts during which the card is copied, replaced by that copy, or emptied.
"""

import json
import os
import random
import select
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from typing import NamedTuple

from paho.mqtt import client as paho

from roamcast import Client
from roamcast.emulation.linux import kernel
from roamcast.node.client import ClientError
from tests.support.command import ENVIRONMENT
from tests.support.netns import TIMEOUT, until

LAUNCHER = """
import os, sys, time
from roamcast.node.host import boot
booted_at = float(os.environ["BOOTED_AT"])
assert boot.boot_id and boot.uptime
boot.boot_id = lambda: str(booted_at)
boot.uptime = lambda: time.monotonic() - booted_at
if sys.argv[1] == "node" and os.environ["MODE"] == "broadcast":
    from roamcast.node.strategies.adaptive.mode import Cause, ModeSelector
    assert ModeSelector._update
    ModeSelector._update = lambda self: self._leave(Cause.BREAKS, None)
from roamcast.cli.main import main
main(sys.argv[1:])
"""
ROAMCAST = [sys.executable, "-Pc", LAUNCHER]
SLOW_SYNC = """
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
int fsync(int fd) { if (!access(getenv("SLOW"), F_OK)) usleep(1500000); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { return fsync(fd); }
"""
MODES = "default", "broadcast"
POWER_CUTS = "power", "image", "restore", "reflash"
VICTIMS = {
    "node": ["node"],
    "clients": ["bridge", "sub"],
    "broker": ["broker"],
    **{kind: ["node", "bridge", "sub", "broker"] for kind in POWER_CUTS},
}
HOSTS = 3
STEP = 0.5  # Seconds between two publications of a host.
WARM_UP = 15  # Seconds before the first publication.
TAIL = 10  # Seconds for which the hosts publish after the last fault.
SETTLING_TIME = 70  # Seconds without a new message after which a history ends.


class Fault(NamedTuple):
    start: float  # s
    end: float  # s
    host: int
    kind: str  # "away", "slow", "nothing" or a key of VICTIMS


def random_history(seed):
    """Return partitions and crashes of up to 25 s, which may overlap."""
    rng = random.Random(seed)
    faults = []
    for host in range(HOSTS):
        for kinds in (["away"], ["node", "clients", "broker", "power"]):
            end = 0
            while (start := end + rng.uniform(15, 110)) < 140:
                end = start + rng.uniform(3, 25)
                faults.append(Fault(round(start), round(end), host, rng.choice(kinds)))
    return sorted(faults)


class Host:
    """The programs in one network namespace. A *stream* is "mqtt" for the messages, or "sub" for the events."""

    def __init__(self, number, folder, mode):
        self.number = number
        self.is_away = False
        self._folder = folder
        self._control = folder / "node.sock"
        self._card = folder / "card"  # the files of Roamcast's programs
        self._mode = mode
        self._booted_at = time.monotonic()
        self._kinds = []  # of the current faults
        self._processes = {}
        self._writer = ThreadPoolExecutor(1)  # so that a slow disk does not hold up the other hosts
        self._write = self._writer.submit(int)
        self._sent_events = set()
        self._sent_messages = {}
        self._messages = []
        self._configure()
        self._launcher = ThreadPoolExecutor(1)  # its thread lives in the namespace
        self.tap = self._launcher.submit(self._create_network).result()
        self._commands = {
            "broker": ["mosquitto", "-c", folder / "broker.conf"],
            "node": [*ROAMCAST, "node", "--config", folder / "node.toml"],
            "bridge": [*ROAMCAST, "mqtt", "--open", "--control", self._control],
            "sub": [*ROAMCAST, "sub", "--control", self._control, "--catch-up", self._card / "sub", 'kind = "count"'],
        }
        self._client = client = paho.Client(paho.CallbackAPIVersion.VERSION2, "app", False, transport="unix")
        client.on_connect = lambda *_: client.subscribe("count/#", 1)
        client.on_message = lambda _client, _data, message: self._messages.append(json.loads(message.payload))
        client.reconnect_delay_set(1, 1)
        client.connect_async(str(folder / "mqtt.sock"))
        client.loop_start()

    def _configure(self):
        folder = self._folder
        self._card.mkdir(parents=True)
        (folder / "node.toml").write_text(
            f'id = {self.number}\ninterface = "wlan0"\ncontrol = "{self._control}"\n'
            f'state = "{self._card}/state.json"\nrecords = "{folder}/records.jsonl"\n'
        )
        (folder / "broker.conf").write_text(
            f"user root\nallow_anonymous true\nlistener 1883\nlistener 0 {folder}/mqtt.sock\npersistence true\n"
            f"persistence_location {folder}/\nautosave_on_changes true\nautosave_interval 1\nlog_type error\n"
        )

    def _create_network(self):
        os.unshare(os.CLONE_NEWNET)
        tap = kernel.open_tap("wlan0", 500)
        script = f"link set lo up\naddress add 10.9.0.{self.number + 1}/24 brd + dev wlan0\nlink set wlan0 up\n"
        subprocess.run(["ip", "-batch", "-"], input=script, text=True, check=True)
        return tap

    def close(self):
        self._client.disconnect()
        self.apply(["power"])
        self._client.loop_stop()
        self._writer.shutdown()
        self._launcher.shutdown()
        os.close(self.tap)

    def start(self):
        """Start the programs, and return whether they are ready."""
        self.apply([])
        logs = "".join(path.read_text() for path in self._folder.glob("*.log"))
        return "bridging" in logs and "subscribed" in logs

    def apply(self, kinds):
        """Kill the victims of these kinds of faults, and start the other programs."""
        for kind in set(self._kinds).difference(kinds).intersection(POWER_CUTS):
            self._boot_after(kind)
        self._kinds = kinds
        self.is_away = "away" in kinds
        if "slow" in kinds:
            (self._folder / "slow").touch()
        else:
            (self._folder / "slow").unlink(missing_ok=True)
        victims = {name for kind in kinds for name in VICTIMS.get(kind, ())}
        for name in self._commands:
            process = self._processes.get(name)
            if name in victims:
                self._kill(name)
            elif name == "sub":  # exits unless a node listens at its start
                if self._control.exists() and (process is None or process.poll() is not None):
                    self._spawn(name)
            elif process is None:
                self._spawn(name)
            else:
                assert process.poll() is None, (self._folder / f"{name}.log").read_text()

    def _boot_after(self, kind):
        image = self._folder / "image"
        if kind == "image":
            shutil.copytree(self._card, image, dirs_exist_ok=True)
        elif kind in ("restore", "reflash"):
            shutil.rmtree(self._card)
            self._card.mkdir()
        if kind == "restore":
            shutil.copytree(image, self._card, dirs_exist_ok=True)
        self._booted_at = time.monotonic()

    def _spawn(self, name):
        environment = ENVIRONMENT | {
            "XDG_STATE_HOME": str(self._card),
            "BOOTED_AT": str(self._booted_at),
            "MODE": self._mode,
            "SLOW": str(self._folder / "slow"),
            "LD_PRELOAD": "" if name == "broker" else str(self._folder.parent / "slow_sync.so"),
        }
        with (self._folder / f"{name}.out").open("a") as out, (self._folder / f"{name}.log").open("a") as log:
            self._processes[name] = self._launcher.submit(
                subprocess.Popen, self._commands[name], stdout=out, stderr=log, env=environment
            ).result()

    def _kill(self, name):
        if process := self._processes.pop(name, None):
            process.kill()
            process.wait()
        if name == "node":
            self._control.unlink(missing_ok=True)

    def publish(self, number, rng):
        content = {"host": self.number, "n": number}
        topic = f"state/{rng.randrange(30)}"
        value = "" if rng.random() < 0.25 else f"{self.number}.{number}"
        writes_value = rng.random() < 0.2
        if "broker" in self._processes and self._client.is_connected():
            self._sent_messages[number] = self._client.publish(f"count/{self.number}", json.dumps(content), 1)
            if writes_value:
                self._client.publish(topic, value, 1, retain=True)
        if "node" in self._processes and self._write.done():
            self._write.result()
            self._write = self._writer.submit(self._publish_event, content)

    def _publish_event(self, content):
        with suppress(ClientError), Client(self._control, reconnect=False) as client:
            client.publish({"kind": "count", **content})
            self._sent_events.add(content["n"])

    def message_count(self):
        return len(self._messages)

    def acknowledged(self, stream):
        """Return the numbers that this host's broker or node has acknowledged."""
        if stream == "sub":
            return self._sent_events
        return {number for number, sent in self._sent_messages.items() if sent.rc == 0 and sent.is_published()}

    def received(self, stream, source):
        """Return the numbers from a host, in the order of their arrival."""
        contents = self._messages
        if stream == "sub":
            contents = [json.loads(line)["attributes"] for line in (self._folder / "sub.out").read_text().splitlines()]
        return [content["n"] for content in contents if content["host"] == source.number]

    def retained(self):
        """Return the broker's retained values, by topic."""
        values = {}
        is_complete = threading.Event()
        self._client.on_unsubscribe = lambda *_: is_complete.set()
        self._client.message_callback_add(
            "state/#", lambda _client, _data, one: values.update({one.topic: one.payload})
        )
        self._client.subscribe("state/#")
        self._client.unsubscribe("state/#")
        assert is_complete.wait(TIMEOUT)
        return values


def _forward_frames(hosts, is_over):
    rng = random.Random(1)
    by_tap = {host.tap: host for host in hosts}
    while not is_over.is_set():
        for tap in select.select(by_tap, [], [], STEP)[0]:
            frame = os.read(tap, 65536)
            is_broadcast = frame[0] & 1
            for host in hosts:
                is_lost = host.is_away or by_tap[tap].is_away or (is_broadcast and rng.random() < 0.1)
                if host.tap != tap and not is_lost:
                    os.write(host.tap, frame)


@contextmanager
def network(folder, mode):
    """Yield hosts in mutual range, once their programs are ready."""
    compiler = ["cc", "-shared", "-fPIC", "-xc", "-o", folder / "slow_sync.so", "-"]
    subprocess.run(compiler, input=SLOW_SYNC, text=True, check=True)
    with ExitStack() as stack:
        hosts = [stack.enter_context(closing(Host(number, folder / str(number), mode))) for number in range(HOSTS)]
        is_over = threading.Event()
        stack.enter_context(ThreadPoolExecutor(1)).submit(_forward_frames, hosts, is_over)
        stack.callback(is_over.set)
        for host in hosts:
            until(host.start, "the programs do not start")
        yield hosts


def play(hosts, faults):
    """Publish during the faults, and let the network settle. Return the time (s) of each number."""
    rng = random.Random(1)
    began = time.monotonic() + WARM_UP
    end = max(fault.end for fault in faults) + TAIL
    number = 0
    times = {}
    messages, progress_at = 0, end
    while (now := time.monotonic() - began) < progress_at + SETTLING_TIME:
        if (count := sum(host.message_count() for host in hosts)) != messages:
            messages, progress_at = count, max(now, end)
        number += 1
        times[number] = now
        for host in hosts:
            host.apply([fault.kind for fault in faults if fault.host == host.number and fault.start <= now < fault.end])
            if 0 <= now < end:
                host.publish(number, rng)
        time.sleep(STEP - (time.monotonic() - began) % STEP)
    return times
