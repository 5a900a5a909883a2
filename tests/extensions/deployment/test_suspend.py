"""Collecting walks with known true times, in which clocks drift and hosts are suspended."""

import json
from collections.abc import Callable, Mapping

import pytest

from roamcast.analysis.io.run import read
from roamcast.analysis.quality.run_files import changed_files
from roamcast.emulation.clocks.alignment import Observations
from roamcast.extensions.deployment.collect import CollectResult, collect
from roamcast.extensions.deployment.suspend import Jump, Suspensions
from roamcast.node.config import NodeConfig
from roamcast.node.host.recording.log_compaction import compact
from tests.support.inputs.field_logs import (
    WALK,
    node_records,
    record,
    write,
    written,
)

DELAY = 0.005  # s, of every event


def walk(
    tmp_path,
    until: int,
    rates: list[float],
    near: Callable[[int, int, float], bool] = lambda a, b, t: True,
    asleep: Mapping[int, list[tuple[int, int]]] = {},
    set_by: Callable[[int, float], float] = lambda node, t: 0.0,
) -> CollectResult:
    """Collect a walk in which node 1 receives node 0's events while they are `near`, directly or via node 2.

    `set_by` gives the seconds by which a wall clock is ahead.
    """
    incarnations: dict[int, list[dict]] = {node: [] for node in range(len(rates))}

    def own(node: int, t: float) -> float:
        return rates[node] * (t - sum(end - begin for begin, end in asleep.get(node, ()) if t >= end))

    def awake(t: float, *nodes: int) -> bool:
        return not any(begin <= t < end for node in nodes for begin, end in asleep.get(node, ()))

    def add(node: int, t: float, kind: str, **fields: object) -> None:
        if awake(t, node):
            incarnations[node].append(record(own(node, t), node, kind, **fields))

    for node in incarnations:
        add(node, 0, "node_started", epoch=1, version="1")
        for t in range(0, until, 30):
            add(node, t, "clock", unix_time=WALK + t + set_by(node, t))
            add(node, t + 2, "datagram_sent", counter=t)
            for other in incarnations:
                if other != node and awake(t, node) and near(min(node, other), max(node, other), t):
                    add(other, t + 2.001, "datagram_heard", peer=node, epoch=1, counter=t)
        add(node, until, "node_stopped", epoch=1)
    for t in range(7, until, 30):
        event = {"client": "a", "event": f"0.1.{t}"}
        add(0, t, "published", **event, bytes=0, attributes=[])
        if awake(t, 0) and (near(0, 1, t) or (len(incarnations) > 2 and near(0, 2, t) and near(1, 2, t))):
            add(1, t + DELAY, "delivered", **event, hops=1, published=own(0, t), recovered=False)
    files = {f"n{node}": sorted(incarnation, key=lambda one: one["t"]) for node, incarnation in incarnations.items()}
    return collect([write(tmp_path / "in", **files)], tmp_path / "run", NodeConfig())


def delays(result: CollectResult) -> list[float]:
    return [one["t"] - one["published"] for one in written(result.path)[1] if one["kind"] == "delivered"]


@pytest.mark.parametrize("drift", [3e-5, -3e-5])
def test_a_pair_that_separates_stays_aligned_through_its_relay(tmp_path, drift):
    result = walk(tmp_path, 1800, [1, 1 + drift, 1 - 1e-5], lambda a, b, t: (a, b) != (0, 1) or t < 100)
    assert delays(result) == pytest.approx([DELAY] * 60, abs=0.002)
    assert result.notes == []


