"""Carries the scenario's starts, stops, crashes and freezes from the run's supervisor to a real device.

To the supervisor, a device is a worker with one host (emulation/realtime/worker.py). Both therefore follow the same
rules, and the device's clock plays no part in when a fault happens.
"""

import signal
import threading
import time
from typing import Any

from roamcast.emulation import roaming_clients
from roamcast.emulation.realtime.ipc import Channel
from roamcast.extensions.deployment.fleet import FleetError
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.device.host_service import Start
from roamcast.extensions.deployment.fleet.ssh import Connection
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import Schedule

POLL_INTERVAL = 0.02  # Seconds between two questions whether a stopping node has ended.


class Relay:
    """Serves one device in a thread, from `begin` until `close`. The supervisor gets `supervisor_end`."""

    def __init__(self, connection: Connection, scenario: Scenario, schedule: Schedule) -> None:
        self._connection = connection
        self._host = connection.device.id
        self._schedule = schedule
        roams = self._host in scenario.workload.roam
        self._token = roaming_clients.session_token(scenario.run.seed, self._host).hex() if roams else None
        self._channel, self.supervisor_end = Channel.pair()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._began = 0.0  # on the monotonic clock
        self._epoch = 0
        self._is_stopping = False
        self.longest_delay = 0.0  # s from a request until the device had carried it out
        self.longest_delay_at = 0.0  # s of the run

    def begin(self, began: float) -> None:
        """Start to serve a run that begins at the monotonic time `began`."""
        self._began = began
        self._thread.start()

    def close(self) -> None:
        """Call this once the supervisor has ended."""
        self.supervisor_end.close()
        if self._thread.ident is None:  # the run has not begun
            self._channel.close()

    def _serve(self) -> None:
        while (request := self._channel.receive(POLL_INTERVAL if self._is_stopping else None)) is not None:
            if "start" in request or "signal" in request:
                self._carry_out(request)
            if self._is_stopping and not self._ask({}):
                self._is_stopping = False
                self._channel.send({"host": self._host, "epoch": self._epoch, "code": 0})
        self._channel.close()

    def _carry_out(self, request: dict[str, Any]) -> None:
        sent_at = request["sent"] - self._began
        if "start" in request:
            self._epoch = request["start"]
            self._ask({"start": self._incarnation(sent_at)})
        else:
            self._is_stopping |= request["signal"] == signal.SIGTERM
            self._ask({"signal": request["signal"]})
        if (delay := time.monotonic() - request["sent"]) > self.longest_delay:
            self.longest_delay = delay
            self.longest_delay_at = sent_at

    def _incarnation(self, now: float) -> Start:
        since = self._schedule.last_start(self._host, now)
        silent_periods = self._schedule.silent_periods(self._host, since)[self._host]
        until = min(begin for begin, end in silent_periods if end > since)
        return Start(epoch=self._epoch, since=since, until=until, token=self._token)

    def _ask(self, request: dict[str, Any]) -> bool:
        """Send a request of host_service.py, and return whether the node runs."""
        try:
            return self._connection.call(agent.ask_host_service, request)
        except FleetError:  # the collection names the cause: a lost connection, or a service that is down
            return False
