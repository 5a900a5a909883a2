"""Scenarios with a base: precedence, relative paths and errors."""

import gzip
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.mobility.models import MODELS
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario import loader, study
from roamcast.topologies.scenario.inheritance import merge
from tests.support.inputs.scenario_files import load_with_files

PARK = """
[run]
duration = 60
warm_up = 10
[hosts]
count = 6
[mobility]
model = "random_waypoint"
area = [200, 200]
[radio]
range = 150
[workload]
kinds = 4
"""


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path


def load(folder: Path, text: str, overrides=None) -> topologies.Scenario:
    (folder / "mine.toml").write_text(text)
    return topologies.load(folder / "mine.toml", overrides or {})


def refused(folder: Path, text: str, overrides=None) -> list[str]:
    with pytest.raises(ScenarioError) as caught:
        load(folder, text, overrides)
    return [problem.replace(f"{folder}/", "") for problem in caught.value.problems]


def test_a_scenario_merges_its_base_with_its_own_values(folder):
    found = load(folder, 'base = "park.toml"\n[run]\nduration = 90\n[node]\nbackfill_window = 0', {"run.seed": 4})
    base = topologies.load(folder / "park.toml")
    assert (found.run.duration, found.run.warm_up, found.run.window, found.run.seed) == (90, 10, (10, 80), 4)
    assert (found.run.name, found.node.backfill_window) == ("mine", 0)
    assert found.mobility == base.mobility
    (folder / "again.toml").write_text(found.to_toml())
    assert topologies.load(folder / "again.toml") == found, "what it extends is written out"


def test_bases_nest_and_paths_are_relative_to_the_file_that_contains_them(folder):
    deep = folder / "deep" / "traces"
    deep.mkdir(parents=True)
    (deep / "two.movements.gz").write_bytes(gzip.compress(b"0 0 0 60 9 9\n0 5 5 60 1 1\n"))
    (folder / "deep" / "walk.toml").write_text(
        'base = "../park.toml"\n[mobility]\ntrace = "traces/two.movements.gz"\n[hosts]\ncount = 2'
    )
    found = load(folder, 'base = "deep/walk.toml"\n[run]\nduration = 30')
    assert found.mobility.trace == str(deep / "two.movements.gz")
    assert len(found.movement()) == 2


@pytest.mark.parametrize(
    "text, kept",
    [
        (
            '[mobility]\npositions = [[0, 0], [9, 9]]\n[hosts]\nnames = ["a", "b"]',
            lambda s: s.names == ["a", "b"] and s.mobility.model == "static",
        ),
        ('[radio]\nmodel = "log_distance"', lambda s: s.radio.model == "log_distance"),
        ("[radio]\nloss = 0.1", lambda s: (s.radio.range, s.radio.loss) == (150, 0.1)),
        ("[mobility]\narea = [300, 300]", lambda s: s.mobility.area == (300, 300) and s.mobility.speed == (0.5, 2)),
    ],
)
def test_a_table_of_another_kind_drops_the_keys_of_the_old_kind(folder, text, kept):
    assert kept(load(folder, f'base = "park.toml"\n{text}'))


@pytest.mark.parametrize(
    "base, wording",
    [
        ('"prak.toml"', 'mine.toml: base: found "prak.toml", which is not a file; did you mean park.toml?'),
        (
            '"x/y.toml"',
            'mine.toml: base: found "x/y.toml", which is not a file; give the path of a scenario, relative to '
            "this file",
        ),
        ('"."', 'mine.toml: base: found ".", which is not a file; give the path of a scenario, relative to this file'),
        ('""', 'mine.toml: base: found ""; give the path of a scenario, relative to this file'),
        ('"a\\u0000b"', 'mine.toml: base: found "a\\u0000b"; give the path of a scenario, relative to this file'),
        (
            f'"{"n" * 300}"',
            f'mine.toml: base: found "{"n" * 56}..., which is not a file; give the path of a scenario, '
            "relative to this file",
        ),
        ("3", "mine.toml: base: found 3; give the path of a scenario, relative to this file"),
        ('"mine.toml"', "mine.toml: base: found a cycle: mine.toml extends mine.toml; leave out base in one of them"),
        (
            '"one.toml"',
            "two.toml: base: found a cycle: one.toml extends two.toml extends one.toml; leave out base in one of them",
        ),
        (
            '"back.toml"',
            "back.toml: base: found a cycle: mine.toml extends back.toml extends mine.toml; leave out base in "
            "one of them",
        ),
        (
            '"loop.toml"',
            'mine.toml: base: found "loop.toml", which is not a file; give the path of a scenario, relative to '
            "this file",
        ),
        ('"torn.toml"', "torn.toml: not TOML: "),
    ],
)
def test_an_invalid_base_gives_a_one_line_error(folder, base, wording):
    for name, text in (
        ("one", 'base = "two.toml"'),
        ("two", 'base = "one.toml"'),
        ("back", 'base = "mine.toml"'),
        ("torn", "["),
    ):
        (folder / f"{name}.toml").write_text(text)
    (folder / "loop.toml").symlink_to("loop.toml")
    [problem] = refused(folder, f"base = {base}")
    assert problem.startswith(wording), problem


