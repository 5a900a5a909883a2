"""What a scenario gives has its effect, or a note says why not."""

from __future__ import annotations

import argparse
import itertools
import json
from dataclasses import asdict

import pytest

from roamcast import mobility, topologies
from roamcast.cli.commands import node as node_command
from roamcast.emulation import runner
from roamcast.emulation.reproduction.overlay import Parameters
from roamcast.emulation.studies.study import _key, _tables, _values
from roamcast.emulation.workload.driver import publications
from roamcast.emulation.worlds.sim.observe import observe
from roamcast.mobility import plugins
from roamcast.mobility.models import MODELS
from roamcast.node import settings
from roamcast.node.config import NodeConfig
from roamcast.node.schema import config
from roamcast.topologies import ScenarioError, logdoubts, study

RUN = "[run]\nduration = 60\n"
PARK = RUN + "[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"
FLOW = "[[workload.subscribe]]\nfilter = 'a > 1'\n[[workload.publish]]\nhosts = [0]\nevery = 5\nevent = { a = 2 }\n"
COLORED = '[node]\ntree = "colored"\nstrategy = "colored"\ndiameter = 2\n'
WAYS = "0 0 0 60 50 0\n0 0 50 60 50 50\n0 90 50 60 90 0\n"


def load(folder, text, overrides=None, **files):
    for name, content in files.items():
        (folder / name.replace("_", ".")).write_text(content)
    (folder / "mine.toml").write_text(text)
    return topologies.load(folder / "mine.toml", overrides or {})


def test_all_radios_of_a_study_keep_what_the_base_says_about_any_radio(tmp_path):
    (tmp_path / "park.toml").write_text(PARK + "[radio]\nrange = 90\nloss = 0.2\nretries = 0\ndata_rate = 6e6\n")
    (tmp_path / "study.toml").write_text(
        'base = "park.toml"\nseeds = "1"\n[grid]\nradio = [{ model = "unit_disk" }, { model = "log_distance" }]'
    )
    radios = [setting.scenario.radio for setting in study.load(tmp_path / "study.toml").settings]
    assert [(radio.loss, radio.retries, radio.data_rate) for radio in radios] == [(0.2, 0, 6e6)] * 2


@pytest.mark.parametrize("model", [name for name, model in MODELS.items() if "speed" in model.model_fields])
def test_another_model_keeps_the_speeds_of_the_base(tmp_path, model):
    base = PARK + 'minspeed = 10\nmaxspeed = 20\npause = [1, 2]\nstart = "classic"\n'
    motion = load(tmp_path, f'base = "a.toml"\n[mobility]\nmodel = "{model}"\narea = [900, 900]', a_toml=base).mobility
    assert (motion.area, motion.speed, getattr(motion, "pause", (1, 2))) == ((900, 900), (10, 20), (1, 2))


def test_the_root_is_named_like_any_other_host(tmp_path):
    text = RUN + '[hosts]\nnames = ["1", "2", "3"]\n{}\n[mobility]\narea = [300, 200]\n' + COLORED + "root = {}"
    with pytest.raises(ScenarioError, match="node.root: found 1, which could be an id or a name"):
        load(tmp_path, text.format("", 1))
    assert load(tmp_path, text.format("", '"3"')).node.root == 2
    named = load(tmp_path, text.format('numbers = "names"', 2))
    assert named.node.root == 1 and load(tmp_path, named.to_toml()).node.root == 1


