"""Entering the hosts of a live run."""

import json
import os

import pytest

from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.live import LiveRun, NotLive, environment


def test_a_run_that_is_shutting_down_counts_as_ended(tmp_path):
    """Its process still exists, but has already closed the hosts' namespaces."""
    live = {"pid": os.getpid(), "start": kernel.process_start(os.getpid()), "spaces": [10**6]}
    (tmp_path / "live.json").write_text(json.dumps(live))
    with pytest.raises(NotLive, match="the run is over"):
        LiveRun(tmp_path).enter(0)


def test_a_command_in_a_host_has_the_interface_of_a_users_network_and_a_shells_exit_code(tmp_path, monkeypatch):
    pid = os.getpid()
    state = {"pid": pid, "start": kernel.process_start(pid), "spaces": [0, 0, -1]}
    (tmp_path / "live.json").write_text(json.dumps(state | {"interfaces": {"1": ["bat0", "aa", "192.0.2.9"]}}))
    run = LiveRun(tmp_path)
    with pytest.raises(NotLive, match="is a real device"):
        run.enter(2)
    monkeypatch.setattr(run, "enter", int)  # which needs namespaces
    script = 'echo $ROAMCAST_INTERFACE $ROAMCAST_ADDRESS $ROAMCAST_CONTROL_SOCKET >"$ROAMCAST_RUN_DIR/$ROAMCAST_HOST"; '
    for host, ending, code, interface in ((0, "exit 3", 3, "wlan0 10.0.0.1"), (1, "kill $$", 143, "bat0 192.0.2.9")):
        variables = environment(tmp_path, host, "wlan0", "10.0.0.1")
        assert run.execute(host, ["sh", "-c", script + ending], variables) == code
        assert (tmp_path / str(host)).read_text() == f"{interface} {tmp_path}/control/{host}.sock\n"
    (tmp_path / "live.json").write_text(json.dumps(state | {"start": state["start"] - 1}))
    with pytest.raises(NotLive, match="the run is over"):  # another process has got the supervisor's id
        LiveRun(tmp_path)
