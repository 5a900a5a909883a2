"""Desk replay: a node that is in range of all others drops the datagrams that a mobility trace would not let it hear.

The contact schedule is computed beforehand (extensions/deployment/desk.py), so a device needs no trace reader.
"""

import json
import math
import time
from bisect import bisect_right
from pathlib import Path
from typing import NamedTuple

import trio

from roamcast.node.host import DaemonError, print_status
from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.network.udp import SAMPLE, Receiver, peek_header
from roamcast.node.types import NodeId

POLL_INTERVAL = 0.2  # s between checks for the schedule file


class ContactSchedule(NamedTuple):
    """The times at which one node hears each of the others, in seconds of the scenario."""

    scenario_host: int  # the host that this node plays
    duration: float
    changes: dict[NodeId, list[float]]  # ascending times at which the sender alternately enters and leaves range

    def hears(self, sender: NodeId, t: float) -> bool:
        """Return whether `sender` is in range at `t`. Hosts stand still before the start and after the end."""
        return bisect_right(self.changes.get(sender, ()), max(t, 0.0)) % 2 == 1

    def to_json(self, start: float) -> str:
        """Return the schedule's file. `start` is the Unix time of scenario time 0 by the device's own clock."""
        return json.dumps({"start": start, **self._asdict()})


def read(path: Path) -> tuple[ContactSchedule, float] | None:
    """Return a schedule and its start, or None if the file does not exist. Raises DaemonError."""
    try:
        document = json.loads(path.read_bytes())
        changes = {int(node): sorted(map(float, times)) for node, times in document["changes"].items()}
        schedule = ContactSchedule(int(document["scenario_host"]), float(document["duration"]), changes)
        return schedule, float(document["start"])
    except FileNotFoundError:
        return None
    except OSError as error:
        raise DaemonError(f"{path}: {error.strerror}; give the node a contact schedule that it can read") from None
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise DaemonError(f"{path}: not a contact schedule ({error!r}); `roamcast fleet start` writes one") from None


class ScheduleFilter:
    """Passes on the datagrams of senders in range, or all datagrams until the schedule exists. Raises DaemonError."""

    def __init__(self, receiver: Receiver, env: HostEnvironment, path: Path) -> None:
        self._receiver = receiver
        self._env = env
        self._path = path
        self._schedule: ContactSchedule | None = None
        self._start = math.inf  # on the node's monotonic clock, which a later step of the wall clock does not move
        self.is_established = receiver.is_established
        if read(path) is None:
            print_status(f"{path}: no contact schedule yet; the node hears everybody until the file appears")

    async def wait_for_schedule(self) -> None:
        """Apply the schedule as soon as its file exists."""
        try:
            while (loaded := read(self._path)) is None:
                await trio.sleep(POLL_INTERVAL)
        except DaemonError as error:
            print_status(f"{error}; the node hears everybody")
            return
        self._schedule, start = loaded
        self._start = start - max(time.time() - self._env.tick() for _ in range(5))  # the least delayed reading
        self._env.record(
            "schedule_loaded",
            start=round(self._start, 6),
            duration=self._schedule.duration,
            scenario_host=self._schedule.scenario_host,
        )
        print_status(f"{self._path}: following the contact schedule, now at {self._env.now() - self._start:.1f} s")

    def datagram_received(self, datagram: bytes, signal: int | None, source: bytes, /) -> bool:
        sender, epoch, counter = peek_header(datagram)
        if self._schedule is None or self._schedule.hears(sender, self._env.now() - self._start):
            return self._receiver.datagram_received(datagram, signal, source)
        if counter % SAMPLE == 0 and sender in self._schedule.changes:  # aligns the clocks of hosts that never meet
            self._env.record("datagram_heard", peer=sender, epoch=epoch, counter=counter)
        return False