@pytest.mark.parametrize(
    ("tail", "told"),
    [
        ('[node]\nstrategy = "hierarchical"\nreconcile = "strawman"', "node.reconcile: has no effect"),
        ('[node]\nstrategy = "event"\ndigest = false', "node.digest: has no effect"),
        (
            '[node]\ntree = "none"\nstrategy = "flood"\n[radio]\nmodel = "log_distance"\ndata_sensitivity = -87',
            "radio.data_sensitivity: has no effect",
        ),
        (
            '[node]\ntree = "none"\nstrategy = "flood"\n[radio]\nmodel = "log_distance"\ndata_sensitivity = -95',
            "radio.data_sensitivity: has no effect without unicasts, which a flood does not send, except",
        ),
        ("[workload]\nroam = [1, 2]\n[node]\nroam_dwell = 5", "node.roam_dwell: has no effect without a second broker"),
        ("[node]\nhello_up = 1\nhello_window = 2", "node.hello_window: has no effect"),
        (FLOW + "burst = { choice = [0, 1] }\ngap = 1", "publish[0].gap: has no effect"),
        ("[node]\ngossip_interval = 1.0", "node.gossip_interval: has no effect"),  # its default
        ("[workload]\npublish_interval = 5\n" + FLOW, "workload.publish_interval: has no effect"),  # likewise
        ("[workload]\nkinds = 2\npublish_interval = 0\nuntil = 30\n" + FLOW, "workload.until: has no effect"),
        ('[workload]\nkinds = 2\npayload = 900\nlog = "a.csv"', "not to the log's"),
        (FLOW.replace("hosts = [0]\nevery = 5", "every = 500"), "publish[0].every: 500 s, but the table publishes"),
        (FLOW + "on = 5000\noff = 5", "publish[0].on: 5000 s, but the table publishes for 60 s"),
        (FLOW + "on = 5\noff = 5000", "publish[0].off: 5000 s, but the table publishes for 60 s"),
        (FLOW + "payload = 0.5", "publish[0].payload: 0.5 is rounded to 0; expected whole bytes"),
        ("[workload.event]\nv = 1\nkinds = 3", "if workload.kinds is meant, move it above"),
        ("[workload.event]\nv = 1\nsubscriptions = 1", "if workload.subscriptions is meant, move it above"),
        ("[workload]\npublish_interval = 9\n[workload.event]\npublish_interval = 1", "publish_interval is meant, move"),
        ("[workload.event]\nv = 1\nseed = 3", "if run.seed is meant, move it"),
        (FLOW.replace("event = { a = 2 }", "event = { a = 2, size = 900 }"), "event.size: it is an attribute of the"),
        ('[workload.event]\nv = 1\nbase = "a.toml"', "if the scenario's base is meant, move it"),
        (FLOW.replace("event = { a = 2 }", 'event = { a = 2, log = "a.csv" }'), "if workload.log is meant, move it"),
        ('[workload]\nlog = "a.csv"', '"payload" is an attribute of the events and adds no bytes'),
    ],
)
def test_a_key_without_effect_is_noted(tmp_path, tail, told):
    scenario = load(tmp_path, PARK + tail, a_csv="time,host,payload\n20,0,900\n")
    assert any(told in note for note in runner.notes(scenario))


@pytest.mark.parametrize(
    ("world", "key", "value"), [("mininet", "radio.data_rate", 54e6), ("netns", "node.roam_dwell", 9)]
)
def test_a_key_that_the_world_does_not_use_is_noted(tmp_path, world, key, value):
    notes = runner.notes(load(tmp_path, PARK, {"run.world": world, key: value}))
    assert any(note.startswith(f"{key}: has no effect") for note in notes)


def test_each_choice_that_is_not_built_is_idle():
    """Whatever the strategy, a reconciliation is the broker's, or else said to have no effect."""
    keys = config.keys()
    for strategy, tree in itertools.product(keys["strategy"].choices, keys["tree"].choices):
        values = asdict(NodeConfig(strategy=strategy, tree=tree))
        if not any(config.mismatches(values)):
            idle = [key for names, _ in config.idle(values) for key in names]
            assert ("reconcile" in idle) == ("tables" not in keys["strategy"].choices[strategy].supplies)
            assert idle.count("reconcile") <= 1 >= idle.count("digest")


def test_a_real_node_says_that_it_keeps_no_order_by_itself():
    assert "order" in dict(NodeConfig(order="causal").doubts())
    assert "order" not in dict(NodeConfig(order="causal", make_before_break="on").doubts())


