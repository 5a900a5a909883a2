"""Keeps a radio in its network: rejoins after the interface went down, and merges ad hoc cells of one name.

IEEE 802.11 merges cells by their timers, but some drivers do not, and neither does a radio with a fixed BSSID.

The Raspberry Pi's driver also ignores the requested BSSID (raspberrypi/linux#4429): it joins any cell of the name, or
creates a new one. A move can therefore end in the old cell, and resetting a lone radio splits the network.
"""

import random
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NoReturn

from roamcast.extensions.deployment.radio import wifi_control
from roamcast.node.host import print_status
from roamcast.node.host.network import nl80211
from roamcast.node.host.network.interface import interface_state, is_managed
from roamcast.node.host.network.nl80211 import Bss
from roamcast.node.host.network.wifi_setup import Network, WirelessError

CHECK_INTERVAL = 2.0  # s
RETRY_DELAY = 5.0  # s after a failed attempt to join
SCAN_INTERVAL = 20.0  # s, on average
ISOLATED_AFTER = 5.0  # s without a packet; also the scan interval from then on
RESET_AFTER = 120.0  # Seconds without a packet or a successful scan, after which the firmware is taken to hang.
# Attempts to move, after which a radio waits for its cell to empty. The wait interrupts traffic, so it is repeated
# only when the number of attempts has grown by this factor.
MOVE_ATTEMPTS = 4
LEAVE_TIMEOUT = 2 * SCAN_INTERVAL  # Seconds of that wait, in which every other member scans at least once.


def merge_target(own: Bss, heard: Iterable[Bss], is_isolated: bool, preferred: str | None = None) -> str | None:
    """Return the BSSID of the cell to move to, or None to stay.

    All radios agree on the `preferred` BSSID, or else on the lowest. An isolated radio takes any other cell, which
    spares that cell's members the move.
    """
    cells = {bss.bssid for bss in heard if bss.is_ad_hoc and (bss.ssid, bss.frequency) == (own.ssid, own.frequency)}
    cells = cells - {own.bssid} if is_isolated else cells | {own.bssid}
    best = min(cells, key=lambda bssid: (bssid != (preferred or "").lower(), bssid), default=None)
    return None if best == own.bssid else best


@dataclass
class _Move:
    """The attempts to get from one cell to another."""

    source: Bss
    target: str  # BSSID
    attempts: int = 0
    next_wait: int = MOVE_ATTEMPTS  # the attempt before which the radio waits for `source` to empty


class Watchdog:
    """Watches one radio, and needs root. `base_rate` and `take` are as in `wifi_control.up`."""

    def __init__(self, name: str, network: Network, base_rate: float, take: bool = False) -> None:
        self.name = name
        self.has_traffic = False  # a packet arrived between the last two checks
        self._network = network
        self._base_rate = base_rate
        self._take = take  # at every join, because NetworkManager claims a replugged radio anew
        self._bssid = network.bssid  # asking for the last cell again avoids creating a new one
        self._move: _Move | None = None
        self._should_verify_move = False
        self._packets = self._received_packets()
        self._silent_since = self._scanned_at = self._worked_at = time.monotonic()

    def run(self) -> NoReturn:
        """Check and repair the radio until the process is ended."""
        while True:
            try:
                if problem := self.check():
                    print_status(f"{problem}; joining")
                    self.join()
            except WirelessError as error:
                print_status(str(error))
                time.sleep(RETRY_DELAY)
            time.sleep(CHECK_INTERVAL)

    def check(self, expects_traffic: bool = True) -> str | None:
        """Return a reason to call `join`, or None. Silence counts only if `expects_traffic`."""
        packets = self._received_packets()
        self.has_traffic = packets > self._packets
        self._packets = packets
        if self.has_traffic or not expects_traffic:
            self._silent_since = time.monotonic()
        state = interface_state(self.name, "ipv4")
        if state is None or not state.up or not state.address or is_managed(self.name):
            return f"{self.name} is not in {self._network.name}"
        silence = time.monotonic() - self._silent_since
        if min(silence, time.monotonic() - self._worked_at) > RESET_AFTER:
            return f"{self.name} has received nothing for {silence:.0f} s"
        if self._network.mode == "ibss":
            with suppress(OSError):  # the radio has just vanished, which the next check finds
                return self._check_cell(nl80211.cell(state.number), silence > ISOLATED_AFTER)
        return None

    def join(self) -> None:
        """Set the radio up from scratch. Raises WirelessError."""
        network = replace(self._network, bssid=self._bssid)
        self._bssid = self._network.bssid  # in case this attempt fails because the cell is gone
        if (move := self._move) and move.attempts == move.next_wait:
            move.next_wait *= MOVE_ATTEMPTS
            self._leave_and_wait(move)
        wifi_control.up(self.name, network, self._base_rate, take=self._take)
        self.has_traffic = False
        self._packets = self._received_packets()
        self._silent_since = self._scanned_at = self._worked_at = time.monotonic()

    def _leave_and_wait(self, move: _Move) -> None:
        """Stay out of all cells until the other members have left too, so that the driver finds only the target."""
        print_status(f"{self.name} keeps returning to the cell {move.source.bssid}; waiting for its members to leave")
        wifi_control.leave_cell(self.name)
        deadline = time.monotonic() + LEAVE_TIMEOUT
        previous = cells = {move.source.bssid, move.target}
        while time.monotonic() < deadline:
            time.sleep(CHECK_INTERVAL)
            heard = {bss.bssid for bss in wifi_control.scan(self.name, move.source.frequency)}
            if cells - heard - previous:  # a single scan can miss a beacon
                return
            previous = heard

    def _check_cell(self, own: Bss | None, is_isolated: bool) -> str | None:
        if own is None or own.ssid not in ("", self._network.name):
            return f"{self.name} is not in {self._network.name}"
        self._bssid = own.bssid
        # The jitter keeps two isolated radios from swapping their cells again and again.
        interval = (ISOLATED_AFTER if is_isolated else SCAN_INTERVAL) * random.SystemRandom().uniform(0.5, 2)
        if time.monotonic() - self._scanned_at < interval and not self._should_verify_move:
            return None
        self._scanned_at = time.monotonic()
        self._should_verify_move = False
        if heard := wifi_control.scan(self.name, own.frequency):  # a scan that works finds at least the own cell
            self._worked_at = time.monotonic()
        if target := merge_target(own._replace(ssid=self._network.name), heard, is_isolated, self._network.bssid):
            self._bssid = target
            if self._move is None or (self._move.source, self._move.target) != (own, target):
                self._move = _Move(own, target)
            self._move.attempts += 1
            self._should_verify_move = self._move.attempts < MOVE_ATTEMPTS and not is_isolated
            return f"{self.name} is in the cell {own.bssid}, and hears the cell {target}"
        return None

    def _received_packets(self) -> int:
        try:
            return int(Path("/sys/class/net", self.name, "statistics/rx_packets").read_text())
        except OSError:
            return 0
