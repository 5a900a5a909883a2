"""A scenario on top of another says what it displaces, and what it inherits from a value that it replaces."""

from __future__ import annotations

import itertools
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.mobility.models import MODELS
from roamcast.topologies import loader, study
from roamcast.topologies.inherited import inherited

BASE = """
[run]
duration = 60
[mobility]
trace = "a.csv"
start = 100
length_unit = "ft"
[workload.event]
size = { choice = [1, 2], weights = [9, 1] }
[workload]
kinds = 2
[[workload.publish]]
event = { kind = "k00" }
[[faults]]
at = 5
host = 1
action = "crash"
"""
CRASH = '[[faults]]\naction = "crash"\nhost = {}\nat = 5\n'


@pytest.fixture
def top(tmp_path):
    rows = "".join(f"{t},{host},{t + 30 * host},0\n" for t in range(0, 201, 5) for host in range(3))
    for name in ("a.csv", "b.csv"):
        (tmp_path / name).write_text("time,node,x,y\n" + rows)
    (tmp_path / "base.toml").write_text(BASE)
    return tmp_path / "top.toml"


def said(scenario):
    return [note for note in topologies.notes(scenario) if "inherit" in note]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        (CRASH.format(2), "faults: this list replaces the one that it would inherit, which drops 1 of its 1 tables"),
        (CRASH.format(2) + CRASH.format(1), None),
        ("faults = []", None),
        ("[[workload.publish]]\nevent = { a = 1 }", "workload.publish: this list replaces"),
        ("workload.event.size = { choice = [3, 4] }", "workload.event.size.choice: the new value inherits weights"),
        ("workload.event.size = { choice = [3, 4], weights = [] }", None),
        ('mobility.trace = "b.csv"', "mobility.trace: the new value inherits start, length_unit from"),
        ('mobility = { trace = "b.csv", start = 0, length_unit = "m" }', None),
        ('mobility.trace = "a.csv"', None),
        ("workload.event = {}", "workload.event: an empty table removes nothing, so it inherits size"),
        ("[workload]", None),
    ],
)
def test_a_file_on_top(top, text, told):
    top.write_text(f'base = "base.toml"\n{text}')
    assert [note[: len(told or "")] for note in said(topologies.load(top))] == [told] * (told is not None)


def test_a_value_from_outside_and_a_setting_of_a_study(top):
    key = "workload.event.size.choice"
    top.write_text(f'base = "base.toml"\nseeds = "1-2"\n[grid]\n{key} = [[1, 2], [3, 4]]')
    same, other = (setting.scenario for setting in study.load(top).settings)
    assert not said(same) and said(other) == said(topologies.load(top.with_name("base.toml"), {key: [3, 4]})) != []


PARK = "run.duration = 100\nhosts.count = 9\nmobility.area = [300, 300]\n"
FLOW = 'workload.publish = [{ hosts = [0], every = 5, event = { a = 1 }%s }]\nworkload.subscribe = [{ filter = "*" }]\n'
NUMBERED = (
    'run.duration = 100\nhosts = { names = ["1", "2"], numbers = "names" }\nmobility.positions = [[0, 0], [50, 0]]\n'
)
NO_GENERATOR = FLOW % "" + "workload.kinds = 0\nworkload.subscriptions = 0"  # as a run directory spells it out
MANHATTAN = 'mobility.model = "manhattan_grid"\n'
OWN = PARK + 'run.world = "netns"\nhosts.1.command = ["a"]'
LOG, DISK = (f'radio.model = "{model}"\n' for model in ("log_distance", "unit_disk"))


def on(tmp_path, base, text):
    (tmp_path / "base.toml").write_text(base)
    (tmp_path / "top.toml").write_text(f'base = "base.toml"\n{text}')
    return topologies.load(tmp_path / "top.toml")