@pytest.mark.parametrize("changes", [{"run.duration": 90}, {"run.deadline": 2}, {"run.warm_up": 0}])
def test_the_window_of_a_run_directory_does_not_follow_a_longer_run_in_silence(tmp_path, changes):
    written = load(tmp_path, PARK, {"run.warm_up": 10}).to_toml()
    assert runner.notes(load(tmp_path, written)) == []
    [note] = runner.notes(load(tmp_path, written, changes))
    assert note.startswith("run.window: only [10, 50] is measured")


def test_names_that_are_other_nodes_of_the_trace_are_noted(tmp_path):
    text = RUN + '[hosts]\nnames = ["2", "1", "0"]\n[mobility]\ntrace = "a.movements"'
    assert any('"2" moves as "0" does' in note for note in runner.notes(load(tmp_path, text, a_movements=WAYS)))


def test_a_model_from_outside_cannot_hide_what_its_trace_leaves_open(tmp_path, monkeypatch):
    (tmp_path / "a.movements").write_text(WAYS.replace("0 0 0 60", "0 0 0 1 9000 0 60"))
    assert mobility.read(tmp_path / "a.movements").trouble
    (tmp_path / "mine.py").write_text(
        f"from roamcast import mobility\nMODELS = {{'replay': lambda *_: mobility.read({str(tmp_path / 'a.movements')!r})}}\n"
    )
    monkeypatch.setenv("ROAMCAST_MOBILITY", str(tmp_path / "mine.py"))
    assert "replay" in plugins.models()
    with pytest.raises(ScenarioError, match="moves faster than 350 m/s"):
        load(tmp_path, RUN + '[hosts]\ncount = 3\n[mobility]\nmodel = "outside"\nname = "replay"')


def test_the_table_of_a_study_has_the_values_of_keys_in_bonnmotions_spelling(tmp_path):
    scenario = load(tmp_path, PARK, {"mobility.maxspeed": 7.0})
    keys = {"mobility.maxspeed": 7, "mobility.minpause": 0, "mobility.y": 200}
    assert _values(_tables(scenario), list(keys)) == keys


@pytest.mark.parametrize(
    ("key", "value", "needs"),
    [
        ("unsubscription_timer", 1, {"protocol": "timed"}),
        ("flush", "path", {"protocol": "notified"}),
        ("gossip_interval", 1, {"recovery": "push"}),
        ("loss", 0.1, {"publish": 1}),
        ("churn", 5, {"core": 0.5}),
        ("control_bits", 500, {"protocol": "notified"}),
    ],
)
def test_a_parameter_of_the_overlay_without_effect_is_noted(key, value, needs):
    [note] = Parameters.of({key: value}).notes()
    assert note.startswith(f"{key}: has no effect") and not list(Parameters.of({key: value} | needs).notes())


def test_a_node_says_where_a_relative_path_of_its_file_leads(tmp_path, capsys):
    (tmp_path / "node.toml").write_text('id = 1\ninterface = "lo"\nstate = "epoch.json"\n')
    node_command.add_arguments(parser := argparse.ArgumentParser())
    args = parser.parse_args(["--config", str(tmp_path / "node.toml")])
    node_command._settings(args, settings.read(args.config))
    assert "state: relative to the current folder" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("given", "told", "cured"),
    [
        ({"subscribers": 0.004}, "rounds to no subscriber", {"dispatchers": 400}),
        ({"core": 0.98, "churn": 3}, "no subscriber outside the core", {"subscribers": 0.5}),
        ({"core": 0.02, "publish": 1}, "no subscriber in the core", {"subscribers": 0.5}),
        ({"duration": 30, "publish": 1}, "links break only until last = 7 s", {"last": 29}),
        ({"protocol": "timed", "unsubscription_timer": 2}, "expires at 8.66667 s", {"duration": 10}),
        ({"protocol": "informed", "flush": "none", "subscription_timer": 2}, "expires at 8.76667 s", {"duration": 10}),
    ],
)
def test_parameters_of_the_overlay_that_empty_a_group_or_miss_the_end_are_noted(given, told, cured):
    [note] = Parameters.of(given).notes()
    assert told in note and not list(Parameters.of(given | cured).notes())


