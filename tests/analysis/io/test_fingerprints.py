"""Files that changed after their run."""

from dataclasses import replace

from roamcast.analysis.io.run import read
from roamcast.analysis.quality.run_files import changed_files
from roamcast.util.checksums import fingerprint


def test_names_truncated_edited_and_added_files(tmp_path):
    (tmp_path / "scenario.toml").write_text("run.duration = 60\nhosts.count = 5")
    (tmp_path / "nodes").mkdir()
    names = [f"nodes/{host}.jsonl" for host in range(4)]
    for name in names:
        (tmp_path / name).write_text("abc")
    manifest = {"files": {name: fingerprint(tmp_path / name) for name in names}}
    changes = {"nodes/4.jsonl": "abc", "nodes/0.jsonl": "ab", "nodes/1.jsonl": "abd"}
    for name, text in changes.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "nodes/2.jsonl").unlink()
    assert changed_files(read(tmp_path)) == []
    assert changed_files(replace(read(tmp_path), manifest=manifest)) == list(changes)
