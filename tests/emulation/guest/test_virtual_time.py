"""Runs in a real guest are repeatable, reachable while they last, and cleaned up however they end."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

from roamcast.analysis.io import run as runs
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.cli.main import main
from roamcast.emulation.guest import GuestError, machine
from roamcast.emulation.guest.relay import Mailbox
from roamcast.emulation.worlds.mininet import installation
from tests.support.guest import (
    CLI,
    NOBODY,
    TIMEOUT,
    environment,
    ordinary_user,
    processes,
    require_mininet,
    roamcast,
    until,
)

SCENARIO = """
[run]
duration = 10
warm_up = 3
deadline = 2
[hosts]
count = 5
[mobility]
model = "random_waypoint"
area = [250, 250]
speed = [1, 5]
pause = [0, 1]
[radio]
model = "log_distance"
[workload]
kinds = 2
subscriptions = 1
publish_interval = 1
"""
PAIR = '[run]\nduration = 3600\n[mobility]\nmodel = "static"\npositions = [[0, 0], [9, 0]]\n'
RUN = ("run", "s.toml", "--virtual-time", "--no-analysis", "--out", "run")


def manifest(folder: Path) -> dict:
    return json.loads((folder / "run/manifest.json").read_text())


def recorded(folder: Path, world: str, *words: str, **options) -> dict[str, bytes]:
    """Run SCENARIO, which must be valid; the files of its run directory, except the manifest."""
    (folder / "s.toml").write_text(SCENARIO)
    done = roamcast(folder, *RUN, "--world", world, *words, **options)
    assert done.returncode == 0, done.stderr
    assert "expected load" not in done.stderr, done.stderr
    assert manifest(folder)["workload"]["delivered"] > manifest(folder)["workload"]["published"] > 20
    files = [file for file in (folder / "run").rglob("*") if not file.is_dir() and file.name != "manifest.json"]
    return {str(file.relative_to(folder)): file.read_bytes() for file in files}


def signal_watchers(caller: subprocess.Popen, number: int) -> None:
    watchers = [pid for pid, parent, _, name in processes() if parent == caller.pid and name == "sh"]
    assert len(watchers) == 2
    for pid in watchers:
        os.kill(pid, number)


@contextlib.contextmanager
def live(folder: Path, world: str):
    """The process of a long run that has begun, and its kernel's pid. Afterwards, checks that the guest is gone."""
    (folder / "s.toml").write_text(PAIR)
    with (folder / "output").open("w") as output:
        caller = subprocess.Popen(
            [*CLI, *RUN, "--world", world, "--watch"], cwd=folder, env=environment(), stderr=output
        )
    try:
        until(lambda: "neighbors" in (folder / "output").read_text() or caller.poll() is not None)
        assert caller.poll() is None, (folder / "output").read_text()
        (kernel,) = (pid for pid, parent, _, name in processes() if parent == caller.pid and name == "linux")
        scratch = Path(f"/proc/{kernel}/cwd").readlink()
        assert sum(session == kernel for _, _, session, _ in processes()) > 5
        yield caller, kernel
    finally:
        caller.kill()
        caller.wait()
    until(lambda: not scratch.exists() and all(session != kernel for _, _, session, _ in processes()))


@pytest.mark.wifi
@pytest.mark.parametrize("world", ["netns", "hwsim", "mininet"])
def test_one_seed_gives_the_same_bytes_twice_in_one_environment(tmp_path, world):
    if world == "mininet":
        require_mininet()
    first = recorded(tmp_path, world)
    shutil.rmtree(tmp_path / "run")
    second = recorded(tmp_path, world, "--watch")
    assert first.keys() == second.keys() >= {"run/nodes/4.jsonl", "run/captures/4.pcap", "run/world.jsonl"}
    assert [name for name in first if first[name] != second[name]] == []
    fidelity = manifest(tmp_path)["fidelity"]
    assert (fidelity["virtual_time"], fidelity["real_time"]) == ("uml", False)
    assert any("nothing can be late" in note for note in analyse_run(runs.read(tmp_path / "run")).notes)


@pytest.mark.wifi
def test_a_run_needs_no_root():
    """The guest is the same for all worlds, and mininet asks the most of it."""
    world = "hwsim" if installation.missing() else "mininet"
    with tempfile.TemporaryDirectory(suffix=" ä, b") as home:  # the cache is on search paths, which cannot hold a colon
        folder = Path(home, "b:c")
        folder.mkdir()
        folder.chmod(0o777)
        recorded(folder, world, **ordinary_user(Path(home)))
        assert manifest(folder)["fidelity"]["valid"]
        assert (folder / "run/nodes/0.jsonl").stat().st_uid != 0


