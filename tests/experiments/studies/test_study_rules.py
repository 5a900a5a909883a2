"""The stopping rule on given numbers, and the input files that identify a run."""

import math

import pytest

from roamcast.experiments.studies import study
from roamcast.experiments.studies.stored_runs import RunResult
from tests.support.inputs.study import STUDY, write_study


def run_seeds(folder, half_width, ratio):
    """Return the number of seeds in each round. The first setting has one ratio, and the second `ratio(seed)`."""
    rounds = []

    class Sweep(study._Sweep):
        def _execute(self, planned):
            rounds.append(max(run.seed for run in planned))
            for run in planned:
                assert run.run_id not in self._results
                value = 0.5 if run.setting is given.settings[0] else ratio(run.seed)
                self._results[run.run_id] = RunResult({"ratio": value})

    rule = f'[stop]\nmetric = "ratio"\nhalf_width = {half_width}\nleast = 3\n'
    given = write_study(folder, STUDY.replace("1-2", "1-14") + rule)
    seeds, widest = Sweep(given, folder, None, "tables", set(), 1, ())._run_seeds()
    assert (widest <= half_width) == (seeds < 14)
    return rounds


@pytest.mark.parametrize(
    ("half_width", "rounds"), [(0.25, [3]), (0.24, [3, 4]), (0.2, [3, 5]), (0.001, [3, 6, 12, 14])]
)
def test_the_widest_setting_decides_and_the_seeds_at_most_double(tmp_path, half_width, rounds):
    assert run_seeds(tmp_path, half_width, lambda seed: seed % 3 / 10) == rounds  # ± 0.248 after three seeds


def test_one_run_with_the_metric_gives_no_interval(tmp_path):
    assert run_seeds(tmp_path, 0.1, lambda seed: 0.5 if seed in (1, 5) else math.nan) == [3, 6]


@pytest.mark.parametrize(
    "key", ["mobility.trace", "workload.log", "churn.trace", "radio.links", "radio.obstacles.file", "mininet.topology"]
)
def test_each_input_file_counts_by_its_content_and_not_by_its_name(tmp_path, key):
    def run_key(name, content):
        (tmp_path / name).write_text(content)
        value = str(tmp_path / name)
        for part in reversed(key.split(".")):
            value = {part: value}
        return study._key({"mobility": {}, "workload": {}, "radio": {}} | value)

    assert run_key("a.csv", "1") == run_key("b.csv", "1") != run_key("c.csv", "2")
