"""What a reboot leaves of an emulated subscriber's checkpoint."""

import pytest

from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.checkpoint import EmulatedCheckpoint
from roamcast.node.host.control.protocol import BEFORE_BOOT


@pytest.mark.parametrize(("is_clean", "pause", "kept"), [(False, 29, 8), (False, 31, 11), (True, 0, 11)])
def test_a_power_cut_takes_the_cursors_that_are_neither_synced_nor_written_back(is_clean, pause, kept):
    clock = Clock()
    checkpoint = EmulatedCheckpoint(clock.now)
    for boot in "ab":
        checkpoint.subscribed("n = 1", 70.0)
        for number in range(1, 12):
            checkpoint.confirm(4, f"{boot}{number}")
            checkpoint.confirm(4, f"{boot}{number}")
        clock.run(clock.time + pause)
        checkpoint.power_off(is_clean)
        assert (checkpoint.cursors, checkpoint.subscriptions) == ({4: f"{boot}{kept}"}, {"n = 1": BEFORE_BOOT})
