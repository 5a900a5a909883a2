"""Workloads, faults and radios that do something else than they seem to: the run is right, or a note says why."""

from __future__ import annotations

import math
import tomllib
from types import SimpleNamespace

import numpy as np
import pytest

from roamcast import mobility, topologies
from roamcast.cli import tracetext
from roamcast.emulation import runner
from roamcast.emulation.radio.medium import Medium, propagation_of
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload import driver, schedule
from roamcast.emulation.worlds.mininet.carrier import Truth
from roamcast.emulation.worlds.sim.observe import observe
from roamcast.mobility import statistics
from roamcast.topologies.scenario import Publish
from tests.topologies.test_notes import FAR, FLOW, LOG, ROW, WANT, fault, notes

CORRUPT = '[[faults]]\nat = 20\naction = "corrupt"\n'
PASSING = "0 0 0 60 0 0\n0 600 0 60 0 0\n0 0 50 60 0 50\n"  # host 1 comes into range at 45 s


def link(at: float, action: str, pair: str = "[0, 1]") -> str:
    return f'[[faults]]\nat = {at}\nlink = {pair}\naction = "{action}"\n'


def trace(tmp_path, text: str, name: str = "ways.movements", more: str = "") -> str:
    (tmp_path / name).write_text(text)
    return f'[mobility]\ntrace = "{name}"\n{more}'


def pair(**radio) -> topologies.Scenario:
    return topologies.build({"run": {"duration": 60}, "mobility": {"positions": [[0, 0], [9, 0]]}, "radio": radio})


@pytest.mark.parametrize(("odd", "told"), [
    ({"run": "warm_up = 25", "tail": FLOW.replace("'a > 1'", "'a > 1'\nuntil = 30")},
     "workload.subscribe[0]: with seed 1, no other host publishes a matching event in run.window"),
    ({"run": "warm_up = 25", "tail": FLOW + ROW.format("hosts = [1]\nburst = 3")},
     "workload.publish[1]: with seed 1, it publishes no event from 25 to 50 s"),
    ({"tail": WANT + ROW.format("hosts = [1]\nat = 20\nburst = 50\ngap = 1")},
     "workload.publish[0].burst: it lasts 49 s or more, so its events from 60 s on are not published"),
    ({"tail": WANT + ROW.format("every = 1\nburst = 20")}, "workload.publish[0].gap: a burst lasts 1.9 s"),
    ({"tail": WANT + ROW.format("at = 20\nburst = 2")}, "workload.publish[0]: 3 events are published at the same time"),
    ({"tail": WANT + ROW.format("every = 5\nspread = 0\non = 9\noff = 9")}, "workload.publish[0]: 3 events are"),
    ({"tail": WANT + ROW.format("every = 5\nday = 30\nnight = 1")}, "workload.publish[0].night: 1, so the rate"),
    ({"tail": WANT + ROW.format("every = 5\npayload = { choice = [-50, 90] }")},
     "workload.publish[0].payload: 50% of its draws are below 0"),
    ({"tail": WANT + ROW.format("every = 5\npayload = { choice = [0, 60000] }")},
     "workload.publish[0].payload: 50% of its draws are above 32,768"),
    ({"tail": WANT + ROW.format("every = 5\npayload = { walk = [10, 50] }")},
     "workload.publish[0].payload: the walk may go below 0"),
    ({"tail": FLOW.replace("'a > 1'", "'a > 1'\non = 30\noff = { normal = [5, 20] }")},
     "workload.subscribe[0].off: 40% of its draws are below 0"),
    ({"tail": FLOW.replace("'a > 1'", "'a > 1'\non = 20\noff = 900")}, "workload.subscribe[0].off: at least 900 s, "
     "but the run ends at 60 s, so a subscription does not come back, and hosts that begin in a pause may never"),
    ({"tail": "[workload]\nuntil = 10\npublish_interval = 40"},
     "workload.publish_interval: 40 s, but the generator runs for 10 s, so about 75%"),
    ({"tail": "[workload]\nkinds = 2\n[[workload.subscribe]]\nuntil = 30\nfilter = \"kind='k01'\""},
     "workload.subscribe[0].until: hosts to which the generator gave the same filter"),
    ({"tail": fault(10, 1, "crash") + CORRUPT + "hosts = [1, 2]"},
     "faults[1]: at 20 s, host 1 is down because of [[faults]], so nothing is corrupted there"),
    ({"run": 'world = "netns"', "tail": fault(10, 1, "freeze") + fault(20, 1, "crash") + fault(30, 1, "start")
      + "state_from = 15"}, "faults[2].state_from: at 15 s, host 1 is down"),
    ({"run": 'world = "netns"', "tail": fault(10, 1, "freeze")}, 'faults: host 1 has no "thaw"'),
    ({"mobility": FAR, "tail": fault(5, 1, "crash") + link(10, "cut") + link(20, "restore") + fault(20, 1, "start")},
     "faults[1]: while their link is cut, from 10 to 20 s, hosts 0, 1 are out of range of each other or one is down"),
    ({"mobility": "[mobility]\narea = [30000, 30000]", "tail": link(10, "cut")},
     "faults[0]: hosts 0, 1 are out of range of each other throughout the run"),
    ({"tail": "[radio]\nloss = 0.95"}, "radio.loss: a loss of 0.95 lets fewer than 10% of the frames through"),
    ({"mobility": FAR.replace("200", "900"), "tail": LOG}, "mobility.positions: host 2 is out of range of everybody"),
])  # fmt: skip
def test_it_is_told(tmp_path, odd, told):
    found = notes(tmp_path, **odd)
    assert any(note.startswith(told) for note in found), found


