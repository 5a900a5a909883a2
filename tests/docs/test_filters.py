"""Every example in docs/reference/filters.md behaves as documented."""

import re
import shlex
from pathlib import Path

import pytest

from roamcast.cli.attributes import parse_attributes
from roamcast.node import filters
from roamcast.node.filters import language, parser
from roamcast.node.wire import MAX_EVENT

PAGE = (Path(__file__).resolve().parents[2] / "docs/reference/filters.md").read_text(encoding="utf-8")


def rows(heading: str) -> list[list[str]]:
    """Return the cells of the first table below a heading, without the header row."""
    table = re.search(r"(?:^\|.*\n)+", PAGE.split(f"\n## {heading}\n")[1], re.MULTILINE).group()
    return [[cell.strip() for cell in line.strip("|").split(" | ")] for line in table.splitlines()[2:]]


def code(cell: str) -> str:
    assert cell[0] == cell[-1] == "`"
    assert "`" not in cell[1:-1]
    return cell[1:-1]


@pytest.mark.parametrize("row", rows("What matches"), ids=lambda row: " ".join(row[:2]))
def test_matching_examples(row):
    wanted = code(row[0])
    event = parse_attributes(shlex.split(code(row[1])))
    matches = row[2]
    assert matches in ("yes", "no")
    assert filters.parse(wanted).matches(event) == (matches == "yes")


def test_there_are_examples_of_every_operator():
    used = {constraint.op for row in rows("What matches") for constraint in filters.parse(code(row[0])).constraints}
    assert used | {"<=", ">"} >= set(language.OPERATORS)
    assert ">" in used


@pytest.mark.parametrize("row", rows("One filter, many ways to write it"), ids=lambda row: row[0])
def test_alternative_spellings_parse_to_the_same_filter(row):
    shown, also = map(code, row)
    assert str(filters.parse(also)) == shown
    assert filters.parse(also) == filters.parse(shown)


@pytest.mark.parametrize("row", rows("What is refused"), ids=lambda row: row[0])
def test_invalid_examples_are_refused(row):
    with pytest.raises(filters.FilterError) as refused:
        filters.parse(code(row[0]))
    assert str(refused.value) == row[1]


def test_covering_examples():
    pairs = re.findall(r"`([^`]+)` covers\s+`([^`]+)`", PAGE)
    assert len(pairs) == 3
    for wide, narrow in pairs:
        assert filters.covers(filters.parse(wide), filters.parse(narrow))
        assert not filters.covers(filters.parse(narrow), filters.parse(wide))


def test_the_documented_grammar_matches_the_parser():
    grammar = re.search(r"(?:^    .*\n)+", PAGE.split("\n## Grammar\n")[1], re.MULTILINE).group()
    assert grammar in parser.__doc__


def test_the_documented_limits_match_the_code():
    documented = {
        cells[0]: [int(number.replace(",", "")) for number in re.findall(r"[\d,]*\d", cells[1])]
        for cells in rows("Bounds")
    }
    assert documented == {
        "an event's names, values and payload together": [MAX_EVENT],
        "an event": [language.MAX_ATTRIBUTES],
        "a name": [language.MAX_NAME, 8],
        "a text or bytes value": [language.MAX_VALUE],
        "a whole number": [2, 53],
        "a filter": [language.MAX_CONSTRAINTS, language.MAX_FILTER],
        "`in`": [language.MAX_CHOICES],
    }
    assert language.MAX_INTEGER == 2**53
