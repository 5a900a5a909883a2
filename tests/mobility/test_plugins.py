"""Plug-in mobility models and metrics, using the examples of docs/how-to/simulate/plugins.md."""

import hashlib
import importlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from roamcast import mobility, topologies
from roamcast.analysis.io.provenance import provenance
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import input_fingerprint
from roamcast.emulation import runner
from roamcast.experiments.studies import study
from roamcast.mobility import plugins
from roamcast.node.schema import plugins as plugin_loader
from tests.support.inputs.scenarios import codes

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs/how-to/simulate/plugins.md").read_text(encoding="utf-8")
SHORT = {"run.duration": 2, "run.deadline": 1, "run.grace": 0, "run.capture": False}


def example(name: str) -> str:
    return re.search(rf'```\w+ title="{re.escape(name)}"\n(.*?)```', PAGE, re.S)[1]


@pytest.fixture
def parts(tmp_path, monkeypatch):
    for name in ("circle.py", "circle.toml", "slowest.py"):
        (tmp_path / name).write_text(example(name))
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", str(tmp_path / "circle.py"))
    return tmp_path


def test_a_run_records_the_source_of_its_model(parts, monkeypatch):
    scenario = topologies.load(parts / "circle.toml")
    other = topologies.load(parts / "circle.toml", {"run.seed": 2}).movement()
    assert abs(other.positions(0.0) - scenario.movement().positions(0.0)).max() > 1.0
    path = runner.run(scenario, parts / "run")
    recorded = json.loads((path / "manifest.json").read_text())["parts"]
    digest = hashlib.sha256((parts / "circle.py").read_bytes()).hexdigest()
    assert recorded == [
        {
            "key": "mobility.name",
            "parameters": scenario.mobility.parameters,
            "name": "circle",
            "from": "circle.py",
            "file": "circle.py",
            "sha256": digest,
        }
    ]
    monkeypatch.delenv("ROAMCAST_MOBILITY_PLUGINS")
    again = topologies.load(path / "scenario.toml")  # which needs no model
    assert abs(again.movement().positions(7.0) - mobility.read(path / "trace.movements.gz").positions(7.0)).max() == 0.0
    with pytest.raises(
        topologies.ScenarioError,
        match=r'mobility.name: found "circle", which is not an installed plug-in model; install its package',
    ):
        topologies.load(parts / "circle.toml")


STRAIGHT = """import numpy as np
from roamcast.diagnostics import Diagnostic
from roamcast.mobility import Movement, Trajectory
def straight(hosts, duration, seed, apart=20.0, warn=False, names="012345"):
    ends = [np.array([[0.0, host * apart], [1.4 * duration, host * apart]]) for host in range(hosts)]
    trajectories = [Trajectory(np.array([0.0, duration]), trajectory) for trajectory in ends]
    return Movement(list(names), trajectories, duration, warnings=[Diagnostic("mobility-model", "a", "b")] * warn)
MODELS = {"straight": straight}
"""


@pytest.mark.parametrize(
    ("parameters", "expected"),
    [({}, []), ({"apart": 1000.0}, ["isolated-hosts"]), ({"warn": True}, ["mobility-model"])],
)
def test_the_movement_of_a_plugin_model_is_linted(parts, monkeypatch, parameters, expected):
    (parts / "straight.py").write_text(STRAIGHT)
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", str(parts / "straight.py"))
    model = {"model": "plugin", "name": "straight", "parameters": parameters}
    assert codes(topologies.build({"run": {"duration": 30}, "hosts": {"count": 6}, "mobility": model})) == expected


