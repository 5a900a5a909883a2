"""Keeps the results of ns-2 and ns-3, which are costly and depend only on their inputs. Delete FOLDER to renew them."""

import hashlib
import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

FOLDER = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "roamcast", "other-simulators")


def path_for(*inputs: object) -> Path:
    """Return a path in FOLDER that stands for these inputs, which JSON must be able to hold."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    return FOLDER / hashlib.sha256(json.dumps(inputs).encode()).hexdigest()[:20]


def result(compute: Callable[[], Any], *inputs: object, renew: bool = False) -> Any:
    """Return what `compute` has returned for these inputs, as JSON reads it back. Calls it once, or to `renew` that."""
    path = path_for(*inputs).with_suffix(".json")
    if renew or not path.exists():
        path.write_text(json.dumps(compute()))
    return json.loads(path.read_text())