def test_the_depth_of_bases_is_limited(folder):
    for at in range(loader.MAX_BASES + 1):
        (folder / f"{at}.toml").write_text(f'base = "{f"{at - 1}.toml" if at else "park.toml"}"')
    assert load(folder, f'base = "{loader.MAX_BASES - 2}.toml"').run.duration == 60
    [problem] = refused(folder, f'base = "{loader.MAX_BASES}.toml"')
    assert problem == f"1.toml: base: found more than {loader.MAX_BASES} levels of bases; give fewer"


def test_a_problem_names_the_file_that_has_the_key(folder):
    (folder / "wrong.toml").write_text('base = "park.toml"\n[run]\nwarm_up = -1\n[node]\nhello_intervall = 3')
    message = refused(folder, 'base = "wrong.toml"\n[hosts]\ncount = 0', {"node.backfill_window": -1})
    assert sorted(problem.split(": found")[0] for problem in message) == [
        "mine.toml: hosts.count",
        "mine.toml: node.backfill_window",
        "wrong.toml: node.hello_intervall",
        "wrong.toml: run.warm_up",
    ]


DOTTED = "run.duration = 100\nhosts.count = 9\nmobility.area = [300, 300]\n"
MANHATTAN = 'mobility.model = "manhattan_grid"\n'


def extend(tmp_path, base, text):
    (tmp_path / "base.toml").write_text(base)
    (tmp_path / "top.toml").write_text(f'base = "base.toml"\n{text}')
    return topologies.load(tmp_path / "top.toml")


def test_changing_the_model_inherits_minspeed_and_ignore(tmp_path):
    base = DOTTED + 'mobility.model = "rpgm"\nmobility.ignore = 70\n'
    text = 'mobility = { model = "gauss_markov", maxspeed = 20 }'
    motion = extend(tmp_path, base + "mobility.minspeed = 5\nmobility.maxspeed = 10", text).mobility
    assert (motion.speed, motion.ignore) == ((5, 20), 70)
    assert extend(tmp_path, base + "mobility.speed = [5, 10]", text).mobility.speed == (5, 20)


@pytest.mark.parametrize(
    ("base", "override", "speed"),
    [
        ("speed = [1, 9]", "maxspeed = 5", (1, 5)),
        ("speed = 2", "maxspeed = 5", (2, 5)),
        ("maxspeed = 9", "speed = 3", (3, 3)),
    ],
)
def test_a_range_and_its_ends_override_each_other(tmp_path, base, override, speed):
    assert extend(tmp_path, f"{DOTTED}mobility.{base}", f"mobility.{override}").mobility.speed == speed


@pytest.mark.parametrize(
    ("base", "values"),
    [
        (DOTTED + MANHATTAN + "mobility.speedStdDev = 9", {"mobility.model": "gauss_markov"}),
        (DOTTED + 'mobility.start = "classic"', {"mobility.model": "rpgm", "mobility.maxdist": 5}),
        (DOTTED + "radio.range = 50", {"radio.model": "log_distance"}),
        (DOTTED, {"hosts.names": ["a", "b"]}),
    ],
)
def test_a_file_an_option_and_a_study_read_the_same_keys_alike(tmp_path, base, values):
    text = "".join(f"{key} = {value!r}\n" for key, value in values.items())
    wanted = extend(tmp_path, base + "\nrun.name = 'a'", text)
    (tmp_path / "study.toml").write_text(f'base = "base.toml"\nseeds = "1"\n[[settings]]\n{text}')
    for found in (
        topologies.load(tmp_path / "base.toml", values),
        study.load(tmp_path / "study.toml").settings[0].scenario,
    ):
        assert found == wanted


RUN = "[run]\nduration = 60\n"
THREE_HOSTS = RUN + "[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"


