"""The kernel that Spark runs on each bucket of frames. A capture is named after its host, unless it is a sniffer's."""

import pyarrow as pa
import pytest

from roamcast.analysis.captures import links, reduction
from tests.analysis.support import captures as build
from tests.analysis.support.captures import SECOND, data_message, datagram, event_message, message, radiotap

EVENT = datagram(1, 1, data_message(1, to=2))


@pytest.fixture
def reduce(tmp_path):
    def reduce(part, captures, starts=None):
        """Return the rows of a part. Each capture has a frame a second, from its entry in `starts` on."""
        tables = []
        for name, frames in captures.items():
            table = build.decode_bytes(tmp_path, build.pcap(frames, 127, start=(starts or {}).get(name, 0)))
            tables.append(table.set_column(0, "capture", pa.repeat(name, len(table))))
        rows = reduction.reduce_frames(pa.concat_tables(tables))[part]
        return rows if part == "copies" else rows.to_pylist()

    return reduce


@pytest.fixture
def link(reduce):
    def link(captures, receiver, sender=1, **options):
        """Return the known statistics of a link, from the frames of node 1."""
        rows = links.link_statistics(reduce("copies", captures, **options))
        own = [row for row in rows if (row["receiver"], row["sender"]) == (receiver, sender)]
        return {name: value for row in own for name, value in row.items() if value is not None}

    return link


def pick(row, names):
    return [row.get(name) for name in names.split()]


def sent(payload, to=None, retries=0):
    return build.transmit_report(build.ieee802_11(1, payload, to), retries)


def test_a_datagram_counts_as_often_as_in_the_capture_with_most_of_its_attempts(reduce):
    heard = [radiotap(1, EVENT, 2), radiotap(1, EVENT, 2, retry=True)]
    [row] = reduce("transmissions", {"1": [sent(EVENT, 2, retries=2)], "2": heard, "roof": heard}, {"roof": 5})
    assert pick(row, "attempts captured_by_sender first last") == [3, True, SECOND * 10**9, (SECOND + 6) * 10**9]
    assert row["airtime"] == pytest.approx(3 * row["first_attempt_airtime"])
    [row] = reduce("transmissions", {"roof": heard})
    assert pick(row, "attempts captured_by_host") == [2, False]


def test_a_fallback_to_a_broadcast_and_another_content_are_transmissions_of_their_own(reduce):
    frames = [radiotap(1, EVENT, 2), radiotap(1, EVENT), radiotap(1, datagram(1, 1, data_message(1, to=3)))]
    assert [row["attempts"] for row in reduce("transmissions", {"2": frames})] == [1, 1, 1]


def test_a_host_receives_the_events_for_it_or_for_nobody_in_particular(reduce):
    flood = message("STRATEGY_EVENT", header=b"", age=0, event=event_message(1, 2))
    frames = [radiotap(1, EVENT), radiotap(1, datagram(1, 2, flood))]
    rows = reduce("receptions", dict.fromkeys(["1", "2", "3", "roof"], frames))
    assert sorted(pick(row, "host event") for row in rows) == [[2, "1.1.1"], [2, "1.1.2"], [3, "1.1.2"]]


def test_the_retries_of_a_link_are_summed_over_its_datagrams_but_not_over_captures(reduce):
    second = datagram(1, 2, data_message(1, to=2, number=2))
    heard = [radiotap(1, EVENT, 2, retry=True), radiotap(1, second, 2, retry=True), radiotap(1, second)]
    rows = reduce("unicasts", {"1": [sent(EVENT, 2, retries=3)], "2": heard})
    assert [pick(row, "recipient frames retries") for row in rows] == [[2, 3, None], [None, None, 4]]


def test_a_link_has_its_gaps_duplicates_and_times_by_epoch(link):
    numbers = [(1, 5), (1, 5), (1, 8), (2, 1), (2, 3)]
    frames = [radiotap(1, datagram(1, counter, message("UNSUB"), epoch=epoch)) for epoch, counter in numbers]
    row = link({"2": frames}, "2")
    assert pick(row, "frames datagrams datagrams_missed originals duplicates") == [5, 4, 3, 4, 1]
    assert row["periods"] == [[SECOND * 10**9, (SECOND + 4) * 10**9]]


def test_only_the_capture_whose_clock_is_ahead_has_late_datagrams(link):
    captures = dict.fromkeys(["1", "2", "3"], [radiotap(1, build.hello(1, counter)) for counter in (1, 2)])
    starts = {"2": 0.5, "3": 3600}
    assert [pick(link(captures, name, starts=starts), "late max_lag") for name in "23"] == [[None, None], [2, 3600]]


