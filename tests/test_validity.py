"""The one line that explains an invalid run."""

import pytest

from roamcast.validity import explain

STALL = "host 4's node stalled for 2.10 s from 1.0 s on, more than run.fidelity.stall = 1 s"
UNREAD = "90 of 100 datagrams that reached host 2's interface did not reach its node: the node fell behind, or ..."
KILLED = "host 1's node was killed externally (signal 9) at 2.0 s"
RECORDS = "7 records were lost, more than run.fidelity.records_lost = 0"


@pytest.mark.parametrize(
    ("reasons", "cause", "remedy"),
    [
        ([STALL] * 10 + ["and 2 more hosts were as late", UNREAD], STALL, "--virtual-time"),
        ([STALL, KILLED], KILLED, "remove that cause"),
        ([UNREAD], UNREAD, "remove that cause"),
        ([RECORDS], RECORDS, "disk space"),
    ],
)
def test_the_line_has_one_cause_and_its_remedy(reasons, cause, remedy):
    line = explain(reasons)
    assert [reason for reason in dict.fromkeys(reasons) if reason in line] == [cause]
    assert remedy in line
    assert ("--virtual-time" in line) == (remedy == "--virtual-time")


def test_real_devices_cannot_run_in_virtual_time():
    assert "--virtual-time" not in explain([STALL], has_real_devices=True)
