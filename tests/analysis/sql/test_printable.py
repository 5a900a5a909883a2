"""What `roamcast sql` prints for repeated names and for invalid text."""

import json

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.sql.printable import distinct_names
from tests.analysis.support.ingest import tiny_run
from tests.support.command import here


@pytest.mark.parametrize(
    ("names", "distinct"),
    [("a b a a", "a b a_2 a_3"), ("a a a_2", "a a_3 a_2"), ("a_2 a a_2 a", "a_2 a a_2_2 a_3"), ("a A", "a A")],
)
def test_a_repeated_name_gets_a_number_that_no_other_column_has(names, distinct):
    assert distinct_names(names.split()) == distinct.split()


@pytest.mark.extended
def test_json_keeps_every_column_and_field_and_a_query_in_latin_1_is_refused(tmp_path):
    analyse_run(tiny_run(tmp_path / "run"))
    query = """
        SELECT 1 AS x, 2 AS x, 3 AS X, array(named_struct('a.b', 4, 'a.b', 5), NULL) AS s, map('k', 'é') AS m, NULL AS n
    """
    done = here("sql", "run", "--format", "json", query, cwd=tmp_path)
    structs = [{"a.b": 4, "a.b_2": 5}, None]
    assert json.loads(done.stdout) == {"x": 1, "x_2": 2, "X": 3, "s": structs, "m": {"k": "é"}, "n": None}
    assert here("sql", "run", "--format", "csv", "SELECT 1 AS x, 2 AS x", cwd=tmp_path).stdout == "x,x\n1,2\n"
    refused = here("sql", "run", "SELECT '\udce9'", cwd=tmp_path)
    assert refused.returncode == 2
    assert "the query is not valid UTF-8" in refused.stderr
