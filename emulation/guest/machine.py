"""Controlling a guest: booting, connecting sockets, pacing its clock and shutting it down."""

import contextlib
import ctypes
import os
import pickle
import selectors
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import ModuleType

from roamcast.emulation.guest import GuestError, cache, init, relay, session, uml
from roamcast.emulation.guest.relay import Mailbox
from roamcast.emulation.linux import kernel, programs
from roamcast.util import user_cache

MEMORY = 2048  # MiB; only what the guest touches is allocated
STALL_TIMEOUT = 600.0  # s that the guest's clock may stand still
MAX_PAUSE = 0.5  # s that a guest is paused at a time
MAX_CONNECTIONS = 256
TEMPORARY = "/tmp"  # $TMPDIR may be hidden in the guest
HIDDEN = ("/dev", "/proc", "/run", "/sys")  # the guest has its own
ADDR_NO_RANDOMIZE = 0x40000  # personality(2)
# Waits until our end of its input closes, which also happens if we are killed. It kills the whole group, because each
# process in user-mode Linux is another one of ours.
WATCHDOG = """
trap "" HUP INT TERM
read -r group; read -r _
[ -z "$group" ] || kill -s KILL -- "-$group"
rm -rf "$1" || { sleep 1; rm -rf "$1"; }
"""
# Page faults are slow in the guest, and both the collector and the interpreter's shutdown touch every page.
BOOTSTRAP = """
import gc, os, pathlib, sys
gc.disable()
sys.path[:] = {path!a}
from {module} import main
gc.freeze()
gc.enable()
main(pathlib.Path(sys.argv[1]))
os._exit(0)
"""


class Machine:
    """One guest, made by `create`. After `boot`, call `poll` in a loop."""

    def __init__(self, scratch: Path, watchdog: subprocess.Popen[bytes]) -> None:
        self.scratch = scratch  # private, and shared with the guest
        self.paced = False  # whether to keep its clock from running faster than the wall clock
        self._watchdog = watchdog
        self._process: subprocess.Popen[bytes] | None = None
        self._listeners = selectors.DefaultSelector()
        self._connections = Mailbox(scratch, "connect")
        self._count = 0
        self._relays: list[threading.Thread] = []
        self._stopped = threading.Event()
        self._clock = self._ahead = self._stalled = 0.0  # s
        self._last_poll = time.monotonic()

    @property
    def booted(self) -> bool:
        return self._clock > 0

    def boot(
        self, shares: Sequence[Path], job: list[str] | None, memory: int, date: int, ports: Sequence[socket.socket] = ()
    ) -> None:
        """Start the guest with these writable folders; the last three as in uml.command. Raises GuestError."""
        scratch = self.scratch
        folder = str(current_folder())
        check_visible(__file__, sys.prefix, sys.executable)
        writable = [share.resolve() for share in shares]
        hidden = programs.search_folders_under(Path(folder), "/run", "/dev/shm")
        read_only = [path for path in hidden if not any(map(path.is_relative_to, writable))]
        cache_home = str(user_cache.folder().parent)  # in the guest, everyone is root
        environment = {**os.environ, "PATH": programs.search_path(), user_cache.VARIABLE: cache_home}
        setup = init.Setup(writable, read_only, job, environment, folder, is_virtual=not ports)
        command = self.python_command(init)
        mask = os.umask(0)
        os.umask(mask)
        try:
            (scratch / "setup").write_bytes(pickle.dumps(setup))
            (scratch / "init").write_text(f"umask {mask:o}\nexec {shlex.join(command)} </dev/null >/dev/kmsg 2>&1\n")
            (scratch / "clock").write_bytes(init.CLOCK.pack(0.0))
        except OSError as error:
            raise _scratch_error(error) from None
        try:
            with (scratch / "console").open("ab") as console:
                self._process = subprocess.Popen(
                    uml.command(cache.folder(), memory, date, ports),
                    pass_fds=[port.fileno() for port in ports],
                    cwd=scratch,
                    env={"PATH": programs.search_path(), "TMPDIR": _memory_folder(memory)},
                    stdin=subprocess.DEVNULL,
                    stdout=console,
                    stderr=console,
                    start_new_session=True,
                    preexec_fn=self._prepare_process,
                )
        except OSError as error:
            raise GuestError(f"cannot start the guest ({error}); {self._hint()}") from None

    def python_command(self, module: ModuleType) -> list[str]:
        """Return a command that calls `module.main(scratch)` with this interpreter's module path.

        PYTHONPATH stays the caller's, because Mininet-WiFi and host commands may use another Python.
        """
        path = [os.path.abspath(entry) for entry in sys.path]
        code = BOOTSTRAP.format(path=path, module=module.__name__)
        return [sys.executable, "-PBu", "-c", code, str(self.scratch)]

    def _prepare_process(self) -> None:
        assert self._watchdog.stdin is not None
        os.write(self._watchdog.stdin.fileno(), b"%d\n" % os.getpid())
        kernel.allow_files(init.FILES)  # each file that is open in the guest is open here too
        libc = ctypes.CDLL(None)
        libc.prctl(kernel.PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)  # in case the watchdog is killed too
        libc.personality(ADDR_NO_RANDOMIZE)  # the kernel's addresses end up in its random numbers
        # Only one of its processes runs at a time, and they switch much faster on a single core.
        os.sched_setaffinity(0, {libc.sched_getcpu()})

    def listen(self, path: Path, target: Path | None) -> None:
        """Create a socket at `path` whose connections are passed to `connect`. Raises OSError."""
        listener = socket.socket(socket.AF_UNIX)
        self._listeners.register(listener, selectors.EVENT_READ, (listener, target))
        with relay.address(path) as name:
            listener.bind(name)
        path.chmod(0o600)
        listener.listen()

    def connect(self, end: socket.socket, target: Path | None) -> None:
        """Take over `end` and connect it to the guest's socket `target`, or to a new session if that is None."""
        self._relays = [thread for thread in self._relays if thread.is_alive()]
        if len(self._relays) >= MAX_CONNECTIONS:
            end.close()
            return
        self._count += 1
        self._connections.send((self._count, target))
        boxes = Mailbox(self.scratch, f"in{self._count}"), Mailbox(self.scratch, f"out{self._count}")
        self._relays.append(threading.Thread(target=relay.forward, args=(end, *boxes, self._stopped), daemon=True))
        self._relays[-1].start()

    def poll(self) -> None:
        """Wait a moment, accept connections and follow the clock. Raises GuestError if the guest died or hangs."""
        assert self._process is not None
        for key, _ in self._listeners.select(relay.POLL):
            listener, target = key.data
            self.connect(listener.accept()[0], target)
        if self._process.poll() is not None:
            raise GuestError(
                f"the guest stopped unexpectedly ({self.error_summary(self._process.returncode)}); {self._hint()}"
            )
        (clock,) = init.CLOCK.unpack((self.scratch / "clock").read_bytes())
        now = time.monotonic()
        virtual = clock - self._clock
        real = now - self._last_poll
        self._clock = clock
        self._last_poll = now
        self._stalled = 0.0 if virtual else self._stalled + min(real, 1.0)  # we may have been suspended ourselves
        if self._stalled > STALL_TIMEOUT:
            raise GuestError(
                f"the guest's clock stood still for {STALL_TIMEOUT:g} s because a program in it never waits; "
                "make it sleep, or run it in real time"
            )
        was_paused = self._ahead > 0
        self._ahead = max(-MAX_PAUSE, min(self._ahead + virtual - real, MAX_PAUSE)) if self.paced else 0.0
        if was_paused != (self._ahead > 0):
            self._process.send_signal(signal.SIGCONT if was_paused else signal.SIGSTOP)

    def output(self) -> str:
        """Return the tail of the output of the kernel, the init process and the job."""
        files = [file for file in (self.scratch / "console", self.scratch / "log") if file.exists()]
        return "".join(file.read_text(errors="replace")[-relay.CHUNK :] for file in files)

    def _hint(self) -> str:
        rebuild = f"if {cache.folder()} is damaged, delete it and build the guest again"
        return "try again" if self.booted else rebuild

    def error_summary(self, code: int) -> str:
        """Return the first error line of `output`, or else a description of the exit code."""
        lines = self.output().splitlines()
        errors = [line for marker in ("Error: ", "panic", "failed") for line in lines if marker in line]
        return errors[0].strip()[:200] if errors else f"signal {-code}" if code < 0 else f"exit code {code}"

    def end(self) -> None:
        """Kill the guest, and close its connections once their buffers are drained."""
        if self._stopped.is_set():
            return
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        self._stopped.set()
        for key in self._listeners.get_map().values():
            key.data[0].close()
        self._listeners.close()
        deadline = time.monotonic() + 1.0
        for thread in self._relays:
            thread.join(deadline - time.monotonic())


