"""The ONE's message files as workload.log."""

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.topologies.scenario.errors import ScenarioError
from tests.support.inputs.scenarios import chain, codes


def load(tmp_path, text, overrides=()):
    (tmp_path / "events.txt").write_text(text)
    return chain({"workload.log": str(tmp_path / "events.txt")} | dict(overrides))


@pytest.mark.parametrize("names", [{}, {"hosts.names": ["p0", "p1", "c2"]}])
def test_prefixes_units_comments_and_other_events(tmp_path, names):
    text = "# mail\n0 CONN 0 1 up\n30.5\tC\tM2\tp1\t0\t2kiB 10\n20 C M1 0 c2 5k\n\n31 DE M1 0 2\n"
    scenario = load(tmp_path, text, names)
    assert [row[:4] for row in scenario.logged_publications()] == [
        (20, 0, {"to": 2, "id": "M1"}, 5000),
        (30.5, 1, {"to": 0, "id": "M2"}, 2048),
    ]
    assert codes(scenario) == []


@pytest.mark.parametrize(
    "line, message",
    [("21 C M2 0 9 10", 'host "9" in line 2; expected an id'), ("21 C M2 0 1", "line 2; expected TIME")],
)
def test_an_invalid_line_is_refused(tmp_path, line, message):
    with pytest.raises(ScenarioError, match=message):
        load(tmp_path, f"20 C M1 0 2 10\n{line}\n")


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("first", "start", "message"), [(0, 10, 30), (5000, 0, 5020), (5000, 10, 5030), (1_777_629_600, 10, 30)]
)
def test_the_messages_move_with_the_contacts_also_in_a_repeated_run(tmp_path, first, start, message):
    (tmp_path / "a.conn").write_text(f"{first} CONN 0 1 up\n{first + 99} CONN 0 1 down\n")
    keys = {"mobility": {"trace": str(tmp_path / "a.conn"), "start": start}}
    scenario = load(tmp_path, f"{message} C M1 0 1 10\n", keys)
    again = topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml")
    assert [row.time for each in (scenario, again) for row in each.logged_publications()] == [20, 20]
    assert "shifted-trace" not in codes(scenario)
    assert "shifted-trace" in codes(load(tmp_path, "20 C M1 0 1 10\n", keys | {"workload.log_options.start": 1}))


def test_a_message_has_its_destination_counts_from_the_start_and_may_be_too_large(tmp_path):
    text = "10 C M1 0 1 5\n20 C M2 1 2 1M\n30 C M3 2 0 1MiB\n"
    scenario = load(tmp_path, text, {"workload.log_options.start": 12})
    rows = [(row.time, row.host, row.destination, row.payload) for row in scenario.logged_publications()]
    assert rows == [(8, 1, 2, 10**6), (18, 2, 0, 2**20)]
    assert "oversized-event" in codes(scenario)