def test_a_model_from_an_installed_package_has_its_version(parts, monkeypatch):
    info = parts / "site" / "walks-1.2.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: walks\nVersion: 1.2\n")
    (info / "entry_points.txt").write_text("[roamcast.mobility]\nround = walks_of_mine:circle\n")
    (parts / "site" / "walks_of_mine.py").write_text(example("circle.py"))
    monkeypatch.syspath_prepend(str(parts / "site"))
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", "")
    plugins.load.cache_clear()
    part = plugins.models()["round"]
    assert part.manifest_entry() | {"sha256": ""} == {
        "name": "round",
        "from": "walks 1.2",
        "file": "walks_of_mine.py",
        "sha256": "",
    }
    assert len(part.sha256) == 64
    plugins.load.cache_clear()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("MODELS = {", "cannot be loaded (SyntaxError"),
        ("x = 1\nx / 0", "circle.py:2"),
        ("\n\nMODELS = {'circle': lambda *given: 1 / 0}", "circle.py:3"),
        ("x = 1", "found no MODELS in it"),
        ("MODELS = {'circle': 3}", "found no function"),
        (
            "MODELS = {'circle': lambda hosts, duration, seed: 3}",
            "circle: found int; expected a Movement of 6 hosts",
        ),
        (
            "MODELS = {'circel': print}",
            'found "circle", which is not an installed plug-in model; did you mean "circel"?',
        ),
        (None, "circle failed: TypeError"),
    ],
)
def test_an_invalid_model_is_refused(parts, text, message):
    if text is not None:
        (parts / "circle.py").write_text(text)
        if "lambda" in text:
            (parts / "circle.toml").write_text(example("circle.toml").replace("parameters", "# parameters"))
    else:
        (parts / "circle.toml").write_text(example("circle.toml").replace("speed = 2.0", "sped = 2.0"))
    plugins.load.cache_clear()
    with pytest.raises(topologies.ScenarioError) as error:
        topologies.load(parts / "circle.toml")
    assert message in str(error.value)
    assert "\n" not in str(error.value)
    assert "mobility.name: found " in str(error.value)
    plugins.load.cache_clear()


@pytest.mark.expensive
def test_a_metric_from_a_file_is_measured_and_a_bad_one_is_refused(parts):
    def measure(metrics: str):
        env = os.environ | {"ROAMCAST_METRIC_PLUGINS": metrics, "PYTHONPATH": f"{ROOT}/src:{ROOT}"}
        return subprocess.run(
            [sys.executable, "-P", "-m", "roamcast.cli", "run", "circle.toml", "--measure", "--json"],
            env=env,
            cwd=parts,
            capture_output=True,
            text=True,
        )

    done = measure("slowest.py")
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    found = found.get("numbers", found)
    assert found["latency_max"] >= found["latency_p99" if "latency_p99" in found else "latency_median"] > 0
    (parts / "twice.py").write_text(example("slowest.py").replace("latency_max", "latency_median"))
    (parts / "never.py").write_text(example("slowest.py").replace("of(Delivered,", "of(dict,"))
    for name, message in (
        ("never.py", "latency_max: found dict, which is not a group of facts"),
        ("none.py", "none.py: cannot be read"),
        ("twice.py", "latency_median: found an unknown form, or a key that is taken"),
        ("circle.py", "found no METRICS in it"),
    ):
        done = measure(name)
        assert done.returncode == 2, done.stderr
        assert message in done.stderr, done.stderr
        assert done.stderr.count("\n") == 1, done.stderr


@pytest.fixture
def site(tmp_path, monkeypatch):
    """Return a function that writes files to a folder on Python's path and clears the plug-in caches."""

    def forget() -> None:
        for name in [name for name in sys.modules if name.startswith("my_")]:
            del sys.modules[name]
        importlib.invalidate_caches()
        for cached in (plugins.load, plugin_loader._imported, study._digest):
            cached.cache_clear()

    def write(files: dict[str, str]) -> Path:
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        forget()
        return tmp_path

    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", "")
    yield write
    forget()


PACKAGE = {
    "circle.toml": example("circle.toml"),
    "my_walks-1.0.dist-info/METADATA": "Name: my_walks\nVersion: 1.0\n",
    "my_walks-1.0.dist-info/entry_points.txt": "[roamcast.mobility]\ncircle = my_walks:circle\n",
    "my_walks/__init__.py": "from .models import circle\n",
    "my_walks/models.py": example("circle.py") + "def later():\n    from my_walks.deep import sizes\n",
    "my_walks/deep/sizes.py": "import my_helper\nfrom .. import models\n",
    "my_walks/unused.py": "",
    "my_helper.py": "",
}


def key_of(folder: Path) -> str:
    return study.plugin_digest(study._tables(topologies.load(folder / "circle.toml")))


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("installed", [False, True])
@pytest.mark.parametrize(
    ("file", "more"),
    [
        ("my_walks/models.py", "CORNERS = 4\n"),
        ("my_walks/deep/sizes.py", "A = 1\n"),
        ("my_walks/unused.py", "A = 1\n"),
        ("my_helper.py", "A = 1\n"),
    ],
)
def test_the_cache_key_covers_imported_modules(site, monkeypatch, file, more, installed):
    """For an installed package, only the package's own modules count."""
    folder = site(PACKAGE)
    if installed:
        monkeypatch.setattr(plugin_loader, "_LIBRARIES", (*plugin_loader._LIBRARIES, folder))
    before = key_of(folder)
    site({file: PACKAGE[file] + more})
    assert (key_of(folder) == before) == ("unused" in file or (installed and "helper" in file))


