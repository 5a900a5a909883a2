"""Attributes from arguments and from lines."""

import pytest

from roamcast.cli import console
from roamcast.cli.attributes import parse_attributes, parse_line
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


@pytest.mark.parametrize(
    ("line", "attributes"),
    [
        (b"\xef\xbb\xbfv=a\r\n", {"v": "a"}),
        (b"w='b c'\r\n", {"w": "b c"}),
        (b'{"v": 3}', {"v": 3}),
        (b"21.5\r\n", {"value": 21.5}),
        (b" +021.50\n", {"value": 21.5}),
        (b"-007\n", {"value": -7}),
        (b"a:=+21.5 b:=-007\n", {"a": 21.5, "b": -7}),
        (b"1e3\n", {"value": 1000.0}),
        (b"False\n", {"value": False}),
    ],
)
def test_a_line_has_words_json_or_a_bare_value(line, attributes):
    assert repr(parse_line(line, {"k": 1})) == repr({"k": 1} | attributes)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (b'[{"a":"x=1"}]', "no attributes"),
        (b"a='open", "close the quotes"),
        (b"k=again", "k: given twice"),
        (b"1.5}", "not an attribute"),
        (b"21,7", "write one number with a point"),
        (b"nan", "not an attribute"),
        (b"1e999", "must be finite"),
        (b"9007199254740993", "cannot hold all these digits"),
        (b"\xff\xfe21", "not UTF-8"),
        pytest.param(b"7" * 290_000 + b"x", "more than 290,000 bytes, the limit of an event", id="too long"),
    ],
)
def test_a_bad_line_is_refused_with_its_cause(line, message):
    with pytest.raises(UserError, match=message):
        parse_line(line, {"k": 1})


def test_a_number_given_as_text_gets_one_warning_per_name(capsys):
    with console.verbosity():
        for line in (b"value=31", b"value=32 code=007", b'{"zip": "7"}'):
            parse_line(line, {})
    [warning] = capsys.readouterr().err.splitlines()
    assert warning.startswith("warning: value is text")
