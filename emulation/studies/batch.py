"""Many runs of one simulator from JSON Lines: `--batch` of `roamcast run` and `roamcast reproduce overlay`."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from os.path import exists, samefile
from pathlib import Path
from typing import Any

from roamcast.emulation.reproduction.overlay import OverlayError, Parameters
from roamcast.emulation.studies import engine, results
from roamcast.emulation.studies.simulators import done
from roamcast.node.schema.once import Twice, once
from roamcast.topologies import ScenarioError
from roamcast.topologies.keys import PATH_KEYS, flatten, has_secret

NAMED = 10  # runs that a note names
_KEY = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}")  # the stem of a file in the folder, and nowhere else


def batch(
    lines: Iterable[str],
    out: Path,
    simulator: str,
    say: Callable[[str], None] = lambda note: None,
    at_once: int | None = None,
    folder: Path = Path(),
    say_units: Callable[[str], None] = lambda units: None,
) -> int:
    """Execute one run per line, a JSON object {"key": file stem, "parameters": {...}}, and write out/KEY.json.

    Prints `ended KEY` for each run and returns the number that failed. A failed run writes {"failed": why}. `say`
    receives each note once, with the key of the first run that has it, and at the end again with the keys of all, if
    there are several. All lines are read first, so an invalid one raises OverlayError before any run starts.
    `say` also receives the reasons of the first NAMED failures.
    `folder`: where the lines are from. `say_units` receives each sentence on the units of a trace once.
    """
    todo = [{"key": key, "parameters": values} for key, values in _read(lines, folder).items()]
    failed, noted, told = 0, dict[str, set[str]](), set[str]()

    for note in _repeated(todo):
        say(note)

    def keep(given: dict[str, Any], result: dict[str, Any]) -> None:
        nonlocal failed
        if "failed" in result and (failed := failed + 1) <= NAMED:
            say(f"{given['key']} failed: {result['failed']}")
        if (units := result.get("units")) and units not in told:
            told.add(units)
            say_units(units)
        ran_overlay = simulator == "overlay" and "failed" not in result
        for note in Parameters.of(given["parameters"]).notes() if ran_overlay else result.get("notes", ()):
            if note not in noted:
                say(f"{note} (first in {given['key']})")
            noted.setdefault(note, set()).add(given["key"])
        results.keep(out / f"{given['key']}.json", result | {"key": given["key"]})
        print(f"ended {given['key']}", flush=True)

    engine.work(partial(_done, simulator), todo, keep, at_once)
    for note, keys in noted.items():
        if len(keys) > 1:
            more = f" and {len(keys) - NAMED:,} more" if len(keys) > NAMED else ""
            say(f"{note} (in {len(keys):,} runs: {', '.join(sorted(keys)[:NAMED])}{more})")
    if failed > NAMED:
        say(f"{failed:,} runs failed in all; their files in {out} say why")
    return failed


def _repeated(todo: Iterable[dict[str, Any]]) -> Iterator[str]:
    """Runs that look like repetitions, but a simulation with the same seed gives the same numbers."""
    first: dict[str, str] = {}
    pairs = [
        (one["key"], before)
        for one in todo
        if (before := first.setdefault(_deciding(one["parameters"]), one["key"])) != one["key"]
    ]
    for key, before in pairs[:1]:
        more = f" (and {len(pairs) - 1:,} more such runs)" if len(pairs) > 1 else ""
        yield f"{key}: has the same parameters as {before}, so it gives the same numbers{more}; give each its own seed"


def _deciding(values: dict[str, Any]) -> str:
    """The parameters that can change a run's numbers, as text."""
    with suppress(ScenarioError):
        values = {"run.seed": 1} | {
            key: value for key, value in flatten(values) if key not in ("run.name", "run.capture")
        }
    return json.dumps(values, sort_keys=True)


def _done(simulator: str, given: dict[str, Any]) -> dict[str, Any]:
    return done(given["parameters"], simulator)


def _refuse_secret(number: int, values: dict[str, Any]) -> None:
    """A result repeats its parameters. Raises OverlayError."""
    with suppress(ScenarioError):  # a key that is none fails its own run
        if has_secret(values):
            raise OverlayError(
                f'line {number}: node.secret: found a secret, which the result would show; use "emulated", with which '
                "runs behave the same"
            )


def _refuse_namesakes(number: int, values: dict[str, Any], folder: Path) -> None:
    """Paths are relative to the current folder, but a scenario's are relative to its file. Raises OverlayError."""
    with suppress(ScenarioError):  # a key that is none fails its own run
        for key, value in flatten(values):
            if key in PATH_KEYS and isinstance(value, str) and exists(value) and exists(folder / value):
                if not samefile(value, folder / value):
                    raise OverlayError(
                        f"line {number}: {key}: found {value[:60]!r} both in the current folder and next to this "
                        "file; give the full path of the one that you mean"
                    )


def _read(lines: Iterable[str], folder: Path = Path()) -> dict[str, dict[str, Any]]:
    """The runs by their keys, in the order of the lines; empty lines are passed over."""
    found: dict[str, dict[str, Any]] = {}
    number = 0
    try:
        for number, line in enumerate(lines, 1):
            if not line.strip():
                continue
            try:
                given = json.loads(line, object_pairs_hook=once)
                key, values = given["key"], {**given["parameters"]}
            except Twice as error:
                raise OverlayError(f"line {number}: found {str(error)[:60]!r} twice; give it once") from None
            except (ValueError, KeyError, TypeError, RecursionError):
                raise OverlayError(f"line {number}: not a JSON object with key and parameters: {line[:60]!r}") from None
            if more := [name for name in given if name not in ("key", "parameters")]:
                raise OverlayError(
                    f"line {number}: found {more[0][:60]!r} besides key and parameters; put the run's settings into "
                    "parameters"
                )
            if not isinstance(key, str) or not _KEY.fullmatch(key):
                raise OverlayError(
                    f"line {number}: key: found {str(key)[:60]!r}; give a file name without a "
                    "folder: up to 100 letters, digits, _, . and -"
                )
            if key in found:
                raise OverlayError(
                    f"line {number}: key: found {key!r} again; give each run its own, which names the result"
                )
            _refuse_secret(number, values)
            _refuse_namesakes(number, values, folder)
            found[key] = values
    except UnicodeDecodeError:
        raise OverlayError(f"line {number + 1}: not UTF-8 text; give one line of JSON per run") from None
    if not found:
        raise OverlayError("found no run; give one line of JSON per run")
    return found
