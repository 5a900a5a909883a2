"""Transmissions from hand-made captures. These have Unix time, and the medium's log has the run's time."""

import json

from roamcast.analysis.tracing.captures import MEDIUM_LOG, captured_transmissions
from roamcast.analysis.tracing.trace import read_trace
from tests.analysis.support.captures import data_message, datagram, ethernet, field_run, hello, pcap
from tests.analysis.support.memory_tables import MemoryTables

FIRST, SECOND = (ethernet(0, datagram(0, to + 1, data_message(0, to)), to) for to in (1, 2))
OTHER_EVENT = ethernet(0, datagram(0, 4, data_message(0, 1, number=2)), 1)
CAPTURES = {
    "0.pcap": pcap([ethernet(0, hello(0, 1)), FIRST, SECOND, OTHER_EVENT], start=10),
    "1.pcap": pcap([ethernet(1, hello(1, 1)), FIRST, OTHER_EVENT], start=10.5),
    "2.pcap": pcap([ethernet(2, hello(2, 1))]),
}


def test_a_frame_is_received_by_the_hosts_that_captured_it(tmp_path):
    found = captured_transmissions(field_run(tmp_path, CAPTURES, "mininet"), "0.1.1")
    assert [(sent.start, sent.sender, sent.recipients, sent.receivers) for sent in found] == [
        (11, 0, [1], {"received": [1]}),
        (12, 0, [2], {"unconfirmed": [2]}),
    ]


def test_the_log_adds_the_retries_of_the_events_frames_only(tmp_path):
    def attempt(t, to, number, sender=0, **outcome):
        hosts = dict.fromkeys(["delivered", "lost", "collided", "interferers"], [])
        return json.dumps({"t": t, "from": sender, "to": to, "try": number} | hosts | outcome) + "\n"

    lines = [attempt(11, 1, 1, collided=[1], interferers=[3]), attempt(11.1, 1, 1, sender=3)]
    lines += [attempt(11.2, 1, 2, collided=[1], interferers=[-1]), attempt(11.3, 1, 3, delivered=[1])]
    lines += [attempt(12, 2, 1), attempt(13, 1, 1, lost=[1]), attempt(13.1, 1, 2, delivered=[1]), '{"t":14']
    run = field_run(tmp_path, CAPTURES | {MEDIUM_LOG: "".join(lines).encode()}, "netns")
    found = captured_transmissions(run, "0.1.1")
    assert [(sent.start, sent.attempt, sent.receivers, sent.interferers) for sent in found] == [
        (11, 1, {"collided": [1]}, {1: 3}),
        (11.2, 2, {"faded": [1]}, {}),
        (11.3, 3, {"received": [1]}, {}),
        (12, 1, {"out_of_range": [2]}, {}),
    ]


def test_a_broadcast_is_for_the_hosts_that_it_names_and_a_repeated_datagram_counts_once(tmp_path):
    frame = ethernet(0, datagram(0, 2, data_message(0, 1)))
    captures = {"0.pcap": pcap([frame, frame], start=10), "2.pcap": pcap([frame], start=10)}
    [sent] = captured_transmissions(field_run(tmp_path, captures, "mininet"), "0.1.1")
    assert (sent.start, sent.recipients, sent.message) == (10, [1], "EVENT")
    assert sent.receivers == {"received": [2], "unconfirmed": [1]}


def test_captures_replace_the_nodes_records_except_in_the_field(tmp_path):
    event = {"event": "0.1.1", "t": 10.0, "node": 0}
    tables = MemoryTables(published=[event | {"client": "app"}], event_sent=[event | {"recipient": 3}])
    emulated, walk = (
        read_trace(tables, "0.1.1", field_run(tmp_path / name, CAPTURES, name)) for name in ("mininet", "field")
    )
    assert (emulated.basis, [sent.recipients for sent in emulated.transmissions]) == ("captures", [[1], [2]])
    assert (walk.basis, [sent.recipients for sent in walk.transmissions]) == ("node records", [[3]])
