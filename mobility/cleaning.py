"""What a trace leaves open: unplaced, late and early hosts, gaps, teleports, and a time zero that is not zero.

Each finding is resolved as its option says, with a note, or else listed in `Movement.trouble` (docs/mobility.md).
Sentences give times as the file has them.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from roamcast.mobility.io.base import Format, Source
from roamcast.mobility.io.options import GAP_STEPS, MAX_SPEED, SHORTEST_GAP, Options
from roamcast.mobility.io.samples import after, in_order
from roamcast.mobility.io.sampling import present_at
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.movement import Movement, Trouble
from roamcast.mobility.trajectory import ALWAYS, Trajectory, shifted

_NEAR = 1.0  # m: a shorter move is rounding or noise, however fast
_ABSURD = 1e50  # m/s: computing contacts at far higher speeds overflows
_RATE = 20  # steps from which on a host has a rate of its own
_YEARS = 1e8  # s: if nothing happens for this long, the times are Unix times
_IDLE = 0.1  # share of a trace before its first move that `time_zero = "first"` was probably meant to skip
_LATE = 60.0, 20  # s, and usual waits between two contacts: a first one after both suggests another time zero
_BRIDGES = {
    "down": "the host is down",
    "line": "the host moves in a straight line",
    "stay": "the host stays, then jumps",
}
_CHOICES = {
    "unplaced": {"drop": "they are left out", "origin": "they start at 0, 0"},
    "absent": {"down": "they are down meanwhile", "stay": "they wait at their first and last positions"},
    "gaps": _BRIDGES,
    "teleports": _BRIDGES,
    "time_zero": {"first": "time counts from there", "file": "the file's times are kept"},
}


def resolve(movement: Movement, format: Format, source: Source) -> Movement:
    """Apply the options to what a reader found, and list the trouble that remains. Raises TraceError."""
    options = source.options
    if movement.links is None:
        _check_steps(movement, source)
        movement = _unplaced(movement, source)
        if format.takes("absent"):
            movement = _absent(movement, options.absent, format.asks_absent)
        recorded = movement.trajectories
        if format.takes("gaps"):
            movement = _gaps(movement, options)
        if format.holds.motion == "steps" and not options.max_speed:
            movement = movement.replace(notes=(*movement.notes, *_leaps(movement)))
        if format.holds.motion == "steps" and not format.takes("gaps"):
            movement = movement.replace(notes=(*movement.notes, *_holes(movement)))
        movement = _without_idle_years(_teleports(movement, options, recorded))
        if options.time_zero == "file" and (options.absent == "down" or format.lists_present and not options.absent):
            movement = _nobody_before(movement)
    return _time_zero(movement, options.time_zero)


def _check_steps(movement: Movement, source: Source) -> None:
    for name, way in zip(movement.names, movement.trajectories):
        took, length = _legs(way)
        if len(short := took[(took > 0) & (length / _ABSURD > took)]):
            found = f"found a move of host {name} that takes only {short[0]:.3g} s"
            raise TraceError(source.path, None, f"{found}; correct its times")


def _report(movement: Movement, option: str, choice: str | None, found: str, at: float, more: str = "") -> Movement:
    """Add a note if there is a choice, and trouble if there is none."""
    if choice:
        return movement.replace(notes=(*movement.notes, f'{found}: {_CHOICES[option][choice]} ({option} = "{choice}")'))
    choices = " or ".join(f'"{name}" ({effect})' for name, effect in _CHOICES[option].items())
    return movement.replace(trouble=(*movement.trouble, Trouble(option, found, f"use {option} = {choices}{more}", at)))


def _unplaced(movement: Movement, source: Source) -> Movement:
    unplaced, choice = movement.unplaced, source.options.unplaced
    if not unplaced:
        return movement
    ways = dict(zip(movement.names, movement.trajectories))
    ends = np.array([first := _first(movement), max(first, movement.duration)])
    # at z = 0, a host would be far below those with GPS elevations
    height = np.median(np.concatenate([way.points[:, 2:] for way in movement.trajectories]), axis=0)
    for name in unplaced:
        if choice == "drop":
            ways.pop(name, None)
        elif choice == "origin":
            ways.setdefault(name, Trajectory(ends, np.tile((0.0, 0.0, *height), (2, 1))))
    if not ways:
        raise TraceError(source.path, None, 'no host has a starting position; add some, or use unplaced = "origin"')
    names = in_order(list(ways))
    found = f"hosts without a starting position ({len(unplaced)}, the first: host {unplaced[0]})"
    movement = movement.replace(names=names, trajectories=[ways[name] for name in names])
    return _report(movement, "unplaced", choice, found, first)


def _absent(movement: Movement, choice: str | None, ask: bool) -> Movement:
    """Hosts whose records begin late or end early. Where a reader lets a host stay at its end, that is a pause."""
    ways, first = list(movement.trajectories), _first(movement)
    last = max(way.times[-1] for way in ways)
    if choice == "down" and last < movement.duration and any(way.present(after(last)) for way in ways):
        found = f"the records end at {last:.15g} s, but the trace lasts until {movement.duration:.15g} s"
        note = f'{found}: hosts whose records reach that far stay up, in spite of absent = "down"'
        movement = movement.replace(notes=(*movement.notes, note))
    events, standing = [], []
    for host, way in enumerate(ways):
        if not len(way.lives):
            continue
        begin, end, lives = float(way.times[0]), after(way.times[-1]), way.lives.copy()
        late = lives[0, 0] == begin or lives[0, 0] < begin > first and (ask or choice == "down")
        stays = lives[-1, 1] > end <= last and choice == "down"
        early = lives[-1, 1] == end or stays and len(way.times) > 1
        if stays and not early:
            standing.append(movement.names[host])
        if choice == "down":
            lives = _within(lives, begin if late else -np.inf, end if early else np.inf)
        else:
            lives[0, 0], lives[-1, 1] = -np.inf if late else lives[0, 0], np.inf if early else lives[-1, 1]
        if late or early:
            events.append((begin, host, "begins") if late else (float(way.times[-1]), host, "ends"))
            ways[host] = Trajectory(way.times, way.points, lives) if choice else way
    if standing:
        found = f"hosts with only one record ({len(standing)}, the first: host {standing[0]})"
        movement = movement.replace(notes=(*movement.notes, f'{found} stay up after it, in spite of absent = "down"'))
    if choice == "stay" and (gone := [name for name, way in zip(movement.names, ways) if _comes_or_goes(way)]):
        found = f"hosts that the file itself has come or go ({len(gone)}, the first: host {gone[0]})"
        movement = movement.replace(notes=(*movement.notes, f'{found} are down then, in spite of absent = "stay"'))
    if not events:
        return movement
    at, host, verb = min(events)
    found = (
        f"hosts whose records begin late or end early ({len(events)} of {len(ways)}, the first: host "
        f"{movement.names[host]} {verb} at {at:.15g} s)"
    )
    return _report(movement.replace(trajectories=ways), "absent", choice or (None if ask else "down"), found, at)


def _within(lives: np.ndarray, begin: float, end: float) -> np.ndarray:
    lives = lives.clip(begin, end)
    return lives[lives[:, 0] < lives[:, 1]]


def _nobody_before(movement: Movement) -> Movement:
    """Hosts that have the trace's first record are not late. But a run may begin before it, and they are down then."""
    if (first := _first(movement)) <= 0:
        return movement
    ways = [Trajectory(way.times, way.points, _within(way.lives, first, np.inf)) for way in movement.trajectories]
    return movement.replace(trajectories=ways)


