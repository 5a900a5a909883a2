"""The calls into the kernel that need no privileges, and the search for programs."""

import errno
import os
import resource
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from roamcast.emulation.linux import kernel, programs


@pytest.mark.parametrize(
    ("limits", "allowed", "changed"),
    [
        ((500, 900), 500, None),
        ((100, 900), 300, (300, 900)),
        ((100, 200), 200, (200, 200)),
        ((100, -1), 300, (300, -1)),
    ],
)
def test_the_limit_on_open_files_only_rises_and_stays_within_the_hard_one(monkeypatch, limits, allowed, changed):
    changes = {}
    monkeypatch.setattr(resource, "getrlimit", lambda kind: limits)
    monkeypatch.setattr(resource, "setrlimit", changes.__setitem__)
    assert (kernel.allow_files(300), changes.get(resource.RLIMIT_NOFILE)) == (allowed, changed)


def test_a_process_has_its_start_time_only_while_it_lives():
    before = time.clock_gettime(time.CLOCK_BOOTTIME)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        started = kernel.process_start(process.pid) / os.sysconf("SC_CLK_TCK")
        assert before - 1 <= started <= time.clock_gettime(time.CLOCK_BOOTTIME) + 1
        process.stdin.close()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert kernel.process_start(process.pid) is None


def test_missing_programs_are_named_together_with_each_package_once(monkeypatch):
    monkeypatch.setenv("PATH", "/nowhere")
    packages = {"sh": "dash", "no-such-a": "tools", "no-such-b": "tools"}
    [message] = programs.missing(packages, "this")
    assert (message.partition(";")[0], message.endswith("install tools")) == ("this needs no-such-a, no-such-b", True)


def test_search_folders_are_relative_to_the_callers_folder(tmp_path, monkeypatch):
    (tmp_path / "run/lib").mkdir(parents=True)
    monkeypatch.setenv("PYTHONPATH", "run/lib:run/absent:run:.")
    monkeypatch.setenv("LD_LIBRARY_PATH", "")
    assert programs.search_folders(tmp_path).keys() == {"PATH", "PYTHONPATH"}
    assert programs.search_folders_under(tmp_path, "/nowhere", str(tmp_path / "run")) == [Path(tmp_path, "run/lib")]


def test_an_ordinary_user_becomes_root_of_a_user_namespace_with_its_own_ids(tmp_path, monkeypatch):
    def unshare(flags):
        calls.append(flags)
        if not flags & os.CLONE_NEWUSER:
            raise OSError(errno.EPERM, "not permitted")

    calls = []
    replaced = {"unshare": unshare, "geteuid": lambda: 1000, "getegid": lambda: 50}
    monkeypatch.setattr(kernel, "os", SimpleNamespace(**vars(os) | replaced))
    monkeypatch.setattr(kernel, "Path", lambda name: tmp_path / Path(name).name)
    kernel.enter_namespaces()
    assert calls == [os.CLONE_NEWPID, os.CLONE_NEWUSER | os.CLONE_NEWPID]
    written = {path.name: path.read_text() for path in tmp_path.iterdir()}
    assert written == {"setgroups": "deny", "uid_map": "0 1000 1", "gid_map": "0 50 1"}


@pytest.mark.parametrize(
    ("step", "code", "advice"),
    [
        (kernel.make_network, errno.ENOSPC, "user.max_net_namespaces"),
        (kernel.make_network, errno.EPERM, "cannot create network namespaces"),
        (kernel.enter_namespaces, errno.EINVAL, "cannot create pid namespaces"),
        (kernel.enter_namespaces, errno.EPERM, "an ordinary user needs user namespaces"),
        (kernel.open_tun, errno.ENOENT, "modprobe tun"),
        (kernel.open_tun, errno.ENODEV, "modprobe tun"),
        (kernel.open_tun, errno.EACCES, "make it writable"),
    ],
)
def test_each_refusal_of_the_kernel_has_its_own_advice(monkeypatch, step, code, advice):
    def refuse(*_):
        raise OSError(code, os.strerror(code))

    replaced = {"unshare": refuse, "open": refuse, "geteuid": lambda: 1000}
    monkeypatch.setattr(kernel, "os", SimpleNamespace(**vars(os) | replaced))
    with pytest.raises(kernel.Unsupported, match=advice):
        step()
