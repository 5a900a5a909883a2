"""Running the `roamcast` command in a subprocess, or in the test's own process."""

import contextlib
import io
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest.mock import patch

ROOT = Path(__file__).resolve().parents[2]
ENVIRONMENT = {**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}"}
MACOS_ENVIRONMENT = ENVIRONMENT | {"PYTHONPATH": f"{ROOT}/tests/support/macos:{ENVIRONMENT['PYTHONPATH']}"}


def start(*arguments: object, cwd: Path, **options) -> subprocess.Popen:
    return subprocess.Popen(
        [sys.executable, "-m", "roamcast.cli", *map(str, arguments)],
        cwd=cwd,
        env=ENVIRONMENT,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        **options,
    )


def roamcast(*arguments: object, cwd: Path, **options) -> subprocess.CompletedProcess:
    process = start(*arguments, cwd=cwd, **options)
    out, err = process.communicate(timeout=600)
    return subprocess.CompletedProcess(process.args, process.returncode, out, err)


def here(*arguments: object, cwd: Path, stdin: str = "") -> subprocess.CompletedProcess:
    """Like `roamcast`, but in this process, which avoids starting Python and Spark again."""
    from roamcast.cli.main import main

    out, err = (io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True) for _ in range(2))
    words = [str(argument) for argument in arguments]
    with (
        tempfile.TemporaryFile("w+") as given,
        contextlib.chdir(cwd),
        contextlib.redirect_stdout(out),
        contextlib.redirect_stderr(err),
        patch.object(sys, "stdin", given),
    ):
        given.write(stdin)
        given.seek(0)
        try:
            code = main(words)
        except SystemExit as exit:  # argparse exits after --help
            code = exit.code
    return subprocess.CompletedProcess(words, code, *(stream.buffer.getvalue().decode() for stream in (out, err)))
