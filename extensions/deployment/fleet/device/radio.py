"""The service roamcast-radio: moves a device's radio between the fleet's cell and its home network.

The radio is in the cell during a run. Otherwise it prefers a home network, which is any that NetworkManager knows. Out
of their range it waits in the cell, where the next run can be started. docs/reference/fleet-file.md has the rules.
"""

import json
import os
import signal
import sys
import time
from contextlib import suppress
from enum import Enum, auto
from typing import Literal, NamedTuple

from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.device.player import ScenarioClock
from roamcast.extensions.deployment.radio import network_manager, wifi_control
from roamcast.extensions.deployment.radio.wifi_watchdog import CHECK_INTERVAL, RETRY_DELAY, Watchdog
from roamcast.node.host import print_status, settings
from roamcast.node.host.network import nl80211
from roamcast.node.host.network.interface import interface_state
from roamcast.node.host.network.wifi_setup import Network, WirelessError

MAX_ATTEMPTS = 3  # Failed attempts to join the cell before the home network is tried.
CONTACT_TIMEOUT = 120.0  # Seconds in which a run's first packet must arrive.
REBOOT_CONTACT_TIMEOUT = 600.0  # Seconds in which a packet must arrive after a reboot, since the run may have ended.
SEARCH_INTERVAL = 60.0  # Seconds in the cell before each search for a home network.
CONNECT_TIMEOUT = 45.0  # Seconds in which NetworkManager must connect to a home network.
BLIND_SEARCH = 10  # One in this many searches goes ahead without a scan, because a scan misses hidden networks.
# The file with the id of the last run in which a packet arrived.
CONTACT_FILE = agent.ROOT / "var/lib/roamcast-radio/contact"
# This file carries the State over a restart of the service: empty for JOINING, the Setup for CELL, and else absent.
TAKEN_FILE = agent.RADIO_STATE.with_name("taken")


class Setup(NamedTuple):
    """The arguments of a Watchdog, and the node's role."""

    interface: str
    network: Network
    base_rate: float
    roams: bool = False


class State(Enum):
    """The state of the radio. NetworkManager has the radio in the first two states, and the service in the others."""

    CONNECTING = auto()  # NetworkManager looks for a home network
    HOME = auto()
    JOINING = auto()  # the radio is not yet set up for the cell
    CELL = auto()

    @property
    def is_taken(self) -> bool:
        """Whether the service has taken the radio from NetworkManager."""
        return self in (State.JOINING, State.CELL)


class Phase(Enum):
    """The phase of a run, as far as the radio is concerned."""

    IDLE = auto()  # no run, or the time before the radio's turn to leave home, or after the run's end
    RUNNING = auto()
    NO_CONTACT = auto()  # running, but the first packet is overdue


class RunTracker:
    """Tells the Phase of one run, from the moment at which the service learns of the run."""

    def __init__(self, run: agent.RunState, is_at_home: bool) -> None:
        self.run = run
        with agent.as_node_user():
            self._clock = ScenarioClock(run, agent.CURRENT_RUN / "progress.json")
        self._since = time.monotonic()
        self._join_delay = run.get("join_delay", 0) if is_at_home else 0
        had_contact = CONTACT_FILE.exists() and CONTACT_FILE.read_text() == run["id"]
        self._contact_timeout = REBOOT_CONTACT_TIMEOUT if had_contact else CONTACT_TIMEOUT
        self._has_contact = False

    def phase(self) -> Phase:
        """Return the current phase."""
        elapsed = time.monotonic() - self._since
        if elapsed < self._join_delay or self._clock.now() >= self.run["duration"]:
            return Phase.IDLE
        if not self._has_contact and elapsed > self._contact_timeout:
            return Phase.NO_CONTACT
        return Phase.RUNNING

    def note_contact(self) -> None:
        """Record that a packet has arrived. From now on, being alone is part of the experiment."""
        if not self._has_contact:
            self._has_contact = True
            with suppress(OSError):  # a full card
                CONTACT_FILE.write_text(self.run["id"])


