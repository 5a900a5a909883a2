"""The positions in the XML that ns-3's AnimationInterface writes for NetAnim: docs/reference/formats/simulators.md."""

import numpy as np

from roamcast.mobility.io.base import Format, Source
from roamcast.mobility.io.samples import Samples
from roamcast.mobility.io.simulators.common import sure_if
from roamcast.mobility.io.textfile import Truncated
from roamcast.mobility.io.xmlfile import elements
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

_UNREPORTED = 2.0  # m: ns-3 reports a host only when a coordinate passes a whole meter
# With each of these, ns-3 notes a position without writing it. Its poll then misses the move, so silence is no pause.
_PACKETS = ("p", "pr", "wp", "wpr")


def _read(source: Source) -> Movement:
    samples = Samples(source)
    has_packets = False
    try:
        for opens, element in elements(source.path):
            if opens and element.tag == "node":
                samples.add(element.line, element.require("id"), 0.0, element.number("locX"), element.number("locY"))
            elif opens and element.tag == "nu" and element.attributes.get("p") == "p":
                samples.add(element.line, element.require("id"), *map(element.number, "txy"))
            has_packets |= element.tag in _PACKETS
    except Truncated as error:
        source.accept_truncation(error)
    movement = samples.movement(stay=True, jumps=True)
    steps = np.concatenate([np.diff(path.times) for path in movement.trajectories])
    if has_packets or not steps.any():
        return movement
    poll = float(np.median(steps[steps > 0]))
    return movement.replace(trajectories=[_with_pauses(path, poll, source) for path in movement.trajectories])


def _with_pauses(path: Trajectory, poll: float, source: Source) -> Trajectory:
    """Let a host wait while it is not reported. ns-3 looks at all hosts every `poll` seconds."""
    lengths = np.hypot(*np.diff(path.points, axis=0).T)
    legs = np.flatnonzero((np.diff(path.times) > 2 * poll) & (lengths > _UNREPORTED))
    source.count(f"pauses ended {poll:g} s before the next position", len(legs))
    times = np.insert(path.times, legs + 1, path.times[legs + 1] - poll)
    return Trajectory(times, np.insert(path.points, legs + 1, path.points[legs], axis=0), path.presence)


FORMAT = Format(
    name="netanim",
    title="ns-3's animation for NetAnim",
    endings=(".netanim.xml",),
    recognize=lambda head: sure_if(head.tags[:1] == ["anim"]),
    read=_read,
    options=("truncated",),
)
