"""Entering the hosts of a live run."""

from __future__ import annotations

import json
import os

import pytest

from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.live import LiveRun, NotLive


def test_a_run_that_is_shutting_down_counts_as_ended(tmp_path):
    """Its process still exists, but has already closed the hosts' namespaces."""
    live = {"pid": os.getpid(), "start": kernel.process_start(os.getpid()), "spaces": [10**6]}
    (tmp_path / "live.json").write_text(json.dumps(live))
    with pytest.raises(NotLive, match="the run is over"):
        LiveRun(tmp_path).enter(0)
