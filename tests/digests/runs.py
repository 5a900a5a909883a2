"""Runs the cases, and reduces their output to digests.

NumPy and the C library choose their routines by processor, and the results differ in the last bits. Numbers are
therefore rounded before they enter a digest.
"""

import tempfile
import zlib
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from types import SimpleNamespace

from roamcast import topologies
from roamcast.analysis.io.schema import RUN_TABLES, TABLES
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.sim.world import ScenarioSimulation
from tests.digests import cases

type Digests = dict[str, int]  # by what they cover, such as a kind of record

STORED = Path(__file__).with_name("digests.txt")
DECIMALS = 6
MODELS = ("random_waypoint", "random_walk", "random_direction", "gauss_markov", "manhattan_grid", "rpgm")
ANALYSED = {
    "default": ({"strategy": "adaptive"}, {}),
    "gossip": ({"strategy": "subscription", "recovery": "combined"}, {}),
    "mesh": ({"strategy": "mpl"}, cases.CONDITIONS["sparse"]),
}
COPIED_TABLES = ("hosts", "attributes")  # They only repeat the scenario and the records.
NOT_REPEATABLE = ("run_id", "speed")  # a column and a metric


def run_all() -> Iterator[tuple[str, Digests]]:
    """Yield the name and the digests of each case."""
    for model in MODELS:
        yield f"model={model}", move(model)
    for name, scenario in cases.scenarios():
        yield name, simulate(scenario)
    for name, (node, sections) in ANALYSED.items():
        yield f"analysis={name}", analyse(cases.scenario_of(node, sections))


def simulate(scenario: topologies.Scenario) -> Digests:
    """Return a digest of the datagrams, and one for each kind of record."""
    digests: Digests = {}
    clock = Clock()

    def add(key, data):
        digests[key] = zlib.crc32(data, digests.get(key, 0))

    def record(node, kind, /, **fields):
        add(kind, _text([clock.time, node, fields]).encode())

    recorders = SimpleNamespace(
        world_records=lambda: partial(record, -1), node_records=lambda node: partial(record, node), flush=lambda: None
    )
    captures = SimpleNamespace(
        sent=lambda frame, time: add("datagrams", frame.payload), received=lambda *_: None, handshake=lambda *_: None
    )
    simulation = ScenarioSimulation(scenario, scenario.movement(), recorders, clock, captures=captures)
    clock.run(scenario.run.duration)
    simulation.flush_records()
    return digests


def analyse(scenario: topologies.Scenario) -> Digests:
    """Return a digest of the metrics, and one for each table."""
    with tempfile.TemporaryDirectory() as folder:
        result = analyse_run(runner.run(scenario, Path(folder, "run")))
        digests = {"metrics": _digest_of_rows([result.numbers])}
        for name in TABLES.keys() - {*RUN_TABLES, *COPIED_TABLES, "warnings"}:
            if result.tables.sources(name):
                digests[name] = _digest_of_rows(result.tables.read(name).to_pylist())
    return digests


def move(model: str) -> Digests:
    """Return a digest of the positions that a mobility model gives."""
    mobility = {"model": model, "area": [420, 300]}
    tables = {"run": {"duration": 300}, "hosts": {"count": 4}}
    defaults = topologies.build(tables | {"mobility": dict(mobility)}).mobility.model_dump()
    mobility |= {name: cases.detuned(name, value) for name, value in defaults.items() if type(value) is float}
    movement = topologies.build(tables | {"mobility": mobility}).movement()
    positions = [movement.positions(time).tolist() for time in range(0, 300, 10)]
    return {"positions": zlib.crc32(_text(positions).encode())}


def _digest_of_rows(rows: list[dict]) -> int:
    lines = []
    for row in rows:
        lines.append(_text({key: value for key, value in row.items() if key not in NOT_REPEATABLE}))
    return zlib.crc32("\n".join(sorted(lines)).encode())


def _text(value: object) -> str:
    if isinstance(value, float):
        return f"{value:z.{DECIMALS}f}"
    if isinstance(value, dict):
        return _text(sorted(value.items()))
    if isinstance(value, list | tuple):
        return f"[{','.join(map(_text, value))}]"
    return str(value)


def read_stored() -> dict[str, Digests]:
    """Return the stored digests by case."""
    stored = {}
    for line in STORED.read_text().splitlines():
        name, *entries = line.split()
        pairs = (entry.split(":") for entry in entries)
        stored[name] = {key: int(digest, 16) for key, digest in pairs}
    return stored


def write_stored(current: dict[str, Digests]) -> None:
    """Replace the stored digests. Each case takes one line."""
    with STORED.open("w") as file:
        for name, digests in current.items():
            print(name, *(f"{key}:{digest:08x}" for key, digest in sorted(digests.items())), file=file)


def differences(stored: dict[str, Digests], current: dict[str, Digests]) -> Iterator[str]:
    """Yield a line for each case that is new, gone or changed."""
    for name in stored | current:
        if name not in stored:
            yield f"{name}: a new case"
        elif name not in current:
            yield f"{name}: no longer a case"
        elif changed := stored[name].items() ^ current[name].items():
            keys = sorted({key for key, _ in changed})
            yield f"{name}: changed {', '.join(keys)}"
