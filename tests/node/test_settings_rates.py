"""A node takes the rates of a scenario's radio, and does not fall back on its own because of a slip."""

from __future__ import annotations

from typing import get_args

import pytest

from roamcast.node import settings
from roamcast.topologies.schema.radio import Radio


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("base_rte = 1e6", "radio.base_rte: no such key; did you mean base_rate"),
        ("DataRate = 1e6", "radio.DataRate: no such key; did you mean data_rate"),
        ('base_rate = "x"', "radio.base_rate: found 'x'"),
        ("data_rate = -1", "radio.data_rate: found -1"),
    ],
)
def test_a_slip_in_a_rate_is_refused_by_its_own_name(tmp_path, line, told):
    (tmp_path / "s.toml").write_text(f"[run]\n[radio]\n{line}\n")
    with pytest.raises(settings.SettingsError, match=told):
        settings.read(tmp_path / "s.toml")


def test_no_key_of_a_radio_is_taken_for_a_slip(tmp_path):
    keys = {key for model in get_args(get_args(Radio)[0]) for key in model.model_fields}
    (tmp_path / "s.toml").write_text("[run]\n[radio]\n" + "".join(f"{key} = 2e6\n" for key in keys))
    assert settings.read(tmp_path / "s.toml").config.base_rate == 2e6
