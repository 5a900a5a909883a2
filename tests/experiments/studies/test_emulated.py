"""Sweeps in the emulated worlds: scheduling, prerequisites, invalid runs and killed sweeps."""

import json
import os
import signal
import subprocess
import time
from pathlib import Path

import pytest

import roamcast
from roamcast.emulation import runner
from roamcast.emulation.worlds.base import WorldError
from roamcast.experiments.studies import backends, emulated, engine, study
from tests.support import guest
from tests.support.command import here
from tests.support.guest import processes, until
from tests.support.inputs.study import write_study
from tests.support.netns import LIMITS, needs_netns
from tests.support.workers import sleep_or_exit

PAIR = """
[run]
duration = 2
deadline = 0.3
grace = 1
[mobility]
model = "static"
positions = [[0, 0], [50, 0]]
[node]
hello_interval = 0.1
leader_interval = 0.2
[workload]
kinds = 1
subscriptions = 1
publish_interval = 0.1
"""
CORES = os.sched_getaffinity(0)


def across(*worlds: str, seeds: str = "1") -> str:
    return f'base = "base.toml"\nseeds = "{seeds}"\n[grid]\nrun.world = {json.dumps(worlds)}\n'


def results_of(*runs: dict) -> list[dict]:
    results = []
    emulated.run_all(sleep_or_exit, runs, lambda params, result: results.append(result))
    return results


@pytest.mark.expensive
@pytest.mark.skipif(len(CORES) < 2, reason="needs two cores")
def test_guests_divide_the_cores_and_runs_in_real_time_take_turns():
    first, second, left, right = results_of(*({"virtual_time": flag} for flag in (True, False, True, False)))
    assert first["cores"] == second["cores"] == CORES
    assert first["end"] < second["start"] < second["end"] < min(left["start"], right["start"])
    assert left["cores"] == CORES - right["cores"]


@pytest.mark.expensive
def test_a_dead_worker_fails_only_its_own_run():
    dead, alive = results_of({"virtual_time": False, "exit": True}, {"virtual_time": False})
    assert dead == {"failed": engine.WORKER_DIED}
    assert "failed" not in alive


@pytest.mark.expensive
@pytest.mark.parametrize(
    "command",
    [("sweep", "mine.toml"), ("run", "base.toml", "--world", "netns", "--seeds", "1-2")],
    ids=["sweep", "run"],
)
def test_a_missing_guest_is_reported_before_the_first_run(tmp_path, monkeypatch, command):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    write_study(tmp_path, across("sim", "netns"), PAIR)
    done = here(*command, "--virtual-time", "--out", "out", cwd=tmp_path)
    assert done.returncode == 2
    assert "`roamcast guest build`" in done.stderr
    assert not (tmp_path / "out").exists()


def test_host_commands_need_permission_and_their_programs(tmp_path):
    write_study(tmp_path, across("netns") + 'hosts.command = [["no-such-a"], ["no-such-b"]]', PAIR)
    with pytest.raises(roamcast.ScenarioError, match="allow_commands=True"):
        roamcast.sweep(tmp_path / "mine.toml", tmp_path / "studies")
    assert "add --allow-commands" in here("sweep", "mine.toml", cwd=tmp_path).stderr
    assert here("sweep", "mine.toml", "--allow-commands", cwd=tmp_path).stderr.count("there is no such program") == 2
    assert not (tmp_path / "studies").exists()


def test_the_clock_and_the_topology_script_identify_a_run(tmp_path):
    keys = set()
    for body in ("pass", "return"):
        (tmp_path / "net.py").write_text(f"def topology(net, stations): {body}")
        [setting] = write_study(tmp_path, across("mininet"), PAIR + '[mininet]\ntopology = "net.py"').settings
        study._digest.cache_clear()
        keys |= {study._key(study._tables(setting.scenario), virtual_time) for virtual_time in (False, True)}
    assert len(keys) == 4


