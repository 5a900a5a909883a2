"""A collected walk in the analysis and back in the simulator."""

import json
import tomllib

import pytest

from roamcast import topologies
from roamcast.analysis import load
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.emulation.workload.plan import all_events
from roamcast.extensions.deployment import replay
from roamcast.extensions.deployment.collect import collect
from roamcast.extensions.deployment.history import History
from roamcast.node.config import NodeConfig
from roamcast.node.filters.location.attributes import AREA, RADIUS
from tests.support import runs
from tests.support.guest import require_mininet, roamcast
from tests.support.inputs import walks
from tests.support.inputs.field_logs import HASH, WANTED, node_records, record, with_records, write

POWER_CUT = [{"at": 30.0, "host": 2, "action": "crash"}, {"at": 45.0, "host": 2, "action": "start"}]


def simulate(scenario, out):
    return analyse_run(runner.run(scenario, out)).numbers


def test_the_scenario_has_the_contacts_outages_and_workload_of_nodes_with_any_ids(tmp_path):
    other = {"client": "b", "hash": HASH}
    first = with_records(
        node_records(3, 17),
        record(1, 3, "contact_up", peer=17),
        record(5, 3, "subscribed", filter='kind = "walk"', constraints=WANTED, **other),
        record(9, 3, "unsubscribed", **other),
    )
    second = with_records(node_records(17, 3, until=40)[:-1], record(1, 17, "contact_up", peer=3))
    logs = write(tmp_path / "logs", n3=first, n17=second)
    assert collect([logs], tmp_path / "walk", NodeConfig(root=17), names={3: "ann"}).replayable

    scenario = topologies.load(tmp_path / "walk" / "scenario.toml")
    assert (scenario.run.world, scenario.names, scenario.node.root) == ("sim", ["ann", "17"], 1)
    rows = [(round(t), *link) for t, *link, _ in scenario.link_table().rows.tolist()]
    # Node 3 never records the end of its contact, so node 17 may have heard it in the 7 s after its last record.
    assert rows == [(1, 0, 1, 1), (1, 1, 0, 1), (47, 0, 1, 0)]
    assert [(fault.host, fault.action, round(fault.at)) for fault in scenario.faults] == [(1, "crash", 40)]
    assert [(table.hosts, round(table.until)) for table in scenario.workload.subscribe] == [((0,), 75), ((1,), 40)]
    assert [round(row.time) for row in scenario.logged_publications() if row.host == 1] == list(range(1, 41))


def rebooting_walk(folder, clients):
    """Collect a walk in which node 1 is off from 20 s to 25 s, after a publication. `clients` are by node."""
    text = "[run]\nduration = 45\nwarm_up = 6\n[mobility]\npositions = [[0, 0], [50, 0], [0, 50]]\n"
    text += "[[workload.subscribe]]\nfilter = 'kind = \"walk\"'\n"
    text += "[[workload.publish]]\nevery = 0.5\nevent = { kind = 'walk' }"
    faults = [{"at": 20.0, "host": 1, "action": "crash"}, {"at": 25.0, "host": 1, "action": "start"}]
    walk = walks.scenario(folder, {"faults": faults, "workload.catch_up": True}, text)
    logs = walks.write_logs(walk, folder / "logs", clients)
    return collect([logs], folder / "walk", scenario=walk)


@pytest.mark.extended
def test_durable_subscribers_catch_up_after_a_reboot_as_on_the_walk(tmp_path):
    result = rebooting_walk(tmp_path, dict.fromkeys(range(3), "resuming-a"))
    walk = analyse_run(result.path).numbers
    replayed = simulate(topologies.load(result.path / "scenario.toml"), tmp_path / "replay")
    assert walk["node_down"] > 40
    assert (walk["ratio_all"], replayed["ratio_all"]) == (1, 1)
    assert replayed["expected"] == walk["expected"]
    assert "durably" not in str(result.notes)


@pytest.mark.extended
@pytest.mark.parametrize(("clients", "catch_up"), [({}, False), ({0: "resuming-a", 1: "resuming-b"}, True)])
def test_a_replay_is_durable_if_most_hosts_were_and_names_a_mixture(tmp_path, clients, catch_up):
    result = rebooting_walk(tmp_path, clients)
    workload = topologies.load(result.path / "scenario.toml").workload
    assert workload.catch_up == catch_up
    assert sum(table.hosts == (1,) for table in workload.subscribe) == (1 if catch_up else 2)
    assert ("2 of 3 hosts subscribed durably" in str(result.notes)) == catch_up


def test_a_publication_that_is_the_last_record_before_a_power_cut_is_replayed(tmp_path):
    first = with_records(node_records(0, 1), record(1, 0, "contact_up", peer=1))
    second = with_records(node_records(1, 0, until=40)[:-2], record(1, 1, "contact_up", peer=0))
    path = collect([write(tmp_path / "logs", n0=first, n1=second)], tmp_path / "walk", NodeConfig()).path
    replay = runner.run(topologies.load(path / "scenario.toml"), tmp_path / "replay")
    assert "1.1.40" in [record["event"] for record in runs.of_kind(replay, "delivered") if record["node"] == 0]


