"""The HTML report of an evaluation: the paper's claims, our measurements, the verdicts and the figures."""

import re
from pathlib import Path

import jinja2

from roamcast import analysis
from roamcast.extensions.papers.experiments.findings import Findings, count_verdicts
from roamcast.extensions.papers.experiments.verdicts import RULE
from roamcast.util.atomic_write import write_atomic

_TEMPLATES = Path(__file__).resolve().parent / "templates"
_STYLE = Path(analysis.__file__).resolve().parent / "report/templates/report.css"  # shared with run reports


def write(path: Path, findings: Findings, drawings: list[Path]) -> None:
    """Write the report as a single file, with the SVG `drawings` inline."""
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(_TEMPLATES), autoescape=True, trim_blocks=True, lstrip_blocks=True
    )
    write_atomic(
        path,
        environment.get_template("reproduction.html").render(
            findings=findings,
            counts=count_verdicts(findings.judgments),
            rule=RULE,
            drawings=list(map(_svg, drawings)),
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