@pytest.mark.parametrize(
    ("tail", "told", "meant"),
    [
        (
            FLOW.replace("a > 1", "a in [2, 9]").replace("= 5", "= 0.5").replace("= 2", "= { uniform = [0, 10] }"),
            "a in [2, 9] matches only these two values",
            ("[2, 9]", "[2, 3]"),
        ),
        (FLOW + "day = 600\nnoon = 14", "noon: 14 s, at the very start of a day", ("14", "350")),
        ('[workload]\nlog = "a.csv"', "adds no bytes", ("a.csv", "b.csv")),
    ],
)
def test_another_convention_in_a_workload_is_noted(tmp_path, tail, told, meant):
    logs = {"a_csv": "time,host,payload:number\n20,0,900\n", "b_csv": "time,host,payload:text\n20,0,900\n"}
    for text, noted in ((tail, True), (tail.replace(*meant), False)):
        assert any(told in note for note in runner.notes(load(tmp_path, PARK + text, **logs))) == noted


def test_a_corruption_is_noted_exactly_if_chance_spares_every_running_broker(tmp_path):
    faults = 'faults = [{ at = 0.5, action = "corrupt", chance = 0.3 }, { at = 0.2, action = "crash", host = 0 }]\n'
    outcomes = set()
    for seed in range(8):
        scenario = load(tmp_path, faults + PARK, {"run.seed": seed, "run.duration": 1, "run.deadline": 0.1})
        kinds = set()
        observe(scenario, lambda t, node, kind, fields, kinds=kinds: kinds.add(kind))
        outcomes.add(("corrupted" in kinds, any("hits no running broker" in note for note in runner.notes(scenario))))
    assert outcomes == {(True, False), (False, True)}


@pytest.mark.parametrize(
    ("table", "key"),
    [
        ("[[workload.publish]]\nevery = 5\nevent = { a = 2 }\n", "workload.publish[2]"),
        ('[[faults]]\nat = 10\naction = "corrupt"\n', "faults[1]"),
    ],
)
def test_a_table_that_stands_twice_is_noted(tmp_path, table, key):
    assert runner.notes(load(tmp_path, PARK + FLOW + table)) == []
    [note] = runner.notes(load(tmp_path, PARK + FLOW + table + table))
    assert note.startswith(f"{key}: the same as")


def test_attributes_of_other_types_make_another_table(tmp_path):
    tables = "".join(f"[[workload.publish]]\nevery = 5\nevent = {{ a = 2, b = {b} }}\n" for b in ("1", "true"))
    assert runner.notes(load(tmp_path, PARK + FLOW + tables)) == []


def test_a_model_from_outside_gets_the_same_parameters_in_a_sweep(tmp_path, monkeypatch):
    (tmp_path / "mine.py").write_text(
        "from roamcast.mobility.models import StaticGrid\n"
        "MODELS = {'still': lambda *given, **_: StaticGrid(area=(90, 90)).movement(*given)}\n"
    )
    monkeypatch.setenv("ROAMCAST_MOBILITY", str(tmp_path / "mine.py"))
    text = RUN + '[hosts]\ncount = 3\n[mobility]\nmodel = "outside"\nname = "still"\nparameters.day = [2026-05-01]'
    scenario = load(tmp_path, text)
    assert _tables(scenario)["mobility"]["parameters"] == scenario.mobility.parameters
    assert _key(_tables(scenario)) != _key(_tables(load(tmp_path, text, {"mobility.parameters.day": ["2026-05-01"]})))
    assert _values(_tables(scenario), ["mobility.parameters.day"]) == {"mobility.parameters.day": ["2026-05-01"]}


@pytest.mark.parametrize(
    ("motion", "told"),
    [
        ('model = "manhattan_grid"\narea = [300, 200]\nmaxPause = 20', "mobility.maxPause: has no effect"),
        ("positions = [[1, 0, 0], [2, 900, 0], [3, 0, 900]]", "looks like its host's id"),
    ],
)
def test_a_topology_script_silences_only_the_notes_that_go_by_the_range(tmp_path, motion, told):
    text = f'{RUN}world = "mininet"\n[hosts]\ncount = 3\n[mobility]\n{motion}\n[mininet]\ntopology = "a.py"'
    script, note = runner.notes(load(tmp_path, text, a_py=""))
    assert script.startswith("mininet.topology") and told in note


