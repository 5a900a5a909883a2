"""Writes the churn tutorial's figure, and the output of its query over the shipped study.

    python -m benchmarks.protocols.bench_churn [--study DIR]

Without --study, this first sweeps topologies/studies/churn.toml into studies/churn, or resumes that sweep.
"""

import argparse
import shlex
import shutil
from pathlib import Path

from benchmarks import measured
from tests.support import pages
from tests.support.command import ROOT, here

PAGE = pages.TUTORIALS["churn"]
FIGURE = pages.DOCS / "results/figures/studies/churn-ratio.svg"
STUDY = "studies/churn"


def run(command: str, study: Path) -> str:
    """Run one of the tutorial's commands on `study`, and return its output."""
    result = here(*(study if word == STUDY else word for word in shlex.split(command)[1:]), cwd=ROOT)
    assert result.returncode == 0, result.stderr
    return result.stdout


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--study", type=Path, help="the folder of a finished sweep")
    args = parser.parse_args()
    figure, losses = pages.blocks(PAGE, "bash")
    sweep, plot = figure.splitlines()
    study = (args.study or ROOT / STUDY).resolve()
    stamp = measured.stamp(load=False)
    if args.study is None:
        run(sweep, study)
    run(plot, study)
    shutil.copyfile(study / "figure-ratio.svg", FIGURE)
    text = measured.with_provenance(f"```text\n{run(losses, study)}```", stamp)
    measured.write(pages.DOCS / PAGE, "benchmarks/protocols/bench_churn.py", text)


if __name__ == "__main__":
    main()
