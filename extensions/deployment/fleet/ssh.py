"""Calls the functions of device/agent/ through the system's OpenSSH client.

The agent's source and all requests travel on standard input, so no key or password appears in a command line.
"""

import getpass
import json
import pwd
import re
import shlex
import subprocess
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any, cast

from roamcast.extensions.deployment.fleet import FleetError, Unreachable
from roamcast.extensions.deployment.fleet.config import Device
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.device.agent.server import PREFIX
from roamcast.migrations.fleet import FORMAT
from roamcast.migrations.formats import NewerFormatError

OPTIONS = ("BatchMode=yes", "ServerAliveInterval=5", "ServerAliveCountMax=3", "LogLevel=ERROR")
CONNECT_TIMEOUT = 10  # Seconds until a device's sshd must greet. The login may take longer.
QUICK_CONNECT_TIMEOUT = 4  # The same, for commands that report a dead device promptly. TCP tries three times in it.
CLOCK_SAMPLES = 15
_LOADER = f"import json; print({PREFIX!r} + '{{}}', flush=True); exec(json.loads(input()))"
_PROMPT = PREFIX + '{"password": true}\n'
_SCRIPT = f'[ "$(id -u)" = 0 ] || set -- sudo -S -p {shlex.quote(_PROMPT)} "$@"; exec "$@" "$SSH_CONNECTION" 2>&1'
_COMMAND = shlex.join(["sh", "-c", _SCRIPT, "sh", "python3", "-I", "-c", _LOADER])

type PasswordSource = Callable[[], str | None]  # returns the password for sudo, or None if nobody can be asked


def prompt_for_password() -> str | None:
    """Ask for the devices' sudo password, if there is a terminal."""
    return getpass.getpass("Password for sudo on the devices: ") if sys.stdin.isatty() else None


def agent_source() -> str:
    """Return the two lines that start the agent: its loader, and the source of each of its modules by name."""
    folder = Path(agent.__file__).parent
    texts = {path.stem: path.read_text(encoding="utf-8") for path in folder.glob("*.py")}
    loader = texts.pop("loader")
    modules = {agent.__name__: texts.pop("__init__")}
    for name, text in texts.items():
        modules[f"{agent.__name__}.{name}"] = text
    package = agent.__name__
    while package := package.rpartition(".")[0]:
        modules[package] = ""  # the real ones import the rest of Roamcast
    return f"{json.dumps(loader)}\n{json.dumps(modules)}"


