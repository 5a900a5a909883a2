"""The live map in Chromium."""

import json
import signal
import threading
from contextlib import contextmanager

import pytest
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

from roamcast.analysis.live.fleet import DeviceReport, FleetView
from roamcast.analysis.live.server import ReportServer
from roamcast.analysis.live.snapshot import LiveMap
from tests.analysis.support.browser import chromium
from tests.analysis.support.devices import device
from tests.support import netns
from tests.support.inputs import walks

pytestmark = [pytest.mark.expensive, *netns.NETNS_MARKS]
# Keeps the colors that the map has stroked, because a ring lasts only a second.
SPY = """
const ctx = document.getElementById("map").getContext("2d"), stroke = ctx.stroke.bind(ctx);
window.stroked = new Set();
ctx.stroke = () => { stroked.add(ctx.strokeStyle); stroke(); };
"""


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    folder = tmp_path_factory.mktemp("chromium")
    with chromium(folder / "profile", folder) as driver:
        yield driver


@contextmanager
def viewing(browser, content):
    """Serve and open a page, and check afterwards that it had no errors and used only its own server."""
    with ReportServer(content, 0) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            browser.get("about:blank")
            browser.get_log("browser"), browser.get_log("performance")
            browser.get(url := f"http://127.0.0.1:{server.port}/")
            yield
            events = [json.loads(entry["message"])["message"] for entry in browser.get_log("performance")]
            requests = [e["params"]["request"]["url"] for e in events if e["method"] == "Network.requestWillBeSent"]
            assert requests
            assert all(request.startswith((url, "data:")) for request in requests)
            assert browser.get_log("browser") == []
        finally:
            server.shutdown()


def wait(browser, condition: str) -> None:
    script = f"const text = (id) => document.getElementById(id).textContent; return {condition};"
    WebDriverWait(browser, 90).until(lambda _: browser.execute_script(script), condition)


def test_a_running_emulation_shows_movement_links_the_tree_and_deliveries(browser, tmp_path):
    (tmp_path / "park.toml").write_text(walks.PARK.replace("duration = 90", 'duration = 600\nworld = "netns"'))
    with netns.running(tmp_path / "park.toml", tmp_path / "runs" / "park") as run, viewing(browser, tmp_path / "runs"):
        browser.find_element(By.LINK_TEXT, "live map").click()
        browser.execute_script(SPY + "window.first = `${player.data.hosts.map((host) => host.position)}`;")
        wait(browser, "first !== `${player.data.hosts.map((host) => host.position)}`")
        wait(browser, "text('count-hosts') == 6 && text('count-partitions') < 6 && text('count-fragments') < 6")
        wait(browser, "stroked.has(player.theme.good)")
        browser.save_screenshot(tmp_path / "emulation.png")
        run.send_signal(signal.SIGINT)
        wait(browser, "text('status').includes('ended: interrupted')")


def test_a_fleet_is_drawn_before_and_after_its_first_fixes(browser, tmp_path):
    reports = [device(0, [1, 2]), device(1, [0, 2], 0), device(2, [0, 1, 3], 0), device(3, [2], 2)]
    reports.append(DeviceReport(4, "roam-4", None, "<b>no route</b>"))
    with viewing(browser, LiveMap("walk", FleetView(lambda: reports).snapshot, False)):
        browser.execute_script(SPY)
        wait(browser, "text('count-hosts') == 4 && text('count-fragments') == 1")
        wait(browser, "text('place').includes('unknown') && text('hosts').includes('<b>no route</b>')")
        browser.save_screenshot(tmp_path / "schematic.png")
        reports[1:4] = device(1, [0, 2], 0, north=0), device(2, [0, 1], 0, north=50), device(3, [], north=200)
        wait(browser, "text('place').includes('48.00000° N') && text('count-partitions') == 2")
        assert not browser.execute_script("return stroked.has(player.theme.good)")
        reports[3].status["counters"]["delivered_remote"] += 5
        wait(browser, "stroked.has(player.theme.good) && text('status').includes('5 delivered')")
        browser.save_screenshot(tmp_path / "located.png")
    wait(browser, "!document.getElementById('offline').hidden")
