"""The agent's side of the services for commands over the mesh."""

import json

import pytest

from tests.extensions.deployment.fleet.device.card import answering

MANAGER, EXECUTOR = "roamcast-manager.service", "roamcast-executor.service"
CONFIG = {"deployment": "a", "units": {MANAGER: "m", EXECUTOR: "e"}, "commands": {MANAGER: ["m"], EXECUTOR: ["e"]}}
ENABLE, START = (f"systemctl {verb} {MANAGER} {EXECUTOR}" for verb in ("enable", "start --no-block"))
DISABLE = [f"systemctl disable --now --no-reload {unit}" for unit in (MANAGER, EXECUTOR)]


def test_only_a_new_configuration_restarts_the_manager_and_supersedes_earlier_commands(card):
    agent = card.agent

    def start(deployment, now):
        is_new = agent.start_manager(CONFIG | {"deployment": deployment}, now)
        return is_new, card.commands(), agent.latest_sequence(), agent.deployment_digest()

    assert start("a", 100) == (True, [ENABLE, START], 100, "a")
    assert start("a", 200) == (False, [START], 100, "a")
    assert start("b", 300) == (True, [*DISABLE, ENABLE, START], 300, "b")
    assert [(agent.UNITS / unit).read_text() for unit in (MANAGER, EXECUTOR)] == ["m", "e"]
    assert [agent.stop_manager(), agent.stop_manager(), agent.deployment_digest()] == [True, False, None]
    assert card.commands() == DISABLE


def test_without_systemd_only_the_executor_is_root_and_the_socket_is_private(card):
    agent = card.agent
    agent.manager.HAS_SYSTEMD = False
    spawned = []
    agent.manager.spawn = lambda unit, command, as_root: spawned.append((unit, command, as_root))
    (card.root / f"{MANAGER}.pid").write_text("1")  # from before a reboot
    agent.start_manager(CONFIG, 100)
    assert spawned == [(MANAGER, ["m"], False), (EXECUTOR, ["e"], True)]
    assert agent.MANAGER_SOCKET.parent.stat().st_mode & 0o777 == 0o700


def test_commands_and_reports_pass_through_the_managers_socket(card):
    agent = card.agent
    with answering(agent.MANAGER_SOCKET, b'"replayed"') as requests:
        assert agent.submit_command("signed", 12.5) == "replayed"
    assert json.loads(requests[0]) == {"do": "submit", "command": "signed", "zero": 12.5}
    with answering(agent.MANAGER_SOCKET, b'[[4, 1.5, 2, "ab"], [5, 0.5, 1, "cd"]]') as requests:
        first, second = agent.poll_reports(True)
    assert json.loads(requests[0]) == {"do": "watch", "is_urgent": True}
    assert (first, second["device"]) == ({"device": 4, "age": 1.5, "hops": 2, "report": "ab"}, 5)


@pytest.mark.parametrize(("is_configured", "waited"), [(True, 60.5), (False, 0)])
def test_a_command_waits_only_for_a_manager_that_is_configured(card, is_configured, waited):
    if is_configured:
        card.agent.MANAGER_FILE.write_text("{}")
    with pytest.raises(card.agent.system.AgentError, match="does not answer"):
        card.agent.submit_command("signed", 0.0)
    assert card.time.now - 5000 == waited
