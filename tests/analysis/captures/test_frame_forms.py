"""Frames as other radios and sniffers write them are read, or named as unread."""

from __future__ import annotations

import dataclasses
import gzip
import struct
import zlib
from functools import partial
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.analysis.captures import airtime, decode, show, signal
from roamcast.analysis.captures import pcap as capture
from roamcast.analysis.io import run as runs
from roamcast.analysis.spark.local import Local
from roamcast.cli.commands import dissect
from roamcast.emulation import records, runner
from roamcast.emulation.capture.pcap import ethernet_frame
from tests.analysis.support.captures import (
    SECOND,
    block,
    datagram,
    ethernet,
    hello,
    ieee802_11,
    mac,
    message,
    pcap,
    pcapng,
    radiotap,
)

CHAIN = Path(topologies.__file__).with_name("chain-5.toml")
PLAIN, WIRED = ieee802_11(1, hello(1, 1)), ethernet(1, hello(1, 1))
QOS, BODY = b"\x88" + PLAIN[1:24], PLAIN[24:]
SEQUENCED = PLAIN + zlib.crc32(PLAIN).to_bytes(4, "little")


def frames(folder, data):
    (folder / "x.pcap").write_bytes(data)
    return next(decode.batches(capture.parts(folder / "x.pcap")[0], "x"))


def behind(present, fields, frame=PLAIN):
    return pcap([struct.pack("<BBHI", 0, 0, 8 + len(fields), present) + fields + frame], 127)


FORMS = {
    "mesh": (pcap([QOS + b"\0\1" + bytes(6) + BODY], 105), "air", len(PLAIN) + 12),
    "mesh with an address": (pcap([QOS + b"\0\1\1" + bytes(11) + BODY], 105), "air", len(PLAIN) + 18),
    "padded": (behind(2, b"\x20", QOS + bytes(4) + BODY), "air", len(PLAIN) + 6),
    "check sequence in pcap": (pcap([PLAIN + bytes(4)], 0x24000000 | 105), "air", len(PLAIN) + 4),
    "check sequence in pcapng": (
        pcapng([PLAIN + bytes(4)], 105, options=b"\x0d\0\1\0\4\0\0\0"),
        "air",
        len(PLAIN) + 4,
    ),
    "check sequence, unannounced": (pcap([SEQUENCED], 105), "air", len(PLAIN) + 4),
    "check sequence, unannounced by radiotap": (behind(2, b"\0", SEQUENCED), "air", len(PLAIN) + 4),
    "rate that no radio has": (behind(4, b"\x0f"), "rate", None),
    "rate on a turbo channel": (behind(12, struct.pack("<BxHH", 12, 5210, 0x150)), "rate", None),
    "MCS at 60 GHz": (behind(8 | 1 << 19, struct.pack("<HH", 60480, 0) + b"\x02\0\x01"), "rate", None),
    "rate beside VHT": (behind(4 | 1 << 21, b"\x0c" + bytes(13)), "rate", None),
    "rate beside HE": (behind(4 | 1 << 23, b"\x0c" + bytes(13)), "rate", None),
    "hopping": (behind(2 | 16 | 32, b"\0\0\1\2\xc4"), "signal", -60),
    "flags that are not known": (behind(1 << 19, b"\2\5\7"), "rate", 65e6),
}
UNREAD = {
    "aggregated": pcap([QOS + b"\x80\0" + mac(2) + mac(1) + struct.pack("!H", len(BODY)) + BODY], 105),
    "damaged type": pcap([b"\x80" + PLAIN[1:]], 105),
    "port": pcap([WIRED[:34] + struct.pack("!HH", 5000, 5000) + WIRED[38:]]),
}


@pytest.mark.parametrize("form", FORMS)
def test_a_frame_is_read_as_its_headers_say(tmp_path, form):
    data, column, value = FORMS[form]
    [row] = frames(tmp_path, data).to_pylist()
    assert (row["sender"], row[column], row["malformed"]) == (1, value, None)


