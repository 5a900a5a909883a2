"""Compare the nodes' receptions in an hwsim run with the medium's decisions and the radio model.

A node's journal has every datagram that it received through the kernel's 802.11 stack. The senders' captures have the
transmissions, and medium.jsonl has the medium's decisions.

In ad hoc mode, mac80211 drops data frames from unknown stations (ieee80211_802_1x_port_control). It learns a station
from its first frame, which is therefore lost unless it is a beacon. Such frames are counted separately.
"""

import base64
import json
from collections import Counter, defaultdict
from pathlib import Path
from typing import NamedTuple

from roamcast import topologies
from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.radio.propagation import Locator
from roamcast.node import wire

FIRST, LAST = 1.0, 1.0  # s at both ends of a run that are left out
BIN = 25.0  # m
NEAR = 1e-5  # s; timestamps this close belong to the same frame
UDP = 8 + 20 + 8 + 24  # bytes in front of a datagram: UDP, IPv4, LLC, 802.11
ETHERNET_UDP = 8 + 20 + 14  # the same in an Ethernet capture
IPV4 = b"\x08\x00"
PORTS = wire.PORT.to_bytes(2, "big") * 2


class Bin(NamedTuple):
    """The collision-free (broadcast, receiver) pairs within a range of distances."""

    least: float  # m
    pairs: int
    heard: int  # that the receiver's node got
    expected: float  # sum of the model's probabilities
    variance: float


class Comparison(NamedTuple):
    bins: list[Bin]
    first: int  # receptions that the stack did not pass on because it did not know the sender yet
    lost: int  # other frames that the medium delivered but the node did not receive
    invented: int  # frames that the node received but the medium did not deliver
    decided: int


def compare(run: Path) -> Comparison:
    """From a run directory with journal and captures."""
    scenario = topologies.load(run / "scenario.toml")
    movement = scenario.movement()
    propagation = propagation_of(scenario.radio, movement, scenario.run.seed)
    locator = Locator(movement.trajectories)
    got = _got(run, len(movement))
    known = _known(run)
    bins: dict[int, list[float]] = defaultdict(lambda: [0, 0, 0.0, 0.0])
    first = lost = invented = total = 0
    for sender in range(len(movement)):
        for time, counter, fate in _broadcasts(run, sender, scenario.run.duration):
            delivered = set(fate["delivered"])
            collided = set(fate["collided"])
            total += len(delivered)
            for receiver in range(len(movement)):
                heard = (sender, counter) in got[receiver]
                new = receiver in delivered and not heard and time <= known[sender, receiver] + NEAR
                first += new
                lost += receiver in delivered and not heard and not new
                invented += heard and receiver not in delivered
                if receiver != sender and receiver not in collided and not new:
                    distance = locator.distance(sender, receiver, time)
                    chance = (
                        propagation.probability(sender, receiver, time)
                        if distance <= propagation.reach[sender]
                        else 0.0
                    )
                    entry = bins[int(distance / BIN)]
                    for k, more in enumerate((1, heard, chance, chance * (1.0 - chance))):
                        entry[k] += more
    return Comparison([Bin(k * BIN, *bins[k]) for k in sorted(bins)], first, lost, invented, total)


def _known(run: Path) -> dict[tuple[int, int], float]:
    """Return the start time of the first received frame, by (sender, receiver)."""
    found: dict[tuple[int, int], float] = {}
    for line in (run / "captures" / "medium.jsonl").read_text().splitlines():
        note = json.loads(line)
        for receiver in note["delivered"]:
            found.setdefault((note["from"], receiver), note["t"])
    return found


def _got(run: Path, hosts: int) -> list[set[tuple[int, int]]]:
    """For each host the (sender, counter) of the datagrams that its node got by broadcast.

    The rate fallback sends one datagram both as a broadcast and as a unicast, and a journal does not tell them apart.
    The unicasts that the medium delivered are therefore subtracted.
    """
    found: list[set[tuple[int, int]]] = []
    for host in range(hosts):
        heard: Counter[tuple[int, int]] = Counter()
        for line in (run / "journals" / f"{host}.journal").read_text().splitlines():
            entry = json.loads(line)
            if entry.get("in") == "datagram":
                heard[_datagram_id(base64.b64decode(entry["data"]))] += 1
        unicasts = Counter(
            _datagram_id(frame[ETHERNET_UDP:])
            for _, frame in pcap.read(run / "captures" / f"{host}.pcap")
            if frame[:6] == addresses.mac(host) and frame[12:14] == IPV4 and frame.startswith(PORTS, ETHERNET_UDP - 8)
        )
        found.append(set(heard - unicasts))
    return found


def _datagram_id(data: bytes) -> tuple[int, int]:
    datagram = wire.decode(data)
    return datagram.sender.node, datagram.counter


def _broadcasts(run: Path, sender: int, duration: float):
    """(time, counter, the medium's note) of a host's broadcasts of datagrams."""
    epoch = json.loads((run / "manifest.json").read_text())["epoch"]
    notes = {}
    for line in (run / "captures" / "medium.jsonl").read_text().splitlines():
        note = json.loads(line)
        if note["from"] == sender and note["to"] is None:
            notes[round(note["t"], 6)] = note
    for at, data in pcap.read(run / "captures" / f"{sender}.air.pcap"):
        frame = data[int.from_bytes(data[2:4], "little") :]
        time = round(at / 1e9 - epoch, 6)
        ours = frame[:1] == b"\x08" and frame[10:16] == addresses.mac(sender) and frame[4] & 1
        if not ours or frame[24 + 6 : 24 + 8] != IPV4 or frame[UDP - 8 : UDP - 4] != PORTS:
            continue
        note = next(
            (notes[near] for near in (time, round(time - 1e-6, 6), round(time + 1e-6, 6)) if near in notes), None
        )
        if note is not None and FIRST <= time <= duration - LAST:
            yield time, wire.decode(frame[UDP:]).counter, note
