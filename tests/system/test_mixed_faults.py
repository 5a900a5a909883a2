"""Overlapping faults at every edge of real nodes lose no confirmed event.

ROAMCAST_TEST_FAULT_SECONDS sets the duration of the faults, and ROAMCAST_TEST_FAULT_SEED their order. With `-s`, the
test prints what each subscriber has got.

    host 1   `pub -l`; Mosquitto with a publisher, and its bridge
    host 2   `sub --catch-up` into a file; an ordinary `sub`; Mosquitto with a subscriber, and its bridge
    host 3   `sub --catch-up` into a pipe whose reader keeps ending; a program that keeps changing its filter
    host 4   a roaming publisher
    host 5   now and then a node with the id of host 3, which is then corrected
"""

import os
import random
import resource
import signal
import subprocess
import sys
import time
from collections import Counter
from functools import partial
from itertools import count

import pytest

from tests.node.support.host.field_hosts import PATIENCE, as_root, serves, until
from tests.node.support.host.program_hosts import ROAMCAST, WALKER, program_hosts

SECONDS = float(os.environ.get("ROAMCAST_TEST_FAULT_SECONDS", 60))
SEED = int(os.environ.get("ROAMCAST_TEST_FAULT_SEED", 1))
TICK = 0.1  # s between two readings of a sensor
FAULT_INTERVAL = 3.0  # s between the starts of two faults, on average
# Each start of a publisher has a range of this many values, all of one length. A line that is cut off is in none.
RANGE = 100_000
MOSQUITTO = "user root\npersistence true\npersistence_location ./\n"
LOGGER = """
import itertools, os, time
from roamcast import Client
filters = ["value > 1", "value > 2", "value > 3"]
with Client(catch_up="logger.db", timeout=None) as client:
    for new in itertools.cycle(filters):
        client.subscribe(new)
        for old in set(filters) - {new}:
            client.unsubscribe(old)
        os.write(2, b"subscribed\\n")
        end = time.monotonic() + 3
        while time.monotonic() < end:
            if event := client.receive(0.5):
                os.write(1, b"%d\\n" % event.attributes["value"])
"""