@pytest.mark.parametrize(
    "asleep",
    [
        {1: [(300, 600)]},
        {0: [(300, 330)]},
        {0: [(120, 240), (600, 900)]},
        {0: [(120, 240)], 1: [(600, 900)]},
        {0: [(300, 600)], 1: [(390, 510)]},
    ],
)
def test_the_times_of_a_suspended_host_are_corrected(tmp_path, asleep):
    result = walk(tmp_path, 1200, [1, 1], asleep=asleep)
    assert result.duration == pytest.approx(1200, abs=0.01)
    assert delays(result) == pytest.approx([DELAY] * len(delays(result)), abs=0.002)
    assert [note.partition(",")[0] for note in result.notes] == [
        f"node {node} slept from {begin:.1f} to {end:.1f} s" for node, spans in asleep.items() for begin, end in spans
    ]
    assert json.loads((result.path / "manifest.json").read_text())["started"][:19] in (
        "2023-11-14T22:13:20",
        "2023-11-14T22:13:19",
    )


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("sleeper", [0, 1, 2])
@pytest.mark.parametrize("off", [-0.9, 0.02, 0.5])
def test_datagrams_measure_a_suspend_that_the_wall_clock_has_rounded(tmp_path, sleeper, off):
    asleep = {sleeper: [(300, 330)]}

    def relayed(a, b, t):
        return b == 2

    result = walk(tmp_path, 600, [1] * 3, relayed, asleep, lambda node, t: off * (node == sleeper and t >= 330))
    assert delays(result) == pytest.approx([DELAY] * len(delays(result)), abs=0.002)
    assert len(result.notes) == 1
    assert max(clock.error for clock in result.clocks.values()) < 0.02


@pytest.mark.parametrize("off", [-0.9, 0.5])
def test_the_bound_covers_a_suspend_that_no_clock_has_measured(tmp_path, off):
    asleep = {0: [(300, 390)], 1: [(330, 360)]}
    result = walk(tmp_path, 600, [1, 1], asleep=asleep, set_by=lambda node, t: off * node * (t >= 360))
    assert sum(clock.error for clock in result.clocks.values()) >= abs(off)


@pytest.mark.parametrize("seconds", [0.3, 1.9])
def test_a_short_suspend_is_corrected_too(tmp_path, seconds):
    result = walk(tmp_path, 600, [1, 1], asleep={1: [(300 - seconds, 300)]})
    assert delays(result) == pytest.approx([DELAY] * 20, abs=0.002)
    assert [note[:12] for note in result.notes] == ["node 1 slept"]


def test_events_queued_for_a_suspended_host_do_not_rule_out_the_suspend():
    sleeper = Observations(wall_offsets=[WALK, WALK + 4], zero=3600)
    other = Observations()
    jump = Jump(12.0, 4.0)
    sleeper.deliveries[0, 1] = [(t / 5, t / 5) for t in range(60)] + [(12 + k / 5, 12.0) for k in range(20)]
    sleeps = Suspensions({(0, 1): other, (1, 1): sleeper}, {(1, 1): [jump]})
    assert jump in sleeps.confirmed[1, 1] + sleeps.undecided[1, 1]


def test_a_suspend_is_not_hidden_by_that_of_a_neighbor_between_two_samples():
    sleeper = Observations(wall_offsets=[WALK, WALK + 4.4], zero=3600)
    other = Observations(wall_offsets=[WALK, WALK + 5.7], zero=3600)
    sleeper.sent = {1: 10.0, 2: 30.0, 3: 50.0}
    other.heard[0, 1] = [(1, 10.0), (2, 34.4), (3, 48.7)]
    sleeps = Suspensions({(0, 1): sleeper, (1, 1): other}, {(0, 1): [Jump(20, 4.4)], (1, 1): [Jump(40, 5.7)]})
    assert sleeps.confirmed[0, 1] + sleeps.undecided[0, 1] == [Jump(20, 4.4)]


def test_a_suspend_before_the_first_contact_is_reported(tmp_path):
    [note] = walk(tmp_path, 900, [1, 1], lambda a, b, t: t > 700, {1: [(120, 600)]}).notes
    assert note.startswith("node 1: its wall clock jumped ahead by 480.0 s at 600.0 s; if the host slept")


def test_a_suspend_in_the_first_minute_is_reported_after_a_publication(tmp_path):
    [note] = walk(tmp_path, 900, [1, 1], lambda a, b, t: t > 700, {0: [(40, 600)]}).notes
    assert note.startswith("node 0: its wall clock jumped ahead by 560.0 s")


def test_setting_the_clock_from_1970_after_a_publication_is_not_a_suspend(tmp_path):
    result = walk(tmp_path, 600, [1, 1], lambda a, b, t: t >= 100, set_by=lambda node, t: -WALK * (t < 30))
    assert result.notes == []


@pytest.mark.parametrize(("uptime", "doubted"), [(20.0, False), (3600.0, True)])
def test_a_jump_in_the_first_minute_is_reported_long_after_booting(uptime, doubted):
    incarnation = Observations(wall_offsets=[WALK, WALK + 500], machine="a", zero=uptime)
    assert bool(Suspensions({(0, 1): incarnation}, {(0, 1): [Jump(40, 500)]}).undecided) == doubted


