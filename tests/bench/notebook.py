"""The outputs of docs/tutorials/notebook.ipynb, made again: its runs and its sweep, then its cells in order.

Run by name: python -m tests.bench.notebook --write      (about two minutes on an idle machine, most of it Spark)
"""

from __future__ import annotations

import base64
import contextlib
import io
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import matplotlib

matplotlib.use("agg")
import matplotlib.pyplot as plt

from tests.bench import measured

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/tutorials/notebook.ipynb"
DPI = 80
MEASURED = re.compile(r"^Measured .*$", re.MULTILINE)


def commands(notebook: dict) -> list[list[str]]:
    """What the first cell says to type."""
    return [line.split()[1:] for line in notebook["cells"][0]["source"] if line.startswith("    ./roamcast ")]


def execute(source: str, names: dict) -> list[dict]:
    """A cell's outputs: what it prints, then its figures."""
    said = io.StringIO()
    with contextlib.redirect_stdout(said):
        exec(compile(source, str(PAGE), "exec"), names)  # noqa: S102
    found = (
        [{"output_type": "stream", "name": "stdout", "text": said.getvalue().splitlines(keepends=True)}]
        if said.getvalue()
        else []
    )
    for number in plt.get_fignums():
        drawn = io.BytesIO()
        plt.figure(number).savefig(drawn, format="png", dpi=DPI)
        found.append(
            {
                "output_type": "display_data",
                "metadata": {},
                "data": {"image/png": base64.b64encode(drawn.getvalue()).decode()},
            }
        )
    plt.close("all")
    return found


def main() -> None:
    notebook, names, number = json.loads(PAGE.read_text(encoding="utf-8")), {}, 0
    study = re.search(r"```toml\n(.*?)```", "".join(notebook["cells"][0]["source"]), re.DOTALL)
    assert study is not None
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "notebook.toml").write_text(
            study[1].replace("topologies/", f"{ROOT / 'topologies'}/"), encoding="utf-8"
        )
        for words in commands(notebook):
            words = [str(ROOT / word) if word.startswith("topologies/") else word for word in words]
            subprocess.run(
                [sys.executable, "-m", "roamcast.cli", *words, "-q"],
                cwd=folder,
                env={**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}"},
                check=True,
            )
        with contextlib.chdir(folder):
            for cell in notebook["cells"]:
                if cell["cell_type"] == "code":
                    number += 1
                    cell["outputs"], cell["execution_count"] = execute("".join(cell["source"]), names), number
    first = "".join(notebook["cells"][0]["source"])
    notebook["cells"][0]["source"] = (
        MEASURED.sub("", first).rstrip("\n") + f"\n\n{measured.stamp(load=False).strip()}"
    ).splitlines(keepends=True)
    text = json.dumps(notebook, indent=1, ensure_ascii=False) + "\n"
    if "--write" in sys.argv[1:]:
        PAGE.write_text(text, encoding="utf-8")
    else:
        print(
            "\n".join(
                "".join(one.get("text", ["(a figure)\n"]))
                for cell in notebook["cells"]
                for one in cell.get("outputs", ())
            )
        )


if __name__ == "__main__":
    main()