def test_a_program_that_roams_does_not_get_the_scenarios_margin(tmp_path):
    given = {"run.world": "netns", "hosts.command": ["walk"], "node": {"roam_margin": 0.1, "client_age": 30}}
    [note] = runner.notes(load(tmp_path, PARK, given))
    assert note.startswith("node.roam_margin: has no effect")


RING = [[0.0002, -0.0001], [0.0004, -0.0001], [0.0004, 0.0001], [0.0002, -0.0001]]
HOUSES = {"kinds": [{"tag": "building", "wall_loss": 1, "depth_loss": 0.1}]}


@pytest.mark.parametrize(
    ("tags", "given", "idle"),
    [
        ({"building": "yes"}, {"wall_loss": 30, "depth_loss": 1}, None),
        ({"building": "yes"}, HOUSES, None),
        ({"building": "yes", "wall_loss": 3}, {"depth_loss": 1}, None),
        ({"building": "yes"}, HOUSES | {"wall_loss": 30}, "wall_loss = 30"),
        ({"building": "yes", "wall_loss": 3}, {"wall_loss": 30}, "wall_loss = 30"),
        ({"barrier": "wall"}, {"depth_loss": 1}, "depth_loss = 1"),
        ({"building": "yes", "wall_loss": 3}, HOUSES, "wall_loss of the kind building"),
    ],
)
def test_a_loss_that_no_obstacle_takes_is_noted(tmp_path, tags, given, idle):
    house = {"type": "Feature", "properties": tags, "geometry": {"type": "Polygon", "coordinates": [RING]}}
    radio = {"model": "log_distance", "obstacles": {"file": "a.json", "origin": [0, 0], **given}}
    scenario = load(tmp_path, PARK, {"radio": radio}, a_json=json.dumps(house))
    told = [note for note in runner.notes(scenario) if "no effect" in note]
    assert [f"{idle} has no effect" in note for note in told] == [True] * bool(idle)


@pytest.mark.parametrize(
    ("given", "told"),
    [
        ({"protocol": "path", "flush": "piggyback"}, 'flush: with protocol = "path", no subscriptions go with'),
        ({"recovery": "push", "publish": 1, "cache_lifetime": 0.01}, "cache_lifetime: 0.01 s is less than a round"),
    ],
)
def test_the_papers_simulator_has_the_doubts_of_a_node(given, told):
    [note] = Parameters.of(given).notes()
    assert note.startswith(told)


@pytest.mark.parametrize(
    ("node", "delay", "told"),
    [
        (COLORED, 0.1, None),  # it does not use request_wait
        (COLORED, 0.3, "node.hop_delay_max: 0.25 s, but"),
        ('[node]\nstrategy = "leased"\nhop_delay_max = 0.05\n', 0.05, "node.hop_delay_max: 0.05 s, but"),
        ('[node]\nstrategy = "leased"\nhop_delay_max = 0.05\n', 0.01, None),
        ("", 0.3, "only node.request_wait"),
    ],
)
def test_the_radios_delay_is_compared_with_the_timers_that_are_used(tmp_path, node, delay, told):
    notes = runner.notes(load(tmp_path, PARK + node, {"radio.delay": delay}))
    assert [told in note for note in notes] == [True] if told else not notes


def test_an_origin_that_only_labels_the_map_is_noted_but_not_in_a_run_directory(tmp_path):
    scenario = load(tmp_path, RUN + '[mobility]\ntrace = "a.movements"\norigin = [50, 7]', a_movements=WAYS)
    assert any(note.startswith("mobility.origin: has no effect") for note in runner.notes(scenario))
    again = topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml")
    assert not any("origin" in note for note in runner.notes(again))


def test_hosts_that_move_alike_are_noted_once(tmp_path):
    scenario = load(tmp_path, RUN + '[mobility]\ntrace = "a.movements"', a_movements=WAYS * 2)
    assert sum("exactly like" in note for note in runner.notes(scenario)) == 1