class Bed:
    """The hosts, their programs and the faults. A fault is a generator, which is advanced once per tick."""

    def __init__(self, hosts):
        self.hosts = self.sensor, self.server, self.display, self.walker, self.twin = hosts
        self.rng = random.Random(SEED)
        self.faults = Counter()
        self.confirmed_lines = set()
        self.confirmed_messages = set()
        self._ranges = count(10 * RANGE, RANGE)
        self._messages = count()
        self._twin_ids = count(5)
        self._reader_rng = random.Random(SEED)
        self._lines = []  # that the running `pub` was given
        self._earlier_ids = 0  # that its predecessors have printed
        self._ongoing = {}  # the faults, by what they affect
        self._starts = {(host, "node"): host.start_node for host in hosts[:3]}
        for host in (self.sensor, self.server):
            (host.folder / "mosquitto.conf").write_text(MOSQUITTO)
            self._starts[host, "mosquitto"] = partial(host.start, "mosquitto", "mosquitto", "-c", "mosquitto.conf")
            self._starts[host, "bridge"] = partial(host.start, "bridge", *ROAMCAST, "mqtt", "meter/#")
        sub = *ROAMCAST, "sub", 'kind = "n"'
        app = "mosquitto_sub", "-c", "-i", "app", "-q", 1, "-t", "meter/#"
        self._starts |= {
            (self.server, "file"): partial(self.server.start, "file", *sub, "--catch-up", "file.db"),
            (self.server, "ordinary"): partial(self.server.start, "ordinary", *sub),
            (self.server, "app"): partial(self.server.start, "app", *app),
            (self.display, "pipe"): partial(self._start_pipe, *sub, "--catch-up", "pipe.db"),
            (self.display, "logger"): partial(self.display.start, "logger", sys.executable, "-c", LOGGER),
        }

    # ---- the programs
    def start(self):
        """Start the subscribers, and then the publishers."""
        for start in self._starts.values():
            start()
        signs = [(self.server, "file"), (self.server, "ordinary"), (self.display, "pipe"), (self.display, "logger")]
        self.wait(lambda: all("subscribed" in host.text(f"{name}.err") for host, name in signs), "no subscriptions")
        self.wait(lambda: self._send_messages([-1]) and self.server.lines("app"), "the bridges do not work")
        self._starts |= {(self.sensor, "pub"): self._start_pub, (self.walker, "walker"): self._start_walker}

    def wait(self, condition, what):
        until(lambda: self._restart_ended_programs() or condition(), what)

    def _restart_ended_programs(self):
        """Act as a service manager does."""
        for (host, name), start in self._starts.items():
            has_ended = name not in host.programs or host.programs[name].poll() is not None
            if has_ended and (host, name) not in self._ongoing:
                start()

    def _start_pipe(self, *command):
        if "reader" in self.display.programs:
            self.display.programs["reader"].wait(PATIENCE)
        with self.display.start("pipe", *command, stdout=subprocess.PIPE).stdout as pipe:
            self.display.start("reader", "head", "-n", self._reader_rng.randint(50, 500), stdin=pipe)

    def _start_walker(self):
        self.walker.start("walker", sys.executable, "-c", WALKER, next(self._ranges), TICK)

    def _start_pub(self):
        self._count_confirmed_lines()
        self._first_line = next(self._ranges)
        self.sensor.start("pub", *ROAMCAST, "pub", "-l", "kind=n", stdin=subprocess.PIPE, bufsize=0)

    def _count_confirmed_lines(self):
        """Note the lines for which a `pub` that has ended printed an id."""
        if "pub" in self.sensor.programs:
            self.sensor.programs["pub"].stdin.close()
        ids = len(self.sensor.lines("pub"))
        self.confirmed_lines.update(self._lines[: ids - self._earlier_ids])
        self._earlier_ids = ids
        self._lines = []

    def _publish(self, tick):
        if (self.sensor, "pub") not in self._ongoing:
            self._lines.append(self._first_line + len(self._lines))
            self.sensor.programs["pub"].stdin.write(b"%d\n" % self._lines[-1])
        if tick % 10 == 0 and (self.sensor, "mosquitto") not in self._ongoing:
            messages = [next(self._messages) for _ in range(5)]
            if self._send_messages(messages):
                self.confirmed_messages.update(messages)

    def _send_messages(self, messages):
        """Return whether Mosquitto has acknowledged them all."""
        commands = (("mosquitto_pub", "-q", 1, "-t", "meter/1", "-m", message) for message in messages)
        return all(self.sensor.start("meter", *command).wait(PATIENCE) == 0 for command in commands)

    # ---- the faults
    def _choose_fault(self):
        """Return what a random fault affects, and the fault."""
        choice = self.rng.choice
        seconds = choice([0.0, 1.0, 5.0, 20.0])
        node = choice(self.hosts[:3]), "node"
        site = choice([self.sensor, self.server])
        subscriber = choice([(self.server, "file"), (self.display, "pipe"), (self.display, "logger")])
        publisher = choice([(self.sensor, "pub"), (self.walker, "walker")])
        writer = choice([node, (self.server, "file")])
        ending = choice([self.crash, self.stop])
        faults = [
            (node, ending),
            (subscriber, ending),
            (publisher, self.crash),
            ((site, "bridge"), ending),
            ((site, "mosquitto"), self.stop),  # a killed Mosquitto loses messages that it has acknowledged
            ((self.server, "app"), self.stall),
            ((choice(self.hosts[:4]), "radio"), self.leave),
            (writer, self.fill_disk),
            ((self.sensor, "pub"), self.cut_line),
            ((self.twin, "node"), self.share_id),
        ]
        target, fault = choice(faults)
        return target, partial(fault, *target, seconds)

    def crash(self, host, name, seconds):
        host.stop(name, is_crash=True)
        yield from lasting(seconds)

    def stop(self, host, name, seconds):
        host.programs[name].terminate()
        yield from ended(host.programs[name])
        yield from lasting(seconds)

    def stall(self, host, name, seconds):
        host.programs[name].send_signal(signal.SIGSTOP)
        yield from lasting(seconds)
        host.programs[name].send_signal(signal.SIGCONT)

    def leave(self, host, name, seconds):
        host.set_in_range(False)
        yield from lasting(2 * seconds)
        host.set_in_range(True)

    def fill_disk(self, host, name, seconds):
        """Let the file of `sub` grow by half a line. A node can write nothing."""
        program = host.programs[name]
        size = 50 + len(host.text(f"{name}.out"))
        resource.prlimit(program.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))
        yield from lasting(seconds)
        if program.poll() is None:
            resource.prlimit(program.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)

    def cut_line(self, host, name, seconds):
        with host.programs[name].stdin as pipe:
            self._lines.append(self._first_line + len(self._lines))
            pipe.write(b"%d\n123" % self._lines[-1])
        yield from ended(host.programs[name])

    def share_id(self, host, name, seconds):
        node = next(self._twin_ids)
        host.start_node(node=self.display.number, state=f"{node}.json")
        while not serves(host.socket) or not host.has_shared_id():
            yield from lasting(1.0)
        first = next(self._ranges)
        host.publish(range(first, first + 20))
        self.confirmed_lines.update(range(first, first + 20))
        yield from self.stop(host, name, 0.0)
        host.start_node(node=node, state=f"{node}.json")
        # This id does not return, so its events must arrive before the next fault of this kind.
        while any(first + 19 not in values for values in self.durable_values().values()):
            yield from lasting(2.0)
        yield from self.stop(host, name, 0.0)

    # ---- the run
    def disturb(self):
        began = next_fault_at = time.monotonic()
        for tick in count():
            if time.monotonic() > began + SECONDS:
                break
            self._restart_ended_programs()
            self._publish(tick)
            if time.monotonic() >= next_fault_at:
                next_fault_at += self.rng.expovariate(1 / FAULT_INTERVAL)
                target, fault = self._choose_fault()
                if target not in self._ongoing:
                    self.faults[f"{fault.func.__name__} {target[1]}"] += 1
                    self._ongoing[target] = fault()
            self._advance_faults()
            time.sleep(TICK)
        self.wait(lambda: not self._advance_faults(), "a fault does not end")
        del self._starts[self.sensor, "pub"]
        self.sensor.stop("pub")
        self._count_confirmed_lines()

    def _advance_faults(self):
        """Return whether any fault goes on."""
        self._ongoing = {target: fault for target, fault in self._ongoing.items() if next(fault, True) is None}
        return bool(self._ongoing)

    def durable_values(self):
        return {
            "file": self.server.values("file"),
            "pipe": self.display.values("reader"),
            "logger": list(map(int, self.display.lines("logger"))),
        }


