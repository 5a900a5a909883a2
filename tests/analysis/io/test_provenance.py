"""Runs that replayed different files are different settings."""

import gzip
import hashlib

import pytest

from roamcast.analysis.io.provenance import moves_by_seed, provenance, user_scenario
from roamcast.analysis.io.run import read
from roamcast.mobility.io.tables.links import LINKS
from roamcast.mobility.io.trace import CONTACTS
from roamcast.topologies.scenario.schema.churn import SESSIONS
from roamcast.topologies.scenario.schema.obstacles import FOOTPRINTS
from roamcast.topologies.scenario.schema.worlds import TOPOLOGY
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log

TRACE = {"trace": "trace.movements.gz"}


@pytest.mark.parametrize(
    "mobility, file, settings",
    [
        (TRACE, "trace.movements.gz", 2),
        (TRACE, "publications.csv", 2),
        ({"model": "gauss_markov"}, "trace.movements.gz", 1),
    ],
)
def test_files_are_compared_by_content_unless_generated_from_the_seed(tmp_path, mobility, file, settings):
    keys = set()
    for seed, content in enumerate([b"0 0 0", b"0 0 0", b"0 1 0"]):
        log = Log(2, 60.0, seed=seed)
        log.scenario["mobility"] = mobility
        path = log.write(tmp_path / str(seed))
        (path / file).write_bytes(gzip.compress(content, mtime=seed) if file.endswith(".gz") else content)
        keys.add(tuple(provenance(read(path)).items()))
    assert len(keys) == settings


SOURCES = {  # the scenario's key, and the run's copy
    "publications": ("workload.log", "sent.csv"),
    "obstacles": ("radio.obstacles.file", FOOTPRINTS),
    "script": ("mininet.topology", TOPOLOGY),
    "sessions": ("churn.trace", SESSIONS),
    "links": ("radio.links", LINKS),
    "contacts": ("mobility.trace", CONTACTS),
}


def test_each_input_file_has_a_digest_unless_every_seed_has_its_own_file(tmp_path):
    for key, (_, name) in SOURCES.items():
        (tmp_path / name).write_bytes(gzip.compress(key.encode()) if name.endswith(".gz") else key.encode())
    digests = {f"sha256.{key}": hashlib.sha256(key.encode()).hexdigest()[:12] for key in SOURCES}
    scenario = {"workload": {"log": "sent.csv"}, "radio": {"links": LINKS}, "mobility": TRACE}
    for key, (source, _) in SOURCES.items():
        written = {source: "day-{seed}.csv"}
        run = run_of(Log(2, 60.0), path=tmp_path, scenario=scenario, manifest={"as_written": written})
        assert provenance(run) == written | {name: value for name, value in digests.items() if name != f"sha256.{key}"}


def test_the_trace_the_guest_and_the_plugins_with_their_code_and_parameters_are_settings():
    parts = [
        {"key": "mobility.name", "name": "zigzag", "sha256": "a" * 64, "parameters": {"turn": 3}},
        {"key": "node.strategy", "name": "mine", "sha256": "b" * 64, "code": "c" * 64},
    ]
    manifest = {"trace": "walk.csv", "fidelity": {"virtual_time": "uml"}, "parts": parts}
    assert provenance(run_of(Log(2, 60.0), manifest=manifest)) == {
        "mobility.trace": "walk.csv",
        "run.virtual_time": "uml",
        "mobility.name": "zigzag",
        "mobility.parameters.turn": 3,
        "sha256.zigzag": "a" * 12,
        "node.strategy": "mine",
        "sha256.mine": "c" * 12,
    }
    links_only = run_of(Log(2, 60.0), scenario={"mobility": {"model": "none"}}, manifest={"trace": "links.csv"})
    assert provenance(links_only) == {}


@pytest.mark.parametrize(
    ("model", "key", "is_seeded"),
    [("static", "node.strategy", False), ("gauss_markov", "node.strategy", True), ("static", "mobility.name", True)],
)
def test_a_groups_model_or_a_plugin_makes_the_movement_depend_on_the_seed(model, key, is_seeded):
    scenario = {"mobility": TRACE, "groups": {"cars": {"hosts": [1], "mobility": {"model": model}}}}
    assert moves_by_seed(run_of(Log(2, 60.0), scenario=scenario, manifest={"parts": [{"key": key}]})) == is_seeded


@pytest.mark.parametrize(("key", "tables"), [("mobility.trace", ["radio"]), ("churn.trace", ["radio", "mobility"])])
def test_a_rewritten_movement_is_not_the_users(key, tables):
    run = run_of(Log(2, 60.0), scenario={"radio": {}, "mobility": TRACE}, manifest={"as_written": {key: "walk.csv"}})
    assert list(user_scenario(run)) == tables
