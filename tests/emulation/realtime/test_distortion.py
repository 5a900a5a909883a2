"""Which reactions to a late machine make a run invalid. Hosts 0, 1 and 2 hear each other, and beacons take 0.5 s."""

import json
import os
import signal
import time

import pytest

from roamcast import topologies, validity
from roamcast.emulation.realtime import distortion, fidelity
from tests.support import runs
from tests.support.netns import LIMITS, TIMEOUT, clique, needs_netns, node_of, running

LINKS = [(0, "radio_up", {"from": a, "to": b}) for a in range(3) for b in range(3) if a != b]
BREAK = 20.4, 0, "link_lost", {"neighbor": 1, "reason": "unanswered"}
DEPARTURE = 25.0, 2, "mode_changed", {"cause": "losses"}
MEDIUM = 3


@pytest.fixture
def judge(tmp_path):
    def judge(pauses, records, world=(), limit=0.05):
        """Each pause has its process, its start and its length."""
        stats = fidelity.allocate_stats(4)
        for process, start, seconds in pauses:
            stats[process].late(seconds, start)
        (tmp_path / "nodes").mkdir(exist_ok=True)
        changes = [(t, -1, kind, fields) for t, kind, fields in (*LINKS, *world)]
        for name, rows in (("nodes/0.jsonl", records), ("world.jsonl", changes)):
            lines = [json.dumps({"t": t, "node": node, "kind": kind, **fields}) for t, node, kind, fields in rows]
            (tmp_path / name).write_text("\n".join([*lines, '{"kind":"link_lost","cut off']))
        scenario = topologies.load(runs.scenario_file(tmp_path, runs.CHAIN), {"run.fidelity.nodes": limit})
        return distortion.violations(tmp_path, scenario, stats[MEDIUM], stats[:MEDIUM])

    return judge


@pytest.mark.parametrize("process", [0, 1, MEDIUM])
def test_a_sound_link_that_is_given_up_after_a_pause_counts_once(judge, process):
    other_end = 20.9, 1, "neighbor_down", {"neighbor": 0, "reason": "silent"}
    reasons = judge([(process, 20, 0.5)], [BREAK, other_end])
    assert validity.explain(reasons).startswith(
        "the machine fell behind (host 0 gave up its sound link to host 1 at 20.4 s, after pauses in which timers ran "
        "later than run.fidelity.nodes = 50 ms); repeat"
    )


def test_a_roaming_client_that_leaves_its_broker_counts_too(judge):
    [reason] = judge([(1, 20, 0.5)], [BREAK, (20.5, 2, "device_detached", {"broker": 1, "reason": "unanswered"})])
    assert "at 20.4 s, and 1 more" in reason


@pytest.mark.parametrize("pause", [(2, 20, 0.5), (1, 10, 0.5), (1, 21, 0.5), (1, 20, 0.04)])
def test_a_pause_elsewhere_at_another_time_or_within_the_limit_explains_no_break(judge, pause):
    assert judge([pause], [BREAK]) == []


@pytest.mark.parametrize(
    "world",
    [
        [(19, "radio_down", {"from": 1, "to": 0})],
        [(19, "radio_down", {"from": 0, "to": 1}), (20, "radio_up", {"from": 0, "to": 1})],
        [(5, "radio_weak", {"from": 0, "to": 1})],
        [(20, "host_frozen", {"host": 1})],
    ],
)
def test_a_break_that_the_world_explains_is_genuine(judge, world):
    assert judge([(1, 20, 0.5)], [BREAK], world) == []


def test_a_link_that_is_closed_on_purpose_is_no_break(judge):
    assert judge([(1, 20, 0.5)], [(20.4, 0, "link_lost", {"neighbor": 1, "reason": "replaced"})]) == []


def test_a_higher_limit_tolerates_the_pause(judge):
    assert judge([(1, 20, 0.7)], [BREAK, DEPARTURE], limit=0.8) == []


def test_leaving_the_tree_counts_if_recent_pauses_add_up_to_a_beacon_interval(judge):
    [reason] = judge([(1, 15, 0.3), (1, 20, 0.3)], [DEPARTURE])
    assert reason.startswith("the network left the tree at 25.0 s, soon after pauses of 0.6 s")
    assert judge([(1, 5, 0.3), (1, 20, 0.3)], [DEPARTURE]) == []


def test_the_late_actions_of_one_pause_are_merged_and_the_last_pause_covers_the_overflow():
    stats, other = fidelity.allocate_stats(2)
    for second in range(fidelity.MAX_PAUSES + 2):
        stats.late(0.5, second)
        stats.late(0.25, second + 0.25)
    pauses = stats.pauses(0.05)
    assert (len(pauses), pauses[1]) == (fidelity.MAX_PAUSES, pytest.approx((1, 1.5)))
    assert pauses[-1] == pytest.approx((fidelity.MAX_PAUSES - 1, fidelity.MAX_PAUSES + 1.5))
    assert not any(other.counters)


@needs_netns
@pytest.mark.real_time
@pytest.mark.expensive
def test_a_run_whose_node_paused_until_its_neighbors_gave_it_up_is_invalid(tmp_path):
    out = tmp_path / "run"
    with running(clique(tmp_path, {}, limits=LIMITS.replace("nodes = 60", "nodes = 1"), duration=20), out) as process:
        victim = node_of(out, 4)
        time.sleep(4.0)
        os.kill(victim, signal.SIGSTOP)
        time.sleep(2.0)
        os.kill(victim, signal.SIGCONT)
        process.communicate(timeout=TIMEOUT)
    assert process.returncode == 3
    assert "gave up its sound link" in " ".join(runs.manifest(out)["fidelity"]["invalid_because"])
