"""Starts the node for a run."""

import json
import time
from typing import Any

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    COMMAND,
    CONTROL,
    CURRENT_RUN,
    ENABLED,
    HAS_SYSTEMD,
    HOST_SOCKET,
    NODE_FILE,
    RUN_FILE,
    RUNS,
    SCENARIO,
    SCHEDULE,
    STATE,
    stored_format,
)
from roamcast.extensions.deployment.fleet.device.agent.leasing import is_leased
from roamcast.extensions.deployment.fleet.device.agent.records import check_run_folder
from roamcast.extensions.deployment.fleet.device.agent.services import (
    START_TIMEOUT,
    has_failed,
    last_message,
    spawn,
    stop,
)
from roamcast.extensions.deployment.fleet.device.agent.status import RunStart, RunState, node_status
from roamcast.extensions.deployment.fleet.device.agent.system import (
    AgentError,
    as_node_user,
    ask_service,
    boot_id,
    create_node_folders,
    make_link,
    run_program,
    sync_path,
    write_file,
)
from roamcast.extensions.deployment.fleet.device.agent.wifi import start_radio


def start_node(run: str, commands: dict[str, list[str]]) -> None:
    """Start the services, with systemd also at every boot, and wait until the node answers.

    During a `lease`, a boot does not start them.
    """
    check_run_folder(run)
    stop()
    RUN_FILE.unlink(missing_ok=True)
    SCHEDULE.unlink(missing_ok=True)
    create_node_folders(STATE, CONTROL.parent)
    with as_node_user():
        write_file(RUNS / run / SCENARIO.name, SCENARIO.read_bytes())
        make_link(CURRENT_RUN, RUNS / run)
    start_radio()
    if HAS_SYSTEMD:
        if is_leased():
            run_program("systemctl", "enable", "--runtime", *commands)
        else:
            run_program("systemctl", "enable", *commands)
            sync_path(ENABLED)
        run_program("systemctl", "start", "--no-block", *commands)
    else:
        run_program(COMMAND, "radio", "up", "--config", NODE_FILE)
        for unit, command in commands.items():
            spawn(unit, command)
    deadline = time.monotonic() + START_TIMEOUT
    while node_status() is None:
        is_down = has_failed("roamcast.service")
        if is_down or time.monotonic() > deadline:
            reason = last_message("roamcast.service")
            stop()
            if is_down:
                raise AgentError(f"the node did not start: {reason}")
            raise AgentError(
                f"the node was still starting after {START_TIMEOUT:.0f} s, and has been stopped; check the device's "
                "load and power supply, and repeat this command"
            )
        time.sleep(0.5)


def set_start_time(run: RunStart, schedule: dict[str, Any] | None) -> None:
    """Tell the services when the scenario begins: at `run["monotonic"]` on this boot's monotonic clock."""
    start = run["monotonic"] + time.time() - time.monotonic()
    stored: RunState = {**run, "start": start, "boot": boot_id(), "format": stored_format()}
    if schedule:
        write_file(SCHEDULE, json.dumps({"start": stored["start"], **schedule}).encode())
    write_file(RUN_FILE, json.dumps(stored).encode())
    with as_node_user():
        write_file(CURRENT_RUN / RUN_FILE.name, RUN_FILE.read_bytes())


@as_node_user()
def ask_host_service(request: dict[str, Any]) -> bool:
    """Give host_service.py a request, and return whether the node runs. Raises AgentError without an answer."""
    try:
        return bool(ask_service(HOST_SOCKET, request))
    except (OSError, ValueError):
        raise AgentError("roamcast.service does not answer; see `journalctl -t roamcast` on the device") from None
