"""Puts the times of all hosts on one clock, with the alignment of field tests (docs/concepts/clocks.md)."""

import math
from collections import Counter
from collections.abc import Mapping
from statistics import median_high

from roamcast.diagnostics import Diagnostic
from roamcast.emulation.clocks import alignment
from roamcast.emulation.clocks.alignment import MIN_WALL_TIME, ROUNDING, Clock, Observations
from roamcast.experiments.imported.traffic import ExperimentError, Traffic, Transit
from roamcast.mobility.io.tables.times import MIN_UNIX_TIME
from roamcast.topologies.scenario.schema.imported import Imported
from roamcast.util.phrases import abbreviate

SAMPLE_INTERVAL = 1.0  # s; of a pair's messages in this time, only the fastest tells anything about the clocks
# If a host's fastest of so many messages took this many seconds, its clock may as well be ahead.
MIN_MESSAGES, SUSPECT_DELAY = 5, 1.0


def synchronize(traffic: Traffic, imported: Imported) -> None:
    """Convert all times to the reference's clock, unless the hosts share one. Raises ExperimentError."""
    traffic.is_dated |= max(traffic.times()) >= MIN_UNIX_TIME  # A host without a real-time clock may begin in 1970.
    if _has_one_clock(traffic, imported.clocks):
        traffic.notes.append("all hosts are taken to read one clock")
    else:
        _align(traffic, imported.reference)
    for index, reception in enumerate(traffic.receptions):  # A clock's error must not make a latency negative.
        if reception.time < (published := traffic.publications[reception.publication].time):
            traffic.receptions[index] = reception._replace(time=published)


def _has_one_clock(traffic: Traffic, declared: str | None) -> bool:
    if declared == "separate" or (declared is None and traffic.is_dated):
        return False
    fastest: dict[str, float] = {}
    counts = Counter[str]()
    for sender, receiver, sent, heard in traffic.transits:
        if heard < sent - ROUNDING:
            if declared is None:
                return False
            found = f"{receiver} received a message {sent - heard:g} s before {sender} sent it"
            raise ExperimentError(f'imported.clocks: found that {found}; use `clocks="separate"`')
        if sender != receiver:
            fastest[receiver] = min(fastest.get(receiver, math.inf), heard - sent)
            counts[receiver] += 1
    for host, delay in fastest.items():
        if declared is None and delay > SUSPECT_DELAY and counts[host] >= MIN_MESSAGES:
            remedy = 'use `clocks="separate"` if its clock is ahead, or `clocks="shared"` if they were that slow'
            raise ExperimentError(f"all messages took {delay:g} s or more to reach {host}; {remedy} (imported.clocks)")
    return True


def _align(traffic: Traffic, reference: str | None) -> None:
    spans = _spans(traffic)
    if reference is not None and reference not in spans:
        raise ExperimentError(f"imported.reference: found {reference!r}; give one of {abbreviate(list(spans))}")
    clocks = traffic.clocks = _estimate(traffic, spans)
    # What each clock showed when the experiment began.
    zeros = {host: first - clocks[host].run_time(0.0) for host, (first, _) in spans.items()}
    reference = reference or median_high((zero, host) for host, zero in zeros.items())[1]

    def convert(host: str, time: float) -> float:
        if host not in clocks or math.isinf(time):
            return time
        return zeros[reference] + clocks[host].run_time(time - spans[host][0])

    traffic.publications = [row._replace(time=convert(row.host, row.time)) for row in traffic.publications]
    traffic.receptions = [row._replace(time=convert(row.host, row.time)) for row in traffic.receptions]
    traffic.subscriptions = [
        row._replace(start=convert(row.host, row.start), end=convert(row.host, row.end))
        for row in traffic.subscriptions
    ]
    traffic.memberships = [
        row._replace(start=convert(row.host, row.start), end=convert(row.host, row.end)) for row in traffic.memberships
    ]
    traffic.is_dated |= zeros[reference] < 0
    spread = max(zeros.values()) - min(zeros.values())
    traffic.notes.append(f"the hosts' clocks were up to {spread:.6g} s apart, and now follow that of {reference}")
    if not all(math.isfinite(clock.error) for clock in clocks.values()):
        message = "latencies need messages in both directions, or one clock"
        hint = 'if all hosts ran on one machine, or their clocks were synchronized, use `clocks="shared"`'
        traffic.warnings.append(Diagnostic("unaligned-clocks", "", message, hint))


def _spans(traffic: Traffic) -> dict[str, tuple[float, float]]:
    """Return each host's first and last time (s)."""
    times: dict[str, list[float]] = {}
    for publication in traffic.publications:
        times.setdefault(publication.host, []).append(publication.time)
    for sender, receiver, sent, heard in traffic.transits:
        times.setdefault(sender, []).append(sent)
        times.setdefault(receiver, []).append(heard)
    for reception in traffic.receptions:
        times.setdefault(reception.host, []).append(reception.time)
    return {host: (min(own), max(own)) for host, own in sorted(times.items())}


def _estimate(traffic: Traffic, spans: Mapping[str, tuple[float, float]]) -> dict[str, Clock]:
    """Return the clocks, which convert the seconds since each host's first time to those since the first of all."""
    names = list(spans)
    ids = {host: (number, 1) for number, host in enumerate(names)}
    # The alignment distrusts a clock that shows no recent date. Here, hosts without any contact have nothing better.
    lead = max(MIN_WALL_TIME - min(first for first, _ in spans.values()), 0.0) + 1.0
    network = {ids[host]: Observations(0.0, last - first, [first + lead]) for host, (first, last) in spans.items()}
    for sender, receiver, sent, heard in _fastest(traffic.transits):
        sample = sent - spans[sender][0], heard - spans[receiver][0]
        network[ids[receiver]].deliveries[ids[sender]].append(sample)

    aligned = alignment.align(network)
    clocks = dict(aligned.clocks)
    if aligned.conflicts:
        hosts = sorted({names[number] for pair in aligned.conflicts for number, _ in pair})
        message = f"the times of {abbreviate(hosts)} contradict each other, as after a reboot without a real-time clock"
        traffic.warn(message, "import the parts before and after the jump by themselves")
    # A field test leaves out the hosts that it cannot place. Here, their publications are losses, and have to count.
    while rest := {name: observed for name, observed in network.items() if name not in clocks}:
        for name, clock in alignment.align(rest).clocks.items():
            clocks[name] = clock._replace(method=alignment.WALL, error=math.nan)
    return {host: clocks[ids[host]] for host in names}


def _fastest(transits: list[Transit]) -> list[Transit]:
    """Return the fastest message of each sender, receiver and SAMPLE_INTERVAL, in order of time."""
    fastest: dict[tuple[str, str, float], Transit] = {}
    for transit in transits:
        sender, receiver, sent, heard = transit
        key = sender, receiver, sent // SAMPLE_INTERVAL
        best = fastest.setdefault(key, transit)
        if heard - sent < best[3] - best[2]:
            fastest[key] = transit
    return sorted(transit for transit in fastest.values() if transit[0] != transit[1])
