"""Families of input files, and the names of files as their author wrote them."""

import math
import tomllib

import pytest

from roamcast import topologies
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario import study
from roamcast.topologies.scenario.keys import parse_value
from tests.support.command import here

RUN = "run = { duration = 30, deadline = 2 }\n"
FAMILY = 'seeds = "1-2"\nmobility.trace = "traces/scen-{speed}-{seed}.movements"\n' + RUN
GRID = '[grid]\nspeed = [1, 2.5]\nnode.strategy = ["adaptive", "flood"]\n'


@pytest.fixture
def folder(tmp_path):
    """A folder with four traces, in which the second host's x is 10 times the speed plus the seed."""
    (tmp_path / "traces").mkdir()
    for speed in (1, 2.5):
        for seed in (1, 2):
            x = 10 * speed + seed
            (tmp_path / f"traces/scen-{speed}-{seed}.movements").write_text(f"0 0 0 30 0 0\n0 {x} 0 30 {x} 0\n")
    return tmp_path


def load(folder, text):
    (folder / "mine.toml").write_text(text)
    return study.load(folder / "mine.toml")


def names(setting, key="mobility.trace"):
    return [scenario.file_names.filled[key] for scenario in setting.scenarios]


def test_all_settings_of_a_repetition_get_the_same_file(folder):
    loaded = load(folder, FAMILY + GRID)
    assert [setting.label for setting in loaded.settings][:2] == [
        "speed=1, strategy=adaptive",
        "speed=1, strategy=flood",
    ]
    assert loaded.parameters == ["speed"]
    slow, slow_flood, fast, _ = loaded.settings
    assert names(slow) == names(slow_flood) == ["traces/scen-1-1.movements", "traces/scen-1-2.movements"]
    assert fast.scenario_of(2).mobility.trace == str(folder / "traces/scen-2.5-2.movements")


def test_the_family_may_be_named_in_the_grid_or_in_a_base_in_another_folder(folder):
    (folder / "traces/base.toml").write_text(RUN + 'mobility.trace = "scen-{speed}-{seed}.movements"')
    in_base = load(folder, 'base = "traces/base.toml"\nseeds = "1-2"\n' + GRID)
    assert names(in_base.settings[0]) == ["scen-1-1.movements", "scen-1-2.movements"]
    in_grid = load(folder, 'seeds = "2"\n' + RUN + GRID + 'mobility.trace = "traces/scen-{speed}-{seed}.movements"')
    assert in_grid.settings[0].label == "speed=1, strategy=adaptive"
    assert names(in_grid.settings[0]) == ["traces/scen-1-2.movements"]


def test_a_placeholder_may_have_a_format_or_be_a_key_of_the_scenario(folder):
    (folder / "traces/scen-1-1.movements").rename(folder / "n2-007.movements")
    text = 'seeds = "7"\nmobility.trace = "n{count}-{seed:03}.movements"\n' + RUN + "[grid]\nhosts.count = [2]"
    assert names(load(folder, text).settings[0]) == ["n2-007.movements"]


def test_a_scenario_reads_the_file_of_its_seed(folder):
    (folder / "one.toml").write_text(RUN + 'mobility.trace = "traces/scen-1-{seed}.movements"')
    for seed in (1, 2):
        scenario = topologies.load(folder / "one.toml", {"run.seed": seed})
        assert scenario.mobility.trace.endswith(f"scen-1-{seed}.movements")


@pytest.mark.parametrize(
    ("text", "wording"),
    [
        (FAMILY.replace("1-2", "1-3") + GRID, "but no file traces/scen-1-3.movements, traces/scen-2.5-3.movements;"),
        (FAMILY.replace(".movements", "") + GRID, "there are traces/scen-1-1.movements, "),
        (FAMILY.replace("traces/", "") + GRID, "no file has such a name"),
        (FAMILY, "found {speed}, which has no value; list its values in a study, as `speed = [...]`"),
        (FAMILY + GRID.replace("speed", "speeds"), 'speeds: found an unknown key; did you mean "speed"'),
        (FAMILY + GRID.replace("speed", "mobility.speed"), "write `speed = [...]` without `mobility.`"),
        (
            FAMILY + GRID + "range = [100]",
            "range: found an unknown key; give a scenario's key with its table, as radio",
        ),
        (FAMILY + GRID + "seed = [1, 2]", 'give `seeds = "1-5"` above [grid]'),
        (FAMILY.replace("{speed}", "{speed:03d}") + GRID, "whose format does not fit"),
    ],
)
def test_a_mistake_is_one_line_with_its_remedy(folder, text, wording):
    with pytest.raises(ScenarioError) as caught:
        load(folder, text)
    [problem] = caught.value.problems
    assert wording in problem


def test_a_damaged_file_of_a_later_seed_is_found_before_any_run(folder):
    (folder / "traces/scen-2.5-2.movements").write_text("0 0 0 30 0 0\n0 5 zero\n")
    with pytest.raises(ScenarioError, match="scen-2.5-2.movements"):
        load(folder, FAMILY + GRID)


