"""The version of a table of runs, and the results behind the rows of the first version."""

import json
import math

import pyarrow as pa

from roamcast.migrations import studies


def test_a_table_has_its_stated_version_or_that_of_its_newest_column():
    columns = ["ratio", "run_id", "goodput", "expected_all", "version"]
    schemas = [pa.schema([(name, pa.string()) for name in columns[:count]]) for count in range(1, 6)]
    assert list(map(studies.version_of, schemas)) == [0, 10, 13, 16, 21]
    assert studies.version_of(schemas[-1].with_metadata({studies.VERSION_KEY: b"22"})) == 22


def test_a_result_needs_the_rows_seed_and_all_its_values_and_numbers():
    def result(key, seed=1, radius=50, speed=(1, 2), lost=3):
        parameters = {"run": {"seed": seed}, "radio": {"range": radius}, "mobility": {"speed": speed}}
        return "digest\n" + json.dumps({"key": key, "parameters": parameters, "numbers": {"lost_apart": lost}})

    others = [result("a", seed=2), result("b", radius=70), result("c", speed=(1, 3)), result("d", lost=4), "torn"]
    row = 1, {"radio.range": 50, "mobility.speed": "[1, 2]"}, {"lost_no_end_to_end_path": 3, "jitter": math.nan}
    assert studies.FirstResults(others).find(*row) is None
    assert studies.FirstResults([*others, result("e")]).find(*row)["key"] == "e"
