"""Marks that keep other tools from reading a table's folder while it is being changed.

Such tools know nothing of commit markers, and no file system changes several folders at once. So each folder gets a
file that is not valid Parquet before the first change, and loses it after the last. A reader in between, or after a
kill or a full disk, gets an error that names this file, instead of a wrong count. All functions raise OSError.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from roamcast.analysis.io.filesystem import AnyPath, remove_tree

FILE = "UNFINISHED-wait-or-repeat-the-command.parquet"
# A reader that finds partitions may ignore the files beside them, as Spark does, so the mark is a partition too.
PARTITION = "run_id=UNFINISHED"
PARALLEL_REQUESTS = 32  # to an object store
_TEXT = "A sweep or an analysis is changing this table, or was killed. Wait until it ends, or repeat it.\n"


def mark(folders: Sequence[AnyPath]) -> None:
    """Make the folders unreadable to other tools. Missing ones are created, since they may be about to get rows."""
    _for_each(folders, _mark)


def unmark(folders: Sequence[AnyPath]) -> None:
    """Make the folders readable again, and remove those that have stayed empty."""
    _for_each(folders, _unmark)


def contents(folder: AnyPath) -> list[AnyPath]:
    """Return the entries of a table's folder without the marks. A missing folder has none."""
    return [path for path in folder.glob("*") if path.name not in (FILE, PARTITION)]


def _mark(folder: AnyPath) -> None:
    (folder / PARTITION).mkdir(parents=True, exist_ok=True)
    for path in (folder / FILE, folder / PARTITION / FILE):
        if not path.is_file() or not path.stat().st_size:  # Spark skips an empty file, as a full disk leaves it
            path.write_text(_TEXT)


def _unmark(folder: AnyPath) -> None:
    remove_tree(folder / PARTITION)
    (folder / FILE).unlink(missing_ok=True)
    if not any(folder.glob("*")):
        remove_tree(folder)


def _for_each(folders: Sequence[AnyPath], action: Callable[[AnyPath], None]) -> None:
    with ThreadPoolExecutor(PARALLEL_REQUESTS) as pool:
        list(pool.map(action, folders))
