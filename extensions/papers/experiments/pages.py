"""The measured blocks and figures of docs/results, which `roamcast reproduce all --pages` writes.

index.md gets the table of all claims, and each evaluation's page its tables, charts and disagreements. The checkout's
README gets the three savings of reconciliation.
"""

import shutil
from collections.abc import Sequence
from pathlib import Path

from roamcast.analysis.errors import AnalysisError
from roamcast.extensions.papers.experiments import measured
from roamcast.extensions.papers.experiments.findings import Findings, Judgment, count_verdicts, write_verdicts
from roamcast.extensions.papers.experiments.papers.dynamic_topology import SAVINGS
from roamcast.extensions.papers.experiments.points import mean
from roamcast.extensions.papers.experiments.runner import Outcome
from roamcast.extensions.papers.experiments.verdicts import RULE

COMMAND = "roamcast reproduce all --pages docs/results"
DATA = "data/papers.csv"


def write(folder: Path, outcomes: Sequence[Outcome]) -> None:
    """Replace the blocks, figures and data in `folder`. Raises AnalysisError, before any change if runs are missing."""
    evaluations = [outcome.findings for outcome in outcomes]
    if missing := sum(len(findings.missing) for findings in evaluations):
        raise AnalysisError(f"{folder}: not written, because {missing} runs have failed")
    try:
        claims = measured.with_provenance(_claims(evaluations), *_stamps(evaluations))
        measured.write(folder / "index.md", COMMAND, claims)
        write_verdicts(folder / DATA, evaluations)
        for outcome in outcomes:
            findings = outcome.findings
            name = findings.evaluation.name
            text = measured.with_provenance(_details(findings), *_stamps([findings]))
            measured.write(folder / findings.evaluation.page, f"{COMMAND} ({name})", text)
            if savings := [judgment for judgment in findings.judgments if judgment.claim in SAVINGS]:
                measured.write(folder.resolve().parents[1] / "README.md", COMMAND, _savings(savings))
            for chart, _ in findings.charts:
                target = folder / "figures" / name / f"{chart.figure}.svg"
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(outcome.page.with_name(f"figure-{chart.figure}.svg"), target)
    except (OSError, ValueError) as error:
        raise AnalysisError(f"--pages: {error}; give the folder docs/results of a checkout") from None


def _stamps(evaluations: Sequence[Findings]) -> list[str]:
    """Return a line for each date, commit and machine on which runs were made."""
    return sorted({result["stamp"] for findings in evaluations for result in findings.results.values()})


def _savings(judgments: Sequence[Judgment]) -> str:
    conditions = [judgment.conditions[0] for judgment in judgments]
    ours = "{:.0f}, {:.0f} and {:.0f}".format(*(mean(condition.sample).mean for condition in conditions))
    printed = "{}, {} and {}".format(*(condition.allowed.text for condition in conditions))
    return (
        "`./roamcast reproduce dynamic-topology --figure 14` repeats a published experiment on reconciliation, on a "
        f"fixed network without a radio. Three better ways to reconcile need {ours} % less overhead than the naive "
        f"way, where their authors report up to {printed} %. We chose some unpublished parameters after seeing "
        "results; see [all claims that we checked](docs/results/index.md)."
    )


def _claims(evaluations: Sequence[Findings]) -> str:
    rows = []
    for findings in evaluations:
        evaluation = findings.evaluation
        rows.append([f"**[{evaluation.title}]({evaluation.page})**, by {evaluation.source}", "", "", ""])
        rows += [_row(judgment, evaluation.page) for judgment in findings.judgments]
    judgments = [judgment for findings in evaluations for judgment in findings.judgments]
    return "\n".join(
        [
            measured.table(("Claim (section)", "Paper", "Ours", "Verdict"), rows),
            f"Verdicts: {count_verdicts(judgments)} ([data]({DATA})). {RULE}\n",
        ]
    )


def _row(judgment: Judgment, page: str) -> list[str]:
    claim, verdict = judgment.claim, judgment.verdict
    if verdict == "differs":
        verdict = f"**differs** ([{'open' if judgment.cause.startswith('Open') else 'cause'}]({page}))"
    return [
        f"{claim.statement} ({claim.section})",
        judgment.paper,
        f"{judgment.ours} ({judgment.seeds} seeds)",
        verdict,
    ]


def _details(findings: Findings) -> str:
    parts = [f"{findings.summary}\n"]
    parts += [f"**{table.title}**\n\n{measured.table(rows[0], rows[1:])}" for table, rows in findings.tables]
    parts += [
        f"![{chart.title}](figures/{findings.evaluation.name}/{chart.figure}.svg)\n" for chart, _ in findings.charts
    ]
    parts.append(f"[Verdicts](index.md): {count_verdicts(findings.judgments)}.\n")
    causes = [
        f"- *{judgment.claim.statement}:* **{judgment.verdict}**. {judgment.cause}\n"
        for judgment in findings.judgments
        if judgment.cause
    ]
    return "\n".join([*parts, "".join(causes)] if causes else parts)
