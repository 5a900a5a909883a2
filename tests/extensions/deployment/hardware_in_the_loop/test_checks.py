"""The faults of a device's link, and how they are told apart from the brief ones of a moving network."""

import pytest

from roamcast.extensions.deployment.hardware_in_the_loop.checks import Traffic, fallback_start, link_fault, read
from roamcast.node import wire
from tests.support.inputs.field_logs import delivery, line_of, record


def seconds(copies: list[int], acknowledgements: int = 2) -> list[Traffic]:
    return [Traffic(float(t), 5, 5, count, acknowledgements) for t, count in enumerate(copies, 1)]


def test_a_fallback_from_the_middle_to_the_end_is_found():
    assert fallback_start(seconds([0] * 60 + [1] * 20)) == 61


def test_a_fallback_with_rare_events_is_found():
    traffic = [Traffic(float(t), 1, 1, int(t % 10 == 0), 2 * (t % 10 == 0)) for t in range(1, 100)]
    assert fallback_start(traffic) == 10


def test_a_fallback_that_has_ended_is_not_reported():
    assert fallback_start(seconds([2] * 40 + [0] * 20)) is None


def test_departing_neighbors_are_not_reported():
    assert fallback_start(seconds(([0] * 9 + [3]) * 12)) is None


@pytest.mark.parametrize(
    ("traffic", "frames", "last_heard", "fault"),
    [
        ([Traffic(1, 1, 0, 0, 0)], 5, 9.0, "received none of the 5 frames"),
        ([Traffic(1, 1, 0, 0, 0)], 4, 9.0, None),
        ([Traffic(1, 1, 0, 0, 0), Traffic(2, 1, 1, 0, 0)], 5, 9.0, None),
        ([Traffic(12, 3, 1, 0, 0), Traffic(13, 2, 1, 0, 0)], 5, 9.0, "stopped arriving at eth1 after 9.0 s"),
        ([Traffic(11, 30, 1, 0, 0), Traffic(13, 4, 1, 0, 0)], 5, 9.0, None),
        ([Traffic(3, 5, 1, 0, 0)], 5, None, "after 0.0 s"),
    ],
)
def test_a_link_has_failed_if_five_frames_in_one_direction_are_all_lost(traffic, frames, last_heard, fault):
    found = link_fault(traffic, {"interface": "eth1", "frames_to_device": frames, "last_heard": last_heard})
    assert fault in found if fault else found is None


def test_a_log_is_summarized_without_the_deliveries_of_own_events(tmp_path):
    def messages(copies, acknowledgements):
        counts = {wire.Addressed.name: copies, wire.Ack.name: acknowledgements, "HELLO": 100}
        return [{"type": name, "messages": count} for name, count in counts.items()]

    counts = {"sent": messages(1, 2), "received": messages(4, 8), "datagrams_sent": 16, "datagrams_received": 32}
    records = [record(1, 0, "traffic", **counts), record(2, 0, "published"), record(3, 0, "traffic", **counts)]
    records += [delivery(4, event, 2) for event in ("0.1.1", "3.1.1", "3.1.2")]
    (tmp_path / "log").write_bytes(b"".join(map(line_of, records)))
    assert read(tmp_path / "log") == ([(1, 16, 32, 1, 10), (3, 16, 32, 1, 10)], 1, 2, 4)


def test_a_fallback_needs_six_records_with_two_copies_for_five_acknowledgements():
    cases = [[2] * 6, [2] * 5, [1] * 9]
    assert [fallback_start(seconds([0] * 20 + copies, acknowledgements=5)) for copies in cases] == [21, None, None]
