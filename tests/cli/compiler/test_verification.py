"""The comparison of a new build with plain Python. A real build takes minutes, and is in test_automatic.py."""

import pytest

from roamcast import compiled
from roamcast.cli.compiler import build


def verify(monkeypatch, folder, output_of_the_build):
    def run(*arguments, variables):
        assert variables[compiled.FOLDER] == str(folder)
        return "plain 1234" if variables[compiled.PURE_PYTHON] == "1" else output_of_the_build

    monkeypatch.setattr(build, "_python", run)
    build._verify(folder)


def test_a_build_with_the_records_of_plain_python_is_accepted(monkeypatch, tmp_path):
    verify(monkeypatch, tmp_path, "compiled 1234")


@pytest.mark.parametrize(("output", "problem"), [("compiled 5678", "other records"), ("plain 1234", "have changed")])
def test_a_build_that_differs_or_is_not_used_is_refused(monkeypatch, tmp_path, output, problem):
    with pytest.raises(build.BuildError, match=problem):
        verify(monkeypatch, tmp_path, output)
