"""Rendering of HTML templates. Styles and scripts are inlined, so that each page is one file that opens offline."""

import math
from functools import cache
from pathlib import Path

import jinja2

from roamcast.analysis.report.text import format_value

MISSING = "–"


def render_page(template: str, **values: object) -> str:
    """Return the page for a file in templates/."""
    return _environment().get_template(template).render(values)


def format_cell(value: float | None, form: str) -> str:
    """Return a value in one of the metrics' forms, such as "share", without a line break before its unit."""
    return MISSING if value is None or math.isnan(value) else format_value(value, form).replace(" ", "\u00a0")


def _format_number(value: float | None, digits: int = 0) -> str:
    return MISSING if value is None or math.isnan(value) else f"{value:,.{digits}f}"


@cache
def _environment() -> jinja2.Environment:
    loader = jinja2.FileSystemLoader(Path(__file__).parent / "templates")
    environment = jinja2.Environment(
        loader=loader, autoescape=True, trim_blocks=True, lstrip_blocks=True, undefined=jinja2.StrictUndefined
    )
    environment.filters |= {
        "percent": lambda value: format_cell(value, "share"),
        "time": lambda value: format_cell(value, "seconds"),
        "number": _format_number,
    }
    environment.tests["known"] = lambda value: not math.isnan(value)
    environment.policies["json.dumps_kwargs"] = {"separators": (",", ":")}
    return environment
