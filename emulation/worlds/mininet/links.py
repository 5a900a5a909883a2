"""The links between the hosts of a script's network, from which the analysis computes the physical bound.

One rule covers ad hoc cells, meshes, access points and cables: a host has a link to another if its frames can get there
without the help of a third node. Access points, switches and the radios of a mesh may pass them on. A station counts as
linked to every access point in range, because it could join it.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from roamcast.emulation.radio.link_records import LinkRecords
from roamcast.topologies.scenario.schema.radio import LINK_EXISTS, LINK_STRONG

type Ports = Sequence[Mapping[str, Any]]  # the network's interfaces, as in survey.py


class Links:
    """Records the links like the simulator's `Neighborhood`. `of[sender]` has the hosts at their other ends."""

    def __init__(self, hosts: int, record: Callable[..., None], down: Iterable[int] = ()) -> None:
        self.of: list[tuple[int, ...]] = [()] * hosts
        self._recorded = LinkRecords(hosts, record)
        self._down = set(down)
        self._ports: Ports = []
        self._hops = np.zeros((0, 0))
        self._quality = np.zeros((hosts, hosts))

    def follow(self, ports: Ports, delivery: np.ndarray, frequencies: Sequence[int]) -> None:
        """Update the links from the delivery probabilities between the radios, and from their frequencies (MHz)."""
        probabilities = single_hops(ports, delivery, frequencies)
        hops = np.select([probabilities >= LINK_STRONG, probabilities >= LINK_EXISTS], [LINK_STRONG, LINK_EXISTS])
        if ports != self._ports or not np.array_equal(hops, self._hops):
            self._ports = ports
            self._hops = hops
            self._refresh()

    def up(self, host: int) -> None:
        self._down.discard(host)
        self._refresh()

    def down(self, host: int) -> None:
        self._down.add(host)
        self._refresh()

    def _refresh(self) -> None:
        is_on = np.array([port["host"] not in self._down for port in self._ports], dtype=bool)
        quality = np.zeros_like(self._quality)
        for level in (LINK_EXISTS, LINK_STRONG):  # a path is as weak as its weakest hop
            hops = (self._hops >= level) & is_on[:, None] & is_on
            quality[host_links(self._ports, hops, len(quality))] = level
        for sender, receiver in np.argwhere(quality != self._quality).tolist():
            self._recorded.update(sender, receiver, float(quality[sender, receiver]))
        self.of[:] = [tuple(sorted(receivers)) for receivers in self._recorded.up]
        self._quality = quality


def single_hops(ports: Ports, delivery: np.ndarray, frequencies: Sequence[int]) -> np.ndarray:
    """Return the probability that a frame gets from each port (row) to each other, over the air or a cable."""
    result = np.zeros((len(ports), len(ports)))
    on_air = [number for number, port in enumerate(ports) if port["radio"] is not None]
    radios = np.array([ports[number]["radio"] for number in on_air], dtype=int)
    kinds = np.array([ports[number]["kind"] for number in on_air], dtype=object)
    cells = np.array([ports[number]["cell"] for number in on_air], dtype=object)
    channels = np.array(frequencies)[radios]
    one_way = delivery[np.ix_(radios, radios)]
    both_ways = np.minimum(one_way, one_way.T)

    in_one_cell = (kinds[:, None] == kinds) & (cells[:, None] == cells) & (channels[:, None] == channels)
    can_join = (kinds == "client")[:, None] & (kinds == "access_point")
    is_ad_hoc = in_one_cell & (kinds == "adhoc")
    needs_handshake = in_one_cell & (kinds == "mesh") | can_join | can_join.T
    result[np.ix_(on_air, on_air)] = np.select([is_ad_hoc, needs_handshake], [one_way, both_ways])
    for number, port in enumerate(ports):
        if port["peer"] is not None:
            result[number, port["peer"]] = 1.0
    return result


def host_links(ports: Ports, hops: np.ndarray, hosts: int) -> np.ndarray:
    """Return which host (row) has a link to which, given which port reaches which in a single hop."""
    bridges = np.array([port["bridge"] for port in ports], dtype=object)
    is_bridged = np.array([port["bridge"] is not None for port in ports], dtype=bool)
    is_isolated = np.array([port["isolated"] for port in ports], dtype=bool)
    passes_on = (bridges[:, None] == bridges) & is_bridged & ~(is_isolated[:, None] & is_isolated)
    np.fill_diagonal(passes_on, [port["forwards"] for port in ports])
    next_hops = _compose(passes_on, hops)

    uses = np.zeros((hosts, len(ports)), dtype=bool)
    for number, port in enumerate(ports):
        if port["used"]:
            uses[port["host"], number] = True
    reached = latest = _compose(uses, hops)
    while latest.any():
        latest = _compose(latest, next_hops) & ~reached
        reached = reached | latest
    links = _compose(reached, uses.T)
    np.fill_diagonal(links, False)
    return links


def _compose(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """Return the product of two boolean matrices. NumPy multiplies floats far faster."""
    product: np.ndarray = first.astype(np.float32) @ second.astype(np.float32) > 0
    return product