@pytest.mark.expensive
@pytest.mark.real_time
@needs_netns
def test_two_worlds_share_a_study(tmp_path):
    write_study(tmp_path, across("sim", "netns"), PAIR + LIMITS)
    results = roamcast.sweep(tmp_path / "mine.toml", tmp_path / "out")
    assert not results.failed
    assert all(row.numbers["delivered"] > 0 for row in results.outcome.table.rows)
    assert list(results.charts(["ratio"])[0].points["x"]) == ["world=sim", "world=netns"]
    assert "netns" in repr(results.compare())
    assert roamcast.sweep(tmp_path / "mine.toml", tmp_path / "out").outcome.reused == 2


@pytest.mark.expensive
@pytest.mark.real_time
@needs_netns
def test_an_invalid_run_is_repeated_and_then_fails(tmp_path, monkeypatch):
    text = PAIR.replace("duration = 2", "duration = 0.5") + LIMITS.replace("nodes = 60", "nodes = 1e-9")
    [setting] = write_study(tmp_path, across("netns"), text).settings
    attempts = []
    run = runner.run
    monkeypatch.setattr(runner, "run", lambda *arguments, **options: attempts.append(run(*arguments, **options)))
    params = {"scenario": study._tables(setting.scenario), "run_id": "a", "folder": None, "setting": ""}
    assert backends.ANALYSE.execute(params)["failed"].startswith("not valid in 3 attempts: ")
    assert len(attempts) == 3


@pytest.mark.extended
@needs_netns
def test_the_log_of_a_failed_run_is_kept(tmp_path, monkeypatch):
    def crash(scenario, path, **options):
        path.mkdir()
        (path / "guest.log").write_text("Kernel panic")
        raise WorldError(f"see {path / 'guest.log'}")

    monkeypatch.setattr(runner, "run", crash)
    monkeypatch.setattr(emulated, "run_all", lambda run, runs, on_result, jobs: on_result(runs[0], run(runs[0])))
    outcome = study.sweep(write_study(tmp_path, across("netns"), PAIR), tmp_path / "out", lambda *counts: None)
    [log] = tmp_path.glob("out/failed/*.guest.log")
    assert log.read_text() == "Kernel panic"
    assert outcome.table.rows[0].failed.startswith(f"see guest.log; log: {log}; to repeat the run: ")


def kernels_of(sweep: subprocess.Popen) -> list[int]:
    """Return the pids of the guests that a sweep's workers have started."""
    assert sweep.poll() is None
    living = processes()
    workers = {pid for pid, parent, _, _ in living if parent == sweep.pid}
    return [pid for pid, parent, _, name in living if parent in workers and name == "linux"]


@pytest.mark.wifi
def test_a_killed_sweep_leaves_no_guest_and_resumes(tmp_path):
    text = across("hwsim") + "run.duration = [2, {}]"
    command = ("sweep", "mine.toml", "--virtual-time", "--out", "out", "-j", "1")
    write_study(tmp_path, text.format(36_000), PAIR)

    def stop_during_the_long_run(signal_number: int) -> None:
        with subprocess.Popen([*guest.CLI, *command], cwd=tmp_path, env=guest.environment()) as sweep:
            try:
                until(lambda: kernels_of(sweep) and any(tmp_path.glob("out/tables/_commits/*.json")))
                [kernel] = kernels_of(sweep)
                scratch = Path(f"/proc/{kernel}/cwd").readlink()
            finally:
                sweep.send_signal(signal_number)
        deadline = time.monotonic() + 30
        while scratch.exists() or any(session == kernel for _, _, session, _ in processes()):
            assert time.monotonic() < deadline
            time.sleep(0.1)

    stop_during_the_long_run(signal.SIGKILL)
    stop_during_the_long_run(signal.SIGINT)
    write_study(tmp_path, text.format(3), PAIR)
    done = guest.roamcast(tmp_path, *command)
    assert done.returncode == 0, done.stderr
    assert "1 runs done; 1 results reused" in done.stdout
