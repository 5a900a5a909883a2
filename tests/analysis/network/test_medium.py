"""The frames of one event, among those of others and in several tables."""

from roamcast.analysis.network.medium import TransmissionIndex
from roamcast.analysis.network.transmission import Transmission
from tests.analysis.support.in_memory import record_table


def record(event, message, *starts):
    hosts = {"sender": 1, "recipients": [2], "received": [2], "collided": [3], "interferers": [4], "faded": [5]}
    frames = [{"start": start, "end": start + 0.5, "attempt": 1 + n, **hosts} for n, start in enumerate(starts)]
    return {"event": event, "message": message, "frames": frames}


def test_each_frame_has_the_event_and_message_of_its_record_and_the_earliest_comes_first():
    first = record_table("radio_transmissions", record("0.1.2", "OTHER", 1, 2), record("0.1.1", "LATE", 7, 9))
    index = TransmissionIndex([first, record_table("radio_transmissions", record("0.1.1", "EARLY", 3))])
    found = index.of("0.1.1")
    assert [(sent.start, sent.message, sent.attempt) for sent in found] == [
        (3, "EARLY", 1),
        (7, "LATE", 1),
        (9, "LATE", 2),
    ]
    assert found[0] == Transmission(
        3, 3.5, 1, [2], 1, "EARLY", {"received": [2], "collided": [3], "faded": [5]}, {3: 4}
    )
    assert [sent.start for sent in index.of("0.1.2")] == [1, 2]
    assert index.of("0.1.3") == TransmissionIndex([]).of("0.1.1") == []
