"""The report in Chromium: playback, the selection of losses, downloads and layout."""

import io
import json
import time
from xml.etree import ElementTree

import pandas as pd
import pytest
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.event_traces import SUBSCRIBER_DOWN
from roamcast.analysis.tracing.trace import read_trace
from tests.analysis.support.browser import LAPTOP, chromium, clock, drawn_lines, is_in_view, set_viewport
from tests.analysis.support.rundirs import network
from tests.analysis.support.simulated import lossy_flood
from tests.support.command import here
from tests.support.inputs.scenarios import chain, flow

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module")
def report(tmp_path_factory):
    log = network(8, 60.0, 4, radius=200.0, side=400.0, kinds=4, crash=True, window=[0.0, 50.0], loss=0.15)
    path = log.write(tmp_path_factory.mktemp("browser") / "run")
    analyse_run(path, report=True)
    return path / "report.html"


@pytest.fixture(scope="module")
def downloads(tmp_path_factory):
    """Where the browser saves files."""
    return tmp_path_factory.mktemp("saved")


@pytest.fixture(scope="module")
def browser(report, downloads, tmp_path_factory):
    driver = chromium(tmp_path_factory.mktemp("profile"), downloads)
    driver.get(report.as_uri())
    yield driver
    driver.quit()


@pytest.fixture(scope="module")
def outcomes(report):
    return pd.read_parquet(report.parent / "tables" / "outcomes")


@pytest.fixture(scope="module")
def lost(outcomes):
    """The lost pairs of all subscribers, in the order of publication."""
    rows = outcomes[~outcomes["local"] & ~outcomes["in_time"]]
    rows = rows.assign(reason=rows["reason"].fillna(SUBSCRIBER_DOWN))
    return rows.sort_values(["published", "event", "node"], ignore_index=True)


@pytest.fixture(autouse=True)
def paused(browser):
    browser.execute_script("player.setPlaying(false); player.setSpeed(10); scrollTo(0, 0)")


def picture(browser) -> str:
    return browser.execute_script("return document.getElementById('map').toDataURL()")


def move_slider(browser, value: int) -> None:
    browser.execute_script(
        "const s = document.getElementById('time'); s.value = arguments[0];s.dispatchEvent(new Event('input'))", value
    )


def test_the_page_loads_without_errors(browser):
    assert "made" in browser.title
    assert len(browser.find_elements(By.CSS_SELECTOR, "svg.chart")) >= 6
    assert browser.find_element(By.ID, "correctness").text.startswith("Safety holds")
    assert [entry for entry in browser.get_log("browser") if entry["level"] == "SEVERE"] == []


def test_the_page_says_what_was_run(browser):
    assert browser.find_element(By.ID, "setting").text == (
        "8 hosts · 60 s, simulated (sim) · seed 4 · random_waypoint in 400 × 400 m · radio unit_disk, range 150 m"
    )
    scenario = browser.find_element(By.ID, "scenario")
    assert scenario.text == "The scenario"  # closed
    scenario.find_element(By.TAG_NAME, "summary").click()
    rows = [row.text for row in scenario.find_elements(By.TAG_NAME, "tr")]
    assert "area [400.0, 400.0]" in rows
    assert "[radio]" in rows
    assert "seed 4" in rows
    scenario.find_element(By.TAG_NAME, "summary").click()


def test_the_page_makes_no_network_request(browser):
    page = browser.current_url
    browser.get(page)
    requests = []
    for entry in browser.get_log("performance"):
        message = json.loads(entry["message"])["message"]
        if message["method"] == "Network.requestWillBeSent" and message["params"]["documentURL"] == page:
            requests.append(message["params"]["request"]["url"])
    assert page in requests
    assert all(url.startswith(("file:", "data:")) for url in requests)


def test_the_slider_moves_time_and_the_drawing(browser):
    move_slider(browser, 500)
    assert clock(browser) == 5.0
    early = picture(browser)
    move_slider(browser, 4500)
    assert clock(browser) == 45.0
    assert picture(browser) != early
    move_slider(browser, 500)
    assert picture(browser) == early  # the drawing is a function of time alone
    browser.find_element(By.ID, "time").send_keys(Keys.ARROW_RIGHT)
    assert clock(browser) > 5.0


@pytest.mark.real_time
def test_play_advances_time_and_pause_stops_it(browser):
    browser.execute_script("player.setSpeed(0.1)")  # or it can reach the end first, and the second click plays it again
    move_slider(browser, 0)
    button = browser.find_element(By.ID, "play")
    button.click()
    until = time.monotonic() + 300
    while clock(browser) < 0.1 and time.monotonic() < until:
        time.sleep(0.05)
    assert clock(browser) >= 0.1
    button.click()
    stopped = clock(browser)
    time.sleep(0.3)
    assert clock(browser) == stopped
    assert button.text == "Play"


