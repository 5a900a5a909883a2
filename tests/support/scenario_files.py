"""Scenarios that are loaded from files."""

from __future__ import annotations

from roamcast import topologies


def load_with_files(folder, text, overrides=None, **files):
    """Write a scenario and the files beside it, such as `walk_csv` as walk.csv, and load the scenario."""
    for name, content in files.items():
        (folder / name.replace("_", ".")).write_text(content)
    (folder / "mine.toml").write_text(text)
    return topologies.load(folder / "mine.toml", overrides or {})