@pytest.mark.wifi
def test_exec_pub_sub_and_ctrl_c_reach_a_live_run_and_host_stalls_are_harmless(tmp_path):
    with live(tmp_path, "hwsim") as (caller, kernel):
        text = "".join(f"{number}\n" for number in range(300_000))
        script = "cat; echo $ROAMCAST_ADDRESS >&2; cat /proc/net/dev >&2; exit 7"
        done = roamcast(tmp_path, "exec", "run", 1, "--", "sh", "-c", script, input=text)
        assert done.returncode == 7
        assert done.stdout == text
        assert done.stderr.startswith("10.0.0.2\n")
        assert "wlan0" in done.stderr
        assert roamcast(tmp_path, "exec", "run", 1, "--", "no-such-program").returncode == 127

        words = [*CLI, "sub", "--run", "run", "--host", "0", "-C", "1", 'word = "hello"']
        sub = subprocess.Popen(words, cwd=tmp_path, env=environment(), stdout=subprocess.PIPE, text=True)
        pub = "pub", "--run", "run", "--host", 1, "word=hello"
        until(lambda: roamcast(tmp_path, *pub, check=True) and sub.poll() is not None)
        assert "hello" in sub.communicate()[0]

        for number, pause in ((signal.SIGSTOP, 2), (signal.SIGCONT, 1)):  # twice run.fidelity.stall
            caller.send_signal(number)
            os.kill(kernel, number)
            time.sleep(pause)
        caller.send_signal(signal.SIGINT)
        assert caller.wait(TIMEOUT) == 130
    assert manifest(tmp_path)["outcome"] == "interrupted"
    assert manifest(tmp_path)["fidelity"]["valid"]
    assert not (tmp_path / "run/control").exists()
    assert roamcast(tmp_path, "exec", "run", 1, "--", "true").returncode == 2


@pytest.mark.wifi
def test_killing_the_caller_ends_the_guest_even_if_its_watchers_got_sigterm(tmp_path):
    with live(tmp_path, "netns") as (caller, _):
        signal_watchers(caller, signal.SIGTERM)
        caller.kill()
    until(lambda: not (tmp_path / "run/live.json").exists())
    assert manifest(tmp_path)["outcome"] == "killed"
    assert not (tmp_path / "run/control").exists()


@pytest.mark.wifi
def test_the_guest_ends_even_if_its_watchers_were_killed(tmp_path):
    with live(tmp_path, "netns") as (caller, kernel):
        scratch = Path(f"/proc/{kernel}/cwd").readlink()
        signal_watchers(caller, signal.SIGKILL)
        caller.kill()
        caller.wait()
        with contextlib.suppress(ProcessLookupError):
            os.kill(kernel, signal.SIGCONT)  # it may have been stopped
        until(lambda: all(session != kernel for _, _, session, _ in processes()))
        assert not (scratch / "setup").exists()  # with the user's environment
        shutil.rmtree(scratch)


@pytest.mark.wifi
def test_killing_the_guest_fails_the_run_and_keeps_its_records(tmp_path):
    with live(tmp_path, "netns") as (caller, kernel):
        os.killpg(kernel, signal.SIGKILL)
        assert caller.wait(TIMEOUT) == 1
    assert "the guest stopped unexpectedly (signal 9)" in manifest(tmp_path)["reason"]
    assert manifest(tmp_path)["fidelity"]["valid"] is False
    assert (tmp_path / "run/nodes/0.jsonl").stat().st_size


@pytest.mark.wifi
def test_a_run_that_the_guest_refuses_leaves_nothing(tmp_path):
    (tmp_path / "s.toml").write_text(PAIR + '[hosts]\ncommand = ["no-such-program"]\n')
    done = roamcast(tmp_path, *RUN, "--world", "netns", "--allow-commands")
    assert done.returncode == 2
    assert "there is no such program" in done.stderr
    assert not (tmp_path / "run").exists()


@pytest.mark.wifi
def test_a_command_has_no_route_out_and_changes_only_shared_folders(tmp_path):
    (tmp_path / "here").mkdir()
    script = "touch kept ../lost; test -w /etc && echo writable; tail -n +2 /proc/net/route; sleep 100; exit 5"
    done = roamcast(tmp_path / "here", "guest", "run", "--", "sh", "-c", script)
    assert (done.returncode, done.stdout) == (5, "")
    assert (tmp_path / "here/kept").exists()
    assert not (tmp_path / "lost").exists()


@pytest.mark.wifi
@pytest.mark.parametrize("terminal", [True, False])
def test_ctrl_c_goes_to_the_command(tmp_path, terminal):
    ours, theirs = os.openpty()
    script = "trap 'test -t 0; exit 4$?' INT; touch ready; while :; do sleep 1; done"
    streams = {"stdin": theirs if terminal else subprocess.DEVNULL, "stdout": theirs}
    guest = subprocess.Popen([*CLI, "guest", "run", "sh", "-c", script], cwd=tmp_path, env=environment(), **streams)
    try:
        until(lambda: (tmp_path / "ready").exists() or guest.poll() is not None)
        if terminal:
            os.write(ours, b"\x03")
        else:
            guest.send_signal(signal.SIGINT)
        assert guest.wait(TIMEOUT) == (40 if terminal else 41)
    finally:
        guest.kill()
        os.close(ours)
        os.close(theirs)


