"""Writes the outputs and figures of the tutorials, the report's screenshot and the README's map, from real runs.

    python -m benchmarks.pages [NAME ...]

A name is a key of TUTORIALS in tests/support/pages.py, `prophet` or `screenshot`. The default is all of them.
Simulation is deterministic, so the numbers change only with the code. `screenshot` writes both pictures, and
needs Chromium and its driver. The tutorial mininet-wifi needs Mininet-WiFi.
"""

import base64
import io
import os
import re
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from benchmarks import measured
from tests.support import pages
from tests.support.command import ENVIRONMENT, ROOT, here

PICTURE = pages.DOCS / "report.webp"
WINDOW = (1366, 768)  # pixels, of a small laptop
# The quick start explains these parts of the report by their numbers. Each number has a place where it hides no text.
ANNOTATED = [
    ("header nav", "right: -34px; top: -2px"),
    (".cards", "right: 12px; top: 14px"),
    ("#map", "left: 14px; top: 14px"),
    (".timeline", "left: 150px; top: 2px"),
    (".side", "right: 4px; bottom: 42px"),
]
ANNOTATE = """
arguments[0].forEach(([selector, place], index) => {
  const box = document.querySelector(selector).getBoundingClientRect();
  const frame = document.createElement("div");
  frame.style = `position: absolute; z-index: 2; left: ${box.left - 5}px; top: ${box.top - 3}px;
    width: ${box.width + 10}px; height: ${box.height + 6}px; border: 2px solid #111; border-radius: 8px`;
  const number = document.createElement("b");
  number.textContent = index + 1;
  number.style = `position: absolute; ${place};
    width: 28px; border-radius: 50%; background: #111; color: white; font-size: 17px; line-height: 28px;
    text-align: center`;
  frame.append(number);
  document.body.append(frame);
});
"""
MAP = pages.DOCS / "map.webp"
MAP_WINDOW = (1400, 1300)  # pixels; the player draws its largest map in a window of this height
MAP_TIMES = range(7000, 13000, 125)  # in the player's unit of 0.01 s
FRAME_DURATION = 125  # ms, which gives the player's default speed

# For each figure of an example's study: the options of `plot`, the file that it draws, and its name in the tutorials.
EXAMPLE_FIGURES = {
    "prophet": [("--x node.parameters.beta --metric ratio", "figure-ratio.svg", "prophet-ratio.svg")],
    "own-parts": [
        (
            "--metric latency_p95 --metric repairs --metric roam_moves --metric bytes_neighbors",
            "figure-panels.svg",
            "own-parts.svg",
        ),
        ("--phases part_phases", "figure-phases-part_phases.svg", "own-phases.svg"),
    ],
}


def picture(report: Path, folder: Path) -> None:
    """Save a screenshot of a report's first screen, with a numbered frame around each of the ANNOTATED parts."""
    from PIL import Image

    from tests.analysis.support.browser import chromium, set_viewport

    with chromium(folder / "profile", folder) as browser:
        set_viewport(browser, *WINDOW)
        browser.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        browser.get(report.as_uri())
        browser.execute_script(ANNOTATE, ANNOTATED)
        screenshot = browser.get_screenshot_as_png()
    Image.open(io.BytesIO(screenshot)).convert("RGB").save(PICTURE, quality=90, method=6)


def animation(report: Path, folder: Path) -> None:
    """Save a part of a report's playback as an animated image."""
    from PIL import Image

    from tests.analysis.support.browser import chromium

    with chromium(folder / "profile", folder) as browser:
        browser.set_window_size(*MAP_WINDOW)
        browser.get(report.as_uri())
        script = "player.seek(arguments[0]); return document.getElementById('map').toDataURL()"
        urls = [browser.execute_script(script, time) for time in MAP_TIMES]
    layers = [Image.open(io.BytesIO(base64.b64decode(url.partition(",")[2]))) for url in urls]
    left, top, right, bottom = zip(*(layer.getbbox() for layer in layers), strict=True)
    box = (min(left), min(top), max(right), max(bottom))
    background = Image.new("RGBA", layers[0].size, "white")
    first, *others = (Image.alpha_composite(background, layer).crop(box).convert("RGB") for layer in layers)
    first.save(MAP, save_all=True, append_images=others, duration=FRAME_DURATION, loop=0, quality=45)


def write_tutorial(name: str, folder: Path) -> None:
    """Follow a tutorial, and replace its measured blocks and figures."""
    page = pages.DOCS / pages.TUTORIALS[name]
    stamp = measured.stamp(load=False)
    outputs = list(pages.follow(page.read_text(encoding="utf-8"), folder))
    command = f"benchmarks/pages.py {name}"
    text, *parts = page.read_text(encoding="utf-8").split(measured.begin(command))
    for output, part in zip(outputs, parts, strict=True):
        shown = "\n".join(line.rstrip() for line in output.strip("\n").splitlines()).replace(f"{folder}/", "")
        text += measured.block(command, measured.with_provenance(f"```text\n{shown}\n```", stamp))
        text += part.partition(measured.END)[2]
    page.write_text(text, encoding="utf-8")
    for figure in re.findall(r"\]\((figure-[\w-]+\.svg)\)", text):
        shutil.copyfile(next(folder.glob(f"studies/*/{figure}")), page.with_name(figure))


def example_figure(name: str, folder: Path) -> None:
    """Save the figures of a tutorial's study. Its plug-ins are loaded from their files, so nothing is installed."""
    example = pages.DOCS / "examples" / name
    environment = ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": os.pathsep.join(map(str, sorted(example.glob("*.py"))))}
    roamcast = partial(subprocess.run, cwd=folder, env=environment, check=True)
    program = [sys.executable, "-m", "roamcast.cli"]
    roamcast([*program, "sweep", str(example / "study.toml"), "--out", "study"])
    for plot_options, drawn, figure in EXAMPLE_FIGURES[name]:
        roamcast([*program, "plot", "study", *plot_options.split()])
        shutil.copyfile(folder / "study" / drawn, pages.DOCS / "tutorials" / figure)


def main() -> None:
    os.environ["COLUMNS"] = "130"  # a wider table would not fit the page
    with tempfile.TemporaryDirectory() as temporary:  # Spark keeps the first tutorial's folder as its working directory
        for name in sys.argv[1:] or (*pages.TUTORIALS, *EXAMPLE_FIGURES, "screenshot"):
            folder = Path(temporary, name)
            folder.mkdir()
            if name == "screenshot":
                here("run", ROOT / "topologies/park-30.toml", "--out", "run", cwd=folder).check_returncode()
                picture(folder / "run/report.html", folder)
                animation(folder / "run/report.html", folder)
            elif name in EXAMPLE_FIGURES:
                example_figure(name, folder)
            else:
                write_tutorial(name, folder)


if __name__ == "__main__":
    main()
