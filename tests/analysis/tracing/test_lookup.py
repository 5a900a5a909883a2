"""The advice for an event that cannot be traced."""

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import catalog
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.tracing.lookup import find_trace
from tests.analysis.support.in_memory import record_table
from tests.analysis.support.summaries import marker


def test_the_advice_has_the_publishers_own_events_or_else_an_example(tmp_path):
    tables = Warehouse(tmp_path).partition("r")
    tables.write(
        "published", record_table("published", *[{"event": event} for event in ("4.1.1", "0.1.1", "0.1.2", "0.2.1")])
    )
    tables.commit(**marker(path=str(tmp_path)))
    run = catalog.read_run(tables)
    for runs, event, advice in [
        ([run], "0.1.7", "this publisher has 2 events, numbered from 0.1.1"),
        ([run], "9.1.1", "give an id such as 4.1.1"),
        ([run, run], "0.1.1", "found 2 runs"),
    ]:
        with pytest.raises(AnalysisError, match=advice):
            find_trace(runs, event)