@pytest.mark.parametrize("form", UNREAD)
def test_a_datagram_that_is_not_read_is_named_and_other_traffic_is_not(tmp_path, form):
    assert frames(tmp_path, UNREAD[form])["malformed"][0].as_py().startswith("unread: ")
    assert frames(tmp_path, UNREAD[form].replace(b"Rc", b"xx"))["malformed"].null_count == 1


CHECKED = {  # a frame, and the capture of that frame and a check sequence
    "radiotap": (PLAIN, lambda frame: behind(2, b"\x10", frame)),
    "padded": (QOS + bytes(2) + BODY, lambda frame: behind(2, b"\x30", frame[:26] + b"??" + frame[26:])),
    "padded, but not this frame": (PLAIN, lambda frame: behind(2, b"\x30", frame)),
    "padded acknowledgement": (
        b"\xd4\0\0\0" + mac(1),
        lambda frame: behind(2, b"\x30", frame[:10] + b"??" + frame[10:]),
    ),
    "pcap": (PLAIN, lambda frame: pcap([frame], 0x24000000 | 105)),
    "pcapng": (PLAIN, lambda frame: pcapng([frame], 105, options=b"\x0d\0\1\0\4\0\0\0")),
}


@pytest.mark.parametrize("form", CHECKED)
def test_a_wrong_check_sequence_is_found_although_the_radio_did_not_flag_it(tmp_path, form):
    frame, captured = CHECKED[form]
    frame += zlib.crc32(frame).to_bytes(4, "little")
    assert frames(tmp_path, captured(frame))["malformed"].to_pylist() == [None]
    damaged = frames(tmp_path, captured(frame[:9] + b"\7" + frame[10:]))
    assert damaged["malformed"].to_pylist() == ["802.11: its check sequence is wrong"]


@pytest.mark.parametrize("control", [b"\xd4", b"\xc4"], ids=["ack", "cts"])
@pytest.mark.parametrize("padding", [b"", b"??"])
@pytest.mark.parametrize("checked", [False, True])
def test_a_drivers_padding_was_not_on_the_air(tmp_path, control, padding, checked):
    frame = control + bytes(3) + mac(1)
    end = zlib.crc32(frame).to_bytes(4, "little") * checked
    captured = behind(2, b"\x30" if checked else b"\x20", frame + padding + end)
    assert frames(tmp_path, captured)["air"].to_pylist() == [14]


@pytest.mark.parametrize("padding", [b"", b"\0\0"])
def test_nor_was_the_padding_of_a_qos_frame_without_data(tmp_path, padding):
    frame = b"\xc8" + PLAIN[1:24] + bytes(2)
    captured = behind(2, b"\x30", frame + padding + zlib.crc32(frame).to_bytes(4, "little"))
    assert frames(tmp_path, captured)["air"].to_pylist() == [30]


def test_no_check_sequence_is_expected_in_a_cut_frame_or_in_one_that_the_radio_sent(tmp_path):
    beacon = b"\x80" + PLAIN[1:24] + bytes(len(BODY)) + b"none"
    whole = behind(2, b"\x10", beacon)
    cut = whole[:36] + struct.pack("<I", len(whole)) + whole[40:]
    for data in (cut, behind(2 | 1 << 15, b"\x10\0\0\0", beacon)):
        assert frames(tmp_path, data)["malformed"].to_pylist() == [None]


def test_a_multicast_takes_as_long_as_a_broadcast(tmp_path):
    data = pcap([to + WIRED[6:] for to in (mac(None), b"\x33\x33\0\0\0\1", mac(2))])
    broadcast, multicast, unicast = airtime.airtimes(frames(tmp_path, data), (6e6, 24e6))
    assert broadcast == multicast > unicast


def test_a_frame_beyond_the_snap_length_has_its_signal(tmp_path):
    long = radiotap(1, bytes(300), signal=-80)
    cut = struct.pack("<IIII", SECOND, 0, 200, len(long)) + long[:200]
    (tmp_path / "0.pcap").write_bytes(pcap([radiotap(1, hello(1, 1))], 127) + cut)
    assert [row[3] for row in signal.heard(0, tmp_path / "0.pcap", 0)[0]] == [-60, -80]


