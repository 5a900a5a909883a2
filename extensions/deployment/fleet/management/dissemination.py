"""Spreads the latest command from neighbor to neighbor, also to devices that return much later.

As in Deluge (Hui and Culler, SenSys 2004, section 3), devices advertise their version at growing intervals, and fetch a
newer one from its advertiser. A device passes a command on only after verifying all of it. The blocks also carry the
scenario's time, which the receiver takes from the fastest round trip (Cristian's algorithm).

An offer proves nothing until its last byte, so the neighbors with offers take turns, in round-robin order.
"""

import math
import os
import random
import time
from collections.abc import Callable
from dataclasses import dataclass, field

import trio

from roamcast.extensions.deployment.fleet.management.command import MAX_BYTES, Rejected
from roamcast.extensions.deployment.fleet.management.endpoint import (
    NONCE_BYTES,
    Advertisement,
    Block,
    BlockRequest,
    Endpoint,
)
from roamcast.extensions.deployment.fleet.management.store import CommandStore
from roamcast.node.host import print_status
from roamcast.node.util.containers import BoundedDict, SeenSet
from roamcast.node.util.ratelimit import Rate, TokenBucket

MIN_INTERVAL, MAX_INTERVAL = 0.25, 10.0  # s between advertisements
BLOCK_BYTES = 1150  # fits IPv6's minimum MTU
REQUEST_TIMEOUT = 0.3  # s
TIME_SLICE = 3.0  # Seconds for which one neighbor is asked for blocks, before the next has its turn.
MAX_OFFERS = 16  # Neighbors that wait for their turn.
MAX_DOWNLOADS = 4  # Incomplete commands that are kept in memory.
NEIGHBOR_RATE = Rate(burst=64, per_second=64)  # Blocks sent to one address; the largest command takes a minute.
TOTAL_RATE = Rate(burst=256, per_second=256)  # Blocks sent to all addresses together, since addresses can be forged.
HOLD_DOWN = 30.0  # s for which an offer is ignored after its command was rejected
MAX_REMEMBERED = 256  # requests, and offers


@dataclass
class _Download:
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
        self._offers: BoundedDict[str, Advertisement] = BoundedDict(MAX_OFFERS)  # by address, in the order of turns
        self._new_offer = trio.Event()
        # An interrupted download continues with any neighbor.
        self._downloads: BoundedDict[Advertisement, _Download] = BoundedDict(MAX_DOWNLOADS)
        self._answered: SeenSet[bytes] = SeenSet(MAX_REMEMBERED)
        self._neighbor_budgets: BoundedDict[str, TokenBucket] = BoundedDict(MAX_REMEMBERED)
        self._total_budget = TokenBucket(TOTAL_RATE, trio.current_time())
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

    async def advertise(self) -> None:
        """Advertise the current command, until cancelled."""
        while True:
            with trio.CancelScope() as self._pause:
                await trio.sleep(self._interval * random.uniform(0.75, 1.25))
                self._interval = min(2 * self._interval, MAX_INTERVAL)
                if entry := self._store.current():
                    self._endpoint.send(Advertisement(entry.command.sequence, len(entry.signed)))

    async def download(self) -> None:
        """Fetch the offered commands, until cancelled."""
        while True:
            while not self._offers:
                self._new_offer = trio.Event()
                await self._new_offer.wait()
            address, offer = next(iter(self._offers.items()))
            should_continue = offer.sequence > self._store.sequence() and await self._fetch(offer, address)
            latest = self._offers.pop(address, offer)
            if should_continue or latest != offer:
                self._offers.put(address, latest)

    def on_advertisement(self, offer: Advertisement, address: str) -> None:
        """Queue the offer of a newer command, or help a neighbor that has an older one."""
        sequence = self._store.sequence()
        if offer.sequence < sequence:
            self._advertise_soon()
        elif not 0 < offer.size <= MAX_BYTES:
            self._endpoint.reject("malformed offer", address, f"it has {offer.size} bytes")
        elif offer.sequence > sequence and trio.current_time() >= self._held_down.get((address, offer), -math.inf):
            if address in self._offers:
                self._offers[address] = offer  # keeps its place
            else:
                self._offers.put(address, offer)
            self._new_offer.set()

    def on_request(self, request: BlockRequest, address: str) -> None:
        """Send a block of the current command, unless the request is a copy or exceeds the budget."""
        entry = self._store.current()
        if entry is None or entry.command.sequence != request.sequence:
            return
        if not self._answered.add_if_new(request.nonce):  # a retry has a new nonce
            self._endpoint.reject("replayed request", address, "it has been answered")
        elif self._charge(address):
            data = entry.signed[request.offset : request.offset + BLOCK_BYTES]
            self._endpoint.send(Block(request.nonce, entry.clock.now(), data), address)
        else:
            self._endpoint.counters["requests_over_budget"] += 1

    def on_block(self, block: Block, address: str) -> None:
        """Add a requested block to the download."""
        if block.nonce not in self._requests:
            self._endpoint.reject("replayed block", address, "it answers no open request")
            return
        offer, offset, sent = self._requests.pop(block.nonce)
        download = self._downloads.get(offer)
        if download and block.data and len(download.data) == offset and math.isfinite(block.time):
            now = time.monotonic()
            download.timing = min(download.timing, (now - sent, (sent + now) / 2 - block.time))
            download.data += block.data
            download.progress.set()

    def _charge(self, address: str) -> bool:
        """Charge one block to the budgets, and return whether both allow it."""
        now = trio.current_time()
        budget = self._neighbor_budgets.get(address) or TokenBucket(NEIGHBOR_RATE, now)
        self._neighbor_budgets.put(address, budget)
        return budget.try_consume(1, now) and self._total_budget.try_consume(1, now)

    async def _fetch(self, offer: Advertisement, address: str) -> bool:
        """Download for one TIME_SLICE. Return whether the download has advanced, but is still incomplete."""
        download = self._downloads.get(offer) or _Download()
        self._downloads.put(offer, download)
        first_offset = len(download.data)
        deadline = trio.current_time() + TIME_SLICE
        while (offset := len(download.data)) < offer.size:
            if trio.current_time() >= deadline:
                return offset > first_offset
            download.progress = trio.Event()
            self._requests.put(nonce := os.urandom(NONCE_BYTES), (offer, offset, time.monotonic()))
            self._endpoint.send(BlockRequest(nonce, offer.sequence, offset), address)
            with trio.move_on_after(REQUEST_TIMEOUT):
                await download.progress.wait()
        del self._downloads[offer]
        is_needed = offer.sequence > self._store.sequence()  # the laptop may have been faster
        if is_needed and self.submit(bytes(download.data), download.timing[1], address):
            self._held_down.put((address, offer), trio.current_time() + HOLD_DOWN)
        return False

    def _advertise_soon(self) -> None:
        if self._interval > MIN_INTERVAL:
            self._interval = MIN_INTERVAL
            self._pause.cancel()