def lasting(seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        yield


def ended(program):
    while program.poll() is None:
        yield


@as_root
@pytest.mark.expensive
@pytest.mark.needs("ip", "mosquitto", "mosquitto_pub", "mosquitto_sub")
def test_no_confirmed_event_is_lost(tmp_path):
    """No log overflows here, so no notice could excuse a loss."""
    with program_hosts(5, tmp_path) as hosts:
        bed = Bed(hosts)
        bed.start()
        bed.disturb()
        events = bed.confirmed_lines | set(map(int, bed.walker.lines("walker")))

        def outcomes():
            results = {name: (events, values) for name, values in bed.durable_values().items()}
            messages = [int(line) for line in bed.server.lines("app") if line != "-1"]
            return results | {"mqtt": (bed.confirmed_messages, messages)}

        try:
            bed.wait(lambda: time.sleep(1) or all(sent <= set(got) for sent, got in outcomes().values()), "a loss")
        finally:
            print(
                f"\n{bed.faults.total()} faults in {SECONDS:g} s with seed {SEED}: {dict(sorted(bed.faults.items()))}"
            )
            for name, (sent, got) in outcomes().items():
                lost = sorted(sent - set(got))
                print(f"{name}: {len(sent)} confirmed, {len(lost)} lost {lost[:9]}, {len(got) - len(set(got))} twice")
        assert all(sent for sent, _ in outcomes().values()), "nothing was confirmed"
        assert min(min(values) for values in bed.durable_values().values()) >= 10 * RANGE, "a line was cut off"
        ordinary = [line.partition(",")[0] for line in bed.server.lines("ordinary")]
        assert len(ordinary) == len(set(ordinary)), "an ordinary subscriber got an event twice"