@pytest.mark.parametrize(
    ("base", "text", "told"),
    [
        (PARK + "mobility.speed = [10, 20]", MANHATTAN, "mobility.model: the new model does not inherit speed"),
        (PARK + "mobility.speed = [10, 20]", MANHATTAN + "mobility.meanSpeed = 15", None),
        (PARK + "mobility.speed = [10, 20]", 'mobility.model = "static_grid"', None),
        (PARK + "mobility.pause = [5, 9]", MANHATTAN, "does not inherit pause; give pauseProb or maxPause"),
        (PARK + "mobility.pause = [5, 9]", 'mobility.model = "random_walk"', "never pauses, so it drops pause"),
        (PARK + "mobility.maxpause = 9", 'mobility.model = "gauss_markov"', "never pauses, so it drops maxpause"),
        (PARK + "mobility.pause = [0, 0]", 'mobility.model = "random_walk"', None),
        (PARK + "mobility.pause = [5, 9]", 'mobility.model = "static_grid"', None),
        (PARK + MANHATTAN + "mobility.meanSpeed = 14", 'mobility.model = "rpgm"', "inherit meanSpeed; give speed"),
        (PARK + 'mobility.model = "random_walk"\nmobility.modeDelta = 9', 'mobility.mode = "s"', "inherits modeDelta"),
        (PARK + 'mobility.model = "random_walk"\nmobility.modeDelta = 9', 'mobility.mode = "t"', None),
        (PARK, FLOW % "", "workload: this switches off the generator"),
        (PARK, FLOW % "" + "workload.kinds = 0", None),
        (PARK + "workload.kinds = 2", FLOW % "", "workload: the generator stays on"),
        (PARK + FLOW % "", "workload = { publish = [], subscribe = [] }", "workload: this switches on the generator"),
        (PARK + NO_GENERATOR, "workload.kinds = 20", "workload.kinds: the generator inherits subscriptions = 0"),
        (PARK + NO_GENERATOR, "workload = { kinds = 20, subscriptions = 0 }", None),
        (PARK + "workload = { kinds = 5, subscriptions = 0 }", "workload.kinds = 20", None),
        (PARK + "run.window = [20, 90]", "run.duration = 150", "run.duration: the longer run inherits run.window,"),
        (PARK + "workload.until = 90", "run.duration = 900", "inherits workload.until,"),
        (PARK + FLOW % ", until = 90", "run.duration = 900", "inherits workload.publish[0].until,"),
        (PARK + "workload.until = 90", "run.duration = 900\nworkload.until = 90", None),
        (PARK + "workload.until = 90", "run.duration = 95", None),
        (NUMBERED + CRASH.format(1), 'hosts.numbers = "ids"', "hosts.numbers: the inherited faults[0].host"),
        (NUMBERED + CRASH.format('"1"'), 'hosts.numbers = "ids"', None),
        (NUMBERED + CRASH.format(1), 'hosts.numbers = "ids"\n' + CRASH.format(1), None),
        (NUMBERED + CRASH.format(1), "run.seed = 2", None),
        (NUMBERED, "hosts.count = 2", "hosts.count: the hosts do not inherit their names"),
        (PARK + "radio.range = 50", LOG, "radio.model: the new model does not inherit range; give tx_power"),
        (PARK + "radio.range = 50", LOG + "\nradio.exponent = 3", "radio.model: the new model does not inherit range"),
        (PARK + "radio.range = 50", LOG + "radio.shadowing = 0", "the new model does not inherit range"),
        (PARK + LOG + "radio.fading = 1", "radio.shadowing = 0", None),
        (PARK + "radio.range = 50", LOG + "radio.tx_power = 3", None),
        (PARK + LOG + "radio.exponent = 4", DISK, "radio.model: the new model does not inherit exponent; give range"),
        (PARK + LOG + 'radio.obstacles.file = "a.osm"', DISK + "radio.range = 90", "does not inherit the obstacles"),
        (PARK + "radio.loss = 0.1", LOG, None),
        (PARK + LOG + "radio.data_sensitivity = -88", "radio.sensitivity = -70", "inherits data_sensitivity"),
        (PARK + LOG + "radio.reference_loss = 40", "radio.reference_distance = 5", "inherits reference_loss"),
        (PARK + "workload.event.a = { walk = [1, 1], within = [0, 9] }", "workload.event.a.walk = [5, 9]", "within"),
        (PARK + "run.window = [20, 90]", "run.deadline = 2", "run.deadline: the inherited run.window stays"),
        (PARK + "run.window = [20, 90]\nrun.warm_up = 20", "run.warm_up = 5", "run.warm_up: the inherited run.window"),
        (PARK + "run.warm_up = 20", "run.warm_up = 5", None),
        (OWN, 'hosts.command = ["b"]', "hosts.command: the inherited hosts.1.command still overrides"),
        (OWN, 'hosts.command = ["b"]\nhosts.1.command = ["a"]', None),
    ],
)
def test_a_change_that_alters_what_the_base_means_gets_a_note(tmp_path, base, text, told):
    assert [(told or "nothing") in note for note in on(tmp_path, base, text).inherited] == [True] * bool(told)


