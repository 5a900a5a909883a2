"""A real-time run in which no process starts: tables stand for the children, and time passes only in waits."""

import os
from contextlib import ExitStack
from types import SimpleNamespace

from roamcast.emulation.realtime import clock, processes
from roamcast.emulation.realtime.ipc import Channel
from tests.extensions.deployment.fleet.laptop_time import LaptopTime

FIRST_PID = 1 << 23  # Linux gives no process an id this high.


class Children:
    """Replaces the calls that start, signal and reap processes. `ends` has each child's end of its channel."""

    def __init__(self, monkeypatch, stack: ExitStack):
        self.time = LaptopTime()
        self.jobs = {}
        self.ends = {}
        self.signals = []
        self.statuses = []
        self._stack = stack
        replacements = {
            "fork": self.fork,
            "reap": self.reap,
            "wait_for": list,
            "time": self.time,
            "_kill": lambda *signal: self.signals.append(signal),
            "os": SimpleNamespace(**vars(os) | {"setpgid": lambda *_: None}),
        }
        for name, replacement in replacements.items():
            monkeypatch.setattr(processes, name, replacement)
        monkeypatch.setattr(clock, "time", self.time)

    def pair(self):
        ends = Channel.pair()
        for end in ends:
            self._stack.callback(end.close)
        return ends

    def fork(self, job, keep=()):
        pid = FIRST_PID + len(self.jobs)
        self.jobs[pid] = job
        ours, self.ends[pid] = self.pair()
        self.ends[pid].send({"prepared": True})
        return pid, ours

    def reap(self):
        statuses, self.statuses = self.statuses, []
        return statuses

    def messages(self, pid):
        """Return the messages that a child has been sent since the last call."""
        return list(iter(lambda: self.ends[pid].receive(0) or None, None))
