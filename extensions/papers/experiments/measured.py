"""Writing measurements into the documentation, with their provenance.

A measured block lies between `<!-- measured: COMMAND -->` and `<!-- end -->`, and that command regenerates it. A
small note at its end gives the date, the commit and the machine.
"""

import os
import platform
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from datetime import date
from pathlib import Path

from roamcast import compiled

END = "<!-- end -->\n"


def stamp(load: bool = True) -> str:
    """Return a line with date, commit, Python version and machine, and optionally the current load."""
    busy = f", load {os.getloadavg()[0]:.1f} when it began" if load else ""
    return (
        f"Measured {date.today().isoformat()} at commit {commit()}: Python {platform.python_version()}, "
        f"{platform.machine()}, {_processor()}, {os.cpu_count()} cores{busy}.\n"
    )


def with_provenance(text: str, *stamps: str) -> str:
    """Return Markdown `text` followed by each of the `stamps` as a note in small print."""
    notes = [f"<small>{one.strip()}</small>" for one in stamps]
    return "\n\n".join([text.strip("\n"), *notes]) + "\n"


def begin(command: str) -> str:
    return f"<!-- measured: {command} -->\n"


def block(command: str, text: str) -> str:
    """Return a measured block. Blank lines keep its comments apart from the Markdown between them."""
    return begin(command) + "\n" + text.strip("\n") + "\n\n" + END


def write(page: Path, command: str, text: str) -> None:
    """Replace the page's block for `command` with `text`. Raises ValueError unless there is exactly one."""
    old = page.read_text(encoding="utf-8")
    if old.count(begin(command)) != 1:
        raise ValueError(f"{page.name} has not one part that begins with {begin(command).strip()}")
    before, _, rest = old.partition(begin(command))
    after = rest.partition(END)[2]
    page.write_text(before + block(command, text) + after, encoding="utf-8")


def table(heading: Sequence[object], rows: Iterable[Sequence[object]]) -> str:
    """Return a Markdown table."""
    return "".join(f"| {' | '.join(map(str, row))} |\n" for row in (heading, ["---"] * len(heading), *rows))


def commit() -> str:
    """Return the checkout's commit, with a mark if there are uncommitted changes. No page may carry that mark."""
    head = _git("rev-parse", "--short", "HEAD") or "unknown"
    changed = _git("status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs", ":!*.md")
    return f"{head} and changes" if changed else head


def _git(*arguments: str) -> str:
    """Return the output of git, or "" for an installed package or a machine without git."""
    if not compiled.IN_CHECKOUT or not shutil.which("git"):
        return ""
    git = ["git", "-c", f"safe.directory={compiled.SOURCES}", "-C", str(compiled.SOURCES)]
    return subprocess.run([*git, *arguments], capture_output=True, text=True).stdout.strip()


def _processor() -> str:
    cpuinfo = Path("/proc/cpuinfo")
    if cpuinfo.exists():
        for line in cpuinfo.read_text().splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    return "unknown processor"