def legacy(rate, flags=0, channel=0x140):
    """Flags, rate (Mbit/s) and channel."""
    return 14, struct.pack("<BBHH", flags, round(2 * rate), 5180, channel)


def ht(index, flags=0, *aggregate):
    """MCS, and the reference and the flags of an aggregate."""
    more = struct.pack("<xIH2x", *aggregate) if aggregate else b""
    return 1 << 19 | bool(aggregate) << 20, bytes([0x3F, flags, index]) + more


def of_100_bytes(folder, *headers):
    frame = PLAIN[:24] + bytes(72)
    return frames(folder, behind(*headers[0], frame) + b"".join(behind(*one, frame)[24:] for one in headers[1:]))


TIMES = {  # us of 100 bytes, which are 822 bits with OFDM
    "long preamble": (legacy(2), 192 + 400),
    "short preamble": (legacy(2, 2), 96 + 400),
    "1 Mbit/s has no short preamble": (legacy(1, 2), 192 + 800),
    "nor has OFDM": (legacy(6, 2), 20 + 35 * 4),
    "half rate": (legacy(6, 0, 0x4140), 40 + 18 * 8),
    "quarter rate": (legacy(1.5, 0, 0x8140), 80 + 35 * 16),
    "2.25 Mbit/s, rounded": (legacy(2, 0, 0x8140), 80 + 23 * 16),
    "half rate in XChannel": ((4 | 1 << 18, struct.pack("<B3xIH2x", 6, 0x4140, 5900)), 40 + 35 * 8),
    "one stream": (ht(0), 36 + 32 * 4),
    "two streams": (ht(8), 40 + 16 * 4),
    "three streams": (ht(16), 48 + 11 * 4),
    "HT at a rate that OFDM has too": (ht(3, 1), 36 + 4 * 4),
    "short guard interval": (ht(0, 4), 36 + 32 * 3.6),
    "greenfield": (ht(0, 8), 24 + 32 * 4),
    "STBC": (ht(2, 0x20), 40 + 12 * 4),
    "FreeBSD's MCS in the place of the rate": ((4, b"\x80"), 36 + 32 * 4),
}


@pytest.mark.parametrize("form", TIMES)
def test_a_frame_takes_as_long_as_its_radiotap_header_says(tmp_path, form):
    header, expected = TIMES[form]
    assert 1e6 * airtime.airtimes(of_100_bytes(tmp_path, header), (6e6, 24e6)) == pytest.approx([expected])


def test_the_frames_of_an_aggregate_share_one_preamble(tmp_path):
    first, later = 36 + 4 * 4, 8 * 104 / 65
    found = of_100_bytes(tmp_path, *(ht(7, 0, *one) for one in ((1, 0), (1, 0), (2, 4), (2, 12), (2, 4))))
    assert 1e6 * airtime.airtimes(found, (6e6, 24e6)) == pytest.approx([first, later, first, later, first])


def test_frames_with_one_time_of_the_radio_are_an_aggregate_too(tmp_path):
    first, later, (present, fields) = 36 + 4 * 4, 8 * 104 / 65, ht(7)
    found = of_100_bytes(tmp_path, *((present | 1, struct.pack("<Q", time) + fields) for time in (0, 0, 7, 7, 90)))
    assert 1e6 * airtime.airtimes(found, (6e6, 24e6)) == pytest.approx([first, first, first, later, first])


def test_a_channel_is_read_from_xchannel(tmp_path):
    assert frames(tmp_path, behind(1 << 18, struct.pack("<IH2x", 0x140, 5900)))["frequency"].to_pylist() == [5900]


def told(*paths):
    return show.of_captures(Local(), paths, (6e6, 24e6), None)


def saved(path, found, start=0.0):
    path.write_bytes(pcap(found, 127, start=start))
    return path