def test_another_model_keeps_the_half_of_a_pair_and_the_time_that_is_discarded(tmp_path):
    base = PARK + 'mobility.model = "rpgm"\nmobility.ignore = 70\n'
    text = 'mobility = { model = "gauss_markov", maxspeed = 20 }'
    motion = on(tmp_path, base + "mobility.minspeed = 5\nmobility.maxspeed = 10", text).mobility
    assert (motion.speed, motion.ignore) == ((5, 20), 70)
    with pytest.raises(topologies.ScenarioError, match="give either speed or minspeed and maxspeed"):
        on(tmp_path, base + "mobility.speed = [5, 10]", text)


def test_a_new_trace_names_every_option_that_it_inherits(top):
    options = 'format = "csv"\nunsorted = "sort"\nduplicates = "last"\nteleports = "line"\nmax_speed = 9\n'
    top.with_name("base.toml").write_text(BASE.replace("start = 100\n", options))
    [note] = topologies.load(top.with_name("base.toml"), {"mobility.trace": "b.csv"}).inherited
    assert all(line.split()[0] in note for line in options.splitlines())


@pytest.mark.parametrize(
    ("base", "text", "told"),
    [
        (PARK, FLOW % "", "workload: the generator stays on"),
        (PARK, FLOW % "" + "workload.kinds = 20", None),
        (NUMBERED, CRASH.format(1), "faults[0].host: a number is an id here"),
        (NUMBERED, CRASH.format('"1"'), None),
    ],
)
def test_defaults_that_a_run_directory_has_written_out_do_not_decide_in_silence(tmp_path, base, text, told):
    found = on(tmp_path, on(tmp_path, base, "").to_toml(), text).inherited
    assert [note.startswith(told or "-") for note in found] == [True] * bool(told)


@pytest.mark.parametrize(
    ("base", "values"),
    [
        (PARK + MANHATTAN + "mobility.speedStdDev = 9", {"mobility.model": "gauss_markov"}),
        (PARK + 'mobility.start = "classic"', {"mobility.model": "rpgm", "mobility.maxdist": 5}),
        (PARK + "radio.range = 50", {"radio.model": "log_distance"}),
        (PARK, {"hosts.names": ["a", "b"]}),
    ],
)
def test_a_file_an_option_and_a_study_read_the_same_keys_alike(tmp_path, base, values):
    text = "".join(f"{key} = {value!r}\n" for key, value in values.items())
    wanted = on(tmp_path, base + "\nrun.name = 'a'", text)
    (tmp_path / "study.toml").write_text(f'base = "base.toml"\nseeds = "1"\n[[settings]]\n{text}')
    for found in (
        topologies.load(tmp_path / "base.toml", values),
        study.load(tmp_path / "study.toml").settings[0].scenario,
    ):
        assert (found, found.inherited) == (wanted, wanted.inherited)


