"""`roamcast pub`: attributes from arguments and from lines."""

from __future__ import annotations

import io

import pytest

from roamcast.cli import console
from roamcast.cli.commands.pub import parse_attributes, read_events
from roamcast.cli.errors import UserError


def test_strings_numbers_and_booleans():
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


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["a:=NaN"], "a:=NaN: a number must be finite"),
        (["a:=1e999"], "a:=1e999: a number must be finite"),
        (["a:=" + "[" * 100_000], "takes a number, true, false or other JSON"),
        (["a:=" + "9" * 5000], "takes a number, true, false or other JSON"),
        (["a:=none"], "a:=none: := takes a number, true, false or other JSON; for text write a=none"),
        (["=x"], "=x: not an attribute; write x=TEXT or x:=NUMBER"),
        (["a"], "a: not an attribute; write a=TEXT or a:=NUMBER"),
        (["a=1", "a:=1"], "a: given twice"),
    ],
)
def test_a_malformed_attribute_gives_a_short_error(words, message):
    with pytest.raises(UserError) as caught:
        parse_attributes(words)
    assert message in str(caught.value)
    assert len(str(caught.value)) < 300


def test_lines_may_have_a_byte_order_mark_crlf_quotes_or_json():
    lines = io.StringIO("\ufeffv=a\r\n\nw='b c'\r\n" + '{"v": 3}')
    assert list(read_events({"k": 1}, lines)) == [{"k": 1, "v": "a"}, {"k": 1, "w": "b c"}, {"k": 1, "v": 3}]


@pytest.mark.parametrize("line", ['[{"a":"x=1"}]', "a='open", "k=again"])
def test_a_bad_line_is_refused_with_its_number(line):
    with pytest.raises(UserError, match="line 2"):
        list(read_events({"k": 1}, io.StringIO(f"a=b\n{line}\n")))


def test_a_number_given_as_text_gets_one_warning_per_name(capsys):
    with console.verbosity():
        list(read_events({}, io.StringIO('value=31\nvalue=32 code=007\n{"zip": "7"}\n')))
    [warning] = capsys.readouterr().err.splitlines()
    assert warning.startswith("warning: value is text")
