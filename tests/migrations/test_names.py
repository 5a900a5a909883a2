"""No name of the last release's reference vanishes without an upgrade step."""

import re

import pytest

from roamcast.node import __version__
from tests.migrations import names

API = """# Python API

### roamcast.run

```text
run(scenario, out=None, *, seeds=(1, 2),
    **sections) -> Results
```

### roamcast.Gap

```python
publisher: int  # its id
```

- `plot(metric=(), *, x=None) -> Figure`: Return a figure.
    - `x`: A key.
- `valid -> bool`: Whether it is valid.
"""
COMMANDS = (
    "## Run\n\n### roamcast capture dissect\n\n| `FILE` | a capture |\n| `-q, --quiet` | less |\n| `--out F` | a |\n"
)
VANISHED = {
    "tables > outages",
    "tables > outages > seconds",
    "tables > repairs > seconds",
    "metrics > outage_median",
    "api > roamcast.run > seeds",
    "commands > roamcast run > --full",
}


def test_each_name_that_is_gone_has_an_upgrade_step():
    assert not names.lacking_upgrade_step(), "keep these names, or give each in backticks in the changelog"


def test_the_kept_names_are_those_of_the_last_release():
    assert names.last_release()[0] == __version__, "for a new release, run `python -m tests.migrations --release`"


def test_each_parameter_of_plot_has_its_own_entry():
    page = (names.ROOT / "docs/reference/api.md").read_text()
    parameters, entries = re.search(r"^- `plot\((.*)\) -> .*\n((?: +- .*\n)+)", page, re.MULTILINE).groups()
    assert re.findall(r"^ +- (\S+):", entries, re.MULTILINE) == [
        f"`{name}`" for name in re.findall(r"(\w+)=", parameters)
    ]


def test_functions_members_parameters_and_options_are_names(tmp_path):
    (tmp_path / "api.md").write_text(API)
    (tmp_path / "commands.md").write_text(COMMANDS)
    (tmp_path / "metrics.md").write_text("## Delivery\n\n| Key |\n| --- |\n| `ratio` | a share |\n")
    assert names.shown_names(tmp_path) == {
        *(f"api > roamcast.run{name}" for name in ("", " > scenario", " > out", " > seeds", " > sections")),
        *(f"api > roamcast.Gap{name}" for name in ("", " > publisher", " > valid", " > plot")),
        *(f"api > roamcast.Gap > plot > {name}" for name in ("metric", "x")),
        *(f"commands > roamcast capture dissect{name}" for name in ("", " > -q", " > --quiet", " > --out")),
        "metrics > ratio",
    }


@pytest.mark.parametrize(
    ("changes", "explained"),
    [
        ("The outages, their seconds and `*` are gone.", set()),
        ("Read `disruptions` instead of `outages`.", {"tables > outages", "tables > outages > seconds"}),
        (
            "Replace `outage_*`, and `roamcast\nrun --full`.",
            {"metrics > outage_median", "commands > roamcast run > --full"},
        ),
        ("`run(seeds=)` is gone.", {"api > roamcast.run > seeds"}),
    ],
)
def test_an_upgrade_step_gives_the_name_as_code(changes, explained):
    assert set(names.unexplained(VANISHED, changes)) == VANISHED - explained
