"""Common slips get one line each, which names what was meant."""

from __future__ import annotations

import gzip

import pytest

from tests.support.command import here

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
        ("trace inspect walk.csv", 'found "80,5"; expected a number with a decimal point'),
        ("run s.toml --set range=50", '--set range: found an unknown key; did you mean "radio.range"?'),
        ("run s.toml --set radi.range=50", '--set radi: found an unknown key; did you mean "radio"?'),
        ("run s.toml --seed 1-3", "use --seeds"),
        ("run s.toml --seed 1,4", "use --seeds"),
    ],
)
def test_a_slip_names_its_cure(refused, words, said):
    [line] = refused(words)
    assert said in line and "ann" not in line


def test_the_file_and_the_option_each_get_their_own_problems(refused):
    lines = refused("run s.toml --set radio.range=-1", PARK + "radio.loss = 7")
    assert {line.partition(": found")[0] for line in lines} == {"--set radio.range", "s.toml: radio.loss"}
