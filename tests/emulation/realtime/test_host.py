"""A host's command, in a real process but without a namespace of its own."""

import os
from functools import partial

import pytest

from roamcast.emulation.realtime import host, processes
from tests.support.plans import chain_plan


@pytest.mark.parametrize(
    ("program", "code", "failure"),
    [("sh", 0, None), ("no-such", 127, {"failed": "no-such: No such file or directory"})],
)
def test_a_command_begins_with_the_run_in_the_callers_folder_and_adds_to_its_log(
    tmp_path, monkeypatch, program, code, failure
):
    monkeypatch.setattr(host.os, "setns", lambda *_: None)
    monkeypatch.setattr(host.kernel, "NICE", 0)
    plan = chain_plan(tmp_path)
    plan.poll.close()
    plan.cwd = tmp_path / "programs"
    plan.cwd.mkdir()
    (plan.cwd / "2.log").write_text("earlier\n")
    command = [program, "-c", "pwd -P; echo $ROAMCAST_HOST $ROAMCAST_ADDRESS >&2"]
    pid, channel = processes.fork(partial(host.execute, plan, 2, -1, command))
    assert (channel.receive(), os.getpgid(pid)) == ({"prepared": True}, pid)
    channel.send({"began": 0.0})
    assert (channel.receive(), os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])) == (failure, code)
    channel.close()
    assert (plan.cwd / "2.log").read_text() == "earlier\n" + ("" if failure else f"{plan.cwd}\n2 10.0.0.3\n")
