"""What formats share: the XML reader, stated losses, and writing several files."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from roamcast.mobility import FORMATS, Movement, Options, TraceError, Trajectory
from roamcast.mobility.io.base import Capabilities, Source, Target
from roamcast.mobility.io.conversion import fit
from roamcast.mobility.io.samples import Samples
from roamcast.mobility.io.textfile import write_files
from roamcast.mobility.io.values import Timestamps, iso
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
def test_bad_xml(tmp_path, problem):
    (tmp_path / "x").write_text(BAD_XML[problem])
    with pytest.raises(TraceError, match=problem):
        list(elements(tmp_path / "x"))


def test_a_long_fragment_with_lines_and_prefixes(tmp_path):
    (tmp_path / "x").write_text(("<a n='1'>\n<gx:b> 2.5 </gx:b></a>" + " " * 999) * 999, encoding="utf-8-sig")
    *_, b, a, _ = (element for opening, element in elements(tmp_path / "x", fragment=True) if not opening)
    assert (b.tag, b.line, b.number(), b.parent, a.line, a.number("n")) == ("gx:b", 1000, 2.5, a, 999, 1)


def test_timestamps(tmp_path):
    assert (
        iso(tmp_path, Timestamps().read(tmp_path, 1, "2020-12-18T07:15:50.25+01:00")) == "2020-12-18T06:15:50.250000Z"
    )


@pytest.mark.parametrize(
    "word",
    [
        "20201218120010Z",  # Python reads 20:01
        "202012181200+0100",
        "2020-12-18112:00:10Z",
        "2020-12-18.12",
        "2020-W51-12",
        "2020-12-18T12:00:10+05:75",
        "2020-12-18T12:00:10+01:00:00:5",
    ],
)
def test_timestamps_in_which_python_would_skip_or_misread_a_digit_are_refused(tmp_path, word):
    with pytest.raises(TraceError, match="expected a time such as"):
        Timestamps().read(tmp_path, 1, word)


@pytest.mark.parametrize("word", ["20201218T120000Z", "2020-12-18 13:00 +01", "2020-W51-5T17:30+0530", "2020-12-18_12"])
def test_other_spellings_of_a_timestamp(tmp_path, word):
    assert iso(tmp_path, Timestamps().read(tmp_path, 1, word)) == "2020-12-18T12:00:00Z"


def test_positions_that_hold_and_hosts_that_stay(tmp_path):
    samples = Samples(Source(tmp_path, (), Options()))
    samples.add(1, "a", 2, 1, 0)
    samples.add(2, "a", 4, 5, 0)
    movement = samples.movement(span=(0, 9), hold=True, stay=True)
    assert [movement.positions(t)[0, 0] for t in (0, 3.9, 4, 8)] == [1, 1, 5, 5]


@pytest.mark.parametrize(("motion", "error"), [("samples", 3), ("steps", 8), ("static", 8)])
def test_the_sampling_error_is_exact(tmp_path, motion, error):
    corner = Movement(["0"], [Trajectory(np.arange(3.0), np.array([[0, 0], [4, 3], [8, 0]]))], 2)
    _, [loss] = fit(
        corner, replace(FORMATS["csv"], capabilities=Capabilities(motion=motion)), Target(tmp_path, 2.0), None
    )
    assert (loss.kind, loss.meters) == ("sampling", pytest.approx(error))


def test_contacts_need_a_range_and_cannot_become_positions(tmp_path):
    pair = Movement(["0", "1"], [Trajectory(np.zeros(1), np.zeros((1, 2)))] * 2, 2)
    format, target = replace(FORMATS["csv"], capabilities=Capabilities(motion="contacts")), Target(tmp_path, 1.0)
    with pytest.raises(TraceError, match="give a radio range"):
        fit(pair, format, target, None)
    contacts, [loss] = fit(pair, format, target, 5.0)
    assert (contacts.links.tolist(), loss.kind) == ([(0, 1, 0, 2)], "positions")
    with pytest.raises(TraceError, match="a contact trace has none"):
        fit(contacts, FORMATS["csv"], target, None)


def test_all_files_are_written_or_none(tmp_path):
    folder, file = tmp_path / "hosts", tmp_path / "x"
    write_files(folder, {folder / "a": "1"})
    for path, names in ((folder, [folder / "b"]), (file, [file, folder]), (file, [file / "../b"])):
        with pytest.raises(TraceError):
            write_files(path, dict.fromkeys(names, "2"))
    assert sorted(tmp_path.rglob("*")) == [folder, folder / "a"]
