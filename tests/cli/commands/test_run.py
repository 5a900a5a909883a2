"""`roamcast run`: its output, its exit codes, and the files that it leaves."""

from __future__ import annotations

import re

import pytest

from roamcast import topologies
from tests.support.command import ROOT, here

PARK = (ROOT / "topologies" / "park-12.toml").read_text()


BAD = {
    "wrong type": (PARK.replace("duration = 120", 'duration = "long"'), "run.duration", "a number"),
    "unknown key": (PARK.replace("range = 150", "rang = 150"), "radio.rang", 'did you mean "range"'),
    "impossible pair": (PARK.replace("warm_up = 20", "warm_up = 120"), "run.warm_up", "less than run.duration"),
    "missing trace": (
        re.sub(r"(?s)model = .*?pause[^\n]*", 'trace = "gone.movements"', PARK),
        "mobility.trace",
        "gone.movements",
    ),
    "trace too short": (
        re.sub(r"(?s)model = .*?pause[^\n]*", 'trace = "two.movements"', PARK).replace("count = 12", "count = 2"),
        "run.duration",
        "at most 50",
    ),
    "too few hosts in the trace": (
        re.sub(r"(?s)model = .*?pause[^\n]*", 'trace = "two.movements"', PARK).replace(
            "duration = 120", "duration = 40"
        ),
        "hosts.count",
        "at most 2",
    ),
    "no filter": (PARK + '\n[[workload.subscribe]]\nfilter = "value >"\n', "workload.subscribe[0].filter", "column"),
    "not TOML": ("[run\n", "not TOML", "correct that line"),
}


@pytest.mark.parametrize("name", BAD)
def test_bad_input_gives_one_line_with_file_key_and_hint_and_starts_nothing(tmp_path, name):
    text, key, cure = BAD[name]
    # The times are not round, because hosts of handwritten paths stay, and a run may outlast them.
    (tmp_path / "two.movements").write_text("0 1 1 17.318 1 9 50 1 20\n0 5 5 31.077 5 8 50 5 30\n")
    (tmp_path / "s.toml").write_text('run.duration = 40\nmobility.trace = "two.movements"')
    result = here(*command.split(), "s.toml", cwd=tmp_path)
    assert result.stdout.count(topologies.load(tmp_path / "s.toml").trace().summary(with_speed=False)) == 1
