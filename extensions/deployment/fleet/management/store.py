"""A device's latest command, which survives a power cut."""

import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import cbor2

from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.device.player import ClockAnchor, ScenarioClock
from roamcast.extensions.deployment.fleet.management.command import Command, Rejected, verify
from roamcast.node.host.files import atomic_write, sync_folder


@dataclass
class Entry:
    """An accepted command."""

    command: Command
    signed: bytes
    anchor: ClockAnchor
    is_done: bool = False
    error: str | None = None

    def __post_init__(self) -> None:
        run = self.command.run
        self.clock = ScenarioClock(self.anchor, agent.RUNS / (run.id if run else "") / "progress.json")


class CommandStore:
    """Accepts each command at most once, and only in ascending order.

    The command is kept in `folder`. `sequence_file` is `agent.SEQUENCE`, which only root writes.
    """

    def __init__(self, folder: Path, sequence_file: Path, public_key: bytes) -> None:
        self._path = folder / "command.cbor"
        self._sequence_path = sequence_file
        self._public_key = public_key
        self._entry: Entry | None = None
        with suppress(FileNotFoundError, cbor2.CBORError, ValueError, TypeError, Rejected):  # or the key has changed
            signed, *state = cbor2.loads(self._path.read_bytes())
            self._entry = Entry(verify(signed, public_key), signed, *state)

    def sequence(self) -> int:
        """Return the number of the latest command, which may have come over SSH (`agent.advance_sequence`)."""
        return max(int(self._sequence_path.read_text()), self._entry.command.sequence if self._entry else 0)

    def current(self) -> Entry | None:
        """Return the latest command, unless a command over SSH has superseded it."""
        return self._entry if self._entry and self._entry.command.sequence == self.sequence() else None

    def accept(self, signed: bytes, zero: float) -> None:
        """Store a command whose scenario begins at the monotonic time `zero`. Raises Rejected."""
        command = verify(signed, self._public_key)
        if command.sequence <= self.sequence():
            raise Rejected("replayed", f"its number {command.sequence} is not above {self.sequence()}")
        anchor: ClockAnchor = {
            "monotonic": zero,
            "start": zero + time.time() - time.monotonic(),
            "boot": agent.boot_id(),
            "duration": command.run.duration if command.run else 0.0,
        }
        self._save(Entry(command, signed, anchor))

    def finish(self, entry: Entry, error: str | None) -> None:
        """Note the outcome of a command, so that it is not executed again after a reboot."""
        entry.is_done = True
        entry.error = error
        if entry is self._entry:
            self._save(entry)

    def _save(self, entry: Entry) -> None:
        self._entry = entry
        with suppress(OSError):  # a device with a full card must still follow a stop
            with atomic_write(self._path, 0o644) as file:
                file.write(cbor2.dumps([entry.signed, entry.anchor, entry.is_done, entry.error]))
            sync_folder(self._path.parent)
