"""Stopping and inspecting a device's services."""

import os
import shutil
import time

import pytest

NODE, WORKLOAD = "roamcast.service", "roamcast-workload.service"
LASTING = ["roamcast-executor.service", "roamcast-manager.service", "roamcast-radio.service"]


def test_a_stop_ends_the_node_first_and_spares_the_services_that_run_between_runs(card):
    agent = card.agent
    for _ in range(2):
        card.enable(WORKLOAD, *LASTING)
        assert not agent.is_enabled()
        card.enable(NODE, folder=agent.layout.ENABLED_UNTIL_REBOOT)
        assert agent.is_enabled()
        assert [agent.stop(), agent.stop(), agent.is_enabled()] == [True, False, False]
        assert card.commands() == [f"systemctl {verb} {NODE} {WORKLOAD}" for verb in ("stop", "disable --no-reload")]
        assert sorted(path.name for path in agent.ENABLED.iterdir()) == LASTING


@pytest.mark.parametrize(
    ("state", "job", "restarts", "uptime", "has_failed"),
    [
        ("running", "", 0, 1, False),
        ("running", "", 1, 1, False),
        ("running", "", 2, 4, True),
        ("running", "", 2, 6, False),
        ("auto-restart", "7", 0, 60, True),
        ("failed", "", 0, 60, True),
        ("dead", "", 0, 60, True),
        ("dead", "7", 0, 60, False),
    ],
)
def test_a_service_has_failed_if_it_is_down_or_keeps_crashing(card, state, job, restarts, uptime, has_failed):
    started = round((card.time.now - uptime) * 1e6)
    card.outputs["systemctl show"] = (
        f"SubState={state}\nJob={job}\nNRestarts={restarts}\nExecMainStartTimestampMonotonic={started}\n"
    )
    assert card.agent.services.has_failed(NODE) == has_failed


def test_the_last_message_comes_from_the_journal_or_else_is_a_hint(card):
    assert "journalctl -u roamcast.service" in card.agent.services.last_message(NODE)
    card.outputs["journalctl"] = "roamcast: the port is taken\n"
    assert card.agent.services.last_message(NODE) == "the port is taken"


def test_without_systemd_a_service_is_a_process_that_a_stop_ends(card):
    services = card.agent.services
    card.set_systemd(False)
    services.time = time
    services.LOGIN_UID = services.LOGIN_GID = None  # only root may choose them
    for _ in range(2):
        services.spawn(NODE, [shutil.which("sleep"), "60"])
        pid = services.running_pid(NODE)
        assert (card.agent.is_enabled(), services.has_failed(NODE), os.getsid(pid)) == (True, False, pid)
        assert card.agent.stop()
        assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == -15
        assert not card.agent.is_enabled()
    (card.root / f"{NODE}.pid").write_text("1")  # from before a reboot
    assert (services.running_pid(NODE), services.has_failed(NODE)) == (None, True)
