"""The streaming XML parser."""

import pytest

from roamcast.mobility import TraceError
from roamcast.mobility.io.xmlfile import elements

BAD_XML = {
    ":2: found a DOCTYPE": '\n<!DOCTYPE a [<!ENTITY b SYSTEM "other">]><a>&b;</a>',
    ":2: the XML ends before": "<a>\n<b c=",
    ":2: found malformed XML": "<a>\n</b>",
    "nested more than": "<a>" * 99,
    "a tag or comment of more": '<a b="' + "7" * 1_000_000 + '"/>',
    "different tags": "<a>" + "".join(f"<b{k}/>" for k in range(11_000)) + "</a>",
    "unsupported encoding": '<?xml version="1.0" encoding="what"?><a/>',
}


@pytest.mark.parametrize("problem", BAD_XML)
def test_malformed_or_oversized_xml_is_refused(tmp_path, problem):
    (tmp_path / "x").write_text(BAD_XML[problem])
    with pytest.raises(TraceError, match=problem):
        list(elements(tmp_path / "x"))


def test_a_long_fragment_with_lines_and_prefixes(tmp_path):
    (tmp_path / "x").write_text(("<a n='1'>\n<gx:b> 2.5 </gx:b></a>" + " " * 999) * 999, encoding="utf-8-sig")
    *_, b, a, _ = (element for opening, element in elements(tmp_path / "x", fragment=True) if not opening)
    assert (b.tag, b.line, b.number(), b.parent, a.line, a.number("n")) == ("gx:b", 1000, 2.5, a, 999, 1)


def test_only_an_element_without_children_has_text_and_a_fragment_has_none_outside(tmp_path):
    (tmp_path / "x").write_text("<a>one<b> t&amp;o </b>three</a>")
    assert [(one.tag, one.text) for opens, one in elements(tmp_path / "x") if not opens] == [("b", "t&o"), ("a", "")]
    (tmp_path / "x").write_text("<a/>stray<a/>")
    with pytest.raises(TraceError, match="text outside any element"):
        list(elements(tmp_path / "x", fragment=True))
