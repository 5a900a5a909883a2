"""Spreads the latest command from neighbor to neighbor, also to devices that return much later.

As in Deluge (Hui and Culler, SenSys 2004, section 3), devices advertise their version at growing intervals, and fetch a
newer one from its advertiser. A device passes a command on only after verifying all of it. The blocks also carry the
scenario's time, which the receiver takes from the fastest round trip (Cristian's algorithm).
"""

from __future__ import annotations

import math
import os
import random
import time
from collections.abc import Callable
from dataclasses import dataclass, field

import trio

from roamcast.emulation.fleet.management.command import MAX_BYTES, Rejected
from roamcast.emulation.fleet.management.endpoint import NONCE_BYTES, Advertisement, Block, BlockRequest, Endpoint
from roamcast.emulation.fleet.management.store import CommandStore
from roamcast.node.host import print_status
from roamcast.node.util.containers import BoundedDict

MIN_INTERVAL, MAX_INTERVAL = 0.25, 10.0  # s between advertisements
BLOCK_BYTES = 1150  # fits IPv6's minimum MTU
REQUEST_TIMEOUT = 0.3  # s
MAX_ATTEMPTS = 10  # per block
HOLD_DOWN = 30.0  # s for which an offer is ignored after its command was rejected
MAX_REMEMBERED = 256  # requests, and offers


@dataclass
class _Download:
    offer: Advertisement
    data: bytearray = field(default_factory=bytearray)
    timing: tuple[float, float] = (math.inf, 0.0)  # the shortest round trip, and its estimate of time 0
    progress: trio.Event = field(default_factory=trio.Event)


class Dissemination:
    """One device's part in the dissemination. Calls `on_command` after a new command has entered the store."""

    def __init__(self, endpoint: Endpoint, store: CommandStore, on_command: Callable[[], object]) -> None:
        self._endpoint = endpoint
        self._store = store
        self._on_command = on_command
        self._interval = MIN_INTERVAL
        self._pause = trio.CancelScope()
        self._download: _Download | None = None  # an interrupted one continues with any neighbor
        self._fetching = trio.Lock()
        self._requests: BoundedDict[bytes, tuple[Advertisement, int, float]] = BoundedDict(MAX_REMEMBERED)
        self._held_down: BoundedDict[tuple[str, Advertisement], float] = BoundedDict(MAX_REMEMBERED)

    def submit(self, signed: bytes, zero: float, source: str) -> str | None:
        """Accept and spread a command, as in `CommandStore.accept`. Return the reason if that fails."""
        try:
            self._store.accept(signed, zero)
        except Rejected as error:
            self._endpoint.reject(f"{error.kind} command", source, str(error))
            return str(error)
        print_status(f"accepted command {self._store.sequence()} from {source}")
        self._advertise_soon()
        self._on_command()
        return None

    async def run(self) -> None:
        """Advertise the current command, until cancelled."""
        while True:
            with trio.CancelScope() as self._pause:
                await trio.sleep(self._interval * random.uniform(0.75, 1.25))
                self._interval = min(2 * self._interval, MAX_INTERVAL)
                if entry := self._store.current():
                    self._endpoint.send(Advertisement(entry.command.sequence, len(entry.signed)))

    async def on_advertisement(self, offer: Advertisement, address: str) -> None:
        """Fetch a newer command, or help a neighbor that has an older one."""
        sequence = self._store.sequence()
        if offer.sequence < sequence:
            self._advertise_soon()
        elif not 0 < offer.size <= MAX_BYTES:
            self._endpoint.reject("malformed offer", address, f"it has {offer.size} bytes")
        elif offer.sequence > sequence and not self._fetching.locked():
            if trio.current_time() >= self._held_down.get((address, offer), -math.inf):
                async with self._fetching:
                    await self._fetch(offer, address)

    def on_request(self, request: BlockRequest, address: str) -> None:
        """Send a block of the current command."""
        if (entry := self._store.current()) and entry.command.sequence == request.sequence:
            data = entry.signed[request.offset : request.offset + BLOCK_BYTES]
            self._endpoint.send(Block(request.nonce, entry.clock.now(), data), address)

    def on_block(self, block: Block, address: str) -> None:
        """Add a requested block to the download."""
        if block.nonce not in self._requests:
            self._endpoint.reject("replayed block", address, "it answers no open request")
            return
        offer, offset, sent = self._requests.pop(block.nonce)
        download = self._download
        if download and (download.offer, len(download.data)) == (offer, offset) and math.isfinite(block.time):
            now = time.monotonic()
            download.timing = min(download.timing, (now - sent, (sent + now) / 2 - block.time))
            download.data += block.data
            download.progress.set()

    async def _fetch(self, offer: Advertisement, address: str) -> None:
        if self._download is None or self._download.offer != offer:
            self._download = _Download(offer)
        download = self._download
        attempts = 0
        while (offset := len(download.data)) < offer.size:
            if attempts == MAX_ATTEMPTS:
                return
            download.progress = trio.Event()
            self._requests.put(nonce := os.urandom(NONCE_BYTES), (offer, offset, time.monotonic()))
            self._endpoint.send(BlockRequest(nonce, offer.sequence, offset), address)
            with trio.move_on_after(REQUEST_TIMEOUT):
                await download.progress.wait()
            attempts = 0 if len(download.data) > offset else attempts + 1
        self._download = None
        is_needed = offer.sequence > self._store.sequence()  # the laptop may have been faster
        if is_needed and self.submit(bytes(download.data), download.timing[1], address):
            self._held_down.put((address, offer), trio.current_time() + HOLD_DOWN)

    def _advertise_soon(self) -> None:
        if self._interval > MIN_INTERVAL:
            self._interval = MIN_INTERVAL
            self._pause.cancel()
