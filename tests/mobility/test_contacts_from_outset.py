"""Positions that are written as contacts keep the time before their first waypoint."""

from __future__ import annotations

from roamcast import mobility


def test_hosts_that_wait_for_their_first_waypoint_are_in_contact(tmp_path):
    (tmp_path / "late.movements").write_text("100 10 10 150 10 10\n100 20 10 150 20 10\n")
    mobility.write(mobility.read(tmp_path / "late.movements"), tmp_path / "late.contacts", radius=50)
    (contact,) = mobility.read(tmp_path / "late.contacts").contacts(50).view()
    assert (contact.up, contact.down) == (0, 150)
