"""The service roamcast-executor: executes signed commands as root, for the unprivileged management_daemon.py.

This is privilege separation (Provos et al., USENIX Security 2003, section 3). The executor has no network socket and
does not trust the manager, so it checks each command's signature and sequence number again. A request is HEADER and the
signed command. The reply is JSON: the error, or null.
"""

import json
import math
import os
import socket
import struct
from contextlib import suppress

from roamcast.extensions.deployment.fleet.device import agent, start_command
from roamcast.extensions.deployment.fleet.management.command import MAX_BYTES, Rejected, verify
from roamcast.node.host import print_status
from roamcast.node.host.files import atomic_write

SOCKET = agent.ROOT / "run/roamcast-executor/control.sock"
FAILURE_FILE = SOCKET.with_name("failure")  # The result of `agent.failed_service`, which needs root to read the logs.
HEADER = struct.Struct("!d")  # The scenario's time 0 on the monotonic clock, in seconds.
CHECK_INTERVAL = 4.0  # Seconds between checks for a failed service.
REQUEST_TIMEOUT = 10.0  # Seconds of silence after which an incomplete request is dropped.


def execute(request: bytes, config: agent.ManagerConfig) -> None:
    """Verify a command, and execute it if it names this device. Raises Rejected, and the errors of the agent."""
    sequence, run, devices = verify(request[HEADER.size :], bytes.fromhex(config["public_key"]))
    [zero] = HEADER.unpack_from(request)
    if not math.isfinite(zero):
        raise Rejected("malformed", f"its start time is {zero}")
    latest = agent.latest_sequence()
    if sequence == latest:  # the manager was restarted before it got the reply
        return
    if sequence < latest:
        raise Rejected("replayed", f"its number {sequence} is not above {latest}")
    agent.raise_sequence(sequence - 1)  # after a power cut, this command may be repeated, but no earlier one
    try:
        if run and (setup := devices.get(config["id"])):
            start_command.start(run, setup, zero, config)
            print_status(f"command {sequence}: in run {run.id}")
        elif config["id"] in devices:
            agent.stop()
            print_status(f"command {sequence}: stopped")
    finally:
        agent.raise_sequence(sequence)


def _answer(connection: socket.socket, config: agent.ManagerConfig) -> None:
    connection.settimeout(REQUEST_TIMEOUT)
    with connection.makefile("rb") as stream:
        request = stream.read(HEADER.size + MAX_BYTES)
    reply = None
    try:
        execute(request, config)
    except Exception as error:  # the device must stay reachable for a corrected command
        reply = f"the last command failed: {error}"
        print_status(reply)
    connection.sendall(json.dumps(reply).encode())


def _publish_failure() -> None:
    has_node = agent.HAS_SYSTEMD and os.path.lexists(agent.CONTROL)  # systemd removes the socket of a dead node
    if not has_node and agent.is_enabled() and (failure := agent.failed_service()):
        with atomic_write(FAILURE_FILE, 0o644) as file:
            file.write(failure.encode())
    else:
        FAILURE_FILE.unlink(missing_ok=True)


def main() -> None:
    config = json.loads(agent.MANAGER_FILE.read_text())
    SOCKET.parent.mkdir(parents=True, exist_ok=True)
    SOCKET.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(SOCKET))
        SOCKET.chmod(0o600)
        os.chown(SOCKET, *agent.node_user())
        listener.listen()
        listener.settimeout(CHECK_INTERVAL)
        while True:
            with suppress(OSError), listener.accept()[0] as connection:  # a timeout, or the manager has ended
                _answer(connection, config)
            with suppress(OSError, ValueError):  # a service is just being started or stopped over SSH
                _publish_failure()


if __name__ == "__main__":
    main()