@pytest.mark.parametrize(("tail", "untrue"), [
    (WANT + ROW.format("hosts = [1]\nat = 20\nburst = 9\ngap = 1\nuntil = 25"), "has no effect"),
    ("[workload]\nkinds = 9\nevent.a.uniform = [0, 9]\n[[workload.subscribe]]\nfilter = 'kind = \"k01\" and a = 5'",
     "no event of the workload matches"),
    ("[workload]\nlog = 'long.csv'\n" + WANT, "expected"),
])  # fmt: skip
def test_nothing_untrue_is_told(tmp_path, tail, untrue):
    (tmp_path / "long.csv").write_text("time,host,a\n" + "".join(f"{k / 300},0,2\n" for k in range(2000)))
    assert not [note for note in notes(tmp_path, tail) if untrue in note]


@pytest.mark.parametrize(("until", "told"), [(40, True), (50, False)])
def test_a_cut_needs_a_link_while_it_lasts(tmp_path, until, told):
    found = notes(tmp_path, link(10, "cut") + link(until, "restore"), mobility=trace(tmp_path, PASSING))
    assert any(note.startswith("faults[0]: while their link is cut") for note in found) == told


@pytest.mark.parametrize(("last", "more", "told"), [
    ("0 0 90 60 0 90\n0 0 0 60 50 0\n", "", "no host moves in it"),  # only the host that is left out moves
    ("0 0 90 10 9 90 80 9 90 90 0 90\n", "start = 15", "no host moves in this run: all pause from 15 to 75 s"),
    ("0 0 90 50 0 90 60 9 90\n", "", "no host moves until 50 s of it"),
])  # fmt: skip
def test_a_trace_is_judged_by_what_is_replayed(tmp_path, last, more, told):
    ways = trace(tmp_path, "0 20 0 60 20 0\n0 50 0 60 50 0\n" + last, more=more)
    assert any(note.startswith(f"mobility.trace: {told}") for note in notes(tmp_path, mobility=ways))


@pytest.mark.parametrize(("keys", "times"), [
    ({"every": 0.7, "until": 2.1}, [0, 0.7, 1.4]),
    ({"burst": 9, "gap": 0.3, "until": 0.9}, [0, 0.3, 0.6]),
    ({"every": 0.3, "on": 0.9, "off": 1.2}, [0, 0.3, 0.6, 2.1, 2.4, 2.7]),
])  # fmt: skip
def test_rounding_puts_no_event_before_the_end_at_which_it_is_due(keys, times):
    assert list(schedule.publication_times(Publish(event={"a": 1}, **keys), 0, 0, 0, 1, 1, 4.0)) == times


def test_a_link_that_passes_a_tenth_of_the_frames_exists():
    scenario, kinds = pair(loss=0.9), []
    Medium(Clock(), scenario.movement(), scenario.radio, 1, print, lambda kind, **fields: kinds.append(kind))
    assert kinds == ["radio_up"] * 2 and not any("radio.loss" in note for note in runner.notes(scenario))


def test_shadowing_is_correlated_as_the_docs_say():
    scenario = pair(model="log_distance", coherence=1)
    model = propagation_of(scenario.radio, scenario.movement(), 1)
    values = np.array([model.shadowing(0, 1, k / 8) for k in range(40_000)])
    after_one, after_two = (np.corrcoef(values[lag:], values[:-lag])[0, 1] for lag in (8, 16))
    assert (after_one, after_two) == pytest.approx((1 / math.pi, 0), abs=0.05)


