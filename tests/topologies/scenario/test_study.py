"""Study files: their settings, and the errors that are reported before any run starts."""

import re
import tomllib
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario import loader, study
from roamcast.topologies.scenario.study import MAX_RUNS

FOLDER = Path(__file__).resolve().parents[3] / "topologies"
BASE = """
[run]
duration = 40
warm_up = 5
deadline = 4
[hosts]
count = 4
[mobility]
area = [100, 100]
"""


def load(folder: Path, text: str, base: str = 'base = "park.toml"\n') -> study.Study:
    (folder / "park.toml").write_text(BASE)
    (folder / "mine.toml").write_text(base + text)
    return study.load(folder / "mine.toml")


def test_a_grid_has_every_combination(tmp_path):
    found = load(
        tmp_path,
        'seeds = "1-3,7"\n[grid]\nnode.reconcile = ["path", "timed"]\nmobility.speed = [[1, 2], [3, '
        "4]]\nradio.loss = [0]",
    )
    assert found.seeds == (1, 2, 3, 7)
    assert found.runs == 16
    assert found.keys == ("node.reconcile", "mobility.speed", "radio.loss")
    assert [one.label for one in found.settings] == [
        f"reconcile={name}, speed={speed}, loss=0" for name in ("path", "timed") for speed in ("[1, 2]", "[3, 4]")
    ]
    assert [one.scenario.mobility.speed for one in found.settings] == [(1, 2), (3, 4)] * 2
    assert found.name == found.settings[0].scenario.run.name == "mine"


def test_settings_may_be_listed_with_labels_and_whole_tables(tmp_path):
    found = load(
        tmp_path,
        'seeds = [4, 2]\n[[settings]]\n[[settings]]\nlabel = "flooding"\nnode = {tree = "none", '
        'strategy = "flood"}\n[[settings]]\n"radio.model" = "log_distance"\n[stop]\nmetric = '
        '"ratio"\nhalf_width = 0.1\nleast = 3'.replace("[4, 2]", "[4, 2, 9]"),
    )
    assert [one.label for one in found.settings] == [
        "as in the base",
        "flooding",
        "model=log_distance",
    ]
    assert found.seeds == (4, 2, 9)
    assert found.settings[1].values == {"node.tree": "none", "node.strategy": "flood"}
    assert found.stop.least == 3