class Connection:
    """A session with one device's agent, which runs as root. Methods raise FleetError.

    ssh runs as the local `user`, if one is given, and so has that user's keys and settings.
    """

    def __init__(
        self, device: Device, user: pwd.struct_passwd | None = None, connect_timeout: int = CONNECT_TIMEOUT
    ) -> None:
        self.device = device
        self._call_lock = threading.Lock()
        identity: dict[str, Any] = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []} if user else {}
        self._output: deque[str] = deque(maxlen=30)  # lines from ssh, sudo and the login shell
        options = [*device.ssh_options, *(f"-o{option}" for option in OPTIONS), f"-oConnectTimeout={connect_timeout}"]
        try:
            effective = subprocess.run(
                ["ssh", "-G", *options, "--", device.host], capture_output=True, text=True, **identity
            )
        except FileNotFoundError:
            raise FleetError("ssh is not installed on this machine; install openssh-client") from None
        if "stricthostkeychecking true" not in effective.stdout:  # fresh cards have unknown keys
            options.append("-oStrictHostKeyChecking=accept-new")
        self._process = subprocess.Popen(
            ["ssh", "-T", *options, "--", device.host, f"{_COMMAND} {device.id}"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,  # the session must outlast Ctrl-C, for the records and the clean-up
            **identity,
        )
        assert self._process.stdin
        assert self._process.stdout
        self._stdin = self._process.stdin
        self._stdout = self._process.stdout

    def log_in(self, ask_password: PasswordSource) -> None:
        """Wait for the connection, and start the agent. A device with the files of a later version is refused."""
        if self._receive().get("password"):
            if (password := ask_password()) is None:
                raise FleetError("sudo asks for a password; run this in a terminal, or allow sudo without a password")
            self._send(password)
            if self._receive().get("password"):
                raise FleetError("sudo refused the password; use the same one on all devices")
        self._send(agent_source())
        try:
            FORMAT.refuse_newer(self.call(agent.stored_format), agent.FORMAT_FILE)
        except NewerFormatError as error:
            raise FleetError(str(error)) from None

    def call[**P, T](self, function: Callable[P, T], /, *arguments: P.args, **keywords: P.kwargs) -> T:
        """Run a function of the agent on the device. Arguments and result must be JSON values."""
        with self._call_lock:
            self._send(json.dumps([function.__name__, arguments, keywords]))
            reply = self._receive()
        if "error" in reply:
            raise FleetError(reply["error"])
        return cast(T, reply["result"])

    @cached_property
    def root(self) -> str:
        """The prefix of the agent's paths on this device. It is empty if the device has systemd."""
        return self.call(agent.root).rstrip("/")

    def clock_offset(self, own_clock: Callable[[], float] = time.time) -> tuple[float, float]:
        """Return the device's monotonic clock minus a clock of this machine, and the error bound, both in s.

        This is Cristian's algorithm: the fastest of several round trips bounds the error.
        """
        samples = []
        for _ in range(CLOCK_SAMPLES):
            sent = own_clock()
            remote = self.call(agent.clock)
            received = own_clock()
            samples.append((remote - (sent + received) / 2, (received - sent) / 2))
        return min(samples, key=lambda sample: sample[1])

    def close(self) -> None:
        """End the session. A call that another thread waits for fails."""
        self._process.terminate()
        self._process.wait()
        with suppress(OSError):
            self._stdin.close()

    def _send(self, line: str) -> None:
        with suppress(BrokenPipeError, ValueError):  # `_receive` finds out why the session ended
            self._stdin.write(line.encode() + b"\n")
            self._stdin.flush()

    def _receive(self) -> dict[str, Any]:
        while line := self._stdout.readline().decode(errors="replace"):
            text, is_reply, reply = line.partition(PREFIX)
            if is_reply:
                with suppress(ValueError):  # cut off by a lost connection
                    return dict(json.loads(reply))
            elif text.strip():
                self._output.append(text.strip())
        reason = self._explain_exit()
        raise (Unreachable if reason.startswith("unreachable") else FleetError)(reason)

    def _explain_exit(self) -> str:
        output = "\n".join(self._output)
        last = self._output[-1].rstrip(".") if self._output else "connection lost"
        if "IDENTIFICATION HAS CHANGED" in output:
            command = re.search(r"ssh-keygen -f .*", output)
            fix = command[0] if command else f"ssh-keygen -R {self.device.host.rpartition('@')[2]}"
            return f"the host key has changed; if you rewrote or swapped the card, forget the old key: {fix}"
        if "Host key verification failed" in output:
            return "the host key is unknown; log in once with ssh to accept it"
        if denied := re.search(r"(\S+)@\S+: Permission denied \((.*)\)", output):
            options = self.device.ssh_options[2 if self.device.ssh_options[:1] == ("-l",) else 0 :]
            if denied[2] == "publickey":
                return f"ssh accepts none of your keys for the user {denied[1]}; check `user`, or load a key: ssh-add"
            target = f"{denied[1]}@{self.device.host.rpartition('@')[2]}"
            return (
                f"ssh asks for a password; install your public key once: ssh-copy-id {shlex.join([*options, target])}"
            )
        if self._process.wait() == 255:
            note = " (without a cable, it returns after the run)" if self.device.radio else ""
            reason = last.removeprefix("ssh: ")
            return f"unreachable ({reason}); check its power and cable{note}, and repeat this command"
        return f"cannot run python3 as root ({last}); the device needs Python, and a user who may use sudo"