def _comes_or_goes(way: Trajectory) -> bool:
    return not len(way.lives) or bool(np.isfinite(way.lives.ravel()[[0, -1]]).any())


def _legs(way: Trajectory) -> tuple[np.ndarray, np.ndarray]:
    """The time (s) and length (m) of each leg; both 0 while the host is absent."""
    took, steps = way.times[1:] - way.times[:-1], way.points[1:] - way.points[:-1]
    there = way.always_present or present_at(way, way.times[:-1] + took / 2)
    return took * there, np.sqrt((steps * steps).sum(axis=1)) * there


def _gaps(movement: Movement, options: Options) -> Movement:
    """Unless the user states a limit, a host that is found at exactly the same position has only paused."""
    legs = [_legs(way) for way in movement.trajectories]
    steps = np.concatenate([took[took > 0] for took, _ in legs])
    if not len(steps):
        return movement
    usual = float(np.median(steps))
    limits = np.array([options.max_gap or max(SHORTEST_GAP, GAP_STEPS * _step(took, usual)) for took, _ in legs])
    long = [took > most + 1e-6 for (took, _), most in zip(legs, limits)]  # in floating point, 0.4 - 0.3 > 0.1
    paused = [(length == 0) & ~_ends_unseen(way) for (_, length), way in zip(legs, movement.trajectories)]
    pauses = np.array([(one & still).sum() for one, still in zip(long, paused)])
    if pauses.any() and options.gaps == "down" and not options.max_gap:
        most = limits[pauses > 0].min()
        found = f"gaps of more than {most:g} s that end where they begin ({pauses.sum()}) are read as pauses"
        movement = movement.replace(notes=(*movement.notes, f"{found}; give max_gap to have the host down then, too"))
    gaps = [np.flatnonzero(one & (~still | bool(options.max_gap))) for one, still in zip(long, paused)]
    most = min((limit for limit, own in zip(limits, gaps) if len(own)), default=limits.max())
    if movement.projected and not (options.gaps or options.max_gap or any(map(len, gaps))):
        movement = movement.replace(notes=(*movement.notes, *_sparse(movement, legs)))
    return _bridge(movement, gaps, "gaps", options.gaps, f"gaps of more than {most:g} s", "max_gap")


