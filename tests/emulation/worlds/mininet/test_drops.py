"""Counting dropped frames around radio outages."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation.worlds.mininet.drops import Drops


@given(st.lists(st.sampled_from(["drop", "off", "on", "done"]), max_size=30))
def test_only_drops_outside_the_outages_of_a_radio_count(steps):
    total = expected = waiting = 0  # waiting: unanswered requests to switch the radio on
    on = True
    drops = Drops(lambda host: total)
    for step in steps:
        if step == "drop":
            total = total + 1
            expected = expected + (on and not waiting)
        elif step == "done" and waiting:
            waiting -= 1
            drops.went_on(0)
        elif step != "done":
            on = step == "on"
            waiting = waiting + (step == "on")
            drops.switch(0, on)
        assert drops.count(0) == expected