@pytest.mark.parametrize(
    "text, wording",
    [
        (
            'seeds = "1-3"\n[grid]\nnode.hello_intrval = [1]',
            'mine.toml: node.hello_intrval: found an unknown key; did you mean "hello_interval"?',
        ),
        (
            'seeds = "1-3"\n[gird]\nnode.hello_interval = [1]',
            'mine.toml: gird: found an unknown key; did you mean "grid"?',
        ),
        (
            'seeds = "1-3"\n[grid]\nnode.hello_interval = [1, -1]',
            "mine.toml: node.hello_interval: found -1; expected 0.001 or more",
        ),
        (
            'seeds = "1-3"\n[grid]\nrun.seed = [1, 2]',
            "mine.toml: run.seed: found a value for each setting; leave it out",
        ),
        (
            'seeds = "30-1"\n[grid]\nradio.loss = [0]',
            'mine.toml: seeds: found the range "30-1", which runs backwards; give "1-30"',
        ),
        ('seeds = "1,1"\n[grid]\nradio.loss = [0]', "mine.toml: seeds: found seed 1 twice; give each once"),
        ('seeds = ""\n[grid]\nradio.loss = [0]', 'mine.toml: seeds: found ""; give numbers and ranges'),
        ("seeds = 10\n[grid]\nradio.loss = [0]", "mine.toml: seeds: found 10; give numbers and ranges"),
        ("seeds = [-1]\n[grid]\nradio.loss = [0]", "mine.toml: seeds: found [-1]; give numbers and ranges"),
        ('seeds = "1-3"\n[grid]', "mine.toml: grid: found nothing in it; give a key"),
        (
            'seeds = "1-3"\n[grid]\nradio.loss = []',
            "mine.toml: grid.radio.loss: found an empty list; give at least one value",
        ),
        (
            'seeds = "1-3"\n[grid]\nradio.loss = 0.1',
            "mine.toml: grid.radio.loss: found 0.1; give a list of values, [..]",
        ),
        ('seeds = "1-3"\nsettings = []', "mine.toml: settings: found none; give a table [[settings]] for each"),
        (
            'seeds = "1-3"\n[grid]\nradio.loss = [0]\n[[settings]]\nradio.loss = 0',
            "mine.toml: radio.loss: found",
        ),
        (
            'seeds = "1-3"\n[grid]\nradio.loss = [0, 0.0]',
            'mine.toml: found two equivalent settings, "loss=0" and "loss=0.0": they make the same',
        ),
        (
            'seeds = "1-3"\n[[settings]]\nlabel = "a"\n[[settings]]\nlabel = "b"\nnode.backfill_window = 120',
            'mine.toml: found two equivalent settings, "a" and "b": they make the same scenario; leave one out',
        ),
        (
            'seeds = "1-3"\n[[settings]]\nlabel = "a"\n[[settings]]\nlabel = "a"\nradio.loss = 0.1',
            'mine.toml: settings: found two with the label "a"',
        ),
        ('seeds = "1-3"\n[[settings]]\nlabel = 3', "mine.toml: settings[0].label: found 3; expected a string"),
        (
            f'seeds = "1-1000000"\n[grid]\nradio.loss = [{", ".join(f"{at / 2000}" for at in range(1000))}]',
            f"mine.toml: found 1,000,000,000 runs (1,000 settings, 1,000,000 seeds each); a study has at "
            f"most {MAX_RUNS:,}; "
            "give fewer",
        ),
        (
            'seeds = "1-9999999999"\n[grid]\nradio.loss = [0]',
            "mine.toml: seeds: found 9,999,999,999 seeds; give at most 1,000,000",
        ),
        (
            "seeds = '1'\n[grid]\n"
            + "\n".join(
                f"{key} = [{', '.join(str(at) for at in range(1, 100))}]" for key in ("hosts.count", "workload.kinds")
            ),
            "mine.toml: found 9,801 settings; a study has at most 1,000; give fewer",
        ),
        (
            'seeds = "1-4"\n[grid]\nradio.loss = [0]\n[stop]\nmetric = "ratio"\nhalf_width = 0.1',
            "mine.toml: stop.least: found 5 with 4 seeds",
        ),
        (
            'seeds = "1-4"\n[grid]\nradio.loss = [0]\n[stop]\nmetric = "ratio"\nhalf_width = 0',
            "mine.toml: stop.half_width: found 0; expected above 0",
        ),
        ("", "mine.toml: found no seeds, no grid and no settings; give a study"),
    ],
)
def test_a_bad_study_gives_a_one_line_error(tmp_path, text, wording):
    with pytest.raises(ScenarioError) as caught:
        load(tmp_path, text)
    assert len(caught.value.problems) == 1
    assert str(caught.value).removeprefix(f"{tmp_path}/").startswith(wording), caught.value


@pytest.mark.parametrize(
    "base, wording",
    [
        ('base = "prak.toml"\n', 'base: found "prak.toml", which is not a file; did you mean'),
        ("", "base: found nothing"),
        ('base = "mine.toml"\n', "base: found a cycle"),
    ],
)
def test_a_bad_base_gives_a_one_line_error(tmp_path, base, wording):
    with pytest.raises(ScenarioError) as caught:
        load(tmp_path, 'seeds = "1"\n[grid]\nradio.loss = [0]', base)
    [problem] = caught.value.problems
    assert problem.startswith(f"{tmp_path}/mine.toml: {wording}"), problem


def test_an_error_in_the_base_names_the_base(tmp_path):
    (tmp_path / "broken.toml").write_text(BASE.replace("warm_up = 5", "warm_up = -5"))
    with pytest.raises(ScenarioError, match=r"broken\.toml: run\.warm_up: found -5"):
        load(tmp_path, 'seeds = "1"\n[grid]\nradio.loss = [0]', 'base = "broken.toml"\n')


@pytest.mark.extended_after(3)
@pytest.mark.parametrize("name", sorted(path.name for path in (FOLDER / "studies").glob("*.toml")))
def test_shipped_studies_load_and_are_listed(name):
    assert study.load(FOLDER / "studies" / name).runs > 1
    assert study.is_study(FOLDER / "studies" / name)
    assert f"`studies/{name}`" in (FOLDER / "README.md").read_text()


def test_common_notations_for_seeds_are_parsed():
    assert study.parse_seeds("1-3, 9,5") == (1, 2, 3, 9, 5)
    assert study.parse_seeds("0") == (0,)
    for text in ("1-", "-1", "a", "1..3", "1 2", "٣", "1,,2"):
        with pytest.raises(ValueError, match="give numbers and ranges"):
            study.parse_seeds(text)
    with pytest.raises(ValueError, match="expected at most"):
        study.parse_seeds(str(2**63))


PARK = "run.duration = 60\nhosts.count = 3\nmobility.area = [300, 200]\n"


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


def load_study(park, text):
    park.with_name("study.toml").write_text(f'base = "park.toml"\n{text}')
    return study.load(park.with_name("study.toml"))


