"""The comments that the files of views and the tables declare."""

from roamcast.analysis.sql.views import _declared_comments


def test_a_line_may_describe_several_columns_and_a_table_has_its_own_comments():
    comments = _declared_comments("measurement", [])
    assert list(comments) == ["window_start", "window_end", "grace", "deadline"]
    assert comments["window_start"] == comments["window_end"] == "[s] an edge of the measured window"
    assert _declared_comments("airtime", [])["bytes"].startswith("[B] ")
    assert _declared_comments("outcomes", ["speed"])["speed"].startswith("[m/s] ")