def test_a_message_is_transmitted_again_in_another_datagram_and_not_by_a_radios_retry(link):
    payloads = [EVENT, EVENT, datagram(1, 2, data_message(1, to=2)), datagram(1, 3, data_message(1, to=2, number=2))]
    row = link(dict.fromkeys(["2", "3"], [radiotap(1, payload, 2) for payload in payloads]), "2")
    assert pick(row, "messages transmissions") == [2, 3]


def test_a_host_is_promiscuous_if_it_has_captured_a_unicast_for_another(link):
    captures = dict.fromkeys(["2", "3", "roof"], [radiotap(1, EVENT, 2)])
    assert [link(captures, name)["promiscuous"] for name in captures] == [False, True, True]


def test_a_beacon_counts_once_and_not_again_behind_a_reply(link):
    repeated = datagram(1, 3, message("REPLY", nonce=bytes(8)), message("BEAT", sequence=2))
    payloads = [build.hello(1, 1, heard=(2, 3)), build.hello(1, 2, heard=(2,)), repeated]
    captures = dict.fromkeys(["1", "2"], [radiotap(1, payload) for payload in payloads])
    assert pick(link(captures, "1"), "beacons_sent neighbors frames") == [2, 2, None]
    assert [link(captures, "1", sender)["said"] for sender in (2, 3)] == [2, 1]


def test_a_sniffers_profile_has_a_row_for_every_ten_seconds(reduce):
    frames = [radiotap(1, build.hello(1, counter)) for counter in range(12)]
    rows = reduce("profile", {"2": frames, "roof": frames})
    assert [pick(row, "host frames") for row in rows] == [[2, 12], [None, 10], [None, 2]]


def test_foreign_frames_count_by_witness_and_a_hosts_own_also_among_all_reports(reduce):
    beacon = build.patched(radiotap(5, b"other"), 15, b"\x80")
    captures = {"1": [sent(b"other", 2, retries=2)], "roof": [radiotap(1, b"other", 2, retry=True), beacon, beacon]}
    size = len(build.ieee802_11(1, b"other")) + 4
    rows = reduce("transmissions", captures)
    assert sorted(pick(row, "foreign_kind witness attempts frame_bytes") for row in rows) == [
        ["802.11 beacon", "roof", 2, 2 * size],
        ["other data", "/reports", 3, 3 * size],
        ["other data", "1", 3, 3 * size],
        ["other data", "roof", 1, size],
    ]
    shares = sorted(row["first_attempt_airtime"] / row["airtime"] for row in rows)
    assert shares == pytest.approx([0, 1 / 3, 1 / 3, 1])


def test_a_damaged_frame_is_a_defect_and_neither_a_report_nor_a_transmission(reduce):
    failed = build.transmit_report(build.ieee802_11(1, EVENT, 2), 6, failed=True)
    captures = {"1": [failed, sent(EVENT[:-1], 2), radiotap(2, build.hello(2, 1))]}
    assert [pick(row, "target rate retries failed") for row in reduce("rates", captures)] == [
        [build.mac(2).hex(":"), 6e6, 6, 1]
    ]
    assert [row["first_offset"] for row in reduce("malformed", captures)] == [24 + 16 + len(failed)]
    assert sorted(pick(row, "sender captured_by_sender") for row in reduce("transmissions", captures)) == [
        [1, True],
        [2, False],
    ]


def test_a_profile_has_the_addresses_of_roamcasts_frames_alone_and_counts_those_without_a_rate(reduce):
    frames = [sent(EVENT), sent(EVENT), radiotap(2, build.hello(2, 1), 1, rate=0), radiotap(3, b"other")]
    rows = reduce("profile", {"1": frames})
    assert [pick(row, "sender source broadcast_address frames reports unrated") for row in rows] == [
        [1, "10.0.0.2", "10.255.255.255", 2, 2, 0],
        [2, "10.0.0.3", None, 1, 0, 1],
        [None, None, None, 1, 0, 0],
    ]
    assert pick(rows[0], "first last") == [SECOND * 10**9, (SECOND + 1) * 10**9]


def test_a_counter_with_datagrams_of_two_sizes_is_a_conflict_but_not_across_epochs(link):
    payloads = [EVENT, datagram(1, 1, message("UNSUB")), build.hello(1, 2), datagram(1, 2, message("UNSUB"), epoch=2)]
    assert link({"2": [radiotap(1, payload) for payload in payloads]}, "1")["counter_conflicts"] == 1
