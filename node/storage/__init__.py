"""The state that outlasts a node: the interface through which a world stores it.

memory.py implements the interface for emulated hosts, and host/sqlite_storage.py for real ones. The node uses it
through node/core/base/group_commit.py.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol

LOG = "log"  # the events published at this node
EPOCHS = "epochs"  # the node's incarnations
TRUNCATION = "truncation"  # the end of the part that the log no longer has
EXPIRY = "expiry"  # the lifetimes (ms) of the log's payloads, under the same keys
CARRIED = "carried"  # carried events and retained values
DELIVERED = "delivered"  # the latest event that local clients got from each publisher
PARTS = "parts"  # the parts of large events that durable subscribers have fetched so far
HEADER = "header"  # the format of the rows, and the node that owns them
TABLES = LOG, EPOCHS, TRUNCATION, EXPIRY, CARRIED, DELIVERED, PARTS, HEADER
MAX_KEY = 2**63 - 1
ROW_OVERHEAD = 32  # Bytes that a row takes beside its data.
CLOCK_INTERVAL = 60.0  # Seconds between two saves of the clock, which a power cut can set back by as much.


class StorageError(Exception):
    """The storage cannot be read or written. After damage, only `Storage.open` helps."""

    def __init__(self, message: str, is_damage: bool = False) -> None:
        super().__init__(message)
        self.is_damage = is_damage


class Row(NamedTuple):
    key: int  # 1 to MAX_KEY
    time: float  # s, by the storage's clock
    data: bytes  # empty if the row is damaged


class Put(NamedTuple):
    """Adds or replaces a row."""

    table: str
    row: Row


class Delete(NamedTuple):
    """Deletes the rows from the key `first` to the key `last`."""

    table: str
    first: int
    last: int


type Change = Put | Delete
type Committed = Callable[[StorageError | None], None]


class Opened(NamedTuple):
    """The state in which a storage was found."""

    clock_offset: float  # s; added to `uptime`, gives a clock that continues across reboots
    log_bytes: int  # including ROW_OVERHEAD
    has_rebooted: bool = False  # the clock has missed a time of unknown length
    was_damaged: bool = False  # the previous content is lost


class Storage(Protocol):
    """Tables of rows that are ordered by key."""

    def open(self) -> Opened:
        """Open the storage, or open it again while no commit is in progress. Raises StorageError."""

    def set_aside(self, reason: str) -> Opened:
        """Replace an open storage by an empty one, and keep its content for the operator. Raises StorageError."""

    def uptime(self) -> float:
        """Return the real seconds since the host booted, including any time in suspend."""

    def date(self) -> float | None:
        """Return the Unix time, or None unless the host's clock is synchronized."""

    def read(self, table: str, after: int, max_bytes: int) -> list[Row]:
        """Return the committed rows after a key, up to the row that reaches `max_bytes`. Raises StorageError."""

    def commit(self, changes: Sequence[Change], done: Committed) -> None:
        """Apply all changes or none, and later call `done` as an input of the node. Commits must not overlap."""

    def close(self, changes: Sequence[Change]) -> None:
        """Finish the commit in progress and commit these last changes, without any callback."""
