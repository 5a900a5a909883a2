"""The `--batch` option of `roamcast run` and `roamcast reproduce overlay`."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.cli.console import escape, info, warn
from roamcast.cli.errors import FAILED, UserError

if TYPE_CHECKING:
    from roamcast.emulation.studies.backends import Backend


def batch_help(example: str) -> str:
    return (
        f"execute the runs listed in FILE (- for standard input), one line {example} per run, and write their "
        "metrics; needs --out"
    )


def run_batch(file: str, out: Path, backend: Backend, jobs: int | None = None) -> int:
    """Execute the runs in `file` ("-": standard input) into `out`, and return the exit code. Raises UserError."""
    from roamcast.analysis import AnalysisError
    from roamcast.emulation.studies import batch

    failed: list[str] = []
    printed: set[str] = set()

    def report(key: str, result: dict[str, Any]) -> None:
        if "failed" in result:
            failed.append(key)
            warn(f"{key} failed: {result['failed']}")
        if (summary := result.get("units")) and summary not in printed:
            printed.add(summary)
            info(escape(summary))
        for warning in result.get("notes", ()):
            if warning not in printed:
                printed.add(warning)
                warn(f"{warning} (first in {key})")
        print(f"ended {key}", flush=True)

    try:
        source = file if file != "-" else sys.stdin.fileno() if sys.stdin else os.devnull
        with open(source, encoding="utf-8", closefd=isinstance(source, str)) as lines:
            runs = batch.read(lines)
        batch.run(runs, out, backend, report, jobs)
    except batch.BatchError as error:
        raise UserError(f"{'standard input' if file == '-' else file}: {error}") from None
    except AnalysisError as error:
        raise UserError(str(error)) from None
    except OSError as error:
        raise UserError(f"{error.filename or file}: {error.strerror}") from None
    return FAILED if failed else 0