def test_the_bytes_of_a_foreign_frame_are_those_on_the_air(tmp_path):
    (tmp_path / "x.pcap").write_bytes(behind(*legacy(6), b"\xd4\0\0\0" + mac(1)))
    [row] = told(tmp_path / "x.pcap")[0]["airtime"].to_pylist()
    assert (row["type"], row["bytes"]) == ("802.11 ack", 14)


@pytest.mark.parametrize("short", [message("BEAT"), message("NEWS")])
def test_nodes_whose_captured_beacons_list_nobody_are_not_taken_for_hidden_terminals(tmp_path, short):
    silent = [radiotap(node, datagram(node, 1, short)) for node in (1, 2)]
    tables, _, [note] = told(saved(tmp_path / "x.pcap", silent))
    assert not len(tables["hidden"]) and "(1, 2)" in note and "hidden terminals" in note
    alone = [radiotap(node, hello(node, 2)) for node in (1, 2)]
    tables, _, notes = told(saved(tmp_path / "x.pcap", silent + alone))
    assert len(tables["hidden"]) == 1 and not notes


def test_captures_that_follow_each_other_get_a_note_and_those_of_one_time_do_not(tmp_path):
    early, late = ([radiotap(1, hello(1, count)) for count in counts] for counts in ((1, 2, 3), (4, 5, 6)))
    first = saved(tmp_path / "walk_00001.pcap", early)
    [note] = told(first, saved(tmp_path / "walk_00002.pcap", late, 3))[2]
    assert note.startswith("walk_00001 ends before walk_00002 begins") and "mergecap" in note
    assert not told(first, saved(tmp_path / "other.pcap", early[1:], 1))[2]


@pytest.mark.parametrize("later", [0, 1])
def test_the_pieces_of_two_sniffers_do_not_hide_each_other(tmp_path, later):
    pieces = [
        saved(tmp_path / f"{name}_{k}.pcap", [radiotap(1, hello(1, at + n)) for n in (1, 2, 3)], at)
        for name, begin in (("north", 0), ("south", later))
        for k, at in enumerate((begin, begin + 3))
    ]
    assert [note.partition(":")[0] for note in told(*pieces)[2]] == [
        f"{name}_0 ends before {name}_1 begins" for name in ("north", "south")
    ]


@pytest.mark.parametrize("name", ["walk.pcap1", "walk.pcap.2", "other.pcapng.zst", "other.pcap.xz"])
def test_a_folder_with_a_capture_that_would_be_skipped_is_refused(tmp_path, name):
    for one in ("walk.pcap", "notes.capitals", "walk.pcap.sha256"):
        saved(tmp_path / one, [])
    assert capture.files(tmp_path) == [tmp_path / "walk.pcap"]
    saved(tmp_path / name, [])
    with pytest.raises(FileExistsError, match=name):
        capture.files(tmp_path)


def test_hidden_terminals_claim_nothing_about_the_time_outside_the_captures(tmp_path):
    path = saved(tmp_path / "x.pcap", [radiotap(node, hello(node, 1)) for node in (1, 2)])
    [shown] = [text for text in show.texts(Local(), None, [path], None) if "Hidden terminals" in text]
    assert "as far as the captures show" in shown


def patched(data, at, new):
    return data[:at] + new + data[at + len(new) :]


OLD, NEW, RESOLUTION = pcap([PLAIN] * 2, 105), pcapng([PLAIN], 105), b"\x09\0\1\0\x09"
IPV6 = struct.pack("!IHBB32x", 6 << 28, len(WIRED) - 34, 17, 1)
SUMMED = ethernet_frame(1, None, 4710, hello(1, 1))


def with_options(options):
    head = struct.pack("<IIIII", 1, 0, 0, len(PLAIN), len(PLAIN))
    return NEW + block(6, head + PLAIN + bytes(-len(PLAIN) % 4) + options)


