"""What `roamcast pub` makes of the words that it is given."""

from __future__ import annotations

import io

import pytest

from roamcast.cli.commands.pub import doubts, events, parse_attributes
from roamcast.cli.errors import UserError


def test_texts_numbers_and_truths():
    said = ["kind=temp", "value:=-31.5", "open:=false", "note=two words", "empty=", "code=007", "count:=3"]
    attributes = parse_attributes(said)
    assert attributes == {
        "kind": "temp",
        "value": -31.5,
        "open": False,
        "note": "two words",
        "empty": "",
        "code": "007",
        "count": 3,
    }
    assert list(doubts(attributes)) == []


@pytest.mark.parametrize(
    ("word", "told"),
    [
        ("value=31", "value=31 is text; write value:=31 for the number"),
        ("value=-1.5e3", "write value:=-1.5e3 for the number"),
        ("open=true", "open=true is text; write open:=true for the value true"),
        ('kind="temp"', 'kind="temp" is text with its quotes; write kind=temp for the text without them'),
        ("kind = temp", 'the name "kind " has leading or trailing spaces; write kind=...'),
        ("kind :=1", 'the name "kind " has leading or trailing spaces'),
        ("kind==temp", 'kind==temp is the text "=temp"; write kind=temp for the text without'),
        ("value=:31", "value=:31 is text; write a number as in value:=0.5"),
        *((f"value={text}", "is text") for text in ("-05.2", "021.5", "+1.2E+01")),
        ("hour=08", "hour=08 is text"),
        ("value=+5", "value=+5 is text"),
        ("value>=30", 'the name is "value>"; an event has values, and only a filter has >='),
        ("kind!=temp", 'the name is "kind!"'),
        ("raw=0xdead", 'but 0xdead in a filter is bytes; subscribe to raw = "0xdead"'),
        ("#kind=temp", '# is part of the name "#kind"'),
        ("kind=temp,", "kind=temp, is text with its ,"),
        ("kind=“temp”", "is text with typographic quotes"),
        ("kind=temp\r", r'kind is the text "temp\r"; remove unintended spaces or line breaks'),
        ("kind= temp", 'kind is the text " temp"'),
        ("value=31\r", "write value:=31 for the number"),
        ("open=True", "open=True is text"),
        ("value=21,5", "value=21,5 is text"),
        ("kind=temp,value=31", "is one attribute"),
        ("kind=temp value:=31", "is one attribute"),
        ("kind=temp\u00a0value:=31", "is one attribute"),
        ("kind=temp value:=31 note=" + "long" * 30, "... is one attribute"),
        ('note="' + "long" * 30 + '"', "... is text with its quotes"),
    ],
)
def test_texts_that_may_be_meant_otherwise_are_told(word, told):
    [note] = doubts(parse_attributes([word]))
    assert told in note


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["a:=NaN"], "a:=NaN: a number must be finite"),
        (["a:=1e999"], "a:=1e999: a number must be finite"),
        (["a:=" + "[" * 100_000], "takes a number, true or false"),
        (["a:=" + "9" * 5000], "takes a number, true or false"),
        (["a:=null"], "a:=null: := takes a number, true or false; for text write a=null"),
        (["=x"], "=x: not an attribute; write x=TEXT or x:=NUMBER"),
        (["a"], "a: not an attribute; write a=TEXT or a:=NUMBER"),
        (["a=1", "a:=1"], "a: given twice"),
    ],
)
def test_words_that_are_no_attribute_are_refused_in_a_short_sentence(words, told):
    with pytest.raises(UserError) as caught:
        parse_attributes(words)
    assert told in str(caught.value) and len(str(caught.value)) < 300


def test_a_carriage_return_alone_joins_no_lines():
    assert list(events({}, io.StringIO("v=a\r\nw='b\rc'\r\n"))) == [{"v": "a"}, {"w": "b\rc"}]
    with pytest.raises(UserError, match="line 1: found a carriage return without a line feed"):
        list(events({}, io.StringIO("v=a\rw=b\r")))


def test_lines_get_the_same_notes_once_for_each_name(capsys):
    lines = ["value=31", "value=32", '{"code": "7"}', r"path='C:\a' note=a\ b", r"path=C:\temp", r"path=C:\x"]
    assert len(list(events({}, io.StringIO("\n".join(lines) + "\n")))) == len(lines)
    number, quoted, backslash = capsys.readouterr().err.splitlines()
    assert 'line 3: {"code": "7"} is published as it stands' in quoted
    assert "line 1: value=31 is text" in number and "line 5: a backslash outside quotes is dropped" in backslash


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("v:=31\nv:=3", "line 2: it has no line end, so it may be cut short"),
        ("name=O'Brien's\nname=O'Hara's\n", "line 1: quotes inside a word are dropped"),
        ('data={"a":1}\n', "line 1: quotes inside a word are dropped"),
        ('note="say ""hi"""\n', "line 1: quotes inside a word are dropped"),  # as CSV writes them
        ("note='it''s'\n", "line 1: quotes inside a word are dropped"),  # as SQL does
        ('title="Moby"-2\n', "line 1: quotes inside a word are dropped"),
        ('"a b":=3 "c d"=e f=""\n', None),
        ("kind=te\0\0\0or\n", r'line 1: kind is the text "te\u0000\u0000\u0000or"; remove'),
        ("v:=31", None),
        ("v=1.", "line 1: v=1. is text"),
        ('v:=31\n{"v": 3}', None),
        ("""a="O'Brien" 'b=c d' e='it'"'"'s' f='it'\\''s'\n""", None),
    ],
)
def test_lines_that_are_cut_or_lose_characters_are_told(capsys, text, told):
    assert len(list(events({}, io.StringIO(text)))) == len(text.splitlines())
    said = capsys.readouterr().err.splitlines()
    assert [told in note for note in said] == [True] * bool(told)


@pytest.mark.parametrize(("line", "notes"), [('{"value": "21.5"}', 1), ('{" value": 1}', 1), ('{"code": "007"}', 0)])
def test_json_lines_are_doubted_too_once_for_each_name(capsys, line, notes):
    assert len(list(events({}, io.StringIO(f"{line}\n{line}\n")))) == 2
    assert capsys.readouterr().err.count("published as it stands") == notes
