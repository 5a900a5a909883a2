"""The decisions of `fleet start`, as pure functions of the devices' states. operations.py executes them."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from roamcast.extensions.deployment.fleet.config import Device, Fleet
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.management.command import Run

LEAD = 2.0  # Seconds from the start of the nodes to the scenario's time 0.
DESK_LEAD = 8.0  # Seconds of lead in a desk replay, where the tree must first adapt to the trace.
MESH_LEAD = 20.0  # Seconds of extra lead for a command to spread over the mesh, and for the other nodes to start.
SWITCH_TIME = 30.0  # Seconds of extra lead for all radios to move from the home network to the cell.
FIRST_JOIN_DELAY = 3.0  # Seconds until the first radio leaves the home network and creates the cell.
JOIN_DELAY = 15.0  # Seconds until the other radios follow.
# The doctor's checks that fail on a home network.
CELL_CHECKS = ("mode", "channel", "power saving", "regulatory domain")


@dataclass(frozen=True)
class StartPlan:
    """The run to begin or join, and the devices to start."""

    fleet: Fleet
    run_id: str
    ongoing: Run | None  # the run to join, or None for a new run
    over_ssh: list[Device]
    over_mesh: list[Device]

    @property
    def stops_all_first(self) -> bool:
        """Whether all nodes must stop first, so that the new nodes receive no events of the previous run."""
        return bool(self.over_mesh) and self.ongoing is None

    def schedule(self, at_home: Collection[Device], now: float) -> Run:
        """Return the run with its times, once the nodes have started at the Unix time `now`.

        `at_home` has the started devices whose radios must still move to the cell.
        """
        duration = float(self.fleet.scenario.run.duration)
        if self.ongoing:
            return Run(self.run_id, self.ongoing.begins, duration)
        lead = DESK_LEAD if self.fleet.desk else LEAD
        if at_home:
            lead += SWITCH_TIME
        if self.over_mesh:
            lead += MESH_LEAD
        return Run(self.run_id, now + lead, duration)


def plan(
    fleet: Fleet,
    states: Mapping[Device, agent.DeviceState],
    *,
    answering: Collection[Device],
    remote: list[Device],
    saved_run: Run | None,
    now: float,
) -> StartPlan:
    """Decide at the Unix time `now` whether to begin or join a run, and which devices need a start.

    `states` has the devices that SSH reaches, `answering` those among them whose nodes answer, and `remote` the devices
    to try over the mesh. `saved_run` is the last run for which devices left the home network.
    """
    ongoing = _reported_run(states.values(), now) or _unreachable_run(fleet, states, saved_run, now)
    if ongoing is None:
        return StartPlan(fleet, f"{datetime.fromtimestamp(now):%Y%m%d-%H%M%S}", None, list(states), remote)
    waiting = [device for device, state in states.items() if _needs_start(state, device in answering, ongoing)]
    return StartPlan(fleet, ongoing.id, ongoing, waiting, remote)


def is_at_home(state: agent.DeviceState) -> bool:
    """Return whether a device's radio is in its home network."""
    return state["radio"] is not None and state["radio"]["network"] == "home"


def join_delay(device: Device, at_home: Sequence[Device]) -> float:
    """Return the seconds until a device leaves its home network. Radios that leave together each create a cell."""
    if device not in at_home:
        return 0.0
    return FIRST_JOIN_DELAY if device == at_home[0] else JOIN_DELAY


def warnings(checks: Mapping[Device, list[agent.DoctorCheck]], at_home: Collection[Device]) -> list[str]:
    """Return a line for each problem that the doctor found, unless the move to the cell will solve the problem."""
    return [
        f"{device}: {check['name']}: {check['found']}; {check['fix']}"
        for device in checks
        for check in checks[device]
        if check["level"] == "problem" and not (device in at_home and check["name"] in CELL_CHECKS)
    ]


def _needs_start(state: agent.DeviceState, node_answers: bool, run: Run) -> bool:
    return agent.run_id(state) != run.id or not node_answers or agent.radio_error(state) is not None


def _reported_run(states: Collection[agent.DeviceState], now: float) -> Run | None:
    """Return the devices' latest run, unless its time is up or one of its devices has been stopped."""
    runs = [state["run"] for state in states if state["run"]]
    if not runs:
        return None
    latest = max(runs, key=lambda run: run["id"])  # the time of the command; `begins` includes a varying lead
    was_stopped = any(agent.run_id(state) == latest["id"] and not state["enabled"] for state in states)
    if was_stopped or now > latest["begins"] + latest["duration"]:
        return None
    return Run(latest["id"], latest["begins"], latest["duration"])


def _unreachable_run(
    fleet: Fleet, states: Mapping[Device, agent.DeviceState], saved_run: Run | None, now: float
) -> Run | None:
    """Return the run for which the other devices have left the home network, if none in the cell can be asked."""
    if saved_run is None or now > saved_run.begins + saved_run.duration:
        return None
    if len(states) == len(fleet.devices) or not all(map(is_at_home, states.values())):
        return None
    return saved_run
