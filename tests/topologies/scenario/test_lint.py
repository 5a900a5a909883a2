"""Warnings about scenarios: their causes, how to silence them, and their appearance in manifest and analysis."""

import json
from dataclasses import asdict

import pytest

from roamcast import topologies
from roamcast.analysis.io import run as analysis_run
from roamcast.analysis.quality.run_files import check_files
from roamcast.diagnostics import Diagnostic
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from roamcast.topologies.scenario import lint, summary
from tests.support.inputs.scenario_files import load_with_files
from tests.support.inputs.scenarios import SCENARIOS, chain, codes, flow

LOG = {"radio.model": "log_distance"}
FAR = {"mobility.positions": [[0, 0], [100, 0], [900, 0]]}
SPARSE = {"hosts.count": 3, "mobility": {"model": "random_waypoint", "area": [30_000, 30_000]}}
CUT = {"faults": [{"at": 9, "link": [0, 2], "action": "cut"}]}
LEASED = {"node.strategy": "leased", "node.hop_delay_max": 0.05}
MAKE_BEFORE_BREAK = {"node.make_before_break": "on"}
SCRIPT = {"run.world": "mininet", "mininet.attached": "mine.py"}
WARNINGS = [
    ("unused-key", "node.gossip_interval", {"node.gossip_interval": 2}, {"node.recovery": "push"}),
    ("unused-key", "node.roam_dwell", {"node.roam_dwell": 9}, {"workload.roam": [2]}),
    ("unused-key", "workload.max_wait", {"workload.max_wait": 5}, {"workload.catch_up": True}),
    ("unused-key", "node.client_age", {"node.client_age": 30}, {"run.world": "netns", "hosts.command": ["a"]}),
    ("unused-key", "workload.payload", flow(payload=1) | {"workload.payload": 9}, {"workload.kinds": 2}),
    ("unused-key", "radio.coherence", LOG | {"radio.shadowing": 0, "radio.coherence": 9}, {"radio.shadowing": 1}),
    ("unused-key", "radio.retries", SCRIPT | {"radio.retries": 1}, {"mininet.attached": ""}),
    ("unused-key", "run.capture_limit", {"run.capture": False, "run.capture_limit": 5000}, {"run.capture": True}),
    ("misplaced-key", "workload.publish[0].event.until", flow(event={"a": 2, "until": 30}), flow(until=30)),
    ("unlimited-hops", "workload.publish[0].radius", flow(radius=149), flow(radius=149, max_hops=1)),
    ("unlimited-hops", "workload.radius", {"workload.radius": 149}, {"workload.radius": 150}),
    ("short-run", "run.duration", {"run.duration": 12}, {"run.duration": 30}),
    ("window-mismatch", "run.window", {"run.window": [0, 60]}, {"run.duration": 70}),
    ("isolated-hosts", "mobility", {"radio.range": 99}, {"radio.range": 100}),
    ("isolated-hosts", "mobility", SPARSE, {"groups.all": {"hosts": [0, 1, 2], "range": 20_000}}),
    ("isolated-hosts", "mobility.positions", FAR, {"hosts.1.range": 800, "hosts.2.range": 800}),
    ("isolated-hosts", "mobility.positions", FAR | LOG, {"hosts.1.tx_power": 40, "hosts.2.tx_power": 40}),
    ("isolated-hosts", "mobility.positions", FAR, {"hosts.2.position": [200, 0]}),
    ("unusable-radio", "radio.loss", {"radio.loss": 0.95}, {"radio.loss": 0.9}),
    ("unusable-radio", "radio.delay", {"radio.delay": 0.3}, {"radio.delay": 0.01}),
    ("node-setting", "node.hello_interval", {"node.hello_interval": 60}, {"run.duration": 900}),
    ("node-setting", "node.time_scale", {"node.time_scale": 200}, {"run.duration": 6000, "run.warm_up": 2000}),
    ("node-setting", "node.time_scale", {"node.time_scale": 200}, {"node.tree": "none", "node.strategy": "flood"}),
    ("node-setting", "node.time_scale", {"radio.data_rate": 5000}, {"radio.data_rate": 1e6}),
    ("node-setting", "node.hop_delay_max", LEASED | {"radio.delay": 0.05}, {"radio.delay": 0.01}),
    ("node-setting", "node.make_before_break", MAKE_BEFORE_BREAK, LOG),
    (
        "node-setting",
        "node.weak_signal",
        MAKE_BEFORE_BREAK | LOG | {"node.weak_signal": -90},
        {"node.weak_signal": -85},
    ),
    ("node-setting", "node.optimize", {"node.optimize": "mst"}, LOG),
    ("node-setting", "node.carry_lifetime", {"node.carry": "epidemic", "node.carry_lifetime": 2}, {"run.deadline": 2}),
    ("ineffective-fault", "faults[0]", CUT, {"hosts.0.range": 200}),
    ("unmeasured-healing", "faults", LEASED | {"faults": [{"at": 59, "action": "corrupt"}]}, {"run.duration": 900}),
    ("incomplete-workload", "workload", flow() | {"workload.subscribe": []}, flow()),
    ("incomplete-workload", "workload", flow() | {"workload.publish": []}, flow()),
    ("overload", "workload.publish[0]", flow(every=0.005, until=6, payload=30_000), flow(payload=30_000)),
]