def test_a_dead_host_is_not_counted(browser):
    move_slider(browser, 2000)
    assert browser.find_element(By.ID, "count-hosts").text == "8"
    move_slider(browser, 3000)  # host 1 is down from 24 to 36 s
    assert browser.find_element(By.ID, "count-hosts").text == "7"


def lanes(browser) -> list:
    return browser.find_elements(By.CSS_SELECTOR, "#lanes .lane")


def card(browser) -> dict[str, str]:
    """Return the texts in the selection's card."""
    box = browser.find_element(By.ID, "selection")
    facts = dict(
        zip(
            [element.text for element in box.find_elements(By.TAG_NAME, "dt")],
            [element.text for element in box.find_elements(By.TAG_NAME, "dd")],
            strict=True,
        )
    )
    return facts | {
        "reason": box.find_element(By.TAG_NAME, "h3").text,
        "route": "".join(element.text for element in box.find_elements(By.CLASS_NAME, "route")),
    }


def test_the_numbers_on_the_page_match_the_tables(browser, report, outcomes, lost):
    counted = outcomes[~outcomes["local"] & ~outcomes["node_down"]]
    assert f"{counted['in_time'].sum()} of {len(counted)} expected" in browser.find_element(By.CLASS_NAME, "cards").text
    disruptions, *names, slowest = [
        lane.find_element(By.CLASS_NAME, "lane-name").text.split("\n") for lane in lanes(browser)
    ]
    assert slowest == ["slowest deliveries", "30"]
    assert disruptions[-1] == str(len(pd.read_parquet(report.parent / "tables/disruptions")))
    assert len(lost) > 10
    assert {name.removeprefix("lost: ").replace(" ", "_"): int(n) for name, n in names} == lost[
        "reason"
    ].value_counts().to_dict()
    charts = {
        figure.get_dom_attribute("data-name"): pd.read_csv(
            io.StringIO(json.loads(figure.find_element(By.TAG_NAME, "script").get_attribute("textContent")))
        )
        for figure in browser.find_elements(By.CSS_SELECTOR, "figure[data-name]")
    }
    assert charts["made-losses"].set_index("reason")["pairs"].to_dict() == lost["reason"].value_counts().to_dict()
    hops = counted[counted["in_time"]]["hops"].astype(int).value_counts()
    assert charts["made-hops"].set_index("hops")["deliveries"].to_dict() == hops.to_dict()
    over_time = charts["made-delivery"]
    assert [over_time[name].sum() for name in ("expected", "delivered", "reachable")] == [
        len(counted),
        counted["in_time"].sum(),
        counted["bound"].notna().sum(),
    ]
    assert charts["made-latency"]["latency_s"].to_numpy() == pytest.approx(
        counted["latency"].quantile([k / 100 for k in range(101)]).to_numpy()
    )


