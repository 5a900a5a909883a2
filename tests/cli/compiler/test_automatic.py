"""The build that commands make by themselves. The real builds here compile only one module, to be quick."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from roamcast import compiled, topologies
from roamcast.cli.compiler import automatic, build
from roamcast.topologies.scenario import study
from tests.cli.compiler.commands import environment, is_compiled, roamcast
from tests.support.checkout import ROOT, copy_checkout
from tests.support.netns import until

RUN = ("run", "topologies/chain-5.toml", "--no-analysis", "--out")


@pytest.fixture
def no_compiler(monkeypatch):
    """A plain process that may build, and shows each attempt by a line of advice."""
    monkeypatch.setenv(compiled.PURE_PYTHON, "0")
    monkeypatch.setenv("CC", "absent-cc")


@pytest.fixture
def checkout(tmp_path) -> Path:
    """A checkout in which every simulation repays a build."""
    if problems := build.missing_tools():
        pytest.skip(problems[0])
    folder = copy_checkout(tmp_path / "checkout")
    (folder / build.MODULE_LIST).write_text('include = ["emulation/scheduler.py"]\nexclude = []\n')
    source = folder / "cli/compiler/automatic.py"
    source.write_text(re.sub(r"(?m)^BUILD_TIME = \S+", "BUILD_TIME = 0.0", source.read_text()))
    return folder


def start_build(checkout: Path) -> subprocess.Popen:
    command = [sys.executable, "-Pm", "roamcast.cli", "compile"]
    options = {"stderr": subprocess.DEVNULL, "start_new_session": True}
    process = subprocess.Popen(command, cwd=checkout, env=environment(checkout), **options)
    until(lambda: list(checkout.glob("build/*partial*")), "the build does not start")
    return process


def was_compiled(run: Path) -> bool:
    return json.loads((run / "manifest.json").read_text())["compiled"]


@pytest.mark.usefixtures("no_compiler")
def test_only_long_work_asks_for_a_compiler(capsys):
    for name in ("park-12", "park-30", "fading-links"):
        assert not automatic.build_if_worthwhile(
            automatic.run_time([topologies.load(ROOT / f"topologies/{name}.toml")])
        )
    assert capsys.readouterr().err == ""
    long_run = topologies.load(ROOT / "topologies/envelope/flows.toml", {"run.duration": 1800})
    assert not automatic.build_if_worthwhile(automatic.run_time([long_run]))
    (advice,) = capsys.readouterr().err.splitlines()
    assert "apt install gcc" in advice


@pytest.mark.usefixtures("no_compiler")
@pytest.mark.parametrize(("planned", "jobs", "builds"), [(1000, 2, True), (4, 2, False), (1000, 64, False)])
def test_a_sweep_counts_its_missing_runs_and_its_workers(planned, jobs, builds, capsys):
    settings = study.load(ROOT / "topologies/studies/pause-time.toml").settings
    reports = []
    seconds = automatic.run_time(setting.scenario for setting in settings)
    report = automatic.building_first(lambda *numbers: reports.append(numbers), seconds, jobs)
    report(0, planned, 0)
    report(1, planned, 0)
    assert capsys.readouterr().err.count("apt install gcc") == builds
    assert reports == [(0, planned, 0), (1, planned, 0)]


@pytest.mark.expensive
def test_a_run_builds_once_and_an_unrelated_edit_keeps_the_build(checkout):
    assert roamcast(checkout, *RUN, "first").count("compiling") == 1
    with (checkout / "extensions/rivals/protocols/aodv.py").open("a") as file:
        file.write("EDITED = True\n")
    assert "compil" not in roamcast(checkout, *RUN, "second")
    assert was_compiled(checkout / "first")
    assert was_compiled(checkout / "second")


@pytest.mark.expensive
def test_the_workers_of_a_sweep_use_the_new_build(checkout):
    assert "compiling" in roamcast(checkout, "run", "topologies/chain-5.toml", "--seeds", "1-2", "--out", "study")
    assert [was_compiled(run) for run in checkout.glob("study/runs/*")] == [True, True]


@pytest.mark.expensive
def test_a_build_that_changes_the_records_is_rejected_and_not_repeated(checkout):
    source = checkout / "emulation/scheduler.py"
    delay = "self.time + delay if"
    assert delay in source.read_text()
    source.write_text(source.read_text().replace(delay, "self.time + delay + __file__.endswith('.so') / 100 if"))
    first, second = (roamcast(checkout, *RUN, name) for name in ("first", "second"))
    assert "compiling" in first
    assert "compiling" not in second
    assert first.count("has failed") == second.count("has failed") == 1
    assert "build/compiled.log" in second
    assert "other records" in (checkout / "build/compiled.log").read_text()
    assert not was_compiled(checkout / "first")
    assert "other records" in roamcast(checkout, "compile", status=1)


@pytest.mark.expensive
@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL], ids=["interrupted", "killed"])
def test_the_next_command_completes_an_interrupted_build(checkout, ending):
    with start_build(checkout) as process:
        os.killpg(process.pid, ending)
    assert not is_compiled(checkout)
    roamcast(checkout, *RUN, "run")
    assert was_compiled(checkout / "run")
    assert sorted(path.name for path in checkout.glob("build/*")) == ["compiled", "compiled.lock"]


@pytest.mark.expensive
def test_two_commands_share_one_build(checkout):
    with start_build(checkout) as process:
        assert "waiting for the build" in roamcast(checkout, *RUN, "run")
    assert process.returncode == 0
    assert was_compiled(checkout / "run")
