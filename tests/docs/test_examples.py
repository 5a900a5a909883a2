"""The commands, scenarios, traces and programs in the pages agree with the code."""

import ast
import re
import tomllib

import pytest

import roamcast
from roamcast import mobility, topologies
from roamcast.cli import arguments, main
from tests.support import pages
from tests.support.checkout import ROOT

FORMAT_PAGES = [f"reference/formats/{name}.md" for name in ("simulators", "gps", "contacts")]
SAMPLES = dict(sample for page in FORMAT_PAGES for sample in pages.files(page))
SCENARIO_PAGES = (
    "how-to/simulate/scenarios.md",
    "concepts/mobility.md",
    "concepts/stabilization.md",
    "concepts/recovery.md",
)


def test_commands_and_their_options_exist():
    options = {
        name: {flag for parser in arguments.walk(main.build_parser(name)) for flag in parser._option_string_actions}
        for name in main.commands()
    }
    options["test"] |= set(re.findall(r'"(--\w+)"', (ROOT / "tests/mutants/__main__.py").read_text()))  # passed on
    text = "\n".join(page.read_text(encoding="utf-8") for page in [*pages.DOCS.rglob("*.md"), *ROOT.glob("*.md")])
    used = re.findall(r"(?m)(?:^ *|`|sudo )(?:\./)?roamcast ([a-z]+)([^`#|\n]*)", text)
    assert len(used) > 50
    for name, rest in used:
        assert set(re.findall(r" (--[\w-]+)", rest.partition(" -- ")[0])) <= options[name], f"{name}{rest}"


@pytest.mark.parametrize("page", [*SCENARIO_PAGES, "how-to/simulate/location.md"])
def test_scenario_fragments_load(page, tmp_path):
    (tmp_path / "park-30.toml").write_text((ROOT / "topologies/park-30.toml").read_text())
    assert (fragments := pages.blocks(page, "toml"))
    for text in fragments:
        complete = tomllib.loads(text).keys() & {"base", "mobility"}
        (tmp_path / "example.toml").write_text(text if complete else f'base = "park-30.toml"\n{text}')
        topologies.load(tmp_path / "example.toml")


@pytest.mark.parametrize("name", SAMPLES)
def test_trace_samples_are_read_without_options_or_warnings(name, tmp_path):
    (tmp_path / name).write_text(SAMPLES[name])
    movement = mobility.read(tmp_path / name)
    assert movement.names
    assert not movement.warnings


def test_the_gps_samples_show_the_same_walk(tmp_path):
    for name in ("ann.gpx", "ann.nmea", "ann.gpsd", "ann.geojson"):
        (tmp_path / name).write_text(SAMPLES[name])
        movement = mobility.read(tmp_path / name, origin=(48.0, 11.0))
        assert movement.duration == 10, name
        assert movement.positions(10)[0] == pytest.approx([0, 11.12], abs=0.01), name


def test_every_format_is_described():
    text = "".join(map(pages.read, FORMAT_PAGES))
    assert [name for name in mobility.FORMATS if f"`{name}`" not in text] == []


@pytest.mark.parametrize("page", ["how-to/deploy/clients.md"])
def test_client_programs_import_only_public_names(page):
    imported = {
        (node.module, alias.name)
        for code in pages.blocks(page, "python")
        for node in ast.walk(ast.parse(code))
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    }
    assert imported
    assert imported <= {("roamcast", name) for name in roamcast.__all__}
