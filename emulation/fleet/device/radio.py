"""The service roamcast-radio: moves a device's radio between the fleet's cell and its home network.

The radio is in the cell during a run. Otherwise it prefers a home network, which is any that NetworkManager knows. Out
of their range it waits in the cell, where the next run can be started. docs/reference/fleet-file.md has the rules.
"""

from __future__ import annotations

import json
import math
import os
import signal
import sys
import time
from contextlib import suppress
from typing import Any, Literal, NamedTuple

from roamcast.emulation.fleet.device import agent, network_manager
from roamcast.emulation.fleet.device.player import ScenarioClock
from roamcast.node.host import print_status, settings
from roamcast.node.host.network import nl80211, wifi_control
from roamcast.node.host.network.interface import interface_state
from roamcast.node.host.network.wifi_setup import Network, WirelessError
from roamcast.node.host.network.wifi_watchdog import CHECK_INTERVAL, RETRY_DELAY, Watchdog

MAX_ATTEMPTS = 3  # to join the cell, before the home network is tried
CONTACT_TIMEOUT = 120.0  # s in which a run's first packet must arrive
REBOOT_CONTACT_TIMEOUT = 600.0  # s, likewise after a reboot; the run may have ended while the device was off
SEARCH_INTERVAL = 60.0  # s in the cell before each search for a home network
CONNECT_TIMEOUT = 45.0  # s that NetworkManager gets
BLIND_SEARCH = 10  # every so many searches go ahead without a scan, which misses hidden networks
CONTACT_FILE = agent.CONFIG / "contact"  # the id of the last run in which a packet arrived
TAKEN_FILE = agent.RADIO_STATE.with_name("taken")  # exists while the radio is ours, and holds the Setup once joined


class Setup(NamedTuple):
    """The arguments of a Watchdog."""

    interface: str
    network: Network
    base_rate: float


class RadioService:
    """Call `step` every CHECK_INTERVAL. `error` is the reason why the radio is not working in the cell."""

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        self.network: Literal["home", "cell"] | None = None
        self.error: str | None = None
        self._watchdog = Watchdog(*setup)
        self._run: dict[str, Any] | None = None
        self._leaves_at = self._ends_at = self._contact_deadline = math.inf
        self._attempts = self._searches = 0
        self._search_at = time.monotonic() + SEARCH_INTERVAL
        has_home = network_manager.home_networks() or network_manager.is_connecting(setup.interface)
        self._connect_deadline = time.monotonic() + (CONNECT_TIMEOUT if has_home else 0)

    def step(self) -> None:
        self._follow_run()
        now = time.monotonic()
        is_running = self._leaves_at <= now < self._ends_at
        if is_running and not self.error:
            self._search_at = now + SEARCH_INTERVAL
        elif not TAKEN_FILE.exists():
            self.network = "home" if self._is_at_home() else None
            if self.network:
                self._connect_deadline = now + CONNECT_TIMEOUT
            if now < self._connect_deadline:
                return
            self._search_at = now + SEARCH_INTERVAL
        elif now >= self._search_at:
            self._search_at = now + SEARCH_INTERVAL
            if self._may_reach_home():
                self.leave_cell()
                return
        self._stay_in_cell(is_running)

    def leave_cell(self) -> None:
        """Give the radio back to NetworkManager."""
        if TAKEN_FILE.exists():
            print_status(f"giving {self.setup.interface} back to NetworkManager")
            with suppress(WirelessError):  # NetworkManager resets the radio too
                wifi_control.down(self.setup.interface, dry_run=False)
            network_manager.give_back(self.setup.interface)
            TAKEN_FILE.unlink()
        self.network = None
        self._connect_deadline = time.monotonic() + CONNECT_TIMEOUT

    def _follow_run(self) -> None:
        run = None
        with suppress(FileNotFoundError):
            run = json.loads(agent.RUN_FILE.read_text()) if (agent.ENABLED / "roamcast.service").exists() else None
        if run == self._run:
            return
        self._run = run
        self._leaves_at = self._contact_deadline = math.inf
        self._attempts = 0
        self.error = None
        if run:
            now = time.monotonic()
            self._leaves_at = now + (run.get("join_delay", 0) if self.network == "home" else 0)
            self._ends_at = now + run["duration"] - ScenarioClock(run, agent.CURRENT_RUN / "progress.json").now()
            had_contact = CONTACT_FILE.exists() and CONTACT_FILE.read_text() == run["id"]
            self._contact_deadline = now + (REBOOT_CONTACT_TIMEOUT if had_contact else CONTACT_TIMEOUT)

    def _stay_in_cell(self, is_running: bool) -> None:
        is_set_up = TAKEN_FILE.exists() and TAKEN_FILE.read_text() == repr(self.setup)
        if problem := self._watchdog.check(is_running) if is_set_up else f"{self.setup.interface} is not set up":
            print_status(f"{problem}; joining")
            self._join()
            return
        self.network = "cell"
        if self._watchdog.has_traffic:
            self.error = None
            if self._run and self._contact_deadline < math.inf:
                self._contact_deadline = math.inf  # from now on, being alone is part of the experiment
                with suppress(OSError):  # a full card
                    CONTACT_FILE.write_text(self._run["id"])
        elif is_running and not self.error and time.monotonic() > self._contact_deadline:
            self._give_up("no other device was heard; put it next to the others, and compare their [radio]")

    def _join(self) -> None:
        self.network = None
        if not self.error:
            agent.RADIO_STATE.unlink(missing_ok=True)  # a node cannot start while the radio has no address
        TAKEN_FILE.write_text("")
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
        TAKEN_FILE.write_text(repr(self.setup))
        self.network = "cell"
        if self._attempts:
            self._attempts = 0
            self.error = None

    def _give_up(self, reason: str) -> None:
        self.error = f"its radio could not join {self.setup.network.name}: {reason}"
        self._search_at = time.monotonic()
        print_status(self.error)

    def _may_reach_home(self) -> bool:
        if not (names := network_manager.home_networks()):
            return False
        self._searches += 1
        if self.network is None or self._searches % BLIND_SEARCH == 0:
            return True
        heard = wifi_control.scan(self.setup.interface)  # a scan that works finds at least the own cell
        return not heard or any(bss.ssid in names for bss in heard)

    def _is_at_home(self) -> bool:
        state = interface_state(self.setup.interface, "ipv4")
        with suppress(OSError):
            return bool(state and state.up and state.address and not nl80211.cell(state.number))
        return False


def _read_setup() -> Setup | None:
    file = settings.read(agent.NODE_FILE)
    return Setup(str(file.keys["interface"]), file.network, file.config.base_rate) if file.network else None


def _publish(state: dict[str, Any]) -> None:
    """Write the state for `agent.state`. The node's unit waits for the file, so it is absent between networks."""
    if state["network"] or state["error"]:
        temporary = agent.RADIO_STATE.with_suffix(".part")
        temporary.write_text(json.dumps(state))
        temporary.replace(agent.RADIO_STATE)
    else:
        agent.RADIO_STATE.unlink(missing_ok=True)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    agent.RADIO_STATE.parent.mkdir(exist_ok=True)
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
            _publish({"network": service.network, "error": service.error, "modified": modified})
            time.sleep(CHECK_INTERVAL)
    finally:
        agent.RADIO_STATE.unlink(missing_ok=True)
        service.leave_cell()


if __name__ == "__main__":
    main()
