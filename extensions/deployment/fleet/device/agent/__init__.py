"""The device's side of `roamcast fleet`. ssh.py sends these modules, and calls the functions below as root.

The agent runs before anything is installed, so it uses only the standard library, and syntax that an outdated Python
accepts. Binary data travels as base64.

The node's user can plant links in STATE and in the folders of its sockets. Use those paths only within `as_node_user`.

session     loader, server
requests    software, wifi, runs, status, records, manager, leasing
beneath     services, system, layout
"""

# All imports are the package's interface.
# ruff: noqa: F401
# mypy: implicit-reexport

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    BOOT_ID,
    COMMAND,
    CONFIG,
    CONTROL,
    CURRENT_RUN,
    ENABLED,
    EXECUTOR_UNIT,
    FORMAT_FILE,
    HAS_SYSTEMD,
    HOST_SOCKET,
    JOURNAL_CONFIG,
    MANAGER_FILE,
    MANAGER_SOCKET,
    MANAGER_UNIT,
    NODE_FILE,
    RADIO_STATE,
    RADIO_UNIT,
    ROOT,
    RUN_FILE,
    RUNS,
    SCENARIO,
    SCENARIO_STARTS,
    SCHEDULE,
    SEQUENCE,
    SOFTWARE,
    STATE,
    TRAFFIC,
    UNITS,
    root,
    stored_format,
)
from roamcast.extensions.deployment.fleet.device.agent.leasing import (
    LEASE_TIMEOUT,
    PROBE_TYPE,
    add_address,
    await_probe,
    end_lease,
    join_cell,
    lease,
)
from roamcast.extensions.deployment.fleet.device.agent.manager import (
    ManagerConfig,
    advance_sequence,
    deployment_digest,
    latest_sequence,
    poll_reports,
    raise_sequence,
    start_manager,
    stop_manager,
    submit_command,
)
from roamcast.extensions.deployment.fleet.device.agent.records import (
    RUN_FILES,
    RUN_ID,
    check_run_folder,
    checksum,
    list_files,
    list_runs,
    read,
)
from roamcast.extensions.deployment.fleet.device.agent.runs import ask_host_service, set_start_time, start_node
from roamcast.extensions.deployment.fleet.device.agent.services import is_enabled, stop
from roamcast.extensions.deployment.fleet.device.agent.software import configure, install, platform
from roamcast.extensions.deployment.fleet.device.agent.status import (
    DeviceState,
    DoctorCheck,
    RunStart,
    RunState,
    doctor,
    failed_service,
    node_status,
    radio_error,
    run_id,
    state,
)
from roamcast.extensions.deployment.fleet.device.agent.system import (
    MIN_FREE,
    as_node_user,
    boot_id,
    clock,
    describe_full_card,
    node_user,
)
from roamcast.extensions.deployment.fleet.device.agent.wifi import RadioState, check_radio, start_radio
