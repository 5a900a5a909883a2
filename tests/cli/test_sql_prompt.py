"""The prompt of `roamcast sql`: how it splits its input, and a session on a terminal."""

import os
import pty
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.cli import sql_prompt
from tests.analysis.support.ingest import tiny_run
from tests.support.command import ENVIRONMENT


@pytest.mark.parametrize(
    "text, expected",
    [
        ("a; b\nc;\n;\nd", ["a", "b\nc", "d"]),
        ("a ';\n' \";\" `;` 'it\\'s;'; b", ["a ';\n' \";\" `;` 'it\\'s;'", "b"]),
        ("-- it's; first\na /* ;\n; */ b -- ;\n; -- last\n", ["a /* ;\n; */ b -- ;"]),
        ("a;\nquit\nb;", ["a"]),
    ],
)
def test_a_semicolon_ends_a_statement_unless_it_is_quoted_or_in_a_comment(text, expected):
    lines = iter(text.splitlines(keepends=True))
    assert list(sql_prompt.statements(lambda prompt: next(lines, ""))) == expected


@pytest.mark.expensive
def test_a_terminal_session_survives_errors_and_ctrl_c_but_not_sigterm(tmp_path):
    analyse_run(tiny_run(tmp_path / "run"))
    terminal, device = pty.openpty()
    command = [sys.executable, "-m", "roamcast.cli", "sql", tmp_path / "run"]
    process = subprocess.Popen(command, env=ENVIRONMENT, preexec_fn=lambda: os.login_tty(device))
    os.close(device)

    def reply(keys: str, end: str = "sql> ") -> str:
        os.write(terminal, keys.encode())
        text = ""
        deadline = time.monotonic() + 180
        while end not in text:
            assert select.select([terminal], [], [], deadline - time.monotonic())[0], text
            text += os.read(terminal, 4096).decode()
        while Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[0] != "S":
            time.sleep(0.01)  # readline misses a signal that comes between its prompt and its wait for a key
        return text

    try:
        assert "Warning" not in reply("")
        assert "invalid query" in reply("SELECT nope FROM runs;\n")
        reply("SELECT unfinished\n", "...> ")
        reply("\x03")
        reply("SELECT sum(id % 7) FROM range(1000000000000000);\n", " tasks done")
        assert "Traceback" not in reply("\x03")
        assert "1041" in reply("SELECT 1040 + count(*) FROM runs;\n")
        process.send_signal(signal.SIGTERM)
        assert process.wait(60) == 130
    finally:
        process.kill()
        os.close(terminal)