def test_check_accepts_a_study_and_warns_of_equal_traces(folder):
    (folder / "mine.toml").write_text(FAMILY + GRID)
    result = here("check", "mine.toml", "--set", "radio.standard=802.11g", cwd=folder)
    assert result.returncode == 0
    assert "OK: 4 settings, 2 seeds each: 8 runs" in result.stdout
    assert "same content" not in result.stderr
    (folder / "traces/scen-1-2.movements").write_text((folder / "traces/scen-1-1.movements").read_text())
    warnings = here("check", "mine.toml", cwd=folder).stderr
    assert "traces/scen-1-1.movements and traces/scen-1-2.movements have the same content" in warnings


def test_a_grid_can_hold_no_churn(folder):
    base = 'seeds = "1"\nmobility.trace = "traces/scen-1-1.movements"\n' + RUN
    some, none = load(folder, base + "churn.downtime = 5\n[grid]\nchurn.uptime = [3, inf]").settings
    assert some.scenario.all_faults()
    assert (none.label, none.scenario.all_faults()) == ("uptime=inf", [])
    assert topologies.build(tomllib.loads(none.scenario.to_toml())).churn.uptime == math.inf
    (folder / "churn-10.csv").write_text("node,up,down\n0,0,10\n1,0,30\n")
    for grid in ('churn.trace = ["churn-10.csv", "none"]', 'churn.trace = "churn-{uptime}.csv"\nuptime = [10, inf]'):
        some, none = load(folder, f"{base}[grid]\n{grid}").settings
        assert some.scenario.all_faults()
        assert not none.scenario.all_faults()


@pytest.mark.parametrize("text", ["802.11g", "node,up,down", "10-1.csv", "../a b/c", "{seed}.csv", "12#3", "path"])
def test_a_text_needs_no_quotes(text):
    assert parse_value(text) == text


@pytest.mark.parametrize("text", ["[1, 2", '"open', "{a = }", "True", ""])
def test_malformed_toml_is_not_taken_for_a_text(text):
    with pytest.raises(ValueError):
        parse_value(text)


def test_trace_generate_writes_the_family_that_its_study_reads(tmp_path):
    options = [
        "--hosts",
        "3",
        "--duration",
        "30",
        "--set",
        "area=[200,200]",
        "--set",
        "maxspeed=2,20",
        "--seeds",
        "4-5",
    ]
    result = here("trace", "generate", "random_waypoint", "t/s-{maxspeed}-{seed}.movements", *options, cwd=tmp_path)
    assert result.returncode == 0
    slow, fast = load(tmp_path, result.stdout.partition("in a study:")[2]).settings
    assert names(fast) == ["t/s-20-4.movements", "t/s-20-5.movements"]
    speeds = [scenario.movement().mean_speed() for scenario in (*slow.scenarios, *fast.scenarios)]
    assert len(set(speeds)) == 4
    assert max(speeds[:2]) <= 2 < max(speeds[2:])
    for name in ("a-{maxspeed}.movements", "a-{seed}.movements", "a-{pause}-{maxspeed}-{seed}.movements"):
        assert here("trace", "generate", "random_waypoint", name, *options, cwd=tmp_path).returncode == 2
    assert not list(tmp_path.glob("a-*"))


def test_a_study_without_a_duration_needs_traces_of_one_length(folder):
    text = FAMILY.replace(RUN, "") + GRID
    assert load(folder, text).settings[0].scenario.run.duration == 30
    (folder / "traces/scen-2.5-2.movements").write_text("0 0 0 40 0 0\n0 5 0 40 5 0\n")
    with pytest.raises(ScenarioError, match="run.duration: found nothing.*scen-2.5-2.movements after 40 s"):
        load(folder, text)


def test_a_trace_brings_its_own_hosts_to_a_base_with_a_model(folder):
    (folder / "base.toml").write_text("hosts.count = 1\nmobility.area = [50, 50]")
    assert len(load(folder, f'base = "base.toml"\n{FAMILY}{GRID}').settings[0].scenario.names) == 2
    assert len(load(folder, f'base = "base.toml"\nhosts.count = 1\n{FAMILY}{GRID}').settings[0].scenario.names) == 1


def test_a_shared_key_that_one_protocol_uses_is_no_mistake(folder):
    for rival, is_warned in (("aodv", False), ("mpl", True)):
        (folder / "mine.toml").write_text(FAMILY + "node.aodv_ttl_start = 5\n" + GRID.replace("adaptive", rival))
        assert ("unused-key" in here("check", "mine.toml", cwd=folder).stderr) == is_warned


def test_a_file_with_braces_in_its_name_is_no_family(folder):
    (folder / "traces/scen-1-1.movements").rename(folder / "{x}.movements")
    (folder / "one.toml").write_text(RUN + 'mobility.trace = "{x}.movements"')
    assert topologies.load(folder / "one.toml").file_names.filled == {"mobility.trace": "{x}.movements"}


def test_an_error_lists_four_missing_files_and_counts_the_rest(folder):
    with pytest.raises(ScenarioError, match="scen-1-5.movements, traces/scen-1-6.movements and 6 more;"):
        load(folder, FAMILY.replace("1-2", "1-7") + GRID)
