"""The costliest disruptions of two runs."""

from dataclasses import replace
from pathlib import Path

from roamcast.analysis.report.studies import worst_disruptions
from tests.analysis.support.histories import rows
from tests.analysis.support.memory_tables import MemoryTables
from tests.analysis.support.summaries import samples


def run_with(*disruptions):
    tables = MemoryTables(disruptions=rows("id kind in_window lost_pairs delayed_pairs seconds", *disruptions))
    tables.root = Path("tables")
    return samples([0.5], tables=tables)[0]


def test_lost_pairs_rank_before_delayed_ones_and_seconds_and_a_harmless_start_up_never():
    first = run_with(
        ("a", "startup", True, 0, 99, 9.0), ("b", "link", True, 0, 5, 1.0), ("c", "link", False, 9, 0, 1.0)
    )
    second = run_with(("a", "startup", True, 1, 0, 0.5), ("b", "host", True, 0, 4, 8.0), ("c", "link", True, 0, 5, 2.0))
    runs = [first, *samples([0.5]), second]
    found = [(one.run, one.row["id"]) for one in worst_disruptions.find(runs, 9)]
    assert found == [(second, "a"), (second, "c"), (first, "b"), (second, "b")]
    assert [one.row["seconds"] for one in worst_disruptions.find(runs, 2)] == [0.5, 2]


def test_the_command_names_a_run_directory_or_else_the_study_and_the_run():
    alone = replace(run_with(), run_id="r1", path=Path("my run").absolute())
    in_study = replace(alone, study="grid", study_folder="grid")
    commands = [
        worst_disruptions.Disruption(run, {"id": "d"}).command(path)
        for run, path in [(alone, ""), (in_study, ""), (alone, "all")]
    ]
    assert commands == [
        f"roamcast explain {arguments}" for arguments in ("'my run' d", "grid d --run r1", "all d --run r1")
    ]
