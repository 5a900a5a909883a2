"""Parallel steps on all devices of a fleet, in which a device that fails drops out and the others carry on."""

import pwd
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Self

from roamcast.extensions.deployment.fleet import FleetError, Unreachable
from roamcast.extensions.deployment.fleet.config import Device, Fleet
from roamcast.extensions.deployment.fleet.ssh import CONNECT_TIMEOUT, Connection, PasswordSource


class Session:
    """The connections of one command. `errors` has the single error of each device that has dropped out.

    `user` and `connect_timeout` are as in `Connection`.
    """

    def __init__(
        self,
        fleet: Fleet,
        ask_password: PasswordSource = lambda: None,
        user: pwd.struct_passwd | None = None,
        connect_timeout: int = CONNECT_TIMEOUT,
    ) -> None:
        self.fleet = fleet
        self._user = user
        self._connect_timeout = connect_timeout
        self.reached: set[Device] = set()  # the devices at which a login has succeeded
        self.errors: dict[Device, str] = {}
        self.unreachable: set[Device] = set()  # of those, the ones without a connection
        self._connections: dict[Device, Connection] = {}
        self._ask_password = cache(ask_password)
        self._prompt_lock = threading.Lock()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *failure: object) -> None:
        for connection in list(self._connections.values()):
            connection.close()

    def each[T](self, step: Callable[[Connection], T], devices: Iterable[Device] | None = None) -> dict[Device, T]:
        """Run a step on all devices that have not failed, or on some of them. Return the successful results."""
        if devices is None:
            devices = self.fleet.devices
        chosen = [device for device in devices if device not in self.errors]
        pool = ThreadPoolExecutor(max(len(chosen), 1))
        futures = {device: pool.submit(lambda device: step(self.connect(device)), device) for device in chosen}
        pool.shutdown(wait=False)  # after an interrupt, closing the connections ends the threads
        results = {}
        for device, future in futures.items():
            try:
                results[device] = future.result()
            except FleetError as error:
                self.errors[device] = str(error)
                if isinstance(error, Unreachable):
                    self.unreachable.add(device)
        return results

    def connect(self, device: Device) -> Connection:
        """Return the connection to a device, opening it if necessary. Raises FleetError."""
        if device not in self._connections:
            self._connections[device] = Connection(device, self._user, self._connect_timeout)
            self._connections[device].log_in(self._password)
            self.reached.add(device)
        return self._connections[device]

    def disconnect(self, device: Device) -> None:
        """Close a connection, so that the next step opens a new one."""
        if connection := self._connections.pop(device, None):
            connection.close()

    def _password(self) -> str | None:
        with self._prompt_lock:
            return self._ask_password()
