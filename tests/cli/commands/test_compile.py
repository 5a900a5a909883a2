"""`roamcast compile` on a machine that cannot build. tests/cli/compiler has the real build."""

import sysconfig

from roamcast import compiled
from roamcast.cli.main import main


def test_a_missing_compiler_and_missing_headers_are_named(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(compiled, "BUILD", tmp_path / "build")
    monkeypatch.setattr(sysconfig, "get_path", lambda name: str(tmp_path))
    monkeypatch.setenv("CC", "absent-cc -pthread")
    assert main(["compile"]) == 2
    compiler, headers = capsys.readouterr().err.splitlines()
    assert "no C compiler (absent-cc)" in compiler
    assert "no Python headers" in headers
    assert list(tmp_path.iterdir()) == []
