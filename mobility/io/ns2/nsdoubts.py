"""What the legs of an ns-2 file may mean besides what ns-2 makes of them: times that step back, legs that nobody ends,
marks for places.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from roamcast.mobility.io import marks
from roamcast.mobility.io.ns2.legs import LINE, TIME, X, Y
from roamcast.mobility.io.simulators.common import coarse, fixed_step
from roamcast.mobility.trajectory import Trajectory

_FEW = 3  # legs, from which on something is said of all of them
_STEPS = 10  # times with legs; a script with fewer may be written by hand
_REGULAR = 0.9  # share of the steps
_BEHIND = 10.0  # m that nodes are away from where they were sent, on average, when they are sent elsewhere


def simultaneous(legs: np.ndarray) -> bool:
    """Whether two of a node's legs (rows as in legs.py) begin at one instant and differ."""
    ordered = np.nan_to_num(legs[np.argsort(legs[:, TIME], kind="stable"), :LINE], nan=np.inf)
    same = np.flatnonzero(ordered[1:, TIME] == ordered[:-1, TIME])
    return bool((ordered[same] != ordered[same + 1]).any())


def order(legs: Mapping[str, np.ndarray]) -> Iterator[str]:
    """Nodes whose legs do not stand in the order of time, as where a recording passes midnight or two files are
    joined."""
    back = [
        (int(of[at + 1, LINE]), name, of[at, TIME], of[at + 1, TIME])
        for name, of in legs.items()
        for at in np.flatnonzero(of[1:, TIME] < of[:-1, TIME])[:1]
    ]
    hosts = {name for _, name, _, _ in back}
    if back:
        line, name, before, time = min(back)
        yield (
            f"{len(hosts)} host{'s' if len(hosts) > 1 else ''} with setdest that step back in time (the first: host "
            f"{name}, from {before:.15g} to {time:.15g} s in line {line}): they are carried out in the order of "
            "their times, as in ns-2; this interleaves concatenated files, or clock times that pass midnight"
        )


def by_node(legs: Mapping[str, np.ndarray]) -> bool:
    """Whether the file has all legs of one node before those of the next, as BonnMotion writes them."""
    return bool((np.diff(np.concatenate([of[:, LINE] for of in legs.values()])) >= 0).all())


def unfinished(left: Sequence[float], legs: int) -> Iterator[str]:
    """Speeds that do not take nodes to where they are sent before they are sent elsewhere. `left`: m, of each leg that
    is replaced."""
    if len(left) >= _FEW and 2 * len(left) > legs and float(np.mean(left)) > _BEHIND:
        yield (
            f"{len(left)} of {legs} setdest are replaced before the node arrives, {float(np.mean(left)):.4g} m away "
            "on average: nodes fall behind the places in the file, as in ns-2; expected speeds in m/s, high enough "
            "to arrive"
        )


def leaving(legs: Sequence[np.ndarray]) -> bool:
    """Whether nodes have a leg at nearly every step, as SUMO writes them, and those of some begin late or stop early.

    A roadside unit without legs, a very short trip or a car that SUMO has teleported changes nothing."""
    times = [of[:, TIME] for of in legs if len(of)]
    if len(times) < 2 or min(map(len, times)) < _FEW and max(map(len, times)) < _STEPS:
        return False
    steps = np.concatenate([np.diff(of) for of in times])
    step, apart = np.median(steps), np.ptp([of[[0, -1]] for of in times], axis=0).max()
    return bool(step > 0 and np.isclose(steps, step, rtol=0.1).mean() >= _REGULAR and apart > _FEW * step)


def lagging(legs: Mapping[str, np.ndarray]) -> Iterator[str]:
    """SUMO sends a car to where it already is at that time. That matters with more than its default step of 1 s."""
    steps = np.concatenate([np.diff(np.unique(of[:, TIME])) for of in legs.values()])
    if len(steps) >= _FEW and (step := round(fixed_step(steps), 6)) > 1:
        yield f"in SUMO's export for ns-2, hosts reach each place about one step ({step:g} s) late; prefer its FCD file"
        yield from coarse(step)


def renumbered(ids: Mapping[str, str]) -> Iterator[str]:
    """`ids`: host -> its id in SUMO. A scenario that names a car by that id would get another one."""
    for name, own in ids.items():
        if own != name and own in ids:
            yield f'the export has renumbered the cars: SUMO\'s "{own}" is host {name}; the activity file lists them'
            return


def idle(legs: Mapping[str, np.ndarray], lives: Mapping[str, Sequence[tuple[float, float]]]) -> Iterator[str]:
    """Cars that SUMO's activity file has present without legs, although SUMO writes one at each of their steps."""
    times = np.unique(np.concatenate([of[:, TIME] for of in legs.values()]))
    own = {name: np.unique(of[:, TIME]) for name, of in legs.items()}
    steps = np.concatenate([np.diff(of) for of in own.values()])
    step = fixed_step(steps) if len(steps) and len(times) >= _STEPS else None

    def due(name: str) -> int:
        """The steps of a car's life: those at which any car has a leg, or more if the file lacks whole steps."""
        seen = int(np.diff(np.searchsorted(times, lives[name])).sum())
        if step is None:
            return seen
        lasts = float(np.diff(np.clip(lives[name], min(0.0, times[0]), times[-1] + step)).sum())
        return max(seen, round(lasts / step))

    found = [name for name in legs if due(name) - len(own[name]) >= _FEW]
    if found:
        yield (
            f"hosts are present for steps without a setdest ({len(found)}, the first: host {found[0]}), and stand "
            "still then; check that movement and activity are complete, and from one SUMO run"
        )
    end = max(time for spans in lives.values() for span in spans for time in (0.0, *span) if time < np.inf)
    if len(times) >= _STEPS and end > times[-1] + _FEW * max(1.0, times[-1] - times[-2]):
        yield f"the activity goes on until {end:.15g} s, but the legs end at {times[-1]:.15g} s; they may be truncated"


def unstopped(legs: Mapping[str, np.ndarray], lives: Mapping[str, Sequence[tuple[float, float]]]) -> Iterator[str]:
    """In a file with a leg at each step: hosts whose legs end early, but which never stop, although others do."""
    staying = [name for name in legs if lives[name][-1][1] == np.inf]
    if len(staying) == len(legs) or not leaving([*legs.values()]):
        return
    times = np.unique(np.concatenate([of[:, TIME] for of in legs.values()]))
    if found := [name for name in staying if len(legs[name]) and legs[name][-1, TIME] < times[-_FEW:][0]]:
        yield (
            f"hosts stay to the end without a setdest or a `stop` ({len(found)}, the first: host {found[0]}); the "
            "activity may be truncated"
        )


def places(origins: Mapping[str, tuple[float, ...]], legs: Mapping[str, np.ndarray]) -> Iterator[str]:
    """Places and times that stand for something else, as in a BonnMotion file: of the legs as they are written, since a
    node may never come to where one leads."""
    ways = []
    for name, of in legs.items():
        ordered = of[np.argsort(of[:, TIME], kind="stable")]
        times = np.append(ordered[:, TIME].min(initial=0.0), ordered[:, TIME])
        ways.append(Trajectory(times, np.vstack((origins[name][:2], ordered[:, [X, Y]]))))
    if ways:
        yield from (*marks.nowhere(ways), *marks.places(ways), *marks.clock(ways))
