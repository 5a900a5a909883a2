"""The loss that a field run observed on each link and by distance, from its link table."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from matplotlib.ticker import MaxNLocator

from roamcast import mobility
from roamcast.analysis.io.filesystem import local_copy
from roamcast.analysis.io.run import Run
from roamcast.analysis.report.map import read_trajectories
from roamcast.mobility.io.tables.links import LINKS

SAMPLES = 1000  # instants, evenly spread over the run
DISTANCE_BINS = 12
BEYOND_REACH = 1.25  # the bins end at this multiple of the longest distance that any frame crossed


class LinkLoss(NamedTuple):
    """Shares of lost beacons over the time in which both hosts ran. A time without contact counts as all lost.

    Attributes:
        by_link: `sender` and `receiver` by name, the `contact_seconds`, the `loss_in_contact`, the overall `loss`, and
            the mean `distance` (m) during contact or NaN. The lossiest links in contact come first.
        by_distance: `from_m`, `to_m`, the `link_seconds` at this distance, and their `loss`. Empty without positions.
    """

    by_link: pd.DataFrame
    by_distance: pd.DataFrame


def link_loss(run: Run, uptime: pd.DataFrame) -> LinkLoss | None:
    """Return the loss of a field run, or None for another run. `uptime` has `node`, `up` and `down` (s)."""
    if not run.links_observed or not (run.path / LINKS).exists():
        return None
    times = (np.arange(SAMPLES) + 0.5) * run.ended / SAMPLES
    step = run.ended / SAMPLES  # s
    running = {host: np.zeros(SAMPLES, dtype=bool) for host in run.hosts}
    for node, up, down in uptime[["node", "up", "down"]].itertuples(index=False):
        if node in running:
            running[node] |= (up <= times) & (times < down)
    places = _places(read_trajectories(run)[0], times)
    rows = []
    located = [np.empty((2, 0), dtype=np.float32)]  # distances and ratios
    for sender, receiver, ratios in _ratios(run, times):
        both = running[sender] & running[receiver]
        ratios = ratios[both]
        distances = np.full(len(ratios), np.nan)
        if sender in places and receiver in places:
            distances = np.linalg.norm(places[sender] - places[receiver], axis=0)[both]
            located.append(np.array((distances, ratios), dtype=np.float32)[:, np.isfinite(distances)])
        if (contact := ratios > 0).any():
            losses = 1 - ratios[contact].mean(), 1 - ratios.mean()
            distance = pd.Series(distances[contact]).mean()
            rows.append((run.hosts[sender], run.hosts[receiver], contact.sum() * step, *losses, distance))
    by_link = pd.DataFrame(
        rows, columns=["sender", "receiver", "contact_seconds", "loss_in_contact", "loss", "distance"]
    )
    distances, ratios = np.concatenate(located, axis=1)
    return LinkLoss(
        by_link.sort_values("loss_in_contact", ascending=False, kind="stable"), _by_distance(distances, ratios, step)
    )


def _ratios(run: Run, times: np.ndarray) -> Iterator[tuple[int, int, np.ndarray]]:
    """Yield every ordered pair of recorded hosts, with its delivery ratio at these times (s)."""
    with local_copy(run.path / LINKS) as file:
        observed = mobility.read(file, "links", time_zero="file")
    assert observed.link_table is not None
    rows = pd.DataFrame(observed.link_table.rows)
    by_link = {
        (observed.names[own["sender"].iloc[0]], observed.names[own["receiver"].iloc[0]]): own
        for _, own in rows.groupby(["sender", "receiver"])
    }
    for sender, sender_name in run.hosts.items():
        for receiver, receiver_name in run.hosts.items():
            if sender != receiver:
                own = by_link.get((sender_name, receiver_name), rows[:0])
                yield sender, receiver, np.append(0.0, own["ratio"])[np.searchsorted(own["time"], times, side="right")]


def _places(trajectories: Sequence[mobility.Trajectory], times: np.ndarray) -> dict[int, np.ndarray]:
    """Return the (2, times) positions in m of the hosts that have any, with NaN outside their recorded period."""
    places = {}
    for host, path in enumerate(trajectories):
        present = np.searchsorted(path.presence.ravel(), times, side="right") % 2 == 1
        if present.any():
            places[host] = np.where(present, [np.interp(times, path.times, axis) for axis in path.points.T[:2]], np.nan)
    return places


def _by_distance(distances: np.ndarray, ratios: np.ndarray, step: float) -> pd.DataFrame:
    """Return `LinkLoss.by_distance` for samples that each stand for `step` seconds of one link."""
    if not ratios.any():
        return pd.DataFrame()
    reach = max(float(distances[ratios > 0].max()) * BEYOND_REACH, 1.0)
    edges = np.asarray(MaxNLocator(DISTANCE_BINS, steps=[1, 2, 2.5, 5, 10]).tick_values(0.0, reach))
    counts = np.histogram(distances, edges)[0]
    received = np.histogram(distances, edges, weights=ratios.astype(float))[0]
    bins = {"from_m": edges[:-1], "to_m": edges[1:], "link_seconds": counts * step}
    return pd.DataFrame(bins | {"loss": 1 - received / np.maximum(counts, 1)})[counts > 0]
