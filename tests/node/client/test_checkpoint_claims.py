"""The claims in a checkpoint's file, across restarts and reboots."""

import time
from contextlib import closing

import pytest

from roamcast.node.client import checkpoint_file
from roamcast.node.host.control.protocol import BEFORE_BOOT
from roamcast.node.layers.durable.program import Claim


@pytest.mark.parametrize("is_synchronized", [True, False])
def test_a_claim_keeps_its_times_across_a_reboot_only_with_a_synchronized_clock(tmp_path, monkeypatch, is_synchronized):
    def reopen(boot, unix_time, uptime):
        monkeypatch.setattr(checkpoint_file, "boot_id", lambda: boot)
        monkeypatch.setattr(checkpoint_file, "uptime", lambda: uptime)
        monkeypatch.setattr(time, "time", lambda: unix_time)
        return closing(checkpoint_file.CheckpointFile(tmp_path / "checkpoint"))

    monkeypatch.setattr(checkpoint_file, "is_clock_synchronized", lambda: is_synchronized)
    with reopen("first", 5000.0, 500.0) as checkpoint:
        checkpoint.claimed("n > 0", Claim(1, 100.0, 400.0))
    with reopen("first", 5100.0, 600.0) as checkpoint:
        assert list(checkpoint.claims) == [("n > 0", (1, 100.0, 400.0))]
    for boot, booted_at in [("second", 9000.0), ("third", 20_000.0)]:
        times = (4599.0 - booted_at, 4901.0 - booted_at) if is_synchronized else (BEFORE_BOOT, 0.0)
        with reopen(boot, booted_at + 30, 30.0) as checkpoint:
            assert list(checkpoint.claims) == [("n > 0", (1, *times))]
