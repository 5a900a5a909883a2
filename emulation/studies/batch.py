"""Batches of runs from JSON Lines: `--batch` of `roamcast run` and `roamcast reproduce overlay`."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from pathlib import Path

from roamcast.emulation.studies import engine, store
from roamcast.emulation.studies.backends import Backend
from roamcast.emulation.studies.engine import Params, Result
from roamcast.node.schema.strict_parsing import DuplicateKeyError, unique_keys
from roamcast.topologies import ScenarioError
from roamcast.topologies.keys import has_secret

_KEY = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}")  # a file stem that cannot leave the output folder


class BatchError(ValueError):
    """A malformed batch file. The message names the line."""


def read(lines: Iterable[str]) -> dict[str, Params]:
    """Return the runs by key, from lines of the form {"key": file stem, "parameters": {...}}. Raises BatchError."""
    runs: dict[str, Params] = {}
    number = 0
    try:
        for number, line in enumerate(lines, 1):
            if not line.strip():
                continue
            key, params = _parse(line)
            if key in runs:
                raise BatchError(f"key: found {key!r} again; give each run its own, which names the result")
            runs[key] = params
    except BatchError as error:
        raise BatchError(f"line {number}: {error}") from None
    except UnicodeDecodeError:
        raise BatchError(f"line {number + 1}: not UTF-8 text; give one line of JSON per run") from None
    if not runs:
        raise BatchError("found no run; give one line of JSON per run")
    return runs


def _parse(line: str) -> tuple[str, Params]:
    try:
        entry = json.loads(line, object_pairs_hook=unique_keys)
        key, params = entry["key"], {**entry["parameters"]}
    except DuplicateKeyError as error:
        raise BatchError(f"found {str(error)[:60]!r} twice; give it once") from None
    except (ValueError, KeyError, TypeError, RecursionError):
        raise BatchError(f"not a JSON object with key and parameters: {line[:60]!r}") from None
    if unknown := sorted(entry.keys() - {"key", "parameters"}):
        raise BatchError(f"found {unknown[0][:60]!r} besides key and parameters; move it into parameters")
    if not isinstance(key, str) or not _KEY.fullmatch(key):
        raise BatchError(
            f"key: found {str(key)[:60]!r}; give a file name without a folder: up to 100 letters, digits, _, . and -"
        )
    with suppress(ScenarioError):  # an invalid scenario key fails only its own run
        if has_secret(params):
            raise BatchError('node.secret: found a secret, which the result would show; use "emulated" instead')
    return key, params


def run(
    runs: dict[str, Params],
    out: Path,
    backend: Backend,
    on_result: Callable[[str, Result], None],
    jobs: int | None = None,
) -> None:
    """Execute the runs and write out/KEY.json, calling `on_result(key, result)` after each.

    Raises OSError if a result cannot be written, and AnalysisError if Spark fails.
    """

    def save(task: Params, result: Result) -> None:
        store.write(out / f"{task['key']}.json", result | {"key": task["key"]})
        on_result(task["key"], result)

    out.mkdir(parents=True, exist_ok=True)
    tasks = [{"key": key, "parameters": params} for key, params in runs.items()]
    engine.run_all(partial(_execute, backend), tasks, save, jobs)


def _execute(backend: Backend, task: Params) -> Result:
    return backend.execute(task["parameters"])