@contextlib.contextmanager
def create() -> Iterator[Machine]:
    """Yield a machine that leaves no process or file behind, however this process ends. Raises GuestError."""
    try:
        scratch = Path(tempfile.mkdtemp(prefix="roamcast-guest-", dir=TEMPORARY)).resolve()
    except OSError as error:
        raise _scratch_error(error) from None
    with subprocess.Popen(
        ["/bin/sh", "-c", WATCHDOG, "keeper", scratch],
        env={"PATH": os.defpath},
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    ) as watchdog:
        machine = Machine(scratch, watchdog)
        try:
            yield machine
        finally:
            machine.end()


def _scratch_error(error: OSError) -> GuestError:
    return GuestError(f"{TEMPORARY}: cannot write the guest's files ({error.strerror}); fix that and try again")


def current_folder() -> Path:
    """Return the working directory for the guest's programs. Raises GuestError."""
    try:
        os.stat(f"{Path.cwd()}/.")
    except OSError as error:
        raise GuestError(f"the guest cannot enter the current folder ({error.strerror}); change to another") from None
    return Path.cwd()


def check_visible(*paths: str | None) -> None:
    """Raise GuestError unless the guest can see all of these files."""
    for path in filter(None, paths):
        for hidden in filter(Path(path).resolve().is_relative_to, HIDDEN):
            raise GuestError(f"{path}: the guest cannot see it, because it has its own {hidden}; move it elsewhere")


def _memory_folder(memory: int) -> str:
    """Return a folder for user-mode Linux's memory file, which needs free space and permission to execute."""
    with contextlib.suppress(OSError):
        if not os.statvfs("/dev/shm").f_flag & os.ST_NOEXEC and shutil.disk_usage("/dev/shm").free > memory << 20:
            return "/dev/shm"
    return str(cache.root())


def execute(command: list[str], shares: Sequence[Path]) -> int:
    """Run a command as root in a new guest, on our terminal or pipes; returns its exit code. Raises GuestError."""
    cache.require_built()
    done = threading.Event()

    def poll(machine: Machine) -> None:
        try:
            while not done.is_set():
                machine.poll()
        finally:
            machine.end()

    with create() as machine, ThreadPoolExecutor(1) as pool:
        machine.boot(shares, None, 2 * MEMORY, int(time.time()))
        machine.paced = os.isatty(0)
        here, there = socket.socketpair()
        machine.connect(there, None)
        polling = pool.submit(poll, machine)
        try:
            code = session.attach(here, command, {})
        finally:
            done.set()
        polling.result()
        return code