def test_a_recorded_subscription_without_events_gets_no_warning(tmp_path):
    text = walks.PARK + "[[workload.subscribe]]\nfilter = 'unused = 1'"
    walk = walks.scenario(tmp_path, {"run.duration": 40, "hosts.count": 2, "radio.range": 600}, text)
    path = collect([walks.write_logs(walk, tmp_path / "logs")], tmp_path / "walk").path
    assert "unmatched-filter" in {warning.code for warning in runner.warnings(walk)}
    assert not [w for w in runner.warnings(topologies.load(path / "scenario.toml")) if "subscribe" in w.key]


def test_a_host_keeps_its_own_node_settings(tmp_path):
    walk = walks.scenario(
        tmp_path, {"run.duration": 12, "hosts.count": 2, "radio.range": 600, "hosts.1.node.selfish": True}
    )
    path = collect([walks.write_logs(walk, tmp_path / "logs")], tmp_path / "walk", scenario=walk).path
    assert topologies.load(path / "scenario.toml").node_overrides == {1: {"selfish": True}}


def test_publications_keep_their_attributes_sizes_and_options(tmp_path):
    text = walks.PARK + 'lifetime = 60\nretain = "door"'
    walk = walks.scenario(tmp_path, {"run.duration": 12, "hosts.count": 2, "radio.range": 600}, text)
    path = collect([walks.write_logs(walk, tmp_path / "logs")], tmp_path / "walk").path
    planned, replayed = (
        {(host, round(e.time, 6)): (e.attributes, len(e.payload), e.options) for _, host, e in all_events(scenario)}
        for scenario in (walk, topologies.load(path / "scenario.toml"))
    )
    assert len(planned) == 12
    assert replayed == planned


@pytest.mark.expensive
def test_a_walk_and_its_replays_agree_with_the_ground_truth(tmp_path):
    settings = {"faults": POWER_CUT, "node.secret": "emulated"}
    scenario = walks.scenario(tmp_path, settings)
    path = collect([walks.write_logs(scenario, tmp_path / "logs")], tmp_path / "walk", scenario=scenario).path
    truth = simulate(scenario, tmp_path / "truth")
    walk = analyse_run(path, report=True).numbers
    assert truth["bound"] < 0.9
    assert walk["bound"] == pytest.approx(truth["bound"], abs=0.02)
    assert walk["lost_partitioned"] == pytest.approx(truth["lost_partitioned"], rel=0.1)
    assert "bound from observed contacts" in (report := (path / "report.html").read_text())
    assert "Recovered events" in report
    assert "Gossip rounds" not in report

    replay = topologies.load(path / "scenario.toml")
    assert {row.payload for row in replay.logged_publications()} == {40}
    replayed = simulate(replay, tmp_path / "replay")
    assert replayed["expected"] == walk["expected"]
    assert replayed["ratio"] == pytest.approx(walk["ratio"], abs=0.03)
    comparison = load([path, tmp_path / "replay"]).compare()
    assert list(comparison.comparisons[0].settings) == ["run.world"]
    assert "observed" in str(comparison)  # the heading of the bound
    assert "physical" not in str(comparison)

    flood = {"node.strategy": "flood", "node.tree": "none"}
    predicted = simulate(topologies.load(path / "scenario.toml", flood), tmp_path / "predicted")
    actual = simulate(walks.scenario(tmp_path, settings | flood), tmp_path / "actual")
    assert predicted["ratio"] == pytest.approx(actual["ratio"], abs=0.03)


@pytest.mark.expensive
def test_a_relay_whose_log_is_missing_stays_in_the_bound_and_the_replay(tmp_path):
    text = "[run]\nduration = 30\n[mobility]\npositions = [[0, 0], [200, 0], [100, 0]]\n[workload]\nkinds = 2"
    logs = walks.write_logs(walks.scenario(tmp_path, text=text), tmp_path / "logs")
    (logs / "2.jsonl").unlink()
    path = collect([logs], tmp_path / "walk", NodeConfig()).path
    assert analyse_run(path, report=True).numbers["bound"] == 1
    assert simulate(topologies.load(path / "scenario.toml"), tmp_path / "replay")["ratio"] == 1


@pytest.mark.wifi
def test_a_walk_on_fading_radios_replays_in_mininet(tmp_path):
    require_mininet()
    scenario = walks.scenario(tmp_path, {"hosts.count": 8, "radio": {"model": "log_distance", "range": 150}})
    path = collect([walks.write_logs(scenario, tmp_path / "logs")], tmp_path / "walk", scenario=scenario).path
    options = "--world=mininet", "--virtual-time", "--no-analysis", "--out=replay"
    done = roamcast(tmp_path, "run", path / "scenario.toml", *options)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "the weaker one, and delivery ratios are rounded" in done.stdout
    walk, replay = analyse_run(path).numbers, analyse_run(tmp_path / "replay").numbers
    assert replay["expected"] == walk["expected"]
    assert replay["ratio"] == pytest.approx(walk["ratio"], abs=0.05)  # the weaker direction costs a little


