"""The digest of the source code."""

from __future__ import annotations

from roamcast import compiled
from roamcast.util.source_digest import source_digest


def test_scenarios_are_not_part_of_the_source_digest(tmp_path, monkeypatch):
    """Editing an example must not invalidate stored results."""
    (package := tmp_path / "topologies").mkdir()
    monkeypatch.setattr(compiled, "SOURCES", tmp_path)
    digest = source_digest.__wrapped__
    before = digest()
    (package / "new.toml").write_text("[run]")
    assert digest() == before
    (package / "new.py").write_text("x = 1")
    assert digest() != before
