"""When a stored result may be reused."""

from roamcast.extensions.papers.experiments import result_files
from roamcast.extensions.papers.experiments.result_files import Miss, lookup


def test_a_result_is_reused_only_if_it_is_whole_its_runs_own_and_of_the_wanted_code(tmp_path):
    path = tmp_path / "a.json"
    assert lookup(path, None) is Miss.ABSENT
    result = {"key": "a", "code": "old", "cost": 5}
    result_files.write(path, result)
    assert [lookup(path, code) for code in ("old", None, "new")] == [result, result, Miss.OTHER_CODE]
    path.write_text(path.read_text().replace('"cost":5', '"cost":6'))
    assert lookup(path, None) is Miss.CORRUPT
    for change, miss in [({"key": "b"}, Miss.CORRUPT), ({"failed": "no memory"}, Miss.FAILED)]:
        result_files.write(path, result | change)
        assert lookup(path, None) is miss
