"""A node takes the rates of a scenario's radio."""

from __future__ import annotations

import pytest

from roamcast.node.host import settings


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ('base_rate = "x"', "radio.base_rate: found 'x'"),
        ("data_rate = -1", "radio.data_rate: found -1"),
    ],
)
def test_a_slip_in_a_rate_is_refused_by_its_own_name(tmp_path, line, told):
    (tmp_path / "s.toml").write_text(f"[run]\n[radio]\n{line}\n")
    with pytest.raises(settings.SettingsError, match=told):
        settings.read(tmp_path / "s.toml")
