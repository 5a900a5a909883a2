"""The generated reference is current and covers the code."""

import runpy

import pytest

import roamcast
from roamcast.cli import main
from roamcast.node import schema
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema import distributions
from tests.support import pages

SCRIPT = runpy.run_path(str(pages.DOCS / "_hooks/reference.py"))


def test_the_reference_is_current():
    outdated = [page.name for page in SCRIPT["outdated_pages"]()]
    assert not outdated, "run .venv/bin/python docs/_hooks/reference.py"


def test_every_generator_is_used_once_and_produces_text():
    text = "".join(page.read_text(encoding="utf-8") for page in pages.DOCS.rglob("*.md"))
    assert sorted(SCRIPT["BLOCK"].findall(text)) == sorted(SCRIPT["GENERATORS"])
    for expected in ("| `trace` | required |", "| `hello_interval` | `0.5` |", "### roamcast trace inspect"):
        assert expected in text


@pytest.mark.parametrize(
    ("page", "expected"),
    [
        ("reference/commands.md", "| `--hosts N` | required: number of hosts |"),
        ("reference/commands.md", "As for [`run`](#roamcast-run): `--world`, `--set`."),
        ("reference/api.md", "load(paths, *, spark=None, master=None, remote=None) -> Results"),
        ("reference/api.md", "- `node -> int`: The node's id."),  # inherited
        ("reference/strategies.md", "- `on_event(event, sender, header)`: Called once"),
        ("tutorials/prophet.md", "    def transitivity(self, neighbor):"),
    ],
)
def test_options_methods_and_code_are_in_the_markdown(page, expected):
    assert expected in pages.read(page)


def test_every_command_and_public_name_has_a_section():
    assert [
        name for name in main.commands() if f"### roamcast {name}\n" not in pages.read("reference/commands.md")
    ] == []
    missing = [name for name in roamcast.__all__ if f"### roamcast.{name}\n" not in pages.read("reference/api.md")]
    assert missing == ["__version__"]


def test_every_message_type_has_a_row():
    page = pages.read("reference/messages.md")
    assert [name for name in schema.messages() if f"\n| `{name}` | " not in page] == []


def test_every_table_of_a_scenario_is_listed():
    listed = {model.__name__ for model in SCRIPT["SCENARIO_TABLES"].values()}
    on_other_pages = {"Node", "NodeOverrides", *vars(distributions)}
    assert Scenario.model_json_schema()["$defs"].keys() - listed - on_other_pages == set()