@pytest.mark.parametrize("restarts", [False, True])
def test_mininet_keeps_the_radio_of_a_host_that_restarts_at_once(restarts):
    scenario, clock, on = pair(), Clock(), {0: True}
    plan = SimpleNamespace(scenario=scenario, movement=scenario.movement(), late=set)
    air = Truth(clock, plan, lambda kind, **fields: None, on.__setitem__)
    air.host_leaves(0)
    if restarts:
        air.host_up(0)
    clock.run(1.0)
    assert on[0] == bool(air.neighborhood.of[0]) == restarts


def test_check_counts_no_events_of_hosts_without_a_node():
    tables = {"run": {"duration": 60, "world": "netns"}, "mobility": {"positions": [[0, 0], [9, 0]]}}
    tables |= {"hosts": {"1": {"node": False}}, "workload": {"publish": [{"event": {"a": 1}}]}}
    assert driver.expected(topologies.build(tables)) == "1 publication"


def test_mininet_has_no_medium_to_be_late(tmp_path):
    found = notes(tmp_path, run='world = "mininet"\n[run.fidelity]\nmedium = 0.5')
    assert any(note.startswith("run.fidelity.medium: has no effect") for note in found)


def test_hosts_that_stay_up_after_their_last_record_are_told(tmp_path):
    (tmp_path / "ways.params").write_text("duration=60\n")
    ways = trace(tmp_path, "0 0 0 30 9 0\n0 0 50 35 9 50\n0 50 0 40 50 9\n", more='absent = "down"')
    assert any(
        "the records end at 40 s, but the trace lasts until 60 s" in one for one in notes(tmp_path, mobility=ways)
    )


def test_a_step_that_stretches_no_contact_is_told(tmp_path):
    contacts = trace(tmp_path, "0 1 0 60\n1 2 5 60\n", "few.contacts", "step = 120")
    assert any("step has no effect" in note for note in notes(tmp_path, mobility=contacts))


def test_the_scenario_that_inspect_suggests_replays_what_it_describes(tmp_path):
    (tmp_path / "late.contacts").write_text("0 1 90000 90100\n")
    keys = {"trace": str(tmp_path / "late.contacts"), "time_zero": "file"}
    lines = tracetext.scenario(mobility.read(keys["trace"], time_zero="file"), keys, None)
    assert topologies.build(tomllib.loads("\n".join(lines[1:]))).movement().links.tolist() == [(0, 1, 0, 100)]


@pytest.mark.parametrize("away", [1e-5, 1e-4, 1e-3, 1.0])
def test_a_host_is_in_range_again_however_briefly_it_was_absent(tmp_path, away):
    text = f"# roamcast host 0 present -inf 5 {5 + away} inf\n0 1 0 12\n"
    (tmp_path / "brief.contacts").write_text(text)
    tables = {"run": {"duration": 12}, "mobility": {"trace": str(tmp_path / "brief.contacts")}}
    kinds = []
    observe(topologies.build(tables), lambda t, node, kind, fields: kinds.append(kind), None)
    assert (kinds.count("radio_up"), kinds.count("radio_down")) == (4, 2)


def test_a_flood_sends_no_unicast():
    tables = {"run": {"duration": 12}, "mobility": {"positions": [[0, 0], [100, 0], [200, 0]]}}
    tables |= {"node": {"tree": "none", "strategy": "flood"}, "radio": {"loss": 0.3}}
    tables["faults"] = [{"at": 6, "host": 1, "action": "stop"}, {"at": 7, "host": 1, "action": "start"}]
    counts = []
    observe(topologies.build(tables), lambda t, node, kind, fields: counts.append(fields.get("unicasts")))
    assert set(counts) == {None, 0}


def test_statistics_of_a_contact_trace_leave_out_absent_hosts(tmp_path):
    lives = "# roamcast host 0 present 2 4 6 inf\n# roamcast host 1 present -inf 7\n"
    (tmp_path / "few.contacts").write_text(lives + "0 1 0 10\n0 2 4 6\n1 2 3 3\n1 2 7 7\n2 3 0 10\n")
    movement = mobility.read(tmp_path / "few.contacts")
    assert movement.contacts(1).tolist() == [(2, 3, 0, 10), (0, 1, 2, 4), (1, 2, 3, 3), (0, 1, 6, 7)]
    assert statistics.network(movement, 1, 0, 10).partitions.min() == 2