def test_the_cache_key_covers_the_version_and_input_files(site):
    folder = site(PACKAGE | {"trajectories.csv": "1"})
    tables = study._tables(topologies.load(folder / "circle.toml"))
    tables["mobility"]["parameters"] = {"files": [str(folder / "trajectories.csv")]}
    keys = {(study._key(tables), study.plugin_digest(tables))}
    for files in ({"trajectories.csv": "2"}, {"my_walks-1.0.dist-info/METADATA": "Name: my_walks\nVersion: 1.1\n"}):
        site(files)
        keys.add((study._key(tables), study.plugin_digest(tables)))
    assert len(keys) == 3


def test_the_cache_keys_cover_the_modules_of_a_metric(site, monkeypatch):
    folder = site(PACKAGE | {"mine.py": "import my_helper\nMETRICS = []\n"})
    run = read(runner.run(topologies.load(folder / "circle.toml", SHORT), folder / "run"))
    monkeypatch.setenv("ROAMCAST_METRIC_PLUGINS", str(folder / "mine.py"))
    key = key_of(folder)
    inputs = input_fingerprint(run)
    site({"my_helper.py": "A = 1\n"})
    assert key_of(folder) != key
    assert input_fingerprint(run) != inputs


def test_runs_with_different_plugin_code_are_not_pooled(site):
    runs = []
    for seed in (1, 2):
        folder = site(PACKAGE | {"my_helper.py": f"A = {seed}\n"})
        scenario = topologies.load(folder / "circle.toml", SHORT | {"run.seed": seed})
        runs.append(read(runner.run(scenario, folder / f"s{seed}")))
    first, second = map(provenance, runs)
    assert [key for key in first if first[key] != second[key]] == ["sha256.circle"]


def trace_model_scenario(folder: Path, monkeypatch, trace: Path, tail: str = "") -> topologies.Scenario:
    """A scenario of three hosts whose model reads this trace."""
    (folder / "play.py").write_text(
        "from roamcast import mobility\nMODELS = {'play': lambda hosts, duration, seed, trace: mobility.read(trace)}\n"
    )
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", str(folder / "play.py"))
    (folder / "x.toml").write_text(
        '[run]\nduration = 100\n[hosts]\ncount = 3\n[mobility]\nmodel = "plugin"\nname = "play"\n'
        f'parameters = {{ trace = "{trace}" }}\n{tail}'
    )
    return topologies.load(folder / "x.toml")


def test_the_cache_key_covers_an_input_folder(tmp_path, monkeypatch):
    (walks := tmp_path / "walks").mkdir()
    keys = []
    for apart in (20, 70, 70):
        for host in range(3):
            (walks / f"{host}.csv").write_text(f"time,x,y\n0,{host * apart},5\n100,{host * apart},90\n")
        study._digest.cache_clear()
        keys.append(study._key(study._tables(trace_model_scenario(tmp_path, monkeypatch, walks))))
    assert keys[0] != keys[1] == keys[2]


def test_host_names_ordered_differently_from_the_model_are_refused(parts, monkeypatch):
    (parts / "straight.py").write_text(STRAIGHT)
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", str(parts / "straight.py"))
    model = '[mobility]\nmodel = "plugin"\nname = "straight"\nparameters = {names = "ab"}\n'
    (parts / "x.toml").write_text(f'[run]\nduration = 30\n[hosts]\nnames = ["a", "b"]\n{model}')
    topologies.load(parts / "x.toml")
    with pytest.raises(topologies.ScenarioError, match='"b" for the model\'s host "a", but the model has another'):
        topologies.load(parts / "x.toml", {"hosts.names": ["b", "a"]})


def test_a_model_that_two_files_define_is_refused(parts, monkeypatch):
    (parts / "other.py").write_text("MODELS = {'circle': print}")
    monkeypatch.setenv(
        "ROAMCAST_MOBILITY_PLUGINS", os.pathsep.join(str(parts / name) for name in ("circle.py", "other.py"))
    )
    with pytest.raises(plugins.PluginError, match="other.py: circle: found in .*circle.py, too"):
        plugins.models()