class RadioService:
    """Moves one radio between the States. Call `step` every CHECK_INTERVAL.

    A run holds the radio in the cell, unless `error` gives a reason why the radio is not working there. Otherwise one
    deadline applies: CONNECTING gives way to the cell, and JOINING and CELL search for a home network.
    """

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        self.error: str | None = None
        self._state = _saved_state(setup)
        self._watchdog = Watchdog(setup.interface, setup.network, setup.base_rate)
        self._tracker: RunTracker | None = None
        self._attempts = 0
        self._searches = 0
        if self._state.is_taken:
            self._set_deadline(SEARCH_INTERVAL)
        elif network_manager.home_networks() or network_manager.is_connecting(setup.interface):
            self._set_deadline(CONNECT_TIMEOUT)
        else:
            self._set_deadline(0)

    @property
    def network(self) -> Literal["home", "cell"] | None:
        """The radio's network, or None between networks."""
        match self._state:
            case State.HOME:
                return "home"
            case State.CELL:
                return "cell"
        return None

    def step(self) -> None:
        """Check the run and the radio, and change the state if necessary."""
        self._follow_run()
        phase = self._tracker.phase() if self._tracker else Phase.IDLE
        if phase is not Phase.IDLE and not self.error:
            self._set_deadline(SEARCH_INTERVAL)
            self._stay_in_cell(phase)
        elif self._state.is_taken:
            self._wait_in_cell(phase)
        else:
            self._wait_at_home(phase)

    def leave_cell(self) -> None:
        """Give the radio back to NetworkManager."""
        if self._state.is_taken:
            print_status(f"giving {self.setup.interface} back to NetworkManager")
            with suppress(WirelessError):  # NetworkManager resets the radio too
                wifi_control.down(self.setup.interface, dry_run=False)
            network_manager.give_back(self.setup.interface)
        self._enter(State.CONNECTING)
        self._set_deadline(CONNECT_TIMEOUT)

    def _enter(self, state: State) -> None:
        self._state = state
        if state.is_taken:
            TAKEN_FILE.write_text(repr(self.setup) if state is State.CELL else "")
        else:
            TAKEN_FILE.unlink(missing_ok=True)

    def _set_deadline(self, delay: float) -> None:
        self._deadline = time.monotonic() + delay

    def _follow_run(self) -> None:
        run = _enabled_run()
        tracked = self._tracker.run if self._tracker else None
        if run != tracked:
            self._tracker = RunTracker(run, self._state is State.HOME) if run else None
            self._attempts = 0
            self.error = None

    def _wait_at_home(self, phase: Phase) -> None:
        if self._is_at_home():
            self._enter(State.HOME)
            self._set_deadline(CONNECT_TIMEOUT)
        elif time.monotonic() < self._deadline:
            self._enter(State.CONNECTING)
        else:
            self._set_deadline(SEARCH_INTERVAL)
            self._stay_in_cell(phase)

    def _wait_in_cell(self, phase: Phase) -> None:
        if time.monotonic() >= self._deadline:
            self._set_deadline(SEARCH_INTERVAL)
            if self._may_reach_home():
                self.leave_cell()
                return
        self._stay_in_cell(phase)

    def _stay_in_cell(self, phase: Phase) -> None:
        if self._state is not State.CELL:
            self._join(f"{self.setup.interface} is not set up")
        elif problem := self._watchdog.check(expects_traffic=phase is not Phase.IDLE):
            self._join(problem)
        elif self._watchdog.has_traffic:
            self.error = None
            if self._tracker:
                self._tracker.note_contact()
        elif phase is Phase.NO_CONTACT and not self.error and not self.setup.roams:  # a client may begin out of range
            self._give_up("no other device was heard; put it next to the others, and compare their [radio]")

    def _join(self, reason: str) -> None:
        print_status(f"{reason}; joining")
        if not self.error:
            agent.RADIO_STATE.unlink(missing_ok=True)  # a node cannot start while the radio has no address
        self._enter(State.JOINING)
        network_manager.take(self.setup.interface)
        try:
            self._watchdog.join()
        except WirelessError as error:
            print_status(str(error))
            self._attempts += 1
            if self._attempts == MAX_ATTEMPTS:
                self._give_up(str(error))
            time.sleep(RETRY_DELAY)
            return
        self._enter(State.CELL)
        if self._attempts:
            self._attempts = 0
            self.error = None

    def _give_up(self, reason: str) -> None:
        self.error = f"its radio could not join {self.setup.network.name}: {reason}"
        self._set_deadline(0)
        print_status(self.error)

    def _may_reach_home(self) -> bool:
        if not (names := network_manager.home_networks()):
            return False
        self._searches += 1
        if self._state is State.JOINING or self._searches % BLIND_SEARCH == 0:
            return True
        heard = wifi_control.scan(self.setup.interface)  # a scan that works finds at least the own cell
        return not heard or any(bss.ssid in names for bss in heard)

    def _is_at_home(self) -> bool:
        state = interface_state(self.setup.interface, "ipv4")
        with suppress(OSError):
            return bool(state and state.up and state.address and not nl80211.cell(state.number))
        return False


def _saved_state(setup: Setup) -> State:
    """Return the state in which an earlier service left the radio. A cell with other settings must be joined again."""
    if not TAKEN_FILE.exists():
        return State.CONNECTING
    return State.CELL if TAKEN_FILE.read_text() == repr(setup) else State.JOINING


def _enabled_run() -> agent.RunState | None:
    """Return the latest run, unless the node has been stopped."""
    run: agent.RunState | None = None
    if (agent.ENABLED / "roamcast.service").exists():
        with suppress(FileNotFoundError):
            run = json.loads(agent.RUN_FILE.read_text())
    return run


def _read_setup() -> Setup | None:
    file = settings.read(agent.NODE_FILE)
    if file.network is None:
        return None
    return Setup(str(file.keys["interface"]), file.network, file.config.base_rate, bool(file.keys.get("roam")))


def _publish(state: agent.RadioState, modified: int) -> None:
    """Write the state for `agent.state`. The node's unit waits for the file, so it is absent between networks."""
    if state["network"] or state["error"]:
        temporary = agent.RADIO_STATE.with_suffix(".part")
        temporary.write_text(json.dumps({**state, "modified": modified}))
        temporary.replace(agent.RADIO_STATE)
    else:
        agent.RADIO_STATE.unlink(missing_ok=True)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    release = agent.SOFTWARE.resolve()
    modified = agent.NODE_FILE.stat().st_mtime_ns
    if (setup := _read_setup()) is None:
        return
    service = RadioService(setup)
    try:
        while True:
            if agent.SOFTWARE.resolve() != release:  # a restart would leave the cell, which may carry the deployment
                os.execv(sys.executable, sys.orig_argv)
            if (latest := agent.NODE_FILE.stat().st_mtime_ns) != modified:
                modified = latest
                if (setup := _read_setup()) is None:
                    return
                if setup.interface != service.setup.interface:
                    service.leave_cell()
                if setup != service.setup:
                    service = RadioService(setup)
            service.step()
            _publish({"network": service.network, "error": service.error}, modified)
            time.sleep(CHECK_INTERVAL)
    finally:
        agent.RADIO_STATE.unlink(missing_ok=True)
        service.leave_cell()


if __name__ == "__main__":
    main()
