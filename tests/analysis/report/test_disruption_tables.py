"""The report's section on disruptions."""

import shutil

import pytest

from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import html
from roamcast.analysis.report.disruption_tables import disruption_tables
from roamcast.analysis.report.text import format_seconds
from tests.analysis.support.histories import rows
from tests.analysis.support.pages import cells, drawn
from tests.analysis.support.simulated import SLOW, crashes, detour, handoff, link_break, split_and_merge


def table(page: str, figure: str) -> list[list[str]]:
    return cells(page.partition(f'id="{figure}"')[2], "")


@pytest.mark.extended
def test_the_tables_add_up_to_the_lost_pairs_of_all_subscribers(tmp_path):
    result = analyse_run(crashes(tmp_path))
    page = html.render(result)
    lost = len(result.tables.read("outcomes").to_pandas().query("not local and not in_time"))
    rows = table(page, "disruption-list")
    *kinds, total = table(page, "disruption-kinds")
    unassigned = int(page.partition('id="unassigned">')[2].partition("<")[0])
    assert sorted(row[0] for row in rows) == sorted(result.disruptions["id"])
    assert [row[:2] for row in kinds] == [["host down", "3"], ["start-up", "1"]]
    assert sum(int(row[9]) for row in rows) == sum(int(row[6]) for row in kinds) == lost - unassigned > 20
    times = result.disruptions[["no_path_seconds", "protocol_seconds"]].sum()
    assert total[1:4] == ["4", *map(format_seconds, times)]
    *parts, total = table(page, "budget")
    assert sum(int(row[1]) for row in parts) == int(total[1]) == lost
    assert f"{lost} of {result.numbers['expected_all']:.0f} pairs were" in page


@pytest.mark.extended
def test_a_split_is_listed_as_a_partition_and_its_card_names_the_election(tmp_path):
    page = html.render(analyse_run(split_and_merge(tmp_path)))
    assert [row[:2] for row in table(page, "disruption-kinds")][:2] == [["partition", "1"], ["start-up", "1"]]
    assert "broke and the network split, until a merge" in table(page, "disruption-list")[0][1]
    assert '["new leader","2, after ' in page


@pytest.mark.extended
def test_a_protocol_without_a_tree_has_interruptions_and_unknown_phases_and_messages(tmp_path):
    result = analyse_run(detour(tmp_path))
    page = html.render(result)
    [interruption] = result.interruptions.to_dict("records")
    seconds = f"at most {format_seconds(interruption['seconds_max'])}"
    assert [[row[0], row[2]] for row in table(page, "interruption-list")] == [["0 → app at 4", seconds]]
    assert drawn(page, f"{result.run.name}-interruptions")["seconds_max"].max() == interruption["seconds_max"]
    assert "Median interruption" in page
    route, startup = table(page, "disruption-list")
    assert (route[6], startup[5]) == ("detection unknown, search unknown", "–")
    assert result.disruptions["control_messages"].isna().all()
    assert "Without a tree, the routing messages name no break, so the messages of single" in page


@pytest.mark.extended
def test_the_messages_are_known_only_with_captures(tmp_path):
    path = link_break(tmp_path)
    result = analyse_run(path)
    page = html.render(result)
    sizes = [result.disruptions[f"{purpose}_bytes"].sum() for purpose in ("control", "reconciliation", "backfill")]
    assert [row[2] for row in table(page, "disruption-traffic")] == [f"{size:,.0f}" for size in sizes]
    assert sum(int(row[-1].replace(",", "")) for row in table(page, "disruption-list")) == sum(sizes)

    shutil.rmtree(path / "captures")
    assert "the messages of single disruptions are unknown" in html.render(analyse_run(path))


@pytest.mark.extended
def test_the_section_on_roaming_has_a_handoff_that_ends_after_the_window(tmp_path):
    run = {"duration": 13, "grace": 1, "deadline": 2, "window": [7, 8.2]}
    result = analyse_run(handoff(tmp_path, SLOW, run=run))
    delayed = result.disruptions["delayed_pairs"].sum()
    page = html.render(result)
    text = page.partition('id="absences"')[2].partition("</p>")[0]
    assert (result.numbers["roam_moves"], delayed) == (0, 1)
    assert "0 lost and 1 delayed pairs" in text
    assert "Handoffs ended 1 of these times, and returns to the same broker 0" in text
    assert "with 0 of these handoffs" in text
    assert [row[1] for row in cells(page.partition("Moves to another broker")[2], "")] == ["1"]


def test_the_totals_have_the_median_and_the_largest_of_each_kind_and_purpose():
    common = dict.fromkeys(arrow_schema("disruptions").names) | {"cause": "radio", "host": 1, "peer": 2, "cut_off": [1]}
    given = rows(
        "kind outcome seconds lost_pairs delayed_pairs control_messages control_bytes",
        ("link", "open", 2.0, 7, 1, 4, 100),
        ("client", "open", 30.0, 5, 0, 20, 200),
        ("link", "repair", 9.0, 2, 3, 3, 400),
        ("link", "open", 1.0, 0, 8, None, None),
    )
    tables = disruption_tables([common | row | {"protocol_seconds": row["seconds"]} for row in given], {})
    keys = ("total", "outcomes", "protocol_seconds", "median", "longest", "lost_pairs", "avoidable_pairs")
    assert {label: [row[key] for key in keys] for label, row in tables.by_kind.items()} == {
        "tree link lost": [3, {"open": 2, "repair": 1}, 12, 2, 9, 9, None],
        "client without a broker": [1, {"open": 1}, 30, 30, 30, 5, None],
    }
    [control] = tables.by_purpose
    assert [control[key] for key in ("purpose", "messages", "bytes", "median", "most")] == ["control", 27, 700, 4, 20]
