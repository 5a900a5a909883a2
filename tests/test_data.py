"""The provenance and size of tests/data."""

import re
from pathlib import Path

DATA = Path(__file__).parent / "data"


def test_the_readme_gives_the_origin_of_every_trace_and_map():
    sections = (DATA / "README.md").read_text(encoding="utf-8").split("\n### ")[1:]
    listed = {
        DATA / section.split()[0] / name
        for section in sections
        for name in re.findall(r"^\| `([^`]+)` \| \S", section, re.MULTILINE)
    }
    assert listed == {*DATA.glob("traces/*/*"), *DATA.glob("maps/*")}


def test_the_data_stays_small():
    assert sum(path.stat().st_size for path in DATA.rglob("*") if path.is_file()) < 6_000_000
