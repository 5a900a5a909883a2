"""Loading a scenario for a command: errors, --set, and the programs that it would start."""

import getpass
import gzip
import os

import pytest

from roamcast.cli import scenarios
from tests.support.command import here, roamcast

PARK = "run.duration = 30\nhosts.count = 3\nmobility.area = [90, 90]\n"
WALK = b"time;node;x;y\n0;ann;80,5;3\n"


@pytest.fixture
def refused(tmp_path):
    def lines(words: str, scenario: str = PARK) -> list[str]:
        (tmp_path / "s.toml").write_text(scenario)
        (tmp_path / "walk.csv").write_bytes(WALK)
        (tmp_path / "walk.csv.gz").write_bytes(gzip.compress(WALK))
        done = here(*words.split(), cwd=tmp_path)
        assert done.returncode == 2
        return [line.removeprefix("roamcast: ") for line in done.stderr.splitlines()]

    return lines


def test_a_typo_gets_one_line_and_does_not_hide_a_wrong_speed(refused):
    assert refused("check s.toml", PARK.replace("duration", "duraton") + "mobility.speed = [3, 1]") == [
        's.toml: run.duraton: found an unknown key; did you mean "duration"?',
        "s.toml: mobility.speed: found 3 to 1; expected the lower one first",
    ]


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("check walk.csv", "`roamcast trace inspect walk.csv`"),
        ("run walk.csv.gz", "`roamcast trace inspect walk.csv.gz`"),
        ("run s.toml --set range=50", '--set range: found an unknown key; did you mean "radio.range"?'),
        ("run s.toml --set radi.range=50", '--set radi: found an unknown key; did you mean "radio"?'),
        ("check s.toml --set radio.range=-1", "--set radio.range: found -1"),
    ],
)
def test_a_common_mistake_gets_a_hint(refused, words, said):
    [line] = refused(words)
    assert said in line
    assert "ann" not in line


def test_the_file_and_the_option_each_get_their_own_problems(refused):
    lines = refused("run s.toml --set radio.range=-1", PARK + "radio.loss = 7")
    assert {line.partition(": found")[0] for line in lines} == {"--set radio.range", "s.toml: radio.loss"}


SCENARIO = """
[run]
duration = 2
deadline = 1
grace = 0
world = "netns"
[run.fidelity]
medium = 60
nodes = 60
positions = 60
dropped = 1
[hosts]
names = ["ann", "ben", "cho"]
command = ["sh", "-c", "touch '{folder}/touched'; exit 0"]
[hosts.cho]
command = ["ls", "a b"]
[mobility]
positions = [[0, 0], [50, 0], [100, 0]]
"""
WHO = "root" if os.geteuid() == 0 else getpass.getuser()


@pytest.fixture
def scenario(tmp_path):
    (tmp_path / "programs.toml").write_text(SCENARIO.replace("{folder}", str(tmp_path)))
    return tmp_path


def test_check_says_which_commands_a_run_would_start_and_as_whom(scenario):
    result = here("check", "programs.toml", cwd=scenario)
    first, second = [line for line in result.stdout.splitlines() if "hosts.command" in line]
    assert result.returncode == 0
    assert first.startswith(
        f'programs.toml: hosts.command: hosts 0 ("ann"), 1 ("ben") would run, as {WHO} on this machine: sh -c '
    )
    assert f"{scenario}/touched" in first
    assert first.endswith("; `roamcast run` starts it only with --allow-commands")
    assert f"host 2 (\"cho\") would run, as {WHO} on this machine: ls 'a b'; " in second
    assert not (scenario / "touched").exists()


def test_run_refuses_commands_without_allow_commands(scenario):
    result = here("run", "programs.toml", cwd=scenario)
    assert result.returncode == 2
    assert result.stdout == ""
    assert result.stderr.splitlines()[-1] == (
        "roamcast: programs.toml: hosts.command: read them, and add "
        "--allow-commands if you trust them; nothing was started"
    )
    assert sorted(file.name for file in scenario.iterdir()) == ["programs.toml"]


def test_run_also_refuses_per_host_commands(scenario):
    text = (scenario / "programs.toml").read_text()
    (scenario / "programs.toml").write_text(text.replace('\ncommand = ["sh"', "\n#", 1))
    result = here("run", "programs.toml", cwd=scenario)
    assert result.returncode == 2
    assert "host 2" in result.stderr
    assert "hosts 0" not in result.stderr


@pytest.mark.expensive
def test_run_starts_commands_with_allow_commands(scenario):
    from roamcast.emulation.worlds.netns.world import BACKEND

    if missing := BACKEND.missing():
        pytest.skip(missing[0])
    roamcast("run", "programs.toml", "--allow-commands", "--no-analysis", cwd=scenario)
    assert (scenario / "touched").exists()


@pytest.mark.parametrize("other", ["--seed 3", "--seeds 1-3", "--set run.seed=3"])
def test_a_value_set_both_directly_and_in_a_table_is_refused(refused, other):
    assert "seed: found its value twice" in refused(f"run s.toml {other} --set run={{seed=4}}")[0]


@pytest.mark.parametrize("value", ['workload.event."a=1', "workload.event.a=[12]#3", 'run."seed"=1 --seed 2'])
def test_set_refuses_open_quotes_comments_and_a_second_spelling(refused, value):
    assert refused(f"run s.toml --set {value}")[0].startswith("--set")


def test_a_table_of_another_model_keeps_values_set_in_it(tmp_path):
    (tmp_path / "s.toml").write_text(PARK)
    assert scenarios.load(tmp_path / "s.toml", ["radio.loss=0.2", 'radio={model="log_distance"}']).radio.loss == 0.2
