"""What a study's runs are done by: the papers' simulator, or a scenario in `sim`, whose numbers alone are kept or which
is analysed.

A run is a dictionary of parameters, and so is its result. One of the parameters says which simulator does it
(ASKED_BY).
"""

from __future__ import annotations

import hashlib
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any, NamedTuple

LONGEST = 1800  # s that one run may take
# The parameter that a run of a simulator has and those of the others have not -> the simulator's name.
ASKED_BY = {
    "scenario": "analyse",  # the tables of a scenario
    "run.seed": "measure",  # a dotted key of one
    "seed": "overlay",  # of the papers' evaluation
    "exchanges.seed": "exchanges",  # of section 4.4.3 of the thesis
    "layered.seed": "layered",  # of its section 4.5
    "hierarchy.seed": "hierarchy",  # of the thesis's evaluation
    "optimizing.seed": "optimizing",  # of section 5.6 of the thesis
}


class Simulator(NamedTuple):
    """`run(parameters)` is a result; `code`: a digest of the code that decides it."""

    run: Callable[[dict[str, Any]], dict[str, Any]]
    code: str


class _Late(BaseException):
    """No Exception: a simulator must not take it for one of its own."""


def command(given: dict[str, Any]) -> str:
    """The name of the simulator that does one run with these parameters. ValueError where they do not say which."""
    asked = [name for key, name in ASKED_BY.items() if key in given]
    if len(asked) != 1:
        raise ValueError(
            f"the parameters of a run: found {', '.join(map(repr, given))[:200] or 'none'}; exactly one of "
            f"{', '.join(ASKED_BY)} must be among them, because it selects the simulator"
        )
    return asked[0]


@cache
def simulator(name: str) -> Simulator:
    """A simulator by its name, one a process: runs with the same movement share what is computed of it."""
    from roamcast import node

    if name == "overlay":
        from roamcast.emulation.reproduction import overlay

        return Simulator(lambda given: overlay.run(overlay.Parameters.of(given)), code(node, overlay))
    if name == "exchanges":
        from roamcast.emulation.reproduction import overlay
        from roamcast.emulation.reproduction.overlay import exchanges

        return Simulator(exchanges.run, code(node, overlay))
    if name == "optimizing":
        from roamcast.emulation.reproduction import overlay
        from roamcast.emulation.reproduction.overlay import optimizing

        return Simulator(optimizing.run, code(node, overlay))
    if name == "layered":
        from roamcast.emulation.reproduction import overlay
        from roamcast.emulation.reproduction.papers import layered
        from roamcast.emulation.reproduction.papers.layered import runs

        return Simulator(runs.run, code(node, overlay, layered))
    if name == "hierarchy":
        from roamcast.emulation.reproduction import overlay
        from roamcast.emulation.reproduction.overlay import hierarchy

        return Simulator(hierarchy.run, code(node, overlay))
    from roamcast import analysis, emulation, mobility, topologies

    whole = code(node, mobility, topologies, emulation, analysis)
    if name == "analyse":
        from roamcast.emulation.studies.analysed import analysed

        return Simulator(analysed, whole)
    from roamcast.emulation.studies.measure import Measure

    return Simulator(Measure(), whole)


def done(given: dict[str, Any], name: str | None = None) -> dict[str, Any]:
    """A run's result, by the simulator that its parameters tell unless one is named."""
    return result_of(simulator(name or command(given)), given)


def result_of(simulator: Simulator, given: dict[str, Any]) -> dict[str, Any]:
    """A run's result, with the digest of the code; {"failed": why} of one that fails, or does not end within
    LONGEST."""
    try:
        with _limited(LONGEST):
            result = simulator.run(given)
    except Exception as error:  # one run's fault is not the next one's
        result = {"parameters": given, "failed": f"{type(error).__name__}: {error}"}
    except _Late:
        result = {"parameters": given, "failed": f"it took more than {LONGEST} s"}
    return result | {"code": simulator.code}


@contextmanager
def _limited(seconds: int) -> Iterator[None]:
    """Raise _Late after so long, where signals may be had."""

    def late(number: int, frame: FrameType | None) -> None:
        raise _Late

    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before = signal.signal(signal.SIGALRM, late)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


@cache
def code(*packages: ModuleType) -> str:
    """A digest of the code of these packages, so that results of different versions can be told apart. The scenarios
    that lie in topologies/ are no code."""
    found = hashlib.sha256()
    for package in packages:
        room = Path(str(package.__file__)).parent
        for path in sorted(room.rglob("*")):
            if path.suffix == ".py" or path.suffix == ".toml" and room.name != "topologies":
                found.update(path.read_bytes())
    return found.hexdigest()[:12]
