"""A fleet's state: the files on each device, and their copies and the last started run on the laptop.

A device names the version in a file of its own. `run.json` names it for a run's folder, and `started.json` for itself.
Version 0 names none, and its early runs lack `starts.json`.
"""

import json
import re
from collections.abc import Callable, Mapping
from functools import cache
from pathlib import Path
from typing import Any

from roamcast.migrations.formats import Format
from roamcast.migrations.runs import RunUpgrade

FORMAT = Format("a fleet's state", 1)


def encode_run(run: Mapping[str, object]) -> bytes:
    """Return the content of `started.json`."""
    return json.dumps({"format": FORMAT.version, **run}).encode()


def read_run(path: Path) -> dict[str, Any]:
    """Return the content of `started.json` or `run.json`. Raises NewerFormatError, OSError and ValueError."""
    run = dict(json.loads(path.read_bytes()))
    FORMAT.refuse_newer(run.pop("format", 0), path)
    return run


def upgrade_record(record: dict[str, Any], line: bytes) -> dict[str, Any]:
    """Give a record of a field node, which was parsed from `line`, the names of today.

    One file can hold the records of several versions, so it gets the renames of all.
    """
    return dict(json.loads(RunUpgrade(0).line(line))) if _old_names().search(line) else record


@cache
def _old_names() -> re.Pattern[bytes]:
    return re.compile(RunUpgrade(0).outdated_line or b"")


def read_starts(path: Path, first_epoch: Callable[[], int | None]) -> dict[str, Any]:
    """Return the content of `starts.json`, given the path of the `run.json` beside it. Raises as `read_run`."""
    if (starts := path.with_name("starts.json")).exists():
        return dict(json.loads(starts.read_bytes()))
    run = json.loads(path.read_bytes())
    if run.get("format") or (epoch := first_epoch()) is None:
        return {}
    # Those versions kept the `run.json` of the node's first start.
    return {str(epoch): {"monotonic": run["monotonic"], "is_resumed": False}}
