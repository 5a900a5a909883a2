"""`roamcast explain`."""

import re

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.text import format_seconds
from roamcast.cli.commands import explain
from tests.analysis.support.simulated import crashes, detour, handoff, hidden_terminals, link_break, simulate
from tests.analysis.support.streams import stream
from tests.support.command import here

COLLISION = "app at host 1: lost (radio): the frame of host 0 collided at host 1 with a frame of host 2; cause: radio"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("explain")
    analyse_run(hidden_terminals(folder))
    return folder


@pytest.mark.extended
def test_an_event_is_shown_with_its_transmissions_and_its_subscribers(folder):
    done = here("explain", "run", "0.1.10", cwd=folder)
    assert done.returncode == 0
    assert done.stdout.splitlines() == [
        "Event 0.1.10, published at 9.000000 s by host 0",
        "",
        "        ms  host",
        "     0.000     0  published by app",
        "     0.000     0  broadcast: collided at 1 with a frame of 2",
        "",
        COLLISION,
        "app at host 1 waited: radio 2.00 s",
    ]


@pytest.mark.extended
def test_hosts_appear_by_name_and_equal_retries_share_a_line(tmp_path):
    tables = {
        "hosts": {"names": ["ann", "ben", "chloe"]},
        "workload": {"flows": {"pairs": [[0, 2]], "at": 4, "until": 6.5, "every": 2}},
        "faults": [{"at": 5.9, "link": [1, 2], "action": "cut"}],
    }
    analyse_run(simulate(tmp_path, {"strategy": "aodv"}, **tables))
    lines = here("explain", "run", "0.1.2", cwd=tmp_path).stdout.splitlines()
    assert lines[5].endswith(" ben  unicast to chloe, attempts 1 to 8: out of range at chloe")
    assert lines[-2].startswith("app at host chloe: lost (partitioned)")
    assert lines[-1] == "app at host chloe waited: out of range 1.00 s in disruption-1"


def test_without_an_event_the_losses_are_listed(folder):
    lines = here("explain", "run", cwd=folder).stdout.splitlines()
    assert lines[:2] == ["Losses (26, of which 20 spread over the run):", f"  0.1.7   {COLLISION}"]
    assert lines[-1].endswith("roamcast explain run 0.1.7")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("event", "advice"), [("0.1.99", "has 20 events, numbered from 0.1.1"), ("x", "such as 0.1.1")]
)
def test_an_unknown_event_is_refused(folder, event, advice):
    done = here("explain", "run", event, cwd=folder)
    assert done.returncode == 2
    assert done.stderr.startswith(f"roamcast: {event}: no such event was published in ")
    assert done.stderr.endswith(f"{advice}\n")


@pytest.fixture(scope="module")
def repaired(tmp_path_factory):
    folder = tmp_path_factory.mktemp("repair")
    analyse_run(link_break(folder, {"reconcile": "strawman"}))
    return folder


@pytest.mark.parametrize("arguments", [(), ("disruptions",)])
def test_disruptions_are_listed_with_the_costliest_first(repaired, arguments):
    lines = here("explain", "run", *arguments, cwd=repaired).stdout.splitlines()
    first = lines.index("Disruptions (2, the costliest first):") + 1
    assert re.fullmatch(
        r"  disruption-1 +8.00 s  protocol +\d+ ms  .* over 4–3; pairs: 0 lost, [1-9] delayed", lines[first]
    )
    assert lines[first + 2].endswith("roamcast explain run disruption-1")


def test_repairs_are_listed_with_their_disruption(repaired):
    lines = here("explain", "run", "repairs", cwd=repaired).stdout.splitlines()
    assert lines[:2] == ["Repairs (1):", "  repair-1     8.00 s  the link 4–3 replaces 4–2, in disruption-1"]
    assert lines[-1].endswith("roamcast explain run repair-1")


@pytest.mark.extended
def test_a_repair_has_the_times_and_the_cost_of_its_disruption(repaired):
    whole = here("explain", "run", "disruption-1", cwd=repaired).stdout.splitlines()
    part = here("explain", "run", "repair-1", cwd=repaired).stdout.splitlines()
    title = "the tree link between 4 and 2 broke, until a repair over 4–3"
    assert whole[0] == f"Disruption 1: {title}"
    part.remove(f"part of      disruption-1: {title}")
    assert part[1:] == whole[1:]
    assert "cut off      4, at 8.000 s" in whole
    assert re.fullmatch(r"  0\.1\.\d+ from 0 reached 4 after .*", whole[-1])


