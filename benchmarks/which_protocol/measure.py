"""Runs the parts of the comparison, and keeps the metrics of each in FOLDER/PART.json."""

import json
import shutil
import subprocess
import sys
from itertools import product
from pathlib import Path
from typing import NamedTuple

import roamcast
from benchmarks import measured
from benchmarks.which_protocol.design import CONDITIONS, PROTOCOLS, SCENARIOS, SYSTEMS
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.cli.errors import INVALID
from roamcast.util.atomic_write import write_atomic

HERE = Path(__file__).parent


class Sample(NamedTuple):
    """The result of one run."""

    condition: str
    seed: int
    numbers: dict[str, float]
    stamp: str
    invalid: str = ""  # the reason
    attempts: int = 1


def load(folder: Path, part: str) -> list[Sample]:
    path = folder / f"{part}.json"
    return [Sample(**sample) for sample in json.loads(path.read_text())] if path.exists() else []


def _save(folder: Path, part: str, samples: list[Sample]) -> None:
    write_atomic(folder / f"{part}.json", json.dumps([sample._asdict() for sample in samples], default=float).encode())


def simulate(folder: Path, protocol: str, seeds: range, jobs: int | None) -> None:
    """Sweep a protocol over all conditions. The sweep reuses the runs of the same code."""
    stamp = measured.stamp(load=False)
    base = roamcast.Scenario(HERE / "simulated.toml", PROTOCOLS[protocol])
    settings = [{"label": label, **changes} for label, changes in CONDITIONS.items()]
    rows = roamcast.sweep(base, folder / protocol, settings=settings, seeds=seeds, jobs=jobs).outcome.table.rows
    _save(folder, protocol, [Sample(row.setting, row.seed, dict(row.numbers), stamp, row.failed) for row in rows])


def emulate(folder: Path, system: str, seeds: range, max_attempts: int) -> None:
    """Make a system's missing runs in real time, and then repeat the invalid ones."""
    samples = {(sample.condition, sample.seed): sample for sample in load(folder, system)}
    for attempt, seed, scenario in product(range(1, max_attempts + 1), seeds, SCENARIOS):
        previous = samples.get((scenario, seed))
        if previous is None or (previous.invalid and previous.attempts < attempt):
            sample = samples[scenario, seed] = _run(folder, system, scenario, seed)._replace(attempts=attempt)
            _save(folder, system, list(samples.values()))
            print(f"{system}, {scenario}, seed {seed}: {sample.invalid or 'valid'}", file=sys.stderr, flush=True)


def _run(folder: Path, system: str, scenario: str, seed: int) -> Sample:
    stamp = measured.stamp(load=False)
    out = folder / system / f"{scenario}-{seed}"
    shutil.rmtree(out, ignore_errors=True)
    options = [f"--seed={seed}", f"--out={out}", "--no-analysis", "--quiet", *SYSTEMS[system]]
    command = [sys.executable, "-P", "-m", "roamcast.cli", "run", str(HERE / f"{scenario}.toml"), *options]
    if (code := subprocess.run(command, stdout=subprocess.DEVNULL).returncode) not in (0, INVALID):
        sys.exit(code)
    result = analyse_run(out)
    return Sample(scenario, seed, dict(result.numbers), stamp, "; ".join(result.run.invalid_because))
