"""NMEA 0183 logs."""

from datetime import UTC, datetime

import pytest

from roamcast import mobility
from tests.support.inputs.traces import (
    raw_sample,
    read,
    read_log,
    refusal,
    sentence,
    times_by_host,
)


def rmc(clock: str, date: str = "010170", status: str = "A") -> str:
    return sentence(f"GNRMC,{clock},{status},3330.0,S,07045.0,W,,,{date},,")


def gga(clock: str) -> str:
    return sentence(f"GPGGA,{clock},3330.0,S,07045.0,W,1,8,1.0,520.0,M,,M,,")


def test_the_sentences_of_one_epoch_are_joined(tmp_path):
    movement = read_log(tmp_path, gga("081437") + rmc("081437", "230808"), dimensions=3)
    assert times_by_host(movement) == {"pi": [datetime(2008, 8, 23, 8, 14, 37, tzinfo=UTC).timestamp()]}
    assert movement.origin == (-33.5, -70.75)
    assert movement.positions(0)[0, 2] == 520


@pytest.mark.parametrize("order", [1, -1])
def test_the_most_precise_sentence_of_an_epoch_is_used(tmp_path, order):
    starts = ["GPGGA,100000,5000.01", "GNGGA,100000,5000.0180"][::order]
    text = "".join(sentence(f"{start},N,00700.0000,E,1,8,1,9,M,,M,,") for start in starts)
    assert read(tmp_path, text).origin == (50.0003, 7)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (gga("235959") + gga("000001"), [86399, 86401]),
        (rmc("235959") + gga("000001") + rmc("000002", "020170"), [86399, 86401, 86402]),
        (gga("235959") + gga("000001") + rmc("000001", "030170"), [172799, 172801]),
        (rmc("010000") + gga("000001") + rmc("000002", "030170"), [3600, 172801, 172802]),
        (rmc("000001") + rmc("000001", "020170"), [1, 86401]),
        (rmc("000000", "01012070"), [3155760000]),
        (rmc("000001") + rmc("000002", "11120"), [1]),
        (sentence("GPGLL,3330.0,S,07045.0,W,000001.5,A"), [1.5]),
    ],
)
def test_dates_across_midnight_and_restarts(tmp_path, text, expected):
    movement = read_log(tmp_path, text)
    assert times_by_host(movement) == {"pi": expected}
    assert movement.origin == (-33.5, -70.75)


def test_a_noisy_serial_line(tmp_path):
    lines = [
        '{"class":"VERSION","release":"3.22"}\n',
        "\x80\xfe\0" + rmc("000000")[20:],
        sentence("GPRMC,,V,,,,,,,,,,N"),
        rmc("000001", status="V"),
        rmc("000002"),
        rmc("000003").replace("3330", "3331"),
        rmc("000004")[:25] + "\0" * 500 + rmc("000005"),
        "Jan 1 00:00:06: " + rmc("000006").strip() + rmc("000007"),
        rmc("000008", "320170"),
        rmc("000009")[:-6],
    ]
    movement = read_log(tmp_path, "".join(lines))
    assert times_by_host(movement) == {"pi": [2, 5, 6, 7]}
    assert {"wrong checksums skipped (1)", "damaged lines skipped (6)"} <= set(movement.assumptions)
    assert not movement.warnings


@pytest.mark.parametrize(
    "text",
    [
        rmc("120000", status="V"),
        sentence("GPRMC,120000,A,3330.0,S,07045.0,W,,,010120,,,N"),
        sentence("GPGGA,120000,3330.0,S,07045.0,W,00,3,2,9,M,,M,,"),
    ],
)
def test_a_log_without_any_fix_needs_an_option(tmp_path, text):
    assert 'no_fix = "use"' in refusal(tmp_path, text)
    assert read(tmp_path, text, no_fix="use").origin == (-33.5, -70.75)


def test_sentences_are_written_in_the_order_that_gpsbabel_needs(tmp_path):
    """With RMC first, GPSBabel 1.8 reads every position one sample late."""
    mobility.write(raw_sample("gpx/drive.gpx"), tmp_path / "x.nmea")
    assert [line[3:6] for line in (tmp_path / "x.nmea").read_text().splitlines()] == ["GGA", "RMC"] * 56


def test_a_proprietary_sentence_and_a_height_in_feet_are_not_used(tmp_path):
    feet = sentence("GPGGA,000002,3330.0,S,07045.0,W,1,8,1.0,1700.0,F,,M,,")
    garmin = sentence("PGRMC,000003,A,3330.0,S,07045.0,W,,,010170,,")
    movement = read_log(tmp_path, gga("000001") + feet + garmin, dimensions=3)
    assert times_by_host(movement) == {"pi": [1, 2]}
    assert movement.trajectories[0].points[:, 2].tolist() == [520, 520]
    assert movement.assumptions == ("logs without a date (1)",)


def test_a_written_sentence_has_the_date_the_time_and_the_hemispheres(tmp_path):
    mobility.write(read_log(tmp_path, rmc("081437.5", "230809")), tmp_path / "x.nmea")
    place = "3330.000000,S,07045.000000,W"
    expected = sentence(f"GPGGA,081437.500,{place},1,,,,M,,M,,") + sentence(f"GPRMC,081437.500,A,{place},,,230809,,")
    assert (tmp_path / "x.nmea").read_bytes() == expected.encode()
