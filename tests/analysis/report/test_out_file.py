"""The names that `--out` accepts."""

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.report.out_file import check_name


@pytest.mark.parametrize(
    ("mark", "own", "free"),
    [("scenario.toml", "summary.json", "runs.csv"), ("runs.parquet", "runs.csv", "summary.json")],
)
def test_a_name_is_reserved_only_in_the_kind_of_folder_that_uses_it(tmp_path, mark, own, free):
    (tmp_path / mark).touch()
    check_name(tmp_path / free, [".json", ".csv"])
    for name, reason in [
        (own, "belongs to the run or study"),
        ("a.txt", "unknown file format"),
        ("b/a.csv", "no folder"),
    ]:
        with pytest.raises(AnalysisError, match=reason):
            check_name(tmp_path / name, [".json", ".csv"])
