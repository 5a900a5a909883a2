"""The run of run.toml with its captures, and with the summary of its analysis but neither tables nor report."""

import json
import re
import shutil
from pathlib import Path

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.migrations.runs import RUN as FORMAT
from roamcast.migrations.runs import SCHEMA_FILE
from roamcast.topologies import load

__all__ = ["FORMAT", "layout", "write"]

FOLDER = "sample"


def write(folder):
    run = runner.run(load(Path(__file__).with_suffix(".toml")), folder / FOLDER)
    analyse_run(run, report=True)
    shutil.rmtree(run / "tables")
    (run / "report.html").unlink()


def layout(folder):
    run = folder / FOLDER
    files = (path.relative_to(run).as_posix() for path in run.rglob("*") if path.is_file())
    return {
        "files": sorted({re.sub(r"\d+", "N", name) for name in files}),
        "manifest": sorted(json.loads((run / "manifest.json").read_bytes())),
        **json.loads((run / SCHEMA_FILE).read_bytes()),
    }
