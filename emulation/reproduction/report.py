"""The HTML report of an evaluation: figures, the paper's claims, our measurements and the verdicts."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

import jinja2

from roamcast import analysis
from roamcast.emulation.reproduction.evaluation import Evaluation, Panel
from roamcast.emulation.reproduction.points import Tables
from roamcast.emulation.reproduction.verdicts import Verdict
from roamcast.emulation.studies.engine import Params
from roamcast.util.atomic_write import write_atomic

_TEMPLATES = Path(__file__).resolve().parent / "templates"
_STYLE = Path(analysis.__file__).resolve().parent / "report/templates/report.css"  # shared with run reports
MEMORIES = {
    "none": "subscriptions sent to neighbors are not remembered, as in the paper's figures",
    "sent": "subscriptions sent to neighbors are remembered, and only differences are sent",
}
EVENTS = {
    "sample": "one in 50 of the thesis's events is published, and losses and duplicates per exchange are scaled up",
    "all": "events are published at the thesis's rate",
}


def write(
    path: Path,
    evaluation: Evaluation,
    panels: tuple[Panel, ...],
    drawings: dict[str, Path],
    verdicts: list[Verdict],
    tables: Tables,
    seeds: int,
    options: Params,
) -> None:
    """Write the report as a single file with inline figures."""
    assumptions = [MEMORIES[options["memory"]]] if "memory" in options else []
    if "events" in options:
        assumptions.append(EVENTS[options["events"]])
    drawn = [panel for panel in panels if panel.name in drawings]
    numbers = list(dict.fromkeys(panel.figure for panel in drawn))
    figures = [
        {
            "number": number,
            "title": next(panel.title for panel in drawn if panel.figure == number),
            "drawings": [_svg(drawings[panel.name]) for panel in drawn if panel.figure == number],
            "claims": [verdict for verdict in verdicts if verdict.figure == str(number)],
        }
        for number in numbers
    ]
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(_TEMPLATES), autoescape=True, trim_blocks=True, lstrip_blocks=True
    )
    write_atomic(
        path,
        environment.get_template("reproduction.html").render(
            title=evaluation.title,
            figures=figures,
            tables=tables,
            seeds=seeds,
            assumptions=assumptions,
            rule=evaluation.rule,
            general=[verdict for verdict in verdicts if verdict.figure not in map(str, evaluation.figures)],
            counts=Counter(verdict.verdict for verdict in verdicts).most_common(),
            style=_STYLE.read_text(),
        ),
    )


def _svg(path: Path) -> str:
    """Return an SVG element whose ids are unique within the page."""
    text = path.read_text(encoding="utf-8")
    text = text[text.index("<svg") :]
    prefix = path.stem + "-"
    text = re.sub(r'\bid="', f'id="{prefix}', text)
    text = text.replace("url(#", f"url(#{prefix}").replace('href="#', f'href="#{prefix}')
    return re.sub(r"<metadata>.*?</metadata>", "", text, flags=re.S)