def _ends_unseen(way: Trajectory) -> np.ndarray:
    """Which legs end with a mere record of absence. Its position is only a copy of the one before."""
    return np.asarray(~present_at(way, way.times[1:]) & (np.diff(way.times, append=np.inf)[1:] > 0))


def _step(took: np.ndarray, usual: float) -> float:
    """A host's own step (s), if it samples faster than is `usual` in the trace.

    The upper quartile, because among waypoints short pauses can be every other step.
    """
    steps = took[took > 0]
    return min(usual, float(np.quantile(steps, 0.75))) if len(steps) >= _RATE else usual


def _sparse(movement: Movement, legs: list[tuple[np.ndarray, np.ndarray]]) -> Iterator[str]:
    """A note on fixes so far apart that the median step hides every gap. Only in degrees: meters may be waypoints."""
    longest = [float(took[length > 0].max(initial=0.0)) for took, length in legs]
    if max(longest) > GAP_STEPS * SHORTEST_GAP:
        yield (
            f"records are up to {max(longest):.6g} s apart (host {movement.names[int(np.argmax(longest))]}), and hosts "
            'move in straight lines between them; set max_gap and gaps, or confirm it with gaps = "line"'
        )


def _leaps(movement: Movement) -> Iterator[str]:
    """Where each position holds until the next, every move is a jump. Its speed shows in the time between records."""
    found = []
    for name, way in zip(movement.names, movement.trajectories):
        took, length = _legs(way)
        fast = (took[:-1] > 0) & (length[1:] > np.maximum(_NEAR, MAX_SPEED * took[:-1]))
        found += [(way.times[leg + 1], name, length[leg + 1], took[leg]) for leg in np.flatnonzero(fast)[:1]]
    if found:
        at, name, far, short = min(found)
        yield (
            f"hosts get from one record to the next faster than {MAX_SPEED:g} m/s ({len(found)}, the first: host "
            f"{name} at {at:.15g} s, {far:.6g} m in {short:.6g} s), and jump there; check that no position is damaged"
        )


