"""Which lines of a rotated segment stay."""

import json

from roamcast.node.host.recording.log_compaction import compact
from tests.node.support.jobs import finished


def line(time, kind, **fields):
    return json.dumps({"t": time, "node": 3, "kind": kind, **fields}, separators=(",", ":")) + "\n"


def compacted(folder, lines):
    segment = folder / "segment"
    segment.write_text("".join(lines))
    finished(compact(segment))
    return segment.read_text().splitlines(keepends=True)


def test_each_incarnation_counts_its_own_removed_records_at_its_own_last_time(tmp_path):
    start, delivery, removed = line(0.0, "node_started"), line(1.0, "delivered"), line(2.0, "forwarded")
    lines = [start, delivery, removed, line(90.5, "forwarded"), start, delivery, start, removed]
    assert compacted(tmp_path, lines) == [
        *(start, delivery, line(90.5, "records_thinned", records=2)),
        *(start, delivery),
        *(start, line(2.0, "records_thinned", records=1)),
    ]


def test_the_header_and_damaged_lines_stay_and_so_do_the_clock_samples_of_neighbors(tmp_path):
    kept = [
        line(5.0, "segment_started", repeated_lines=1),
        line(1.0, "neighbor_up", neighbor=7),
        line(6.0, "datagram_heard", peer=7),
        "damaged\n",
    ]
    lines = [*kept[:2], line(5.5, "forwarded"), *kept[2:], line(7.0, "datagram_heard", peer=8)]
    assert compacted(tmp_path, lines) == [*kept, line(7.0, "records_thinned", records=2)]


def test_all_that_the_delivery_analysis_and_a_replay_of_the_walk_need_stays(tmp_path):
    clients = "subscribed unsubscribed advertised unadvertised published delivered undelivered gap storage_failed"
    links = "link_gained link_lost tree_state contact_up beacons_heard contact_down position schedule_loaded"
    host = "clock machine_clock datagram_sent settings records_lost records_thinned node_stopped"
    lines = [line(1.0, kind) for kind in f"node_started {clients} {links} {host}".split()]
    assert compacted(tmp_path, [*lines, line(2.0, "checksum", crc=0)]) == lines
