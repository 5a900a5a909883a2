"""The digest of the source code."""

from roamcast import compiled
from roamcast.util.source_digest import DEVICE_PACKAGES, source_digest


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


def test_a_digest_covers_only_its_folders_and_files(tmp_path, monkeypatch):
    (tmp_path / "extensions/deployment").mkdir(parents=True)
    monkeypatch.setattr(compiled, "SOURCES", tmp_path)
    digest = source_digest.__wrapped__
    choices = [(), (DEVICE_PACKAGES,), (("extensions/deployment/ssh.py",),), (("extensions/deployment/other.py",),)]
    (tmp_path / "extensions/deployment/other.py").write_text("x = 0")
    found = []
    for text in ("x = 1", "x = 2"):
        (tmp_path / "extensions/deployment/ssh.py").write_text(text)
        found.append([digest(*packages) for packages in choices])
    assert [before != after for before, after in zip(*found, strict=True)] == [False, True, True, False]