@pytest.mark.parametrize(
    ("base", "text", "cure"),
    [
        (PARK + "mobility.speed = [10, 20]", MANHATTAN, {"mobility.meanSpeed": 15}),
        (PARK + "workload.until = 90", "run.duration = 900", {"workload.until": 800}),
        (PARK, FLOW % "", {"workload.kinds": 20}),
        (PARK + CRASH.format(1), CRASH.format(2), {"faults": []}),
    ],
)
def test_a_note_ends_when_a_layer_above_settles_it(tmp_path, base, text, cure):
    notes = on(tmp_path, base, text).inherited
    assert notes and topologies.load(tmp_path / "top.toml", {"run.seed": 2}).inherited == notes
    assert not topologies.load(tmp_path / "top.toml", cure).inherited


CARS, PARKED = PARK + "mobility.speed = [10, 20]", 'mobility.model = "static_grid"'
BACK = {"mobility.model": "random_waypoint"}


@pytest.mark.parametrize(
    ("base", "text", "values", "told"),
    [
        (CARS, MANHATTAN, BACK, "mobility.model: speed does not reach"),
        (CARS, PARKED, BACK, "mobility.model: speed does not reach"),
        (CARS, PARKED, BACK | {"mobility.speed": [1, 2]}, None),
        (CARS, PARKED, {"mobility.model": "manhattan_grid"}, "does not inherit speed; give meanSpeed"),
        (CARS, PARKED, {"mobility.model": "manhattan_grid", "mobility.meanSpeed": 3}, None),
        (CARS, PARKED, {"run.seed": 2}, None),
        (CARS, 'mobility.model = "rpgm"', BACK, None),
        (PARK + MANHATTAN + "mobility.xblocks = 3", PARKED, {"mobility.model": "manhattan_grid"}, "xblocks does not"),
        (PARK + "radio.range = 50", LOG, {"radio.model": "unit_disk"}, "radio.model: range does not reach"),
        (PARK + "radio.range = 50", LOG, {"radio.model": "unit_disk", "radio.range": 60}, None),
    ],
)
def test_what_a_layer_in_between_has_dropped_is_told(tmp_path, base, text, values, told):
    on(tmp_path, base, text)
    found = topologies.load(tmp_path / "top.toml", values).inherited
    assert [(told or "nothing") in note for note in found] == [True] * bool(told)


@pytest.mark.parametrize(("trace", "notes"), [("a.csv", 1), ("b.csv", 0)])
def test_only_the_same_trace_misses_the_keys_that_a_model_in_between_has_dropped(trace, notes):
    tables = ({"trace": trace}, {"model": "static_grid"}, {"trace": "a.csv", "start": 9})
    assert len(inherited([(Path("a"), {"mobility": table}) for table in tables]).notes) == notes


def test_a_path_behind_a_symbolic_link_may_not_name_two_files(tmp_path):
    (far := tmp_path / "far").mkdir()
    on(far, PARK, "")
    (link := tmp_path / "link.toml").symlink_to(far / "top.toml")
    (tmp_path / "base.toml").write_text(PARK + "radio.loss = 0.5")
    with pytest.raises(topologies.ScenarioError, match='base: found "base.toml" both next to this symbolic link'):
        topologies.load(link)


def test_a_key_that_two_models_have_is_inherited_or_named():
    for old, new in itertools.permutations(MODELS, 2):
        for key in MODELS[old].model_fields.keys() & MODELS[new].model_fields.keys() - {"model"}:
            layers = [(Path("a"), {"mobility": table}) for table in ({"model": new}, {"model": old, key: 1})]
            assert key in loader.whole(layers)["mobility"] or key in "".join(inherited(layers).notes), (old, new)


def test_a_model_from_outside_says_that_it_inherits_nothing():
    layers = [(Path("a"), {"mobility": table}) for table in ({"model": "outside", "name": "a"}, {"area": [9, 9]})]
    assert "a model from outside inherits no area" in inherited(layers).notes[0]