@pytest.mark.extended
def test_a_walk_with_roaming_clients_has_their_handoffs_and_replays_without_a_device(tmp_path):
    contacts = ["0 2 0 40", "0 3 0 12", "2 3 9 25", "0 3 22 40", "2 4 6 20", "0 4 17 32"]  # host 1 stays at home
    (tmp_path / "a.contacts").write_text("\n".join([*contacts, "1 2 39.99 40"]))
    text = (
        '[run]\nduration = 40\nwarm_up = 3\ndeadline = 3\n[mobility]\ntrace = "a.contacts"\n'
        "[workload]\nroam = [3, 4]\npublish = [{ hosts = [0], every = 0.05, event = { a = 1 } }]\n"
        'subscribe = [{ hosts = [3, 4], filter = "a = 1" }]'
    )
    scenario = walks.scenario(tmp_path, {"node.stall_detection": False}, text)  # or no event is held up
    logs = walks.write_logs(scenario, tmp_path / "logs")
    (logs / "1.jsonl").unlink()
    path = collect([logs], tmp_path / "walk", scenario=scenario).path
    assert (runs.manifest(path)["roaming"], topologies.load(path / "scenario.toml").workload.roam) == ([3, 4], (2, 3))
    walk, truth = analyse_run(path), analyse_run(runner.run(scenario, tmp_path / "truth"))
    observed, true = (one.disruptions.query("kind == 'client' and joined.notna()") for one in (walk, truth))
    assert observed["host"].tolist() == true["host"].tolist() == [3, 4, 3]
    assert observed["seconds"].tolist() == pytest.approx(true["seconds"].tolist(), abs=0.06)
    observed, true = (one.interruptions.query("10 < began < 30") for one in (walk, truth))
    assert observed["node"].tolist() == true["node"].tolist() == [3, 4, 3]
    assert observed["seconds"].tolist() == pytest.approx(true["seconds"].tolist(), abs=0.001)
    assert simulate(topologies.load(path / "scenario.toml"), tmp_path / "replay")["roam_moves"] == 3


def history(start, end, *records):
    result = History(3, start, end)
    for t, kind, fields in records:
        result.add(record(t, 3, kind, **fields))
    return result


def test_a_host_stops_or_crashes_as_its_node_did_and_is_down_between_incarnations_that_overlap():
    incarnations = [history(2, 10, (10, "node_stopped", {})), history(9.9, 20), history(30, 60)]
    faults = [(fault["host"], fault["action"], fault["at"]) for fault in replay._outages(1, incarnations, 60)]
    assert faults == [(1, "start", 2), (1, "stop", 10), (1, "start", 10.001), (1, "crash", 20.005), (1, "start", 30)]


def test_only_a_durable_subscription_that_its_node_interrupted_lasts_through_the_downtime():
    clients = {"plain": "a", "durable": "resuming-a", "ended": "resuming-a"}
    fields = {text: {"client": client, "hash": text, "filter": text} for text, client in clients.items()}
    first, second = ([(t, "subscribed", one) for one in fields.values()] for t in (1, 21))
    incarnations = [
        history(0, 10, *first, (4, "unsubscribed", fields["ended"]), (10, "node_stopped", {})),
        history(20, 30, *second, (30, "node_stopped", {})),
    ]
    found = sorted((table["filter"], table["at"], table["until"]) for table in replay._subscriptions(1, incarnations))
    assert found == [("durable", 1, 30), ("ended", 1, 4), ("ended", 21, 30), ("plain", 1, 10), ("plain", 21, 30)]


def test_events_to_an_area_or_a_radius_are_counted_in_a_note():
    published = [(1, "published", {"attributes": [{"name": name}]}) for name in (AREA, "kind", RADIUS)]
    [note] = replay.check([history(0, 10, *published)])
    assert note.startswith("2 events were sent to an area")


def test_a_replay_has_the_nodes_rates_and_all_publications_in_order_with_their_deletions(tmp_path):
    cleared = record(2, 3, "retained", event="3.100.2", key="door", clear=True)
    first = with_records(node_records(3, 17, until=2), record(1, 3, "contact_up", peer=17), cleared)
    logs = write(tmp_path / "logs", n3=first, n17=node_records(17, 3, until=3))
    path = collect([logs], tmp_path / "walk", NodeConfig(base_rate=12e6, data_rate=24e6)).path
    radio = tomllib.loads((path / "scenario.toml").read_text())["radio"]
    assert (radio["base_rate"], radio["data_rate"]) == (12e6, 24e6)
    lines = list(map(json.loads, (path / "publications.jsonl").read_text().splitlines()))
    assert [round(line["time"]) for line in lines] == [1, 1, 2, 2, 3]
    assert [(line["host"], line["retain"], line["clear"]) for line in lines if "retain" in line] == [
        ("3", "door", True)
    ]