@pytest.mark.parametrize(
    ("faults", "noted"),
    [([(0, 0, "crash")], True), ([(20, 0, "stop")], True), ([(30, 0, "start")], True), ([(20, 1, "stop")], False)],
)
def test_a_colored_tree_without_its_root_is_noted(tmp_path, faults, noted):
    tail = "".join(f'[[faults]]\nat = {at}\nhost = {host}\naction = "{action}"\n' for at, host, action in faults)
    assert any(note.startswith("node.root: ") for note in runner.notes(load(tmp_path, PARK + COLORED + tail))) == noted


@pytest.mark.parametrize(("own", "root", "noted"), [(1, "", True), (0, "", False), (1, "root = 0", False)])
def test_a_field_node_says_that_it_waits_for_a_root_that_nobody_named(tmp_path, capsys, own, root, noted):
    (tmp_path / "node.toml").write_text(f'id = {own}\ninterface = "lo"\n{COLORED}{root}')
    node_command.add_arguments(parser := argparse.ArgumentParser())
    args = parser.parse_args(["--config", str(tmp_path / "node.toml")])
    node_command._settings(args, settings.read(args.config))
    assert ("node.root: " in capsys.readouterr().err) == noted


def _records(scenario):
    found = []
    observe(scenario, lambda *record: found.append(record))
    return found


@pytest.mark.parametrize(
    ("key", "value", "idle", "needed"),
    [
        ("node.forwarding", "covering", "", "[[workload.subscribe]]\nfilter = 'kind exists'\n"),
        ("radio.loss", 0.5, "[[radio.links]]\nfrom = 1\nto = 0\nloss = 0.1\n", ""),
    ],
)
def test_a_key_is_noted_exactly_if_the_records_are_the_same_without_it(tmp_path, key, value, idle, needed):
    pair = "[run]\nduration = 20\n[mobility]\npositions = [[0, 0], [50, 0]]\n[workload]\nkinds = 3\n"
    pair += "[[radio.links]]\nfrom = 0\nto = 1\nloss = 0.1\n"
    for tail in (idle, needed):
        without, given = (load(tmp_path, pair + tail, more) for more in ({}, {key: value}))
        noted = any(note.startswith(f"{key}: has no effect") for note in runner.notes(given))
        assert noted == (_records(given) == _records(without)) == (tail is idle)


@pytest.mark.parametrize(
    ("name", "stated", "noted"),
    [
        ("payload_bytes", False, True),
        ("Size (B)", False, True),
        ("frame.len", False, True),
        ("size", True, False),
        ("shoe_size", False, False),
    ],
)
def test_a_logs_column_of_sizes_is_said_to_add_no_bytes(name, stated, noted):
    assert ("adds no bytes" in (logdoubts.of_column(name, "number", [(2, "1200")], stated) or "")) == noted


@pytest.mark.parametrize(
    ("odd", "told"),
    [("[730000, 0, 520], [730050, 0, 520]", "km apart"), ("[90, 0, -999], [130, 0, -999]", "heights of -999 m")],
)
def test_static_places_get_the_doubts_of_a_trace(tmp_path, odd, told):
    for last, noted in ((odd, True), ("[90, 0, 520], [130, 0, 520]", False)):
        text = f"[run]\nduration = 60\n[mobility]\npositions = [[0, 0, 520], [50, 0, 520], {last}]\n"
        assert any(told in note for note in runner.notes(load(tmp_path, text))) == noted


def test_the_generators_payload_changes_neither_times_nor_kinds(tmp_path):
    scenarios = (load(tmp_path, PARK, {"workload.payload": size}) for size in (0, 100))
    plain, padded = ([event[:2] for event in publications(one)] for one in scenarios)
    assert plain == padded != []


def test_one_doubt_about_a_column_does_not_hide_its_mark_of_no_data():
    told = logdoubts.of_column("v", "number", [(2, "05"), (3, "-999"), (4, "20")], False)
    assert "keep its zeros" in told and "-999" in told
