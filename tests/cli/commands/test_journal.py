"""`roamcast journal`."""

import re

import pytest

from tests.support.command import ROOT, here

PARK = (ROOT / "topologies" / "park-12.toml").read_text()


@pytest.mark.parametrize("until", ["nan", "-1", "-inf"])
def test_an_invalid_until_time_is_refused(tmp_path, until):
    done = here("journal", "x.journal", f"--until={until}", cwd=tmp_path)
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert re.search(r"--until.*(a number|invalid float)", done.stderr)


@pytest.mark.expensive
def test_a_journaled_run_replays_and_its_captures_are_shown(tmp_path):
    (tmp_path / "walk.toml").write_text(
        PARK.replace("duration = 120", "duration = 40") + '\n[[faults]]\nat = 20\naction = "start"\nhost = 4\n'
    )
    assert here("run", "walk.toml", "--journal", "--no-analysis", "--out", "run", cwd=tmp_path).returncode == 0
    again = here("journal", "run/journals/3.journal", "--check", "run/nodes/3.jsonl", cwd=tmp_path)
    assert again.returncode == 0
    assert re.fullmatch(r"\d{2,} records, all the same\n", again.stdout)
    none = here("journal", "run/journals/4.journal", "--until", "5", "--check", "run/nodes/4.jsonl", cwd=tmp_path)
    assert none.returncode == 2
    assert "nothing to compare" in none.stderr
    assert none.stdout == ""
    shown = here("capture", "dissect", "run/captures/3.pcap", cwd=tmp_path)
    lines = shown.stdout.splitlines()
    assert shown.returncode == 0
    assert len(lines) > 100
    assert re.fullmatch(r"00:00:0\d\.\d{6} 10\.0\.0\.\d+ > 255\.255\.255\.255 Roamcast \d+\.1 #1 HELLO", lines[0])
    assert any("DATA(EVENT)" in line for line in lines)


def test_a_missing_journal_is_explained(tmp_path):
    assert "roaming clients write none" in here("journal", "journals/4.journal", cwd=tmp_path).stderr
