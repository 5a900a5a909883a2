"""The generated reference is current and covers the code."""

import runpy

from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema import distributions
from tests.support import pages

HOOK = runpy.run_path(str(pages.DOCS / "_hooks/reference.py"))


def test_the_reference_is_current():
    outdated = [page.name for page in HOOK["outdated_pages"]()]
    assert not outdated, "run .venv/bin/python docs/_hooks/reference.py"


def test_every_generator_is_used_once_and_produces_text():
    text = "".join(page.read_text(encoding="utf-8") for page in pages.DOCS.rglob("*.md"))
    assert sorted(HOOK["BLOCK"].findall(text)) == sorted(HOOK["GENERATORS"])
    expanded = HOOK["on_page_markdown"](text)
    for expected in ("| `duration` | required |", "| `hello_interval` | `0.5` |", "### roamcast trace inspect"):
        assert expected in expanded


def test_every_table_of_a_scenario_is_listed():
    listed = {model.__name__ for model in HOOK["SCENARIO_TABLES"].values()}
    on_other_pages = {"Node", "NodeOverrides", *vars(distributions)}
    assert Scenario.model_json_schema()["$defs"].keys() - listed - on_other_pages == set()