def _holes(movement: Movement) -> Iterator[str]:
    """Where each position holds until the next, lost records look like a pause, but for the long jump after it."""
    for name, way in zip(movement.names, movement.trajectories):
        took, length = _legs(way)
        waited, far = took[:-1][length[1:] > 0], length[1:][length[1:] > 0]
        if len(far) < _RATE:
            continue
        holes = (waited > GAP_STEPS * np.median(waited)) & (far > max(_NEAR, GAP_STEPS * float(np.median(far))))
        if holes.any():
            at = way.times[1:-1][length[1:] > 0][holes][0]
            yield (
                f"host {name} has no record for {waited[holes][0]:.6g} s, so it stands still and jumps "
                f"{far[holes][0]:.6g} m at {at:.15g} s; check that no records are missing"
            )
            return


def _teleports(movement: Movement, options: Options, recorded: Sequence[Trajectory]) -> Movement:
    """Unless the user states a limit, a jump that takes no time is what the file means.

    recorded: the ways before their gaps were bridged, because the jumps of gaps = "stay" are the user's own.
    """
    most, fast, jumps = options.max_speed or MAX_SPEED, [], 0
    for way, own in zip(movement.trajectories, recorded):
        took, length = _legs(way)
        counts = took > 0
        if options.max_speed:
            counts |= np.isin(way.times[1:], own.times[1:][np.diff(own.times) == 0])
        fast.append(np.flatnonzero((length > _NEAR) & (length / most > took) & counts))
        jumps += int((took[fast[-1]] == 0).sum())
    movement = _bridge(movement, fast, "teleports", options.teleports, f"moves faster than {most:g} m/s", "max_speed")
    if jumps and options.teleports in ("down", "line"):
        note = f'teleports that take no time ({jumps}) remain jumps, in spite of teleports = "{options.teleports}"'
        return movement.replace(notes=(*movement.notes, note))
    return movement


def _bridge(
    movement: Movement, legs: list[np.ndarray], option: str, choice: str | None, what: str, limit: str
) -> Movement:
    """Report the given legs of each host, and replace them as chosen."""
    ways = list(movement.trajectories)
    hosts = [host for host, own in enumerate(legs) if len(own)]
    if not hosts:
        if choice in (None, "line"):  # a line is what the host follows anyway
            return movement
        note = f'{option} = "{choice}" has no effect, because there are no {what}; lower {limit} to find some'
        return movement.replace(notes=(*movement.notes, note))
    at, host = min((float(ways[host].times[legs[host][0]]), host) for host in hosts)
    took, length = (column[legs[host][0]] for column in _legs(ways[host]))
    found = (
        f"{what} ({sum(map(len, legs))}, the first: host {movement.names[host]} at {at:.15g} s, "
        f"{length:.6g} m in {took:.6g} s)"
    )
    for host in hosts:
        way, own = ways[host], legs[host]
        if choice == "stay":
            times = np.insert(way.times, own + 1, way.times[own + 1])
            ways[host] = Trajectory(times, np.insert(way.points, own + 1, way.points[own], axis=0), way.lives)
        elif choice == "down":
            ways[host] = _down(way, own[way.times[own] < way.times[own + 1]])
    return _report(movement.replace(trajectories=ways), option, choice, found, at, f", or raise {limit}")


def _down(way: Trajectory, legs: np.ndarray) -> Trajectory:
    """The same path, with the host absent strictly between the ends of the given legs."""
    holes = np.column_stack((np.nextafter(way.times[legs], np.inf), way.times[legs + 1])).ravel()
    edges = np.unique(np.concatenate((way.lives.ravel(), holes, ALWAYS[0])))
    there = present_at(way, edges) & (np.searchsorted(holes, edges, side="right") % 2 == 0)
    return Trajectory(way.times, way.points, edges[np.diff(there, prepend=False)])