def test_all_radios_of_a_study_keep_the_common_keys_of_the_base(tmp_path):
    (tmp_path / "park.toml").write_text(THREE_HOSTS + "[radio]\nrange = 90\nloss = 0.2\nretries = 0\ndata_rate = 6e6\n")
    (tmp_path / "study.toml").write_text(
        'base = "park.toml"\nseeds = "1"\n[grid]\nradio = [{ model = "unit_disk" }, { model = "log_distance" }]'
    )
    radios = [setting.scenario.radio for setting in study.load(tmp_path / "study.toml").settings]
    assert [(radio.loss, radio.retries, radio.data_rate) for radio in radios] == [(0.2, 0, 6e6)] * 2


@pytest.mark.parametrize("model", [name for name, model in MODELS.items() if "speed" in model.model_fields])
def test_another_model_keeps_the_speeds_of_the_base(tmp_path, model):
    base = THREE_HOSTS + 'minspeed = 10\nmaxspeed = 20\npause = [1, 2]\nstart = "classic"\n'
    motion = load_with_files(
        tmp_path, f'base = "a.toml"\n[mobility]\nmodel = "{model}"\narea = [900, 900]', a_toml=base
    ).mobility
    assert (motion.area, motion.speed, getattr(motion, "pause", (1, 2))) == ((900, 900), (10, 20), (1, 2))


def test_names_replace_count_only_in_the_top_level_hosts_table():
    found = merge({"own": {"hosts": {"count": 1}}}, {"own": {"hosts": {"names": 2}}})
    assert found == {"own": {"hosts": {"count": 1, "names": 2}}}


def test_a_range_replaces_the_power_of_the_base_and_another_model_keeps_the_ranges_that_it_has():
    base = {"radio": {"model": "log_distance", "range": 90, "carrier_sense_range": 200, "exponent": 3, "queue": 5}}
    assert merge({"radio": {"tx_power": 3}}, {"radio": {"range": 9}}) == {"radio": {"range": 9}}
    assert merge(base, {"radio": {"model": "unit_disk"}})["radio"] == {"model": "unit_disk", "range": 90, "queue": 5}
    assert merge(base, {"radio": {"model": "two_ray_ground"}})["radio"].keys() == base["radio"].keys() - {"exponent"}
    assert merge({"radio": {"tx_power": 3}}, {"radio": {"model": "unit_disk"}})["radio"]["tx_power"] == 3


def test_only_the_same_middleware_inherits_its_settings():
    base = {"middleware": {"system": "mqtt", "topic": "t", "settings": {"qos": 1}}}
    assert merge(base, {"middleware": {"system": "mqtt"}}) == base
    assert merge(base, {"middleware": {"system": "zenoh"}}) == {"middleware": {"system": "zenoh", "topic": "t"}}


def test_a_dotted_override_precedes_its_table_in_any_order_and_needs_a_table(folder):
    radio = load(folder, PARK, {"radio.loss": 0.3, "radio": {"loss": 0.1, "queue": 5}}).radio
    assert (radio.loss, radio.queue) == (0.3, 5)
    [problem] = refused(folder, PARK, {"mobility.area.x": 1})
    assert problem.endswith("not a table; leave it out, or give a whole value for mobility.area")


def test_the_nearer_of_two_bases_wins_and_is_blamed_for_an_item_of_its_list(folder):
    (folder / "near.toml").write_text('base = "park.toml"\nradio.range = 70\nworkload.roam = [1]')
    assert load(folder, 'base = "near.toml"').radio.range == 70
    (folder / "near.toml").write_text('base = "park.toml"\nfaults = [{ at = 99, host = 1, action = "stop" }]')
    [problem] = refused(folder, 'base = "near.toml"')
    assert problem.startswith("near.toml: faults[0].at: found 99")


def test_an_override_below_a_list_of_the_workload_holds_for_each_of_its_tables(tmp_path):
    (tmp_path / "two.toml").write_text(
        "run.duration = 20\nhosts.count = 9\nmobility.area = [99, 99]\n"
        "workload.subscribe = [{ filter = 'a = 1', count = 2 }, { filter = 'a = 2' }]\n"
        "workload.publish = [{ event = { a = 1, b = 2 } }]\n"
    )
    overrides = {"workload.subscribe.count": 4, "workload.subscribe.at": 3, "workload.publish.event.a": 2}
    workload = topologies.load(tmp_path / "two.toml", overrides).workload
    assert [(table.filter, table.count, table.at) for table in workload.subscribe] == [("a = 1", 4, 3), ("a = 2", 4, 3)]
    assert workload.publish[0].event == {"a": 2, "b": 2}
