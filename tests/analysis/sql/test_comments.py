"""`DESCRIBE` explains the columns of tables, records and views."""

import pytest

from roamcast.analysis import load
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.sql import NAMES
from tests.analysis.support import simulated

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module")
def results(tmp_path_factory, spark):
    path = simulated.link_break(tmp_path_factory.mktemp("comments"))
    analyse_run(path)
    return load(path)


def describe(results, name: str, **views: str) -> dict[str, str | None]:
    return {row.col_name: row.comment for row in results.sql(f"DESCRIBE {name}", views).collect()}


@pytest.mark.parametrize("name", [*NAMES, "published", "position"])
def test_every_column_has_a_comment(results, name):
    assert [column for column, comment in describe(results, name).items() if not comment] == []


def test_columns_of_one_name_have_their_own_units(results):
    assert describe(results, "expected_deliveries")["bound"].startswith("[s] the earliest possible arrival")
    assert describe(results, "delivery_bins")["bound"].startswith("[0 to 1] the share")
    assert describe(results, "runs")["bound"].startswith("[0 to 1] ")


def test_a_users_view_keeps_the_comments_of_the_columns_that_it_passes_on(results):
    comments = describe(results, "mine", mine="SELECT speed, 2 * hops AS ratio FROM outcomes")
    assert comments["speed"].startswith("[m/s] ")
    assert comments["ratio"] is None
