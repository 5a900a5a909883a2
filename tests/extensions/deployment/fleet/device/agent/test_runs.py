"""Starting a device's node for a run."""

import json

import pytest

from tests.extensions.deployment.fleet.device.card import RUNNING, answering
from tests.extensions.deployment.fleet.scripted import RUN_ID

COMMANDS = {"roamcast.service": ["node"], "roamcast-workload.service": ["player"]}
UNITS = " ".join(COMMANDS)


def answer_after(card, seconds):
    due = card.time.now + seconds
    card.agent.runs.node_status = lambda: {} if card.time.now >= due else None


def test_each_run_gets_its_own_folder_and_none_of_the_previous_times(card):
    agent = card.agent
    stopped = [f"systemctl stop {UNITS}", f"systemctl disable --no-reload {UNITS}"]
    for run, before in ((RUN_ID, []), ("20270116-000000", stopped)):
        agent.RUN_FILE.write_text("{}")
        agent.SCHEDULE.write_text("{}")
        agent.SCENARIO.write_text(f"# {run}")
        answer_after(card, 59)
        agent.start_node(run, COMMANDS)
        assert card.commands() == [*before, f"systemctl enable {UNITS}", f"systemctl start --no-block {UNITS}"]
        assert agent.CURRENT_RUN.readlink() == agent.RUNS / run
        assert (agent.RUNS / run / "scenario.toml").read_text() == f"# {run}"
        assert (agent.RUN_FILE.exists(), agent.SCHEDULE.exists()) == (False, False)


def test_the_node_of_an_emulated_run_does_not_start_at_the_next_boot(card):
    card.agent.lease("emulated")
    answer_after(card, 0)
    card.agent.start_node("emulated", COMMANDS)
    assert card.commands()[0] == f"systemctl enable --runtime {UNITS}"


@pytest.mark.parametrize(
    ("state", "message", "waited"), [("failed", "did not start: no key", 0), ("running", "starting after 60 s", 60.5)]
)
def test_a_node_that_does_not_answer_is_stopped_again(card, state, message, waited):
    card.outputs = {"systemctl show": RUNNING.replace("running", state), "journalctl": "roamcast: no key"}
    with pytest.raises(card.agent.system.AgentError, match=message):
        card.agent.start_node(RUN_ID, COMMANDS)
    assert (card.agent.is_enabled(), card.time.now - 5000) == (False, waited)


def test_without_systemd_the_radio_comes_up_before_the_services(card):
    agent = card.agent
    card.set_systemd(False)
    agent.runs.create_node_folders = lambda *folders: None  # only root may give them away
    spawned = []
    agent.runs.spawn = lambda *arguments: spawned.append((card.commands(), *arguments))
    answer_after(card, 0)
    agent.start_node(RUN_ID, COMMANDS)
    assert spawned == [
        (["/usr/local/bin/roamcast radio up --config /etc/roamcast/node.toml"], "roamcast.service", ["node"]),
        ([], "roamcast-workload.service", ["player"]),
    ]


def test_a_link_in_place_of_the_runs_folder_is_refused_before_the_node_stops(card):
    card.agent.RUNS.mkdir(parents=True)
    (card.agent.RUNS / RUN_ID).symlink_to(card.agent.CONFIG)
    card.enable("roamcast.service")
    with pytest.raises(card.agent.system.AgentError, match="is a link"):
        card.agent.start_node(RUN_ID, COMMANDS)
    assert card.agent.is_enabled()


def test_the_host_service_says_whether_the_node_runs(card):
    for is_running in (True, False):
        with answering(card.agent.HOST_SOCKET, json.dumps(is_running).encode()) as requests:
            assert card.agent.ask_host_service({"signal": 9}) is is_running
        assert requests == [b'{"signal": 9}']
    with pytest.raises(card.agent.system.AgentError, match="does not answer"):
        card.agent.ask_host_service({})