@pytest.mark.parametrize(("code", "key", "overrides", "fix"), WARNINGS)
def test_a_warning_appears_alone_and_disappears_when_its_cause_is_fixed(code, key, overrides, fix):
    assert [(warning.code, warning.key) for warning in runner.warnings(chain(overrides))] == [(code, key)]
    assert codes(chain(overrides | fix)) == []


def test_a_host_exactly_at_the_range_is_not_isolated():
    assert codes(chain({"mobility.positions": [[210.1, 0], [310.1, 0]], "radio.range": 100})) == []


@pytest.mark.parametrize(("x", "start", "expected"), [(50, 0, ["no-movement"]), (50, 100, []), (0, 0, [])])
def test_a_run_that_misses_the_movement_of_its_trace(tmp_path, x, start, expected):
    (trace := tmp_path / "a.movements").write_text(f"0 0 0 100 0 0 200 {x} 0\n0 0 50 200 0 50\n")
    assert codes(chain({"mobility": {"trace": str(trace), "start": start}})) == expected


@pytest.mark.parametrize("overrides", [{"run.duration": 90}, {"run.deadline": 2}, {"run.warm_up": 0}])
def test_a_saved_window_does_not_follow_overrides(tmp_path, overrides):
    (path := tmp_path / "scenario.toml").write_text(chain({"run.warm_up": 10}).to_toml())
    assert codes(topologies.load(path)) == []
    assert codes(topologies.load(path, overrides)) == ["window-mismatch"]


@pytest.mark.parametrize(("hosts", "expected"), [([2], ["replaced-list"]), ([2, 1], []), ([], [])])
def test_a_list_that_drops_tables_of_the_base(tmp_path, hosts, expected):
    (tmp_path / "base.toml").write_text(chain({"faults": [{"at": 5, "host": 1, "action": "crash"}]}).to_toml())
    faults = ", ".join(f'{{ at = 5, host = {host}, action = "crash" }}' for host in hosts)
    (tmp_path / "top.toml").write_text(f'base = "base.toml"\nfaults = [{faults}]')
    assert codes(topologies.load(tmp_path / "top.toml")) == expected


def test_repeated_warnings_are_counted_and_hide_no_other_code():
    filters = [{"filter": f"b = {k}"} for k in range(lint.MAX_PER_CODE + 2)]
    warnings = runner.warnings(chain(flow() | {"workload.subscribe": filters, "node.gossip_interval": 2}))
    assert [warning.code for warning in warnings] == ["unused-key"] + ["unmatched-filter"] * lint.MAX_PER_CODE
    assert "and 2 similar" in warnings[-1].message


@pytest.mark.parametrize(("code", "hint"), [("unused-keys", 'did you mean "unused-key"'), ("x", "expected the code")])
def test_an_unknown_code_is_refused(code, hint):
    with pytest.raises(topologies.ScenarioError, match=rf'run.ignore_warnings\[0\]: found "{code}"; {hint}'):
        chain({"run.ignore_warnings": [code]})


