"""A command in the guest, attached to the user's terminal or pipes outside.

The client sends a Request, then input (bytes, empty at the end) and signal numbers. The guest answers with pairs of a
descriptor and its output, and finally the exit code.
"""

import contextlib
import os
import select
import signal
import socket
import struct
import termios
import threading
import tty
from collections.abc import Iterator
from multiprocessing.connection import Connection
from pathlib import Path
from typing import NamedTuple, NoReturn

from roamcast.emulation.guest import relay
from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.live import LiveRun, NotLive

SOCKET = "control/guest.sock"  # in the directory of a live run in a guest
KILLED = 128 + signal.SIGKILL  # exit code of a command that ended with its guest


class Request(NamedTuple):
    command: list[str]
    environment: dict[str, str]
    folder: str
    terminal: tuple[int, int] | None  # lines and columns
    host: tuple[Path, int] | None  # the run directory and the host to enter


def connect(run: Path) -> socket.socket | None:
    """Connect to the guest of a live run; None if the run has no guest. Raises NotLive."""
    end = socket.socket(socket.AF_UNIX)
    try:
        with relay.address(run / SOCKET) as name:
            end.connect(name)
    except OSError as error:
        end.close()
        if isinstance(error, PermissionError):
            raise NotLive(f"{run} cannot be entered; run this as the user who started the run") from None
        return None
    return end


def attach(
    end: socket.socket, command: list[str], variables: dict[str, str], host: tuple[Path, int] | None = None
) -> int:
    """Run a command over a connection to the guest; returns its exit code as a shell would. Raises NotLive."""
    _, owner, _ = struct.unpack("3I", end.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    if owner != os.geteuid():  # even for root: the peer gets our environment, and we unpickle its answers
        end.close()
        raise NotLive(f"this guest belongs to user {owner}; run this as the user who started the run")
    interactive = os.isatty(0) and os.isatty(1) and _in_foreground()
    guest = Connection(end.detach())
    size = termios.tcgetwinsize(0) if interactive else None
    with _raw_terminal() if interactive else contextlib.nullcontext(), _interrupts() as interrupts:
        request = Request(command, {**os.environ, **variables}, os.getcwd(), size, host)
        threading.Thread(target=_send_input, args=(guest, request, interrupts), daemon=True).start()
        while True:
            try:
                message = guest.recv()
            except EOFError, OSError:
                return KILLED
            if isinstance(message, int):
                return message
            _write(*message)


def _in_foreground() -> bool:
    """Reading from the terminal would stop a background job."""
    try:
        return os.tcgetpgrp(0) == os.getpgrp()
    except OSError:  # not our controlling terminal
        return True


@contextlib.contextmanager
def _raw_terminal() -> Iterator[None]:
    before = termios.tcgetattr(0)
    tty.setraw(0, termios.TCSANOW)
    try:
        yield
    finally:
        termios.tcsetattr(0, termios.TCSADRAIN, before)


@contextlib.contextmanager
def _interrupts() -> Iterator[int]:
    """Yield a descriptor that reports the first Ctrl-C, for the command. A second one interrupts this process."""
    reading, writing = os.pipe()
    before = signal.getsignal(signal.SIGINT)

    def forward(*_: object) -> None:
        os.write(writing, b"!")
        signal.signal(signal.SIGINT, before)

    signal.signal(signal.SIGINT, forward)
    try:
        yield reading
    finally:
        signal.signal(signal.SIGINT, before)
        os.close(writing)


def _send_input(guest: Connection, request: Request, interrupts: int) -> None:
    sources = [interrupts, 0] if _in_foreground() else [interrupts]
    with contextlib.suppress(OSError):
        guest.send(request)
        while interrupts in sources:
            for source in select.select(sources, [], [])[0]:
                if not (data := _read(source)):
                    sources.remove(source)
                if source == 0 or data:
                    guest.send(data if source == 0 else signal.SIGINT)
    os.close(interrupts)


# ---- in the guest -----------------------------------------------------------------------------------------
def serve(end: socket.socket, overrides: dict[str, str]) -> None:
    """Run the command that a client asks for, with `overrides` in its environment. Raises EOFError and OSError."""
    client = Connection(end.detach())
    request: Request = client.recv()
    request.environment.update(overrides)
    pid, stdin, outputs = _start(request)
    threading.Thread(target=_feed, args=(client, pid, stdin), daemon=True).start()
    ended = kernel.open_process(pid)
    while True:
        select.select([ended, *outputs], [], [])
        if not (ready := select.select(list(outputs), [], [], 0)[0]):
            break
        for source in ready:
            if data := _read(source):
                client.send((outputs[source], data))
            else:
                del outputs[source]
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    client.send(code if code >= 0 else 128 - code)


def _start(request: Request) -> tuple[int, int, dict[int, int]]:
    """Start the command. Return its pid, its input, and a map from its outputs to the client's descriptors."""
    if request.terminal is not None:
        pid, terminal = os.forkpty()
        if pid == 0:
            termios.tcsetwinsize(0, request.terminal)
            _exec(request)
        return pid, os.dup(terminal), {terminal: 1}
    stdin = os.pipe()
    stdout = os.pipe()
    stderr = os.pipe()
    child_ends = stdin[0], stdout[1], stderr[1]
    if (pid := os.fork()) == 0:
        os.setsid()
        os.close(stdin[1])
        for number, descriptor in enumerate(child_ends):
            os.dup2(descriptor, number)
        _exec(request)
    for descriptor in child_ends:
        os.close(descriptor)
    return pid, stdin[1], {stdout[0]: 1, stderr[0]: 2}


def _exec(request: Request) -> NoReturn:
    code = 127
    try:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        os.chdir(request.folder)
        if request.host is None:
            os.execvpe(request.command[0], request.command, request.environment)
        run, host = request.host
        code = LiveRun(run).execute(host, request.command, request.environment)
    except NotLive as error:
        code = 2
        os.write(2, f"roamcast: {error}\n".encode())
    except OSError as error:
        os.write(2, f"roamcast: {request.command[0]}: {error.strerror}\n".encode())
    finally:
        os._exit(code)


def _feed(client: Connection, pid: int, stdin: int) -> None:
    with contextlib.suppress(EOFError, OSError):
        while True:
            message = client.recv()
            if isinstance(message, int):
                os.killpg(pid, message)
            elif message:
                with contextlib.suppress(BrokenPipeError):
                    _write(stdin, message)
            else:
                os.close(stdin)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(pid, signal.SIGHUP)  # the client is gone


def _read(descriptor: int) -> bytes:
    try:
        return os.read(descriptor, relay.CHUNK)
    except OSError:  # how a terminal reports its end
        return b""


def _write(descriptor: int, data: bytes) -> None:
    while data:
        data = data[os.write(descriptor, data) :]
