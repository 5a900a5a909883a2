"""The standard output of `roamcast sub --catch-up`, which tells when the other side has taken an event.

A pipe or a Unix socket has taken an event once its reader has read it, and a file once it is on disk. Only then may it
be confirmed.
"""

import fcntl
import math
import os
import re
import select
import socket
import stat
import sys
import termios
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from roamcast.cli.console import OutputError, has_reader

# A file is synced at most once in this many seconds, which spares an SD card.
SYNC_INTERVAL = 1.0
# A file is also synced after this many bytes. A start looks back twice as far, which covers one more event.
MAX_UNSYNCED_BYTES = 2 << 20
# A pipe that cannot signal that it is empty is checked at intervals of this many seconds.
PIPE_POLL_INTERVAL = 0.001
# A wait for a pipe's reader is split into waits of at most this many seconds.
MAX_PIPE_WAIT = 60.0
LINE_START = b'{"event": "'
_EVENT_ID = re.compile(b"^" + re.escape(LINE_START) + rb'([\d.]+)"', re.MULTILINE)


class Output:
    """An output that takes each event as it is written, such as a terminal.

    Attributes:
        due_at: The time (s, monotonic) at which `wait_until_taken` is due, or infinity if it has seen all events.
        earlier_events: The ids of the last events that an earlier run has written, but may not have confirmed.
    """

    def __init__(self) -> None:
        self.due_at = math.inf
        self.earlier_events: set[str] = set()

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Enclose the writing and flushing of one event."""
        yield
        self.due_at = -math.inf

    def wait_until_taken(self, deadline: float) -> bool:
        """Return whether all events are taken by `deadline` (s, monotonic). Raises OutputError."""
        self.due_at = math.inf
        return has_reader()

    def close(self) -> None:
        pass


class _Pipe(Output):
    """Holds one event at a time, because a reader's library reads all that there is, and loses it when it ends."""

    def __init__(self, descriptor: int) -> None:
        super().__init__()
        self._descriptor = descriptor
        self._poll = select.poll()
        self._poll.register(descriptor, select.POLLOUT)
        with suppress(OSError):  # other writers have filled more than a page
            fcntl.fcntl(descriptor, fcntl.F_SETPIPE_SZ, 1)  # a pipe of one page is writable only when it is empty

    def wait_until_taken(self, deadline: float) -> bool:
        while has_reader():
            seconds = min(max(deadline - time.monotonic(), 0.0), MAX_PIPE_WAIT)
            ready = self._poll.poll(1000 * seconds)
            unread = fcntl.ioctl(self._descriptor, termios.FIONREAD, bytes(4))
            if not any(unread):
                return super().wait_until_taken(deadline)
            if not seconds or any(flags & select.POLLERR for _, flags in ready):
                break
            time.sleep(PIPE_POLL_INTERVAL)
        return False


class _UnixSocket(Output):
    """Holds one event at a time, like a pipe. Node.js gives one to each child, and systemd to each service."""

    def __init__(self, descriptor: int) -> None:
        super().__init__()
        self._descriptor = descriptor
        self._changes = select.epoll()
        self._changes.register(descriptor, select.EPOLLOUT | select.EPOLLET)  # signals each write that has been read
        self._errors = select.poll()
        self._errors.register(descriptor, select.POLLERR)

    def wait_until_taken(self, deadline: float) -> bool:
        while has_reader():
            queued = fcntl.ioctl(self._descriptor, termios.TIOCOUTQ, bytes(4))  # SIOCOUTQ
            # A reader that closes empties the queue too, but Linux first sets an error if there is unread data.
            if any(flags & select.POLLERR for _, flags in self._errors.poll(0)):
                break
            if int.from_bytes(queued, sys.byteorder) <= 1:  # Linux still counts one byte while it signals
                return super().wait_until_taken(deadline)
            seconds = min(deadline - time.monotonic(), MAX_PIPE_WAIT)
            if seconds <= 0:
                break
            self._changes.poll(seconds)
        return False

    def close(self) -> None:
        self._changes.close()


class _File(Output):
    """Keeps whole events only, and syncs them in groups."""

    def __init__(self, descriptor: int, has_lines: bool) -> None:
        super().__init__()
        self._descriptor = os.dup(descriptor)  # after an error, standard output leads to /dev/null
        if has_lines:
            with suppress(OSError):  # this user may only write the file
                self._continue_lines()
        self._synced_at = -math.inf
        self._synced_size = self._size()

    def _size(self) -> int:
        return os.fstat(self._descriptor).st_size

    def _continue_lines(self) -> None:
        """Remove a line that a power cut has torn, and note the events before it."""
        with open(f"/proc/self/fd/{self._descriptor}", "rb") as file:
            offset = file.seek(max(self._size() - 2 * MAX_UNSYNCED_BYTES, 0))
            tail = file.read()
        whole = tail.rfind(b"\n") + 1
        if earlier := _EVENT_ID.findall(tail, 0, whole):
            os.fdatasync(self._descriptor)  # these events will be confirmed, and a killed run has not synced them
            self.earlier_events = {found.decode() for found in earlier}
        if whole == len(tail):
            return
        rest = tail[whole:].strip(b"\0")  # a power cut can leave zeros in place of data
        if LINE_START.startswith(rest[: len(LINE_START)]):
            os.ftruncate(self._descriptor, offset + whole)
            os.lseek(self._descriptor, 0, os.SEEK_END)
        else:
            os.write(self._descriptor, b"\n")

    @contextmanager
    def writing(self) -> Iterator[None]:
        size = self._size()
        try:
            yield
        except OutputError:
            with suppress(OSError):
                os.ftruncate(self._descriptor, size)
            raise
        is_full = size - self._synced_size >= MAX_UNSYNCED_BYTES
        self.due_at = -math.inf if is_full else self._synced_at + SYNC_INTERVAL

    def wait_until_taken(self, deadline: float) -> bool:
        try:
            os.fdatasync(self._descriptor)
        except OSError as error:
            self.due_at = math.inf  # a second attempt could succeed without the data
            raise OutputError(f"cannot write the output: {error.strerror}; check its disk") from None
        self._synced_at = time.monotonic()
        self._synced_size = self._size()
        return super().wait_until_taken(deadline)

    def close(self) -> None:
        os.close(self._descriptor)


def open_output(has_lines: bool) -> Output:
    """Return standard output. With `has_lines`, it gets JSON Lines, and otherwise bare payloads."""
    try:
        descriptor = sys.stdout.fileno()
    except OSError:  # a caller in this process has replaced the stream
        return Output()
    mode = os.fstat(descriptor).st_mode
    if stat.S_ISFIFO(mode):
        return _Pipe(descriptor)
    if stat.S_ISSOCK(mode):
        with socket.socket(fileno=os.dup(descriptor)) as stream:
            if stream.family == socket.AF_UNIX:
                return _UnixSocket(descriptor)
    return _File(descriptor, has_lines) if stat.S_ISREG(mode) else Output()
