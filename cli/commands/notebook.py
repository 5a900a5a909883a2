"""`roamcast notebook`: open a copy of the tutorial notebook in JupyterLab."""

from __future__ import annotations

import argparse
import os
import shutil
import sys
from pathlib import Path

from roamcast.cli.bootstrap import extras
from roamcast.cli.console import info

HELP = "open the tutorial notebook in JupyterLab; other arguments go to JupyterLab"
TUTORIAL = Path(__file__).parents[2] / "analysis" / "tutorial.ipynb"
COPY = Path("roamcast-tutorial.ipynb")


class Arguments(argparse.Namespace):
    others: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = f"The first call copies the tutorial to {COPY} in the current folder. Later calls open that copy."


def run(args: Arguments) -> int:
    extras.require("notebook")
    if not COPY.exists():
        shutil.copyfile(TUTORIAL, COPY)
        info(f"copied the tutorial to {COPY}")
    # Containers and Mininet's virtual machines often have only root.
    os.execv(sys.executable, [sys.executable, "-P", "-m", "jupyterlab", "--allow-root", str(COPY), *args.others])