def test_equal_suspends_of_two_hosts_are_both_reported(tmp_path):
    result = walk(tmp_path, 1200, [1] * 3, lambda a, b, t: b < 2 or t > 900, {0: [(300, 600)], 1: [(300, 600)]})
    assert [note.partition(" by ")[0] for note in result.notes] == [
        f"node {node}: its wall clock jumped ahead" for node in (0, 1)
    ]


@pytest.mark.parametrize(("at", "met"), [(300, 0), (30, 100)])
def test_setting_the_clock_during_a_contact_or_after_boot_is_not_a_suspend(tmp_path, at, met):
    result = walk(tmp_path, 600, [1, 1], lambda a, b, t: t >= met, set_by=lambda node, t: -900.0 * node * (t < at))
    assert result.notes == []
    assert result.duration == pytest.approx(600, abs=0.01)


@pytest.mark.extended
def test_every_incarnation_has_its_clock_in_the_manifest(tmp_path):
    """The analysis uses a node's worst incarnation, so a missing one would understate the error bound."""
    incarnations = [
        record(t, 0, kind, **fields)
        for k in range(1, 71)
        for t, kind, fields in (
            (0, "node_started", {"epoch": k, "version": "1"}),
            (0, "clock", {"unix_time": WALK + 10 * k}),
            (5, "node_stopped", {"epoch": k}),
        )
    ]
    result = collect(
        [write(tmp_path / "in", n0=incarnations, n1=node_records(1, None, until=800))], tmp_path / "run", NodeConfig()
    )
    assert len(json.loads((result.path / "manifest.json").read_text())["clocks"]) == len(result.clocks) == 71


def test_records_that_are_added_to_a_collected_walk_are_reported(tmp_path):
    result = walk(tmp_path, 60, [1, 1])
    write(result.path / "nodes", n5=node_records(5, None))
    assert "nodes/5.jsonl" in changed_files(read(result.path))


def test_records_removed_by_compaction_are_counted_per_walk(tmp_path):
    def incarnation(node: int, epoch: int, day: int) -> list[dict]:
        *before, stop = node_records(node, 1 - node, epoch, WALK + 86400 * day, until=20)
        cheap = record(30, node, "duplicate", event=f"{1 - node}.{epoch}.1", link=None, published=None)
        return [*before, *[cheap] * (day + 2), stop]

    cards = write(
        tmp_path / "in", **{f"n{node}": incarnation(node, 900, 0) + incarnation(node, 7, 1) for node in (0, 1)}
    )
    list(compact(cards / "0.jsonl"))
    for number, lost in ((1, [2]), (2, [3])):
        result = collect([cards], tmp_path / f"run{number}", NodeConfig(), number)
        assert [one["records"] for one in written(result.path)[0] if one["kind"] == "records_thinned"] == lost


def test_a_compacted_segment_is_not_mistaken_for_a_truncated_one(tmp_path):
    *before, stop = node_records(0, None, until=20)
    cards = write(tmp_path / "in", n0=[*before, record(30, 0, "duplicate", event="1.1.1", link=None, published=None)])
    segment = (cards / "0.jsonl").rename(cards / "0.jsonl.1")
    write(cards, n0=[record(30, 0, "segment_started", segment=2, repeated_lines=1), before[0], stop])
    list(compact(segment))
    assert collect([cards], tmp_path / "run", NodeConfig()).notes == []


def test_each_time_gains_the_sleeps_of_its_own_clock_so_far():
    sleeps = Suspensions({}, {})
    sleeps.confirmed.update({(0, 1): [Jump(10, 100), Jump(20, 1000)], (1, 1): [Jump(5, 7)]})
    observed = Observations(0, 30, [WALK, WALK + 1100], {1: 9, 2: 10, 3: 25})
    observed.heard[1, 1] = [(4, 9), (5, 15)]
    observed.deliveries[1, 1] = [(4, 15), (6, 25)]
    sleeps.correct((0, 1), observed)
    assert observed == Observations(
        0, 1130, [WALK], {1: 9, 2: 110, 3: 1125}, {(1, 1): [(4, 9), (5, 115)]}, {(1, 1): [(4, 115), (13, 1125)]}
    )