@pytest.mark.extended
def test_the_losses_of_a_host_that_was_down_are_explained(tmp_path):
    costliest = analyse_run(crashes(tmp_path)).disruptions.nlargest(1, "lost_pairs").iloc[0]
    overview = here("explain", "run", cwd=tmp_path).stdout
    assert re.search(f"lost while the host was down.*; during {costliest.id}\n", overview)
    assert len(re.findall(f"lost while the host was down.*; during {costliest.id}\n", overview)) == 1
    assert re.search(f"during {costliest.id}\n +and \\d+ more like it\n", overview)
    text = here("explain", "run", costliest.id, cwd=tmp_path).stdout
    assert re.search(f"(?s){costliest.host} goes down.*{costliest.host} starts again", text)
    assert f"lost at      {costliest.host} ({costliest.lost_pairs})\n" in text
    assert text.count(f" was lost for {costliest.host} (") == costliest.lost_pairs


def test_a_repair_is_shown_as_a_sequence_diagram(repaired):
    lines = here("explain", "run", "repair-1", cwd=repaired).stdout.splitlines()
    assert lines[:4] == [
        "Repair 1: the link 4–3 replaces 4–2",
        "",
        "      ms   0   2   1   3   4",
        "     0.0   |   |   |   |   *  4 loses radio contact with 2",
    ]
    rows = [line[10:] for line in lines]
    assert " |   |x----------o  LEAVE, not received" in rows
    assert " |   |   |   |<--o  JOIN" in rows
    assert " |<------o-->|   |  UNSUB (1 filter)" in rows
    assert "updates      4 SUB, 3 UNSUB" in lines


@pytest.mark.parametrize(
    ("name", "advice"),
    [
        ("disruption-2", "from disruption-0 to disruption-1"),
        ("repair-2", "from repair-1 to repair-1"),
        ("handoff-1", "has none"),
    ],
)
def test_an_unknown_id_is_refused(repaired, name, advice):
    done = here("explain", "run", name, cwd=repaired)
    assert done.returncode == 2
    assert done.stderr.endswith(f"{advice}\n")


@pytest.mark.extended
def test_a_protocol_without_a_tree_has_interruptions_a_budget_and_unknown_phases(tmp_path):
    result = analyse_run(detour(tmp_path))
    [row] = result.interruptions.to_dict("records")
    overview = here("explain", "run", cwd=tmp_path).stdout
    [heading, line] = here("explain", "run", "interruptions", cwd=tmp_path).stdout.splitlines()
    assert f"{heading}\n{line}\nBudget: " in overview
    assert (
        f"for at most {format_seconds(row['seconds_max'])}  from host 0 to app at host 4, with an event every" in line
    )
    parts = re.findall(r"(?m)^  [a-z]+ +(\d+) +(\d+) ", overview.replace(" - ", " 0 "))
    assert sum(int(lost) + int(held_up) for lost, held_up in parts) == row["lost_pairs"] + row["delayed_pairs"] > 0
    text = here("explain", "run", row["disruption"], cwd=tmp_path).stdout
    assert re.search("(?s)Without a tree.*1 loses radio contact with 4.*4 stops waiting for events from 0", text)
    assert re.search("(?m)^protocol .*: detection unknown, search unknown$", text)


def test_a_run_without_handoffs_says_so(repaired):
    done = here("explain", "run", "handoffs", cwd=repaired)
    assert (done.returncode, done.stdout) == (0, "No handoff happened.\n")


@pytest.mark.extended
def test_a_handoff_that_ends_after_the_window_is_listed_with_its_disruption(tmp_path):
    analyse_run(handoff(tmp_path, run={"duration": 13, "grace": 1, "deadline": 2, "window": [7, 8.1]}))
    done = here("explain", "run", "handoffs", cwd=tmp_path)
    assert done.stdout.splitlines()[:2] == [
        "Handoffs (0 in the measured window, and 1 outside it):",
        "  –     8.00 s  client 3 moves from broker 0 to 2, in disruption-1",
    ]
    assert "roamcast explain run disruption-1" in done.stdout + done.stderr


def test_the_overview_lists_only_the_costliest_disruptions(repaired, monkeypatch):
    monkeypatch.setattr(explain, "MAX_DISRUPTIONS", 1)
    text = here("explain", "run", cwd=repaired).stdout
    assert re.findall(r"(?m)^(?:Disruptions .*|  disruption-\d)", text) == [
        "Disruptions (2, the costliest first; 1 of them):",
        "  disruption-1",
    ]


@pytest.mark.extended
def test_a_middleware_has_an_interruption_and_names_the_parts_that_it_does_not_show(tmp_path):
    log = stream({12: None, 13: None})
    log.scenario["middleware"] = {"system": "mqtt"}
    analyse_run(log.write(tmp_path / "run"), report=True)
    overview = here("explain", "run", cwd=tmp_path).stdout
    assert re.search(r"(?s)Interruptions \(1, .*\n  unknown +2 ", overview)
    assert "This run cannot show: detection, search, return, routes" in overview
    assert "A dash marks what this run does not show" in (tmp_path / "run/report.html").read_text()
