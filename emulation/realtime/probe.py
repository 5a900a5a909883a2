"""The connectivity self-check before a run.

With the hosts at their initial positions, each in turn broadcasts a UDP datagram. The receptions must match those
computed here, independently of the medium. Further and longer rounds allow for lossy links and busy machines.
"""

import selectors
import socket
import time
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from roamcast import mobility
from roamcast.emulation import addresses
from roamcast.emulation.radio.propagation import LogDistance, UnitDisk
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, UnitDiskRadio

PORT = 4711  # UDP; nothing else runs yet
MAGIC = b"roamcast probe "
SLOT = 0.001  # s between two hosts' turns
ROUND_TIMEOUTS = 0.25, 0.25, 0.25, 0.25, 0.5, 1.0, 2.0, 4.0  # s to wait after the last slot of each round
MIN_RELIABLE = 0.9  # a link with this reception probability must be observed in some round
EDGE = 1e-6  # m around the range in which rounding decides
FAR = 1e9  # m between absent hosts


def open_socket() -> int:
    """Return the descriptor of a probe socket in this namespace."""
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    sock.bind(("", PORT))
    return sock.detach()


def run_round(sockets: Mapping[int, socket.socket], timeout: float) -> Iterator[tuple[int, int]]:
    """Broadcast from each host's socket in turn, and yield (sender, receiver) until `timeout` s after the last."""
    with selectors.DefaultSelector() as selector:
        for host, sock in sockets.items():
            selector.register(sock, selectors.EVENT_READ, host)

        def listen(seconds: float) -> Iterator[tuple[int, int]]:
            deadline = time.monotonic() + seconds
            while (remaining := deadline - time.monotonic()) > 0.0:
                for key, _ in selector.select(remaining):
                    sender = _sender(*sockets[key.data].recvfrom(64))
                    if sender not in (key.data, addresses.NOBODY):
                        yield sender, key.data

        for host, sock in sockets.items():
            sock.sendto(MAGIC + str(host).encode(), (str(addresses.IPV4_BROADCAST), PORT))
            yield from listen(SLOT)
        yield from listen(timeout)


def _sender(datagram: bytes, source: tuple[str, int]) -> int:
    """Return the host named in a probe if the source address matches, otherwise NOBODY."""
    name = datagram.removeprefix(MAGIC)
    host = int(name) if name.isdigit() else addresses.NOBODY
    return host if host >= 0 and source[0] == str(addresses.ipv4(host)) else addresses.NOBODY


def freeze(movement: mobility.Movement) -> mobility.Movement:
    """Return a movement that stays at the positions, contacts and link qualities of time 0."""
    table = movement.link_table and movement.link_table.window(0.0, 0.0)
    if movement.links is not None:
        links = _first_links(movement.links)
        links.down = np.inf
        return mobility.Movement.of_contacts(movement.names, links, movement.duration).replace(link_table=table)
    initial = places(movement)
    still = [mobility.Trajectory(np.zeros(1), place[None]) for place in initial]
    return mobility.Movement(list(movement.names), still, movement.duration, origin=movement.origin, link_table=table)


def _first_links(links: np.recarray) -> np.recarray:
    """Return a copy of the contacts that are up at time 0."""
    return np.asarray(links[(links.up <= 0.0) & (links.down > 0.0)]).view(np.recarray)


def places(movement: mobility.Movement, t: float = 0.0) -> np.ndarray:
    """Return the positions at `t`, shape (hosts, d) in meters. Absent hosts are placed far from all others."""
    result = np.array(movement.positions(t), dtype=float)
    absent = np.isnan(result).any(axis=1)
    result[absent] = 0.0
    result[absent, 0] = FAR * (1.0 + np.flatnonzero(absent))
    return result


def reception(
    movement: mobility.Movement,
    radio: UnitDiskRadio | LogDistanceRadio,
    propagation: UnitDisk | LogDistance,
    off: set[int],
) -> np.ndarray:
    """Return the broadcast reception probabilities at time 0, by sender (row) and receiver (column).

    Pairs at the very edge of a unit disk's range are NaN.
    """
    table = movement.link_table or mobility.LinkTable(())
    result = np.zeros((len(movement), len(movement)))
    if movement.links is None:
        result = _by_distance(places(movement), propagation)
    elif not table.complete:
        links = _first_links(movement.links)
        result[links.i, links.j] = result[links.j, links.i] = 1.0
    result *= 1.0 - radio.loss
    for _, sender, receiver, ratio, path_loss in table.window(0.0, 0.0).rows.tolist():
        if np.isnan(ratio):
            in_reach = propagation.set_link(sender, receiver, ratio, path_loss)
            ratio = in_reach * propagation.probability(sender, receiver, 0.0) * (1.0 - radio.loss)
        result[sender, receiver] = ratio
    np.fill_diagonal(result, 0.0)
    for host in off:
        result[host] = result[:, host] = 0.0
    return result


def _by_distance(at: np.ndarray, propagation: UnitDisk | LogDistance) -> np.ndarray:
    """`reception` by propagation alone, for hosts at these positions."""
    distance: np.ndarray = np.linalg.norm(at[:, None] - at[None], axis=2)
    reach = np.array(propagation.reach)[:, None]
    result: np.ndarray = (distance <= reach).astype(float)
    if isinstance(propagation, LogDistance):
        for sender, receiver in np.argwhere(result > 0.0).tolist():
            if sender != receiver:
                result[sender, receiver] = propagation.probability(sender, receiver, 0.0)
    else:
        result[np.abs(distance - reach) <= EDGE] = np.nan
    return result


def disagreement(heard: Sequence[set[int]], expected: np.ndarray) -> str | None:
    """Return a message naming the first pair that contradicts `expected`, or None."""
    observed = heard_matrix(heard)
    unexpected = np.argwhere(observed & (expected == 0.0)).tolist()
    missed = np.argwhere(~observed & (expected >= MIN_RELIABLE)).tolist()
    if not unexpected and not missed:
        return None
    (sender, receiver) = (unexpected or missed)[0]
    rest = len(unexpected) + len(missed) - 1
    mismatch = (
        f"host {receiver} hears host {sender}, which is out of its range"
        if unexpected
        else f"host {receiver} does not hear host {sender}, which is in its range"
    )
    more = f" (and {rest} more pairs)" if rest else ""
    return f"the self-check disagrees with trace and radio at time 0: {mismatch}{more}"


def heard_matrix(heard: Sequence[set[int]]) -> np.ndarray:
    """Convert each receiver's set of senders to a boolean matrix, by sender (row) and receiver (column)."""
    observed = np.zeros((len(heard), len(heard)), dtype=bool)
    for receiver, senders in enumerate(heard):
        observed[[sender for sender in senders if sender < len(heard)], receiver] = True
    return observed


def complete(heard: Sequence[set[int]], expected: np.ndarray) -> bool:
    """Return whether every reliable link has been observed."""
    return bool((heard_matrix(heard) | ~(expected >= MIN_RELIABLE)).all())