def test_a_study_is_checked_with_a_seed_that_it_runs(park):
    assert load_study(park, 'seeds = "7-9"\n[grid]\nradio.loss = [0]').settings[0].scenario.run.seed == 7


def test_a_malformed_key_error_names_the_study_file(park):
    with pytest.raises(topologies.ScenarioError, match='study.toml: found the key "a b"'):
        load_study(park, 'seeds = "1-2"\n[grid]\n"a b" = [1]')


def test_a_thousands_separator_is_not_a_list_of_seeds():
    with pytest.raises(ValueError, match="with a leading zero"):
        study.parse_seeds("1-1,000")
    assert study.parse_seeds("0,10-11,100") == (0, 10, 11, 100)


def test_the_pause_time_study_grows_to_a_papers_size_as_its_comment_says():
    path = FOLDER / "studies/pause-time.toml"
    text = path.read_text()
    grid = tomllib.loads("\n".join(re.findall(r"(?m)^#     (\S+ = .*)", text)))
    settings = study.build(path, tomllib.loads(text) | {"grid": grid}).settings
    assert len(settings) == 35
    assert settings[-1].label == "flooding: pause=900"
    assert {(len(setting.scenario.names), setting.scenario.workload.flows[0].count) for setting in settings} == {
        (50, 20)
    }


def test_a_label_adds_only_the_keys_that_vary_and_keeps_the_table_of_an_ambiguous_one(park):
    grid = "[grid]\nradio.loss = [0.1]\nradio.range = [90]\nhosts.1.range = [50, 60]\nhosts.2.range = [70, 80]\n"
    found = load_study(park, f'seeds = "1"\n{grid}[[settings]]\nlabel = "slow"\nmobility.speed = 1')
    assert [setting.label for setting in found.settings][1:3] == [
        "slow: hosts.1.range=50, hosts.2.range=80",
        "slow: hosts.1.range=60, hosts.2.range=70",
    ]
    assert found.settings[2].scenario.radio_overrides == {1: 60, 2: 70}


def test_a_setting_precedes_an_override_which_precedes_the_study_and_its_base(park):
    path = park.with_name("study.toml")
    shared = 'base = "park.toml"\nseeds = "1"\nrun.duration = 70\nradio = { range = 80, loss = 0.1, queue = 9 }\n'
    path.write_text(shared + "[grid]\nradio.loss = [0.3]")
    [setting] = study.load(path, {"radio.range": 90, "radio.loss": 0.2}).settings
    radio = setting.scenario.radio
    assert (setting.scenario.run.duration, radio.queue, radio.range, radio.loss) == (70, 9, 90, 0.3)


def test_a_given_base_replaces_the_file_that_the_study_names(park):
    tables = {"base": "gone.toml", "seeds": "1", "grid": {"radio.loss": [0]}}
    [setting] = study.build(park.with_name("study.toml"), tables, loader.read_layers(park)).settings
    assert setting.scenario.mobility.area == (300, 200)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("run.capture = [true, false]", "run.capture: found a value for each setting"),
        ('node.secret = ["a private passphrase"]', "node.secret: found a secret"),
        ('radio.loss = [0]\n"radio.loss" = [1]', "radio.loss: found its value twice"),
        ("radio = [{ loss = 0.1 }]\n[[settings]]\nradio.loss = 0", "radio.loss: found its value twice"),
        ("hello_interval = [1]", "with its table, as node.hello_interval"),
    ],
)
def test_a_key_that_cannot_vary_like_this_is_refused(park, text, message):
    with pytest.raises(ScenarioError, match=message):
        load_study(park, f'seeds = "1"\n[grid]\n{text}')


def test_a_repeated_scenario_is_a_study_that_is_loaded_once_unless_its_files_depend_on_the_seed(park):
    def repeated():
        return study.of_scenario(lambda seed: topologies.load(park, {"run.seed": seed}), "5,3")

    same = repeated()
    assert (same.name, same.seeds, same.runs) == ("park", (5, 3), 2)
    assert [scenario.run.seed for scenario in same.settings[0].scenarios] == [5]
    park.write_text('run.duration = 60\nmobility.trace = "{seed}.movements"')
    for seed in (3, 5):
        park.with_name(f"{seed}.movements").write_text(f"0 {seed} 0\n")
    [setting] = repeated().settings
    assert [setting.scenario_of(seed).movement().positions(0)[0, 0] for seed in (3, 5)] == [3, 5]


def test_a_parameter_has_the_unit_of_the_key_of_its_name():
    assert [study.describe(key)[0] for key in ("speed", "range", "uptime", "map", "run.grace")] == [
        "m/s",
        "m",
        "s",
        "",
        "s",
    ]