def _first(movement: Movement) -> float:
    if movement.links is not None:
        return float(movement.links.up.min()) if len(movement.links) else 0.0
    return min(float(way.times[0]) for way in movement.trajectories)


def _first_change(way: Trajectory) -> float:
    """When a host first moves, arrives or leaves; infinite if it never does."""
    moves = way.times[:-1][(way.points[1:] != way.points[:-1]).any(axis=1)]
    return float(np.concatenate((moves, way.lives[way.lives > 0])).min(initial=np.inf))


def _without_idle_years(movement: Movement) -> Movement:
    """Some formats, such as ns-2, place hosts at 0 s even in Unix time. The trace then begins at its first change."""
    if _first(movement) != 0 or all(way.times[-1] < _YEARS for way in movement.trajectories):
        return movement
    first, ways = min(map(_first_change, movement.trajectories)), []
    if not _YEARS <= first < np.inf:
        return movement
    for way in movement.trajectories:
        kept = slice(np.searchsorted(way.times, first, side="right") - 1 if way.times[0] < first else 0, None)
        ways.append(Trajectory(way.times[kept].clip(min=first), way.points[kept], way.lives))
    return movement.replace(trajectories=ways)


def _idle_beginning(movement: Movement) -> str | None:
    """Words for a long time after 0 s in which nothing begins. ns-2 places its hosts at 0 s, however late they move."""
    if movement.links is None:
        at = min(map(_first_change, movement.trajectories))
        return f"no host moves until {at:.15g} s" if _IDLE * movement.duration < at < np.inf else None
    at = float(movement.links.up[movement.links.up > 0].min(initial=np.inf))
    return f"the next contact begins at {at:.15g} s" if movement.duration / 2 < at < np.inf else None


def _late_contacts(starts: np.ndarray) -> Iterator[str]:
    """A trace of several days may count from the midnight before it. A short run would then see no contact at all."""
    starts, (seconds, waits) = np.unique(starts), _LATE
    if len(starts) > 1 and starts[0] > max(seconds, waits * (usual := np.median(np.diff(starts)))):
        yield (
            f"the first contact begins only at {starts[0]:.15g} s, but later ones about every {usual:.3g} s; "
            'time_zero = "first" would count from there, and "file" confirms these times'
        )


def _time_zero(movement: Movement, choice: str | None) -> Movement:
    """Times before 0 are a warm-up, and the first contact may take a while: neither is trouble by itself."""
    first = _first(movement)
    usual = first <= (0.0 if movement.links is None else movement.duration / 2) and movement.duration >= 0
    if first == 0 and choice == "first" and (idle := _idle_beginning(movement)):
        note = f'time_zero = "first" has no effect, because the first record is at 0 s, but {idle}'
        return movement.replace(notes=(*movement.notes, note))
    if usual and choice is None and movement.links is not None:
        return movement.replace(notes=(*movement.notes, *_late_contacts(movement.links.up)))
    if first == 0 or usual and choice != "first":
        return movement
    if choice == "first":
        ways = [way.counted_from(first) for way in movement.trajectories]
        links = movement.links
        if links is not None:
            links = links.copy()
            links.up = shifted(links.up, first)
            links.down = np.maximum(shifted(links.down, first), links.up)
            ways = [Trajectory(np.zeros(1), way.points[:1], way.lives) for way in ways]
        # a declared duration that ends before the first record can only count from that record
        duration = float(shifted(np.array(movement.duration), first if movement.duration >= first else 0.0))
        movement = movement.replace(trajectories=ways, duration=duration, links=links, zero=first)
    return _report(movement, "time_zero", choice, f"a first record at {first:.15g} s instead of 0", first)
