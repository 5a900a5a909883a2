"""Headless Chromium, with logs of its console and its requests."""

import shutil
from pathlib import Path

from selenium import webdriver
from selenium.webdriver.chrome.options import Options
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

LAPTOP = (1366, 650)  # pixels; a browser's own bars leave this much of 1366 x 768
FLAGS = [
    "--headless=new",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
]


def chromium(profile: Path, downloads: Path) -> webdriver.Chrome:
    options = Options()
    options.add_experimental_option("prefs", {"download.default_directory": str(downloads)})
    options.binary_location = shutil.which("chromium") or shutil.which("google-chrome") or ""
    for flag in [*FLAGS, f"--user-data-dir={profile}", "--window-size=1280,1000"]:
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
    return webdriver.Chrome(options=options, service=Service(shutil.which("chromedriver")))


def set_viewport(browser: webdriver.Chrome, width: int, height: int) -> None:
    """Give the page this many pixels, whatever the window's own bars take. Zeros restore the window's size."""
    metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)


def is_in_view(browser, selector: str) -> bool:
    """Return whether an element's top and bottom are both in the window, and nothing covers them."""
    script = """
        const element = document.querySelector(arguments[0]);
        const { left, top, bottom } = element.getBoundingClientRect();
        return [top + 2, bottom - 2].every((y) => element.contains(document.elementFromPoint(left + 20, y)));"""
    return browser.execute_script(script, selector)


def clock(browser) -> float:
    """Return the time (s) that the player shows."""
    return float(browser.find_element(By.ID, "clock").text.split()[0])


def drawn_lines(browser) -> set[tuple[int, int, bool]]:
    """Return the pairs of hosts that the selection joins with a line, and whether that has the color of a failure."""
    lines = browser.execute_script("""
        const pixels = player.data.names.map((_, host) => [1000 * host, 0]);
        const lines = [];
        let points = [];
        const ctx = new Proxy({}, { get: (state, key) => ({
            beginPath: () => (points = []),
            lineTo: (x) => points.push(Math.round(x / 1000)),
            stroke: () => lines.push([points[0], points.at(-1), state.strokeStyle === player.theme.bad]),
        })[key] ?? (() => {}) });
        player.drawSelection(ctx, pixels);
        return lines;""")
    return {(first, last, has_failed) for first, last, has_failed in lines if first != last}