@pytest.mark.wifi
def test_the_output_of_a_job_that_crashes_is_kept():
    with machine.create() as guest:
        guest.boot([], [CLI[0], "-S", "-c", "print('before'); 1 / 0"], machine.MEMORY, 0)
        until(lambda: guest.poll() or any(Mailbox(guest.scratch, "exit").received()))
        assert "before" in guest.output()
        assert guest.error_summary(1) == "ZeroDivisionError: division by zero"


@pytest.mark.wifi
def test_a_program_that_never_waits_ends_the_guest(monkeypatch):
    with machine.create() as guest:
        guest.boot([], ["/bin/sh", "-c", "echo spinning; while :; do :; done"], machine.MEMORY, 0)
        until(lambda: guest.poll() or "spinning" in guest.output())
        monkeypatch.setattr(machine, "STALL_TIMEOUT", 1.0)
        with pytest.raises(GuestError, match="clock stood still for 1 s"):
            until(guest.poll)


@pytest.mark.wifi
def test_a_run_directory_that_would_vanish_with_the_guest_is_refused(tmp_path):
    (tmp_path / "s.toml").write_text(PAIR)
    done = roamcast(tmp_path, "guest", "run", "--", *CLI, "run", "s.toml", "--no-analysis", "--out", "/tmp/lost")
    assert done.returncode == 2
    assert "/tmp/lost: would be lost when the guest ends" in done.stderr


@pytest.mark.wifi
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as two users")
def test_another_users_link_in_tmp_is_not_followed():
    with tempfile.TemporaryDirectory(dir="/tmp") as name, contextlib.ExitStack() as links:
        for target, owner in (("mine", NOBODY), ("theirs", NOBODY - 1)):
            os.symlink(f"{name}/{target}", link := f"{name}-{target}")
            links.callback(os.unlink, link)
            os.lchown(link, owner, owner)
        roamcast(Path(name), "guest", "run", "touch", f"{name}-mine", f"{name}-theirs", **ordinary_user(Path(name)))
        assert {"mine", "theirs"} & set(os.listdir(name)) == {"mine"}


@pytest.mark.wifi
def test_a_disk_that_fills_up_under_the_run_and_the_guest_keeps_the_records(tmp_path, monkeypatch, capsys):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=120k", "tmpfs", tmp_path], capture_output=True).returncode:
        pytest.skip("mounting a file system needs root")
    try:
        monkeypatch.setattr(machine, "TEMPORARY", str(tmp_path))
        monkeypatch.chdir(tmp_path)
        Path("s.toml").write_text(PAIR + "[workload]\nkinds = 1\nsubscriptions = 1\npublish_interval = 0.05\n")
        assert main([*RUN, "--world", "netns"]) == 1
        assert "The disk is full" in capsys.readouterr().out
        assert manifest(tmp_path)["outcome"] == "disk_full"
        assert "valid" in manifest(tmp_path)["fidelity"]
        assert Path("run/nodes/0.jsonl").stat().st_size
        assert sorted(os.listdir()) == ["run", "s.toml"]
    finally:
        subprocess.run(["umount", "--lazy", tmp_path], check=True)


@pytest.mark.wifi
def test_host_commands_use_the_callers_search_paths(tmp_path):
    """The guest treats each of the three parent folders differently."""
    scenario = PAIR.replace("3600", "3\ndeadline = 1").replace("[9, 0]", "[9, 0], [0, 9]")
    variables = environment()
    with contextlib.ExitStack() as stack:
        parents = "/tmp", "/var/tmp", "/dev/shm"
        folders = [Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent))) for parent in parents]
        for host, folder in enumerate(folders):
            (folder / f"greeting{host}.py").write_text("import os; print(os.environ['PYTHONPATH'])")
            script = tmp_path / f"greet{host}"
            script.write_text(f"#!/bin/sh\ntouch {folder}/written 2>&-\nexec {CLI[0]} -m greeting{host}\n")
            script.chmod(0o755)
            (folder / script.name).symlink_to(script)  # /dev/shm may be mounted with noexec
            variables["PATH"] += f":{folder}"
            variables["PYTHONPATH"] += f":{folder}"
            scenario += f'[hosts.{host}]\ncommand = ["{script.name}"]\n'
        (tmp_path / "s.toml").write_text(scenario)
        done = roamcast(tmp_path, *RUN, "--world", "netns", "--allow-commands", env=variables)
        assert done.returncode == 0, done.stderr
        for host, folder in enumerate(folders):
            assert not (folder / "written").exists()
            assert (tmp_path / f"run/programs/{host}.log").read_text().strip() == variables["PYTHONPATH"]
