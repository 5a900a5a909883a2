"""The costliest disruptions of two runs."""

from dataclasses import replace
from pathlib import Path

from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.report.studies import combined, worst_disruptions
from tests.analysis.support.histories import rows
from tests.analysis.support.memory_tables import MemoryTables
from tests.analysis.support.summaries import samples


def run_with(*disruptions):
    tables = MemoryTables(
        disruptions=rows("id in_window avoidable_pairs avoidable_delay lost_expected_pairs delayed_pairs", *disruptions)
    )
    tables.root = Path("tables")
    return samples([0.5], tables=tables)[0]


def test_avoidable_losses_rank_before_delay_and_what_was_unavoidable_never():
    first = run_with(("a", True, 0, 0.0, 99, 0), ("b", True, 0, 5.0, 0, 1), ("c", False, 9, 0.0, 9, 0))
    second = run_with(("a", True, 1, 0.0, 1, 0), ("b", True, 0, 4.0, 50, 8), ("c", True, 0, 6.0, 0, 2))
    runs = [first, *samples([0.5]), second]
    found = [(one.run, one.row["id"]) for one in worst_disruptions.find(runs, 9)]
    assert found == [(second, "a"), (second, "c"), (first, "b"), (second, "b")]
    assert [one.row["avoidable_delay"] for one in worst_disruptions.find(runs, 2)] == [0, 6]


def test_a_report_has_no_worst_disruptions_if_nothing_was_avoidable(tmp_path):
    run = run_with(("a", True, 0, 0.0, 99, 0))
    combined.write_page(combined.Page("", "", [], {}), [RunGroup("", [run])], [], [], tmp_path / "x.html")
    assert "Worst disruptions" not in (tmp_path / "x.html").read_text()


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
