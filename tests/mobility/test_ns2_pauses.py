"""BonnMotion's comments on pauses show legs that were lost."""

from __future__ import annotations

from pathlib import Path

from roamcast import mobility

TRACE = Path(__file__).resolve().parents[1] / "data" / "traces" / "ns2" / "bm_rwp50_ped.ns_movements"


def test_every_lost_leg_before_a_pause_is_noted(tmp_path):
    lines = TRACE.read_text().splitlines(keepends=True)

    def is_noted(kept: list[str]) -> bool:
        (tmp_path / TRACE.name).write_text("".join(kept))
        return any("has it pause" in note for note in mobility.read(tmp_path / TRACE.name).notes)

    legs = [k - 1 for k, line in enumerate(lines) if line.startswith("#") and lines[k - 1].startswith("$ns_")]
    assert len(legs) > 90 and not is_noted(lines)
    assert all(is_noted(lines[:k] + lines[k + 1 :]) for k in legs)