def test_warnings_that_are_not_ignored_reach_the_manifest_and_the_analysis(tmp_path):
    overrides = {"run.duration": 11, "node.gossip_interval": 2}
    assert codes(chain(overrides)) == ["short-run", "unused-key"]
    scenario = chain(overrides | {"run.ignore_warnings": ["short-run"]})
    [warning] = runner.warnings(scenario)
    path = runner.run(scenario, tmp_path / "run")
    assert json.loads((path / "manifest.json").read_text())["warnings"] == [asdict(warning)]
    assert warning in check_files(analysis_run.read(path))
    assert codes(topologies.load(path / "scenario.toml")) == ["unused-key"]


def test_the_range_and_unexpected_ids_are_in_the_summary_instead():
    scenario = chain(LOG | {"radio.data_sensitivity": -80, "hosts.names": ["1", "2", "3"]})
    ranges, ids = summary.derived_values(scenario)
    assert "196 m" in ranges
    assert "94 m" in ranges
    assert 'host "3" has the id 2' in ids


RUN = "[run]\nduration = 60\n"
THREE_HOSTS = RUN + "[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"


def test_a_corruption_gets_a_warning_if_and_only_if_it_hits_no_running_broker(tmp_path):
    faults = 'faults = [{ at = 0.5, action = "corrupt", chance = 0.3 }, { at = 0.2, action = "crash", host = 0 }]\n'
    outcomes = set()
    for seed in range(8):
        scenario = load_with_files(
            tmp_path, faults + THREE_HOSTS, {"run.seed": seed, "run.duration": 1, "run.deadline": 0.1}
        )
        kinds = set()
        observe(scenario, lambda t, node, kind, fields, kinds=kinds: kinds.add(kind))
        outcomes.add(("corrupted" in kinds, "ineffective-fault" in {w.code for w in runner.warnings(scenario)}))
    assert outcomes == {(True, False), (False, True)}


@pytest.mark.parametrize(
    "name", ["two-days", "one-minute-outage", "ferry", "camera", "base-station", "textbook-waypoint"]
)
def test_correct_scenarios_get_no_warning(name):
    assert codes(topologies.load(SCENARIOS / f"{name}.toml")) == []


@pytest.mark.parametrize(
    "overrides",
    [
        {"run": {"duration": 9000, "deadline": 3600, "grace": 600, "warm_up": 5000}},
        {"run.duration": 9000, "node": {"hello_interval": 60, "rto_max": 30, "channel_give_up": 300}},
        {"run.window": [20, 30]},
        {"radio": {"base_rate": 50_000, "data_rate": 50_000, "range": 15_000}},
        {"radio": {"model": "log_distance", "data_sensitivity": -80}},
        {"mobility.positions": [[0, 0], [0.5, 0], [0.5, 0]]},
        {"hosts.count": 9, "mobility": {"model": "random_waypoint", "area": [500, 500], "speed": [60, 80]}},
        {"hosts.names": ["pi1", "pi2", "pi3"]},
        {"faults": [{"at": 20, "host": 0, "action": "start"}]} | flow(),
        {"workload.kinds": 0},
        flow(day=24, event={"a": 2, "size": {"uniform": [0, 1]}, "on": True}),
    ],
    ids=str,
)
def test_unusual_values_get_no_warning(overrides):
    assert codes(chain(overrides)) == []


def test_a_run_that_can_measure_nothing_gets_one_warning():
    assert codes(topologies.load(SCENARIOS / "late-subscriber.toml")) == ["unmeasured-subscription"]


def messages(overrides, code):
    return {warning.key: warning.message for warning in lint.check(chain(overrides)) if warning.code == code}


