"""The files of Mininet-WiFi's replayingMobility example, one per host: docs/reference/formats/simulators.md."""

import re

from roamcast.mobility.io.base import Capabilities, Files, Format, Match, Source, Target
from roamcast.mobility.io.samples import Samples
from roamcast.mobility.io.sampling import points_at, sample_times
from roamcast.mobility.io.simulators.common import FROM_0, content_lines, line_error, numbers
from roamcast.mobility.io.textfile import TraceError, base_name
from roamcast.mobility.movement import Movement

_MEASURED = re.compile("rssi|throughput|bandwidth", re.IGNORECASE)  # these also have two numbers per line


def _read(source: Source) -> Movement:
    samples = Samples(source)
    step = source.options.step
    others = {path.name: word[0] for path in source.files if (word := _MEASURED.search(path.name))}
    if len(others) == len(source.files):
        found = f"by its name, this is Mininet-WiFi's replay of {min(others.values())} over time, which has no movement"
        raise TraceError(source.path, None, f"{found}; rename it if its lines are `x y`")
    if step is None:
        found = "looks like Mininet-WiFi's replay, with two numbers per line and no times"
        raise TraceError(
            source.path, None, f"{found}; if they are x and y, give step, the seconds per line (1 / speed)"
        )
    source.count("replays of RSSI or throughput skipped", len(others))
    for path in source.files:
        if path.name in others:
            continue
        host = samples.begin(path)
        samples.declare(1, host, once=True)
        for count, (line, text) in enumerate(content_lines(path)):
            if len(words := text.split()) != 2:
                raise line_error(path, line, "x y")
            samples.add(line, host, count * step, *numbers(path, line, words))
    return samples.movement(stay=True, hold=True)


def _write(movement: Movement, target: Target) -> Files:
    times = sample_times(movement, target)
    packing = target.path.name.removeprefix(base_name(target.path))
    if times[0]:
        found = f"the movement begins at {times[0]:.15g} s, but a replay begins at 0"
        raise TraceError(target.path, None, f'{found}; use time_zero = "first"')
    return {
        target.path / f"{name}.dat{packing}": "".join(f"{x} {y}\n" for x, y in points_at(trajectory, times).tolist())
        for name, trajectory in zip(movement.names, movement.trajectories)
    }


FORMAT = Format(
    name="mininet-wifi",
    title="Mininet-WiFi's replay",
    endings=(".dat",),
    recognize=lambda head: Match.MAYBE if head.numbers and len(head.numbers[0]) == 2 else Match.NO,
    read=_read,
    write=_write,
    capabilities=Capabilities(motion="steps", names=FROM_0, first_id=1),
    options=("step", "absent", "unplaced"),
    folder=True,
)
