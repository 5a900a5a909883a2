"""The service roamcast-workload: makes the calls that fleet/workload.py planned, as a client of the local node."""

import json
import math
import os
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain, takewhile
from pathlib import Path
from typing import Any, TypedDict

import cbor2

from roamcast import toml_file
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.node.client import Client, ClientError
from roamcast.node.client.errors import CheckpointError
from roamcast.node.host import print_status
from roamcast.node.host.files import atomic_write

WORKLOAD = agent.CONFIG / "workload.cbor"
SAVE_INTERVAL = 2.0  # Seconds between writes of the scenario's progress.
RETRY_DELAY = 0.2  # Seconds between attempts to find the run or to reach the node.
type Call = tuple[float, str, dict[str, Any]]


class ClockAnchor(TypedDict):
    """The scenario's time 0 on a device's clocks. The keys are those of `agent.RunState`."""

    monotonic: float
    start: float
    boot: str
    duration: float


class ScenarioClock:
    """The scenario's time in s, which survives a reboot without a real-time clock.

    After a reboot, the wall clock is used if it gives a time between the saved progress and the scenario's end.
    Otherwise the scenario continues from the saved progress.
    """

    def __init__(self, run: ClockAnchor, path: Path) -> None:
        self._path = path
        self._boot = agent.boot_id()
        self._saved_at = -math.inf
        saved: dict[str, Any] = {"time": 0.0, "boot": None}
        with suppress(OSError, ValueError):
            saved = json.loads(path.read_text())
        progress = saved["time"] or 0.0
        by_wall = time.time() - run["start"]
        resumed = by_wall if progress <= by_wall < run["duration"] else progress
        self._is_resumed = run["boot"] != self._boot
        if not self._is_resumed:
            self._zero = run["monotonic"]
        elif saved["boot"] == self._boot:
            self._zero = saved["monotonic"]
        else:
            self._zero = time.monotonic() - resumed

    def now(self) -> float:
        return time.monotonic() - self._zero

    def record_start(self, epoch: int) -> None:
        """Store the scenario's time 0 for an epoch of the node, so that `fleet collect` can place its records."""
        starts = {}
        with suppress(OSError, ValueError):
            starts = json.loads(agent.SCENARIO_STARTS.read_text())
        starts[str(epoch)] = {"monotonic": self._zero, "is_resumed": self._is_resumed}
        with suppress(OSError), atomic_write(agent.SCENARIO_STARTS) as file:  # the workload continues on a full card
            file.write(json.dumps(starts).encode())

    def save(self) -> None:
        """Store the progress, at most once per SAVE_INTERVAL."""
        if (now := self.now()) >= self._saved_at + SAVE_INTERVAL:
            self._saved_at = now
            temporary = self._path.with_suffix(".part")
            with suppress(OSError):  # the workload continues on a full card
                temporary.write_text(json.dumps({"time": now, "boot": self._boot, "monotonic": self._zero}))
                temporary.replace(self._path)


def read_calls(path: Path) -> Iterator[Call]:
    """Yield the calls in a workload file, without holding them in memory."""
    with path.open("rb") as file, suppress(cbor2.CBORDecodeEOF):
        decoder = cbor2.CBORDecoder(file)
        while True:
            yield decoder.decode()


def resume(calls: Iterator[Call], now: float) -> Iterable[Call]:
    """Return the calls that restore the client's state at `now`, followed by the calls from then on."""
    latest: dict[tuple[str, object], Call] = {}
    for call in calls:
        due, method, arguments = call
        if due >= now:
            return chain(latest.values(), [call], calls)
        if method != "publish":
            key = method.removeprefix("un"), arguments.get("filter")
            latest.pop(key, None)  # keeps the order, in case two texts mean the same filter
            latest[key] = call
    return latest.values()


def _play(client: Client, clock: ScenarioClock, calls: Iterable[Call]) -> None:
    """Make the calls, and stay subscribed. Raises ClientError when the node goes away."""
    for due, method, arguments in chain(calls, [(math.inf, "", {})]):
        while (remaining := due - clock.now()) > 0:
            clock.save()
            client.receive(min(remaining, SAVE_INTERVAL))
            client.confirm()
        if method == "publish":
            arguments["payload"] = os.urandom(arguments["payload"])
            arguments["synced"] = False  # the node commits at once anyway, and a slow card must not delay the plan
        try:
            getattr(client, method)(**arguments)
        except ClientError as error:
            if not client.connected:
                raise
            print_status(f"{method} at {due:.1f} s: {error}")


def catch_up_options() -> dict[str, Any]:
    """Return the arguments of `Client` with which it catches up, if the scenario's subscribers do."""
    workload = toml_file.read(agent.SCENARIO).get("workload", {})
    if not workload.get("catch_up"):
        return {}
    return {"catch_up": agent.CURRENT_RUN / "checkpoint.db", "max_wait": workload.get("max_wait")}


def _read_clock() -> ScenarioClock:
    return ScenarioClock(json.loads(agent.RUN_FILE.read_text()), agent.CURRENT_RUN / "progress.json")


def play_between(since: float, until: float) -> None:
    """Be the client of a node that is due from `since` to `until` (s), for as long as it runs. Raises ClientError.

    Calls that became due while the node was starting are made late, as on an emulated host.
    """
    calls = takewhile(lambda call: call[0] < until, resume(read_calls(WORKLOAD), since))
    with Client(agent.CONTROL, reconnect=False, **catch_up_options()) as client:
        try:
            _play(client, _read_clock(), calls)
        except ClientError:
            if client.connected:
                raise


def main() -> None:
    while not agent.RUN_FILE.exists():
        time.sleep(RETRY_DELAY)
    clock = _read_clock()
    catch_up = catch_up_options()
    while True:
        try:
            with Client(agent.CONTROL, reconnect=False, **catch_up) as client:
                clock.record_start(client.epoch)
                _play(client, clock, resume(read_calls(WORKLOAD), clock.now()))
        except CheckpointError as error:  # the workload continues on a full card
            print_status(f"no longer catching up: {error}")
            catch_up = {}
        except ClientError:
            time.sleep(RETRY_DELAY)


if __name__ == "__main__":
    main()