@pytest.mark.parametrize(
    ("overrides", "unused"),
    [
        (
            flow() | {"workload": {"publish_interval": 5.0, "start": 1, "hosts": [0], "until": 9, "max_hops": 2}},
            "publish_interval start hosts until max_hops",
        ),
        (
            {"workload": {"publish_interval": 0, "start": 1, "publish_jitter": 0.2, "radius": 900, "event": {"a": 1}}},
            "publish_jitter radius event",
        ),
        (flow() | {"workload.payload": 9}, ""),
        (LOG | {"radio.nakagami_m": 1, "radio.fading": 3}, "fading"),
        (LOG | {"radio.carrier_sense": False, "radio.carrier_sense_range": 900}, "carrier_sense_range"),
        ({"run.world": "mininet", "radio.queue": 9, "radio.retries": 1, "radio.carrier_sense": False}, ""),
        (
            {"churn": {"uptime": 9, "downtime": 1, "start": 5, "time_scale": 2, "assign": "order"}},
            "start time_scale assign",
        ),
        ({"node": {"roam_margin": 0.1, "max_devices": 3, "handoff_wait": 3}}, "roam_margin max_devices handoff_wait"),
    ],
)
def test_each_key_without_an_effect_is_named(overrides, unused):
    assert [key.partition(".")[2] for key in messages(overrides, "unused-key")] == unused.split()


def test_the_load_counts_all_publishers_at_the_rate_of_unicasts():
    def overloaded(hosts, payload):
        generator = {"hosts": hosts, "publish_interval": 0.1, "payload": payload}
        return messages({"workload": generator, "radio": {"base_rate": 1e6, "data_rate": 8e6}}, "overload")

    assert overloaded([0, 1], 40_000) == {}
    assert overloaded([0, 1, 2], 40_000)["workload"].startswith("30 events per second need 1.2")


def test_a_cut_counts_for_a_listed_link_and_for_one_that_shadowing_opens():
    listed = {"radio.links": [{"from": 2, "to": 0, "loss": 0.5}]}
    other = {"radio.links": [{"from": 2, "to": 1, "loss": 0.5}]}
    assert [list(messages(CUT | keys, "ineffective-fault")) for keys in (listed, other)] == [[], ["faults[0]"]]
    assert not messages(CUT | LOG | {"radio.range": 100}, "ineffective-fault")
    assert messages(CUT | LOG | {"radio.range": 100, "radio.shadowing": 0}, "ineffective-fault")


def test_healing_begins_when_the_last_corruption_of_messages_ends():
    def healing(duration):
        faults = [{"at": 9, "action": "corrupt", "what": ["messages"], "duration": duration}]
        keys = {"run.duration": 900, "faults": [*faults, {"at": 20, "action": "corrupt"}]}
        return list(messages(LEASED | keys, "unmeasured-healing"))

    assert (healing(1), healing(890)) == ([], ["faults"])


def test_a_listed_link_ends_a_hosts_isolation_and_the_others_are_named():
    assert messages(FAR, "isolated-hosts") == {"mobility.positions": "no other host is in range of host 2"}
    assert not messages(FAR | {"radio.links": [{"from": 2, "to": 0, "loss": 0.5}]}, "isolated-hosts")


def test_events_with_their_own_lifetime_or_retained_ones_get_no_warning():
    carried = {"node.carry": "epidemic", "node.carry_lifetime": 2}
    assert "node.carry_lifetime" in messages(carried | flow(), "node-setting")
    assert "node.carry_lifetime" not in messages(carried | flow(lifetime=30), "node-setting")
    assert not messages(flow(radius=20, retain=True), "unlimited-hops")


def test_the_warning_about_a_groups_model_names_the_group():
    group = {"hosts": [1], "mobility": {"model": "gauss_markov", "area": [90, 50], "ignore": 0}}
    assert list(messages({"groups.cars": group}, "mobility-model")) == ["groups.cars.mobility.ignore"]


def test_an_absence_is_a_share_of_the_time_from_the_warm_up_to_the_last_deadline(tmp_path):
    def absences(leaves):
        (trace := tmp_path / f"{leaves}.contacts").write_text(f"# roamcast host 1 present 15 {leaves}\n0 1 0 60\n")
        return messages({"mobility": {"trace": str(trace)}, "run.warm_up": 20}, "absent-hosts")

    assert not absences(59.3)
    assert "no position of host 1 for up to 5 % of" in absences(58)["mobility.trace"]


def test_a_repeated_warning_is_shown_once_and_on_one_line():
    warning = Diagnostic("unused-key", "a\nb", "c\td", "e\x1b")
    assert lint.select([warning] * 9, ()) == [Diagnostic("unused-key", r"a\nb", r"c\td", r"e\u001b")]
