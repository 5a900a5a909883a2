"""Executes a verified start command, with the same functions of the agent that the laptop calls over SSH."""

import base64
import io
import json

import cbor2

from roamcast import toml_file
from roamcast.extensions.deployment.fleet import FleetError
from roamcast.extensions.deployment.fleet.device import agent, player
from roamcast.extensions.deployment.fleet.management.command import Run, Setup
from roamcast.node.host import settings

# The client's methods that a workload may call.
METHODS = ("publish", "subscribe", "unsubscribe", "advertise", "unadvertise", "set_position")
_NEEDS_SSH = "its software, keys or fleet file differ from the laptop's, and only SSH changes those; connect it"


def start(run: Run, setup: Setup, zero: float, config: agent.ManagerConfig) -> None:
    """Join a run that begins at the monotonic time `zero`.

    Raises FleetError before anything has changed, and the errors of the agent.
    """
    node_file = check(setup, config["deployment"], agent.NODE_FILE.read_text())
    if agent.run_id(agent.state()) == run.id and agent.node_status():
        return
    agent.check_run_folder(run.id)
    files = {agent.NODE_FILE: node_file.encode(), agent.SCENARIO: setup.scenario, player.WORKLOAD: setup.workload}
    agent.configure({str(path): base64.b64encode(data).decode() for path, data in files.items()})
    agent.start_node(run.id, config["services"])
    times = agent.RunStart(id=run.id, begins=run.begins, duration=run.duration, monotonic=zero)
    agent.set_start_time(times, json.loads(setup.schedule))


def check(setup: Setup, deployment: str, node_file: str) -> str:
    """Validate a set-up, and return the device's `node_file` with the new [node]. Raises FleetError."""
    if setup.deployment != deployment:
        raise FleetError(_NEEDS_SSH)
    try:
        if toml_file.parse(table := setup.settings.decode()).keys() != {"node"}:
            raise ValueError("only [node] may change")
        node_file = node_file.partition("\n[node]\n")[0] + "\n" + table
        settings.parse(agent.NODE_FILE, toml_file.parse(node_file))
        toml_file.parse(setup.scenario.decode())
        if not isinstance(json.loads(setup.schedule), dict | None):
            raise ValueError("not a contact schedule")
        _check_workload(setup.workload)
    except (ValueError, cbor2.CBORError, settings.SettingsError) as error:
        raise FleetError(f"malformed: {error}") from None
    return node_file


def _check_workload(data: bytes) -> None:
    decoder = cbor2.CBORDecoder(io.BytesIO(data + cbor2.dumps(None)))  # the end mark reveals a truncated call
    while True:
        match decoder.decode():
            case None:
                return
            case [int() | float(), method, dict()] if method in METHODS:
                continue
            case call:
                raise ValueError(f"the workload has the call {call!r:.80}")
