"""ION's contact plans."""

import pytest

from roamcast.mobility.io.contacts.common import named_contacts
from tests.support.inputs.traces import codes, read, refusal


def plan(*contacts):
    return "".join(f"a contact {times} {a} {b} 125000\na contact {times} {b} {a} 125000\n" for times, a, b in contacts)


def test_contacts_are_read_and_other_commands_are_not(tmp_path):
    text = "1 7 ''\ns\n" + plan(("+5 +25", 7, 8), ("+40 +70", 8, 9)) + "a range +0 +100 7 8 0\n"
    movement = read(tmp_path, text, "plan.txt")
    assert (named_contacts(movement), codes(movement)) == ([("7", "8", 5, 25), ("8", "9", 40, 70)], [])


def test_relative_times_count_from_the_reference_time(tmp_path):
    text = plan(("+0 +25", 7, 8), ("2026/05/01-10:00:40 2026/05/01-10:01:10", 8, 9))
    assert named_contacts(read(tmp_path, f"@ 2026/05/01-10:00:00\n{text}")) == [("7", "8", 0, 25), ("8", "9", 40, 70)]
    assert ":3: found both dates and relative times" in refusal(tmp_path, text)


def test_a_contact_in_one_direction_is_a_warning(tmp_path):
    assert codes(read(tmp_path, "a contact +5 +25 7 8 100")) == ["guessed-reading"]


@pytest.mark.parametrize(
    ("line", "problem"), [("+5 soon 7 8 1", 'the time "soon"'), ("+5 +9 7", "another kind of line")]
)
def test_a_malformed_contact_is_refused(tmp_path, line, problem):
    assert f":1: found {problem}" in refusal(tmp_path, f"a contact {line}")


def test_the_reference_may_be_relative_and_a_node_may_have_an_allocator(tmp_path):
    contact = plan(("+0 +60", "977000.1", "977000.2"))
    assert [row[2:] for row in named_contacts(read(tmp_path, f"{contact}@ +900\n{contact}"))] == [(0, 60), (900, 960)]
