"""The digest of the source code."""

from __future__ import annotations

from roamcast.emulation.studies import backends


def test_scenarios_are_not_part_of_the_source_digest(tmp_path):
    """Editing an example must not invalidate stored results."""
    (package := tmp_path / "topologies").mkdir()
    digest = backends.source_digest.__wrapped__
    before = digest(package)
    (package / "new.toml").write_text("[run]")
    assert digest(package) == before
    (package / "new.py").write_text("x = 1")
    assert digest(package) != before