def test_a_mark_on_the_time_line_shows_where_an_event_ended(browser, lost):
    with_hop = lost[lost["near"].notna()]
    loss = with_hop.iloc[len(with_hop) // 2]
    canvas = next(
        lane for lane in lanes(browser) if lane.text.startswith("lost: " + loss["reason"].replace("_", " "))
    ).find_element(By.TAG_NAME, "canvas")
    before = picture(browser)
    at = loss["published"] / 60.0 - 0.5  # as a fraction of the width, from the center
    ActionChains(browser).scroll_to_element(canvas).move_to_element_with_offset(
        canvas, round(at * canvas.size["width"]), 0
    ).click().perform()
    details = card(browser)
    published = float(details["published"].split()[0])
    near = lost[(lost["published"] - published).abs() < 0.001]
    assert len(near)
    assert set(near["reason"].str.replace("_", " ")) >= {details["reason"]}
    assert abs(published - loss["published"]) < 1.0
    assert details["event"] in set(near["event"])
    assert details["evidence"] in set(near["detail"])
    assert clock(browser) == pytest.approx(published, abs=0.05)
    assert picture(browser) != before


def test_losses_can_be_selected_with_the_keyboard(browser, lost):
    reason = lost["reason"].value_counts().index[0]
    same_reason = lost[lost["reason"] == reason]
    canvas = next(
        lane for lane in lanes(browser) if lane.text.startswith("lost: " + reason.replace("_", " "))
    ).find_element(By.TAG_NAME, "canvas")
    canvas.send_keys(Keys.HOME)
    events = [card(browser)["event"]]
    for _ in range(3):
        canvas.send_keys(Keys.ARROW_RIGHT)
        events.append(card(browser)["event"])
    assert events == same_reason["event"].to_list()[:4]
    canvas.send_keys(Keys.END, Keys.ARROW_LEFT)
    assert card(browser)["event"] == same_reason["event"].iloc[-2]
    with_hop = lost[lost["near"].notna()].iloc[0]
    browser.execute_script(
        "document.querySelectorAll('#lanes canvas')[1 + arguments[0]].focus()",
        lost["reason"].value_counts(sort=True).index.get_loc(with_hop["reason"]),
    )
    steps = lost[lost["reason"] == with_hop["reason"]].index.get_loc(with_hop.name)
    browser.switch_to.active_element.send_keys(Keys.HOME, *[Keys.ARROW_RIGHT] * steps)
    assert card(browser)["route"].endswith(f"; it ended between h{with_hop['near']:.0f} and h{with_hop['far']:.0f}")


@pytest.mark.real_time
def test_an_event_is_replayed_in_slow_motion(browser, lost):
    browser.find_element(By.ID, "next-loss").click()
    while not (slow := browser.find_element(By.CSS_SELECTOR, "#selection .buttons button")).is_enabled():
        browser.find_element(By.ID, "next-loss").click()
    start = clock(browser)
    slow.click()
    assert browser.execute_script("return player.speed") < 0.1
    until = time.monotonic() + 300
    while browser.find_element(By.ID, "play").text == "Pause" and time.monotonic() < until:
        time.sleep(0.1)
    # the displayed time is rounded
    assert browser.find_element(By.ID, "play").text == "Play"
    assert start - 0.1 < clock(browser) < start + 10
    browser.find_element(By.XPATH, "//div[@id='selection']//button[text()='Close']").click()
    assert "Choose a mark" in browser.find_element(By.ID, "selection").text
    assert browser.execute_script("return player.speed") == 10


def test_a_chart_is_saved_as_a_standalone_svg(browser, downloads):
    browser.find_element(By.CSS_SELECTOR, "figure[data-name=made-hops] .save button").click()
    until = time.monotonic() + 300
    file = downloads / "made-hops.svg"
    # the browser may create an empty file first
    while not (file.is_file() and file.stat().st_size) and time.monotonic() < until:
        time.sleep(0.1)
    text = file.read_text()
    assert "var(--" not in text
    assert "#1b7f4b" in text  # colors without the page
    assert ElementTree.fromstring(text.encode()).tag == "{http://www.w3.org/2000/svg}svg"


def test_checkboxes_change_the_drawing(browser):
    move_slider(browser, 1000)
    before = picture(browser)
    box = browser.find_element(By.ID, "show-radio")
    box.click()
    assert picture(browser) != before
    box.click()
    assert picture(browser) == before


@pytest.mark.parametrize("width", [1400, 800, 500])
def test_nothing_is_wider_than_the_window(browser, width):
    browser.set_window_size(width, 900)
    inner, content = browser.execute_script("return [window.innerWidth, document.documentElement.scrollWidth]")
    assert content <= inner
    cut = browser.execute_script("""
        const closed = [...document.querySelectorAll("details:not([open])")];
        for (const one of closed) one.open = true;
        const cut = [...document.querySelectorAll(".wide")].filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.innerText.slice(0, 60));
        for (const one of closed) one.open = false;
        return cut;""")
    assert width < 1400 or cut == []  # no table loses a column


def test_the_map_shows_areas_while_they_apply(browser, report, tmp_path):
    assert not browser.find_elements(By.ID, "show-areas")
    workload = flow({"area": [-9, -9, 50, 9], "at": 2, "until": 5}, at=10, every=None, radius=120)
    (tmp_path / "areas.toml").write_text(chain(workload | {"run.duration": 20}).to_toml())
    assert here("run", "areas.toml", "--out", "run", "--no-analysis", cwd=tmp_path).returncode == 0
    analyse_run(tmp_path / "run", report=True)
    browser.get((tmp_path / "run/report.html").as_uri())
    try:
        for seconds, shown in ((1, False), (3, True), (8, False), (11, True), (15, False)):
            move_slider(browser, 100 * seconds)
            before = picture(browser)
            browser.find_element(By.ID, "show-areas").click()
            assert (picture(browser) != before) == shown, seconds
    finally:
        browser.get(report.as_uri())


@pytest.mark.parametrize("size", [LAPTOP, (1920, 1080)])
def test_the_map_and_its_timeline_fit_the_first_screen(browser, size):
    set_viewport(browser, *size)
    try:
        browser.refresh()
        timeline = browser.find_element(By.CLASS_NAME, "timeline").rect
        assert timeline["y"] + timeline["height"] <= size[1]
        assert browser.find_element(By.ID, "map").rect["height"] >= 0.4 * size[1]
        browser.find_element(By.ID, "next-slow").click()
        browser.execute_script("document.querySelector('.side').scrollTop = 50")
        assert is_in_view(browser, "#selection .buttons")
    finally:
        set_viewport(browser, 0, 0)


def listed_receptions(browser) -> set[tuple[int, str, int]]:
    """Return the sender, outcome and receiver of each reception in the selected event's list of hops."""
    found = set()
    for row in browser.find_elements(By.CSS_SELECTOR, "#selection .hops tbody tr"):
        _, sender, outcomes = row.find_elements(By.TAG_NAME, "td")
        for line in outcomes.find_elements(By.TAG_NAME, "div"):
            outcome, _, hosts = line.get_attribute("textContent").partition(" with ")[0].partition(" at ")
            found |= {(int(sender.get_attribute("textContent")), outcome, int(h)) for h in hosts.split(", ") if h}
    return found


def test_a_lost_and_a_slow_event_of_a_flood_show_their_hops(browser, report, tmp_path):
    tables = analyse_run(lossy_flood(tmp_path), report=True).tables
    outcomes = tables.read("outcomes").to_pandas()

    def receptions(event: str) -> set[tuple[int, str, int]]:
        frame = read_trace(tables, event).to_frame().dropna(subset="sender")
        return set(zip(frame["sender"], frame["outcome"], frame["host"], strict=True))

    browser.get((tmp_path / "run/report.html").as_uri())
    try:
        assert "tree" not in browser.find_element(By.CLASS_NAME, "legend").text
        unselected = picture(browser)
        lanes(browser)[1].find_element(By.TAG_NAME, "canvas").send_keys(Keys.HOME)
        loss = outcomes[outcomes["reason"] == "radio"].iloc[0]
        near, far = int(loss["near"]), int(loss["far"])
        assert (card(browser)["event"], card(browser)["evidence"]) == (loss["event"], loss["detail"])
        assert card(browser)["route"].endswith(f"it ended between {near} and {far}")
        assert (near, "faded", far) in listed_receptions(browser) == receptions(loss["event"])
        assert (near, far, True) in drawn_lines(browser)
        lost = picture(browser)

        browser.find_element(By.ID, "next-slow").click()
        slowest = outcomes.loc[outcomes["latency"].idxmax()]
        assert card(browser)["event"] == slowest["event"]
        assert float(card(browser)["arrived"].split()[0]) == pytest.approx(1000 * slowest["latency"], abs=0.1)
        assert listed_receptions(browser) == receptions(slowest["event"])
        first = {(sender, host) for sender, outcome, host in receptions(slowest["event"]) if outcome == "received"}
        assert {(sender, host) for sender, host, has_failed in drawn_lines(browser) if not has_failed} == first
        route = [int(host) for host in card(browser)["route"].removeprefix("route: ").split(" → ")]
        assert (route[0], route[-1], len(route) - 1) == (0, slowest["node"], slowest["hops"])
        assert len({unselected, lost, picture(browser)}) == 3
        assert [entry for entry in browser.get_log("browser") if entry["level"] == "SEVERE"] == []
    finally:
        browser.get(report.as_uri())


def test_a_device_without_records_is_drawn_as_neither_up_nor_down(browser, report, tmp_path):
    log = network(4, 10.0, 4, radius=200.0, side=200.0, kinds=2)
    log.scenario["hosts"]["1"] = {"interface": "eth1"}
    path = log.write(tmp_path / "run")
    (path / "nodes" / "1.jsonl").unlink()
    analyse_run(path, report=True)
    browser.get((path / "report.html").as_uri())
    try:
        browser.execute_script("""
            player.setPlaying(false);
            window.written = [];
            const ctx = document.getElementById("map").getContext("2d");
            const write = ctx.fillText.bind(ctx);
            ctx.fillText = (text, x, y) => (written.push(text), write(text, x, y));""")
        move_slider(browser, 500)
        written = browser.execute_script("return written")
        assert {written[index + 1] for index, text in enumerate(written) if text == "?"} == {"h1"}
        assert browser.find_element(By.ID, "count-hosts").text == "3"
        assert "host without records" in browser.find_element(By.CLASS_NAME, "legend").text
    finally:
        browser.get(report.as_uri())
