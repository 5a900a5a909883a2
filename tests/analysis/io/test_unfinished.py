"""The marks in the folders of tables that are being changed."""

from roamcast.analysis.io import unfinished


def test_marks_come_and_go_and_leave_only_the_folders_that_have_rows(tmp_path):
    used, new = folders = [tmp_path / "used", tmp_path / "new"]
    (used / "run_id=a").mkdir(parents=True)
    for _ in range(2):
        (used / unfinished.FILE).touch()  # as a full disk leaves it
        unfinished.mark(folders)
        assert [path.stat().st_size > 0 for path in tmp_path.rglob(unfinished.FILE)] == [True] * 4
        assert (unfinished.contents(used), unfinished.contents(new)) == ([used / "run_id=a"], [])
        unfinished.unmark(folders)
        assert sorted(tmp_path.rglob("*")) == [used, used / "run_id=a"]
