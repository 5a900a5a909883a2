"""Timestamps in traces."""

import pytest

from roamcast.mobility import TraceError
from roamcast.mobility.io.values import infer_time_unit, iso, number, timestamp


@pytest.mark.parametrize(
    "word",
    [
        "20201218T120000Z",
        "2020-12-18 13:00 +01",
        "2020-W51-5T17:30+0530",
        "2020-12-18_12",
    ],
)
def test_spellings_of_a_timestamp(tmp_path, word):
    assert iso(tmp_path, timestamp(tmp_path, 1, word)) == "2020-12-18T12:00:00Z"


@pytest.mark.parametrize(
    ("clock", "seconds"),
    [("01:00:01.25+01:00", 1.25), ("00:00:01:037Z", 1.037), ("00:00:01:000037Z", 1.000037)],
)
def test_fractions(tmp_path, clock, seconds):
    assert timestamp(tmp_path, 1, f"1970-01-01 {clock}") == seconds


@pytest.mark.parametrize(
    "word",
    [
        "20201218120010Z",  # Python reads 20:01
        "202012181200+0100",
        "2020-12-18112:00:10Z",
        "2020-12-18.12",
        "2020-W51-12",
        "2024-05-01 10:30.5",
        "2024-05-01 10.5+02:00",
        "2024-05-01 01:00:00P+00:00",
        "2020-12-18T10:00:00+05.5",
        "2020-12-18+01:00",
        "2020-12-18-05:00",
        "20201218+0100",
        "1970-01-01 00:00:01:37Z",
        "01/02/2020 10:00",
        "2020-12-18T12:00:10+05:75",
        "2020-12-18T12:00:10+01:00:00:5",
    ],
)
def test_ambiguous_timestamps_are_refused(tmp_path, word):
    with pytest.raises(TraceError, match="expected a time such as"):
        timestamp(tmp_path, 1, word)


def test_the_unit_of_a_unix_time_follows_from_its_size():
    assert [infer_time_unit(1.7e9 * 1000**power) for power in range(4)] == ["s", "ms", "us", "ns"]


@pytest.mark.parametrize(("word", "hint"), [("1,5", "no comma"), ("1_000", "within"), ("-2e12", "within")])
def test_a_number_is_plain_and_bounded(tmp_path, word, hint):
    with pytest.raises(TraceError, match=f':7: found "{word}"; .*{hint}'):
        number(tmp_path, 7, word)