DAMAGE = {
    "packet's option that leads out": with_options(struct.pack("<HHI", 2, 40, 1 << 24)),
    "packet's option of another size": with_options(struct.pack("<HHI", 2, 3, 0)),
    "packet's option twice": with_options(struct.pack("<HHIHHI", 2, 4, 1 << 24, 2, 4, 0)),
    "option behind the last": with_options(struct.pack("<IHHI", 0, 2, 4, 1 << 24)),
    "option of statistics": NEW + block(5, bytes(12) + struct.pack("<HHQ", 5, 40, 7)),
    "shorter than its section": patched(NEW, 16, struct.pack("<q", len(NEW))),
    "packed, and shorter than its section": gzip.compress(patched(NEW, 16, struct.pack("<q", len(NEW)))),
    "checksum of IPv4": pcap([patched(SUMMED, 23, b"\6")]),
    "version of pcap": patched(OLD, 4, b"\3"),
    "minor version of pcap": patched(OLD, 6, b"\5"),
    "reserved bit of pcap": patched(OLD, 22, b"\1"),
    "minor version of pcapng": patched(NEW, 14, b"\1"),
    "first of two sections is short": patched(NEW, 16, struct.pack("<q", len(NEW))) + NEW,
    "statistics of no interface": NEW + block(5, struct.pack("<I8x", 2)),
    "statistics without a time": NEW + block(5, bytes(4)),
    "IPv6 without a checksum": pcap([WIRED[:12] + b"\x86\xdd" + IPV6 + WIRED[34:]]),
    "version of pcapng": patched(NEW, 12, b"\2"),
    "version of 802.11": patched(OLD, 40, b"\x09"),
    "longer than its packet": patched(OLD, 36, struct.pack("<I", len(PLAIN) + 256)),
    "a little longer than its packet": patched(OLD, 36, struct.pack("<I", len(PLAIN) + 32)),
    "longer than any": patched(pcap([b"\x80" + PLAIN[1:]] * 2, 105), 39, b"\1"),
    "option of another size": NEW.replace(RESOLUTION, b"\x09\0\2\0\x09"),
    "option that leads out": NEW.replace(RESOLUTION, b"\x02\0\x41\0\x09"),
    "impossible time": NEW.replace(RESOLUTION, b"\x09\0\1\0\x03"),
    "check sequence of Ethernet": pcap([WIRED + b"\1\2\3\4"], 0x24000000 | 1),
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_headers_that_contradict_their_file_are_malformed(tmp_path, damage):
    assert any(frames(tmp_path, DAMAGE[damage])["malformed"].to_pylist())
    sound = pcap([WIRED + zlib.crc32(WIRED).to_bytes(4, "little")], 0x24000000 | 1)
    assert not any(why for data in (OLD, NEW, sound) for why in frames(tmp_path, data)["malformed"].to_pylist())


def test_sound_options_lengths_and_checksums_that_are_left_to_hardware_pass(tmp_path):
    for data in (
        with_options(struct.pack("<HH4sHHII", 1, 3, b"abc", 2, 4, 1, 0)),
        patched(NEW, 16, struct.pack("<q", len(NEW) - 28)),
        behind(1 << 26, b"\0", b""),  # a preamble alone
        pcap([SUMMED, patched(SUMMED, 24, bytes(2))]),
    ):
        assert not any(frames(tmp_path, data)["malformed"].to_pylist())


@pytest.mark.parametrize("frame", [WIRED, patched(WIRED, 12, b"\x08\x06")], ids=["ip", "arp"])
def test_the_trailer_of_an_ethernet_frame_takes_no_airtime(tmp_path, frame):
    forms = [pcap([frame]), pcap([frame + zlib.crc32(frame).to_bytes(4, "little")], 0x24000000 | 1)]
    forms += [pcap([frame + bytes(6)])] * (frame == WIRED)
    assert len({airtime.airtimes(frames(tmp_path, data), (6e6, 6e6))[0] for data in forms}) == 1


@pytest.mark.parametrize("batch", [1, decode.BATCH])
@pytest.mark.parametrize("late", [0, 64])
def test_a_frame_that_is_out_of_order_in_time_gets_a_note(tmp_path, monkeypatch, late, batch):
    monkeypatch.setattr(decode, "BATCH", batch)
    data = pcap([ethernet(node, hello(node, 1)) for node in (1, 2, 3)])
    (tmp_path / "x.pcap").write_bytes(patched(data, 24, struct.pack("<I", SECOND + late)))
    assert ("step back by 63 s" in "".join(show.texts(Local(), None, [tmp_path / "x.pcap"], None))) == bool(late)


@pytest.mark.parametrize("late", [0, 64])
def test_a_step_back_between_two_parts_of_a_capture_gets_a_note(tmp_path, monkeypatch, late):
    data = pcap([ethernet(node, hello(node, 1)) for node in range(1, 13)])
    monkeypatch.setattr(capture, "parts", partial(capture.parts, split=30))
    (tmp_path / "x.pcap").write_bytes(patched(data, 24, struct.pack("<I", SECOND + late)))
    assert len(next(decode.batches(*capture.cut([tmp_path / "x.pcap"])[0]))) == 1
    assert ("step back by 63 s" in "".join(show.texts(Local(), None, [tmp_path / "x.pcap"], None))) == bool(late)


def test_signals_say_which_frames_they_could_not_use(tmp_path):
    frame = radiotap(1, hello(1, 1))
    (tmp_path / "0.pcap").write_bytes(pcapng([frame, patched(frame, 3, b"\7")], 127) + pcapng([frame], 127, kind=3))
    found = signal.heard(0, tmp_path / "0.pcap", SECOND)
    assert len(found.rows) == found.damaged == 1 and "1 frames without a time" in found.doubts[0]


@pytest.mark.parametrize(
    ("option", "said"),
    [(b"", None), (struct.pack("<HH", 11, 4) + b"\0udp", "capture filter"), (b"\2\0\4\0mon1", "from 2 interfaces")],
)
def test_signals_say_what_a_capture_says_of_its_interfaces(tmp_path, option, said):
    first, second = ([radiotap(1, hello(1, k))] for k in (1, 2))
    (tmp_path / "0.pcap").write_bytes(pcapng(first, 127) + pcapng(second, 127, options=option))
    assert [said in note for note in signal.heard(0, tmp_path / "0.pcap", SECOND).doubts] == [True] * bool(said)


def test_signals_count_a_frame_as_damaged_that_the_radio_took_for_sound(tmp_path):
    frame = radiotap(1, hello(1, 1))
    (tmp_path / "0.pcap").write_bytes(pcap([frame, patched(frame, 15 + 32 + 26, b"\1\2")], 127))  # UDP's checksum
    found = signal.heard(0, tmp_path / "0.pcap", SECOND)
    assert len(found.rows) == found.damaged == 1


@pytest.mark.parametrize(("step", "noted"), [(0.0, True), (0.01, True), (0.9, False), (1.1, False), (5, True)])
def test_times_that_do_not_fit_the_beacons_get_a_note(tmp_path, step, noted):
    (tmp_path / "x.pcap").write_bytes(pcap([ethernet(1, hello(1, k)) for k in range(20)], step=step))
    assert ("far faster" in "".join(show.texts(Local(), None, [tmp_path / "x.pcap"], None))) == noted


def counting(counts, interface=1):
    return block(5, struct.pack("<I8x", interface) + b"".join(struct.pack("<HHQ", code, 8, n) for code, n in counts))


@pytest.mark.parametrize("split", [1, capture.SPLIT])
@pytest.mark.parametrize(
    ("statistics", "said"),
    [
        (counting([(4, 3), (5, 0)]), None),
        (counting([(4, 0)], interface=0), None),
        (counting([(4, 3), (6, 3), (8, 3)]), None),
        (counting([(4, 9), (6, 5), (8, 3)]), "dropped: the statistics of an interface count 5"),
        (counting([(4, 9), (6, 3)]), "dropped: the statistics of an interface count 9"),
        (counting([(4, 2**64 - 1), (5, 2**64 - 1)]), None),
        (counting([(4, 5)]), "dropped: the statistics of an interface count 5 packets so far, and the file holds 3"),
        (counting([(4, 9), (6, 5)]), "dropped: the statistics of an interface count 5"),
        (counting([(4, 3)], interface=0), "dropped: the statistics of an interface count 3"),
        (counting([(4, 2)]), "block: the statistics of an interface count 2"),
    ],
    ids=lambda _: "",
)
def test_statistics_are_held_against_the_packets_of_their_interface_and_section(tmp_path, statistics, said, split):
    (tmp_path / "x.pcap").write_bytes(NEW + pcapng([PLAIN] * 3, 105) + statistics)
    faults = [one.fault for part in capture.parts(tmp_path / "x.pcap", split) for one in capture.packets(part)]
    assert [fault[: len(said or "")] for fault in faults if fault] == [said] * bool(said)
    assert len(list(dissect.lines(tmp_path / "x.pcap"))) == 4 + bool(said)


@pytest.mark.parametrize(("first", "last"), [(0, 0), (-256, 0), (0, 256)])
def test_a_wrong_stamp_on_the_first_or_last_frame_gets_a_note(tmp_path, first, last):
    ends = [ethernet(1, datagram(1, counter, message("REPLY", nonce=bytes(8)))) for counter in (1, 22)]
    beacons = [ethernet(1, hello(1, counter)) for counter in range(2, 22)]
    rest = pcap(beacons, start=1)[capture.HEAD :] + pcap(ends[1:], start=21 + last)[capture.HEAD :]
    (tmp_path / "x.pcap").write_bytes(pcap(ends[:1], start=first) + rest)
    _, counts, (sniffer, *notes) = told(tmp_path / "x.pcap")
    assert "read as a sniffer's" in sniffer
    assert not counts["malformed"] and ["for 257 s after" in note for note in notes] == [True] * bool(first or last)


@pytest.mark.parametrize(("frame", "link", "kept"), [(PLAIN, 105, 0), (WIRED, 1, 12), (WIRED, 1, 22), (PLAIN, 105, 10)])
def test_a_frame_that_a_crash_has_filled_with_zeros_is_malformed(tmp_path, frame, link, kept):
    found = frames(tmp_path, pcap([frame, frame[:kept].ljust(len(frame), b"\0")], link))["malformed"].to_pylist()
    assert found[0] is None and "only zeros" in found[1]


@pytest.mark.parametrize("rate", [1e6, 2e6, 5.5e6, 11e6, 6e6, 54e6])
def test_a_frame_without_a_rate_takes_as_long_as_one_that_tells_it(tmp_path, rate):
    told = frames(tmp_path, pcap([radiotap(1, hello(1, 1), rate=int(rate / 5e5))], 127))["airtime"].to_pylist()
    assert airtime.airtimes(frames(tmp_path, pcap([WIRED])), (rate, rate)) == pytest.approx(told)


@pytest.mark.extended
@pytest.mark.parametrize("rate", [5.5e6, 11e6, 6e6, 65e6])
@pytest.mark.parametrize("world", ["sim", "netns"])
def test_frames_of_the_medium_take_the_time_that_it_gave_them(tmp_path, world, rate):
    path = tmp_path / "run"
    values = {"run.duration": 16, "run.window": [5, 15], "radio.base_rate": rate, "radio.data_rate": rate}
    run = runs.read(runner.run(topologies.load(CHAIN, values), path, lambda *_: None))
    tables, *_ = show.of_run(Local(), dataclasses.replace(run, world=world), (rate, rate), None)
    reports = [one for one in records.read(path / "world.jsonl") if one["kind"] == "radio_traffic"]
    assert not any(one["retries"] for one in reports)  # an Ethernet capture lacks them
    spent = sum(one["airtime"] for one in reports)
    assert sum(tables["airtime"]["airtime"].to_pylist()) == pytest.approx(spent, rel=1e-3)
