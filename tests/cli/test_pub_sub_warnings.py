"""Warnings of `roamcast pub` and `roamcast sub` about attributes and filters."""

from __future__ import annotations

import pytest

from roamcast.cli.commands import pub, sub

PARK = "[run]\nduration = 9000\n[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


@pytest.mark.parametrize(
    ("text", "noted"),
    [
        *((text, True) for text in ("$KIND", "room/${n}/a", "$(hostname)")),
        *((text, False) for text in ("$5", "$SYS/a")),
    ],
)
def test_a_variable_in_single_quotes_is_noted(text, noted):
    assert bool(list(sub.doubts(f'kind = "{text}"'))) == bool(list(pub._unfilled({"kind": text}))) == noted


def test_pub_says_that_it_reads_no_file(park):
    assert len(list(pub._unfilled({"kind": "", "data": f"@{park}", "to": "@ann", "value": 0}))) == 1


@pytest.mark.parametrize(
    ("text", "noted"),
    [
        *((text, True) for text in ("^temp", "temp$", "room[0-9]+", "(temp|door)", r"room\\d+")),
        *((text, False) for text in ("5 US$", "m^2", "a|b", "[warn]", r"C:\\data")),
    ],
)
def test_a_regular_expression_in_a_filter_is_noted(text, noted):
    assert ["no regular expression" in note for note in sub.doubts(f'kind contains "{text}"')] == [True] * noted


@pytest.mark.parametrize("name", ["\x1b[32mvalue", "\0value", "val\u200bue"])
def test_an_invisible_character_in_a_name_is_noted(name):
    [note] = pub.doubts({name: 3, "größe": 3})
    assert "invisible" in note
