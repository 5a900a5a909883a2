"""The page of an evaluation."""

import re

from roamcast.extensions.papers.experiments import report
from roamcast.extensions.papers.experiments.runner import reproduce
from tests.support.evaluations import ARITHMETIC, run_arithmetic

SVG = '<?xml?><svg><metadata>\nx</metadata><g id="a" clip-path="url(#a)"/><use xlink:href="#a"/></svg>'


def test_a_row_has_the_paper_ours_and_the_verdict_and_each_drawing_has_its_own_ids(tmp_path, monkeypatch):
    run_arithmetic(monkeypatch)
    findings = reproduce(ARITHMETIC, tmp_path / "out").findings
    drawings = [tmp_path / f"{name}.svg" for name in ("one", "two")]
    for drawing in drawings:
        drawing.write_text(SVG)

    report.write(tmp_path / "page.html", findings, drawings)

    page = (tmp_path / "page.html").read_text()
    assert re.findall(r"<td.*?>(.*?)</td>", page)[5:10] == [
        "Small costs ten (2.2)<br><small>Too few seeds.</small>",
        *("10 ms", "cost 12 ± 2 ms", "3", "unsure"),
    ]
    assert re.findall(r'<div class="drawing">(.*?)</div>', page) == [
        f'<svg><g id="{name}-a" clip-path="url(#{name}-a)"/><use xlink:href="#{name}-a"/></svg>'
        for name in ("one", "two")
    ]
