"""The disruptions of a report in Chromium: their lane, their table, and each diagram beside the map."""

import shlex
from threading import Thread

import pytest
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from roamcast.analysis.live.server import HOST, ReportServer
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.text import format_cost
from roamcast.analysis.sequences.diagram import Arrow
from tests.analysis.support import simulated
from tests.analysis.support.browser import LAPTOP, chromium, clock, drawn_lines, is_in_view, set_viewport
from tests.analysis.support.diagrams import diagrams_of

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    folder = tmp_path_factory.mktemp("profile")
    with chromium(folder, folder) as driver:
        set_viewport(driver, *LAPTOP)
        yield driver


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    """The analysed runs, by the name of their function in `simulated`. Each is made on first use."""

    class Results(dict):
        def __missing__(self, name):
            path = getattr(simulated, name)(tmp_path_factory.mktemp("runs") / "my runs")
            return self.setdefault(name, analyse_run(path, report=True))

    return Results()


@pytest.fixture
def show(browser, results):
    """Return a function that opens the report of a run, and returns its result."""

    def open_report(name: str):
        browser.get("about:blank")
        browser.get((results[name].run.path / "report.html").as_uri())
        return results[name]

    yield open_report
    assert [entry for entry in browser.get_log("browser") if entry["level"] == "SEVERE"] == []


def find(browser, selector: str):
    return browser.find_element(By.CSS_SELECTOR, selector)


def click(browser, element) -> None:
    """Click an element away from the navigation bar, which stays at the top."""
    browser.execute_script("arguments[0].scrollIntoView({block: 'center'})", element)
    element.click()


def selected(browser) -> str | None:
    return browser.execute_script("return player.selection?.id")


def listed(browser) -> list[list[str]]:
    """Return the cells of the visible rows in the table of disruptions."""
    return browser.execute_script("""
        const rows = [...document.querySelectorAll("#disruption-list tbody tr:not([hidden])")];
        return rows.map((row) => [...row.cells].map((cell) => cell.textContent));""")


def drawn_arrows(browser) -> list[tuple[str, str, list[str]]]:
    """Return the label of each arrow in the sequence diagram, and the hosts on whose lifelines it starts and ends."""
    rows = browser.execute_script("""
        const hosts = [...document.querySelectorAll("#sequence .hosts text:not(.time)")];
        const at = (x) => hosts.find((host) => Math.abs(host.getAttribute("x") - x) < 1).textContent;
        const tip = (path) => parseFloat(path.getAttribute("d").split("M")[2]);
        return [...document.querySelectorAll("#sequence .message")].map((row) => [
            row.querySelector("text:not(.time)").textContent,
            at(row.querySelector("circle").getAttribute("cx")),
            [...row.querySelectorAll("path:not(.missed)")].map((path) => at(tip(path))),
        ]);""")
    return list(map(tuple, rows))


@pytest.mark.parametrize(
    ("name", "outcome", "note"),
    [
        ("link_break", "repair", "4 opens a link to 3"),
        ("handoff", "handoff", "3 attaches to 2"),
        ("split_and_merge", "merge", "becomes the leader"),
        ("client_return", "return", "3 attaches to 0"),
        ("crashes", "restart", "2 starts again"),
    ],
)
def test_a_row_of_the_table_shows_its_diagram_together_with_the_map(browser, show, name, outcome, note):
    diagram = next(one for one in diagrams_of(show(name)) if one.disruption["outcome"] == outcome)
    row = diagram.disruption
    link = find(browser, f"tr[data-id={row['id']}] button")
    click(browser, link)
    arrows = [step for step in diagram.steps if isinstance(step, Arrow)]
    received = [[str(host) for host in one.received if host in diagram.hosts] for one in arrows]
    assert drawn_arrows(browser) == [(one.label, str(one.sender), hosts) for one, hosts in zip(arrows, received)]
    assert len(arrows) > 3
    assert note in find(browser, "#sequence").get_attribute("textContent")
    explained = [term.get_attribute("textContent") for term in browser.find_elements(By.CSS_SELECTOR, "#sequence dt")]
    assert explained == list(dict.fromkeys(one.messages[0].type for one in arrows))
    assert all(is_in_view(browser, part) for part in ("#map", ".timeline", "#sequence", "#selection .buttons"))
    assert find(browser, "#sequence").size["height"] > 300
    assert clock(browser) == pytest.approx(row["broke"], abs=0.06)
    assert format_cost(row) in find(browser, "#selection").text

    ActionChains(browser).send_keys(Keys.ESCAPE).perform()
    assert selected(browser) is None
    assert browser.switch_to.active_element == link
    assert is_in_view(browser, f"tr[data-id={row['id']}]")


def test_a_message_moves_the_map_to_its_time_and_is_drawn_on_it(browser, show):
    _, diagram = diagrams_of(show("link_break"))
    click(browser, find(browser, "tr[data-id=disruption-1]"))
    index = next(k for k, step in enumerate(diagram.steps) if isinstance(step, Arrow) and step.label == "JOIN")
    browser.find_elements(By.CSS_SELECTOR, "#sequence g")[index].click()
    assert clock(browser) == pytest.approx(diagram.steps[index].t, abs=1e-4)
    assert (4, 3, False) in drawn_lines(browser)
    ActionChains(browser).send_keys(Keys.ARROW_DOWN).perform()
    assert "GRANT" in find(browser, "#sequence .current").get_attribute("textContent")
    assert drawn_lines(browser) - {(2, 4, True)} == {(3, 4, False)}
    assert is_in_view(browser, "#map")


def test_the_map_draws_the_lost_link_and_the_new_one_only_in_their_time(browser, show):
    row = show("link_break").disruptions.iloc[1]
    click(browser, find(browser, "tr[data-id=disruption-1]"))
    for t, lines in ((row.broke - 1, set()), (row.broke + 0.1, {(2, 4, True)}), (row.joined + 1, {(3, 4, False)})):
        browser.execute_script("player.seek(arguments[0])", 100 * t)
        assert drawn_lines(browser) == lines


def test_the_table_starts_with_the_costliest_and_sorts_by_any_column(browser, show):
    rows = show("crashes").disruptions.set_index("id")
    rows["hosts"] = rows["cut_off"].map(len)

    def order() -> list[str]:
        return [row[0] for row in listed(browser)]

    assert [int(row[7]) for row in listed(browser)] == sorted(rows["avoidable_pairs"], reverse=True)
    assert rows["avoidable_pairs"].nunique() > 1
    for heading, column in (("physics", "no_path_seconds"), ("hosts cut off", "hosts"), ("at (s)", "broke")):
        for ascending in (False, True):
            click(browser, browser.find_element(By.XPATH, f"//*[@id='disruption-list']//button[text()='{heading}']"))
            assert list(rows.loc[order(), column]) == sorted(rows[column], reverse=not ascending)
    click(browser, find(browser, "a[data-kind='host down']"))
    assert order() == list(rows.index[rows["kind"] == "host"])
    assert find(browser, "#disruption-count").text == "3 of all 4 in the run"


def test_a_loss_leads_to_its_disruption_and_the_first_screen_to_the_costliest(browser, show):
    result = show("crashes")
    row = result.disruptions.nlargest(1, ["avoidable_pairs", "avoidable_delay"]).iloc[0]
    link = find(browser, "#selection .link")
    assert (
        f"(from {row.broke:.1f} to {row.broke + row.seconds:.1f} s; avoidable: {row.avoidable_pairs:.0f} lost pairs"
        in link.text
    )
    link.click()
    assert selected(browser) == row.id
    find(browser, "#selection .buttons button:last-child").click()
    browser.execute_script("player.seek(1300)")
    find(browser, "#next-loss").click()
    assert is_in_view(browser, "#selection .buttons")
    find(browser, "#selection dd .link").click()
    assert find(browser, "#selection h3").text.lower().startswith("host 3 crashed")


def test_clicks_reach_each_of_the_marks_that_hide_each_other(browser, show):
    rows = show("crashes_at_once").disruptions.query("kind == 'host'")
    assert len(rows) == 6  # more than the lane has rows
    browser.execute_script("player.select(player.data.disruptions[0])")  # The lane moves left to make room.
    lane = find(browser, "#disruption-lane")
    x = round(lane.size["width"] * ((simulated.BREAK + 0.2) / 13 - 0.5))
    reached = set()
    for y in (-11, -4, 4, 11):
        for _ in range(5):
            ActionChains(browser, duration=0).move_to_element_with_offset(lane, x, y).click().perform()
            reached.add(selected(browser))
    assert reached == set(rows["id"])
    lane.send_keys(Keys.HOME, Keys.ARROW_RIGHT)
    assert selected(browser) == "disruption-1"


def test_the_map_counts_the_partitions_of_the_chart_while_a_client_is_away(browser, show):
    shape = show("client_return").shape.set_index("t")
    for t, away in ((7.5, "0"), (10.5, "1"), (15.5, "0")):
        browser.execute_script("player.seek(arguments[0])", 100 * t)
        assert int(find(browser, "#count-partitions").text) == shape.loc[t, "partitions"] == 1
        assert find(browser, "#count-unserved").text == away


def test_a_hint_has_the_folder_of_the_run(browser, show):
    folder = show("link_break").run.path
    assert shlex.split(find(browser, "[data-explain]").text) == ["roamcast", "explain", str(folder), "disruptions"]


def test_a_served_report_has_the_folder_of_the_run_too(browser, show):
    folder = show("link_break").run.path
    with ReportServer(folder.parent, 0) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        browser.get(f"http://{HOST}:{server.port}/{folder.name}/report.html?show=disruption-1")
        server.shutdown()
    assert shlex.split(find(browser, "[data-explain]").text)[2] == str(folder)
    assert selected(browser) == "disruption-1"


def test_the_map_has_the_links_of_each_rows_own_moment(browser, show):
    result = show("link_break")
    _, diagram = diagrams_of(result)
    click(browser, find(browser, "tr[data-id=disruption-1]"))
    counts = browser.execute_script("""
        return [...document.querySelectorAll("#sequence g")].map((row) => {
            row.dispatchEvent(new Event("click"));
            return Number(player.$("count-fragments").textContent);
        });""")
    links = result.tree_links.round(4)
    times = [round(step.t, 4) for step in diagram.steps]
    assert counts == [5 - ((links["up"] <= t) & (t < links["down"])).sum() for t in times]
    joined = diagram.disruption["joined"]
    assert any(joined - 0.005 < t < joined and count == 2 for t, count in zip(times, counts))


def test_the_fragment_that_is_painted_as_cut_off_has_the_hosts_of_the_table(browser, show):
    row = show("split_and_merge").disruptions.query("outcome == 'merge'").iloc[0]
    script = """
        const ctx = player.$("map").getContext("2d");
        const colors = [];
        ctx.fill = () => colors.push(ctx.fillStyle);
        player.seek(1400);
        return colors.slice(-4).flatMap((color, host) => (color === player.theme.fragment ? [host] : []));"""
    assert browser.execute_script(script) == row.cut_off
    click(browser, find(browser, f"tr[data-id={row.id}]"))
    assert browser.execute_script(script) == row.cut_off
    browser.execute_script("for (const entry of player.selection.cutOff) entry[0] = 3 - entry[0]")
    assert browser.execute_script(script) == sorted(3 - host for host in row.cut_off)


def test_a_diagram_of_many_hosts_fits_its_panel_and_follows_the_clock_beside_the_legend(browser, show):
    show("crowd")
    click(browser, find(browser, "tr[data-id=disruption-0]"))
    frame = find(browser, "#sequence")
    assert len(frame.find_elements(By.CSS_SELECTOR, ".hosts text")) > 20
    assert frame.get_property("scrollWidth") == frame.get_property("clientWidth")
    assert is_in_view(browser, ".legend ul")
    for index in (-1, 3):
        browser.execute_script(
            "player.seek((player.selection.t + player.selection.diagram.steps.at(arguments[0])[0]) / 100)", index
        )
        assert is_in_view(browser, "#sequence .current")
    assert browser.execute_script("return window.scrollY") == 0


def test_a_selection_survives_a_reload_and_back_undoes_it(browser, show):
    show("crashes")
    find(browser, "#next-loss").click()
    find(browser, "#next-loss").click()
    card = find(browser, "#selection").text
    browser.refresh()
    assert find(browser, "#selection").text == card
    find(browser, "#selection dd .link").click()
    cause = selected(browser)
    assert browser.current_url.endswith(f"report.html?show={cause}")
    browser.back()
    assert find(browser, "#selection").text == card
    browser.back()
    assert browser.current_url.endswith("report.html")
    assert browser.execute_script("return player.selection") is None


def test_a_broken_route_leads_from_its_interruption_to_a_card_with_unknown_phases(browser, show):
    result = show("detour")
    [interruption] = result.interruptions.to_dict("records")
    click(browser, find(browser, "#interruption-list a"))
    card = find(browser, "#selection").text
    assert selected(browser) == interruption["disruption"]
    assert "detection unknown, search unknown" in card
    assert "joined" not in card
    assert "4 begins to wait for events from 0" in card
    assert drawn_lines(browser) >= {(1, 4, True)}


def test_a_run_without_an_avoidable_cost_has_no_costliest_disruption(browser, show):
    assert not show("crowd").disruptions[["avoidable_pairs", "avoidable_delay"]].any(axis=None)
    assert "costliest" not in find(browser, "#selection").text


def test_the_player_follows_the_controls_that_the_browser_restores(browser, show):
    show("link_break")
    browser.execute_script("addEventListener('unload', () => {})")  # or the browser may keep the whole page alive
    find(browser, "#speed").send_keys("30")
    find(browser, "#time").send_keys(Keys.HOME, *[Keys.ARROW_RIGHT] * 20)
    browser.back()
    browser.forward()
    assert find(browser, "#speed").get_attribute("value") == "30"
    assert browser.execute_script("return [player.speed, player.now]") == [30, 200]


def test_the_first_screen_has_the_three_answers(browser, show):
    show("crashes")
    assert is_in_view(browser, ".side .answers")
    text = find(browser, ".side .answers").text
    assert all(words in text for words in ("arrived in time", "while the subscriber was down", "durable subscriptions"))


@pytest.mark.parametrize("width", [400, 700])
def test_a_narrow_window_shows_the_chosen_diagram(browser, show, width):
    show("link_break")
    try:
        set_viewport(browser, width, 800)
        assert find(browser, ".checks .answers").is_displayed()
        click(browser, find(browser, "#disruption-list tbody button"))
        assert is_in_view(browser, "#selection h3")
        assert 0 < browser.execute_script("return player.$('sequence').getBoundingClientRect().top") < 800
    finally:
        set_viewport(browser, *LAPTOP)


def test_the_colors_of_the_lane_follow_its_key(browser, show):
    rows = show("split_and_merge").disruptions.set_index("id")
    costs = dict(browser.execute_script("return player.data.disruptions.map(({ id, cost }) => [id, cost])"))
    assert rows.loc["disruption-1", "no_path_seconds"] > rows.loc["disruption-1", "protocol_seconds"]
    assert costs == {"disruption-0": "none", "disruption-1": "losses"}
    lanes = find(browser, "#lanes").text
    assert "red: losses; orange: delay; gray: neither" in lanes
    assert "partitioned" not in lanes


def test_handoffs_have_a_filter_and_an_address(browser, show):
    result = show("handoff")
    Select(find(browser, "#disruption-kind")).select_by_visible_text("ended by a handoff")
    assert [row[0] for row in listed(browser)] == ["disruption-1handoff-1"]
    browser.get(f"{(result.run.path / 'report.html').as_uri()}?show=handoff-1")
    assert selected(browser) == "disruption-1"


def test_a_few_interruptions_are_listed_with_their_range_and_without_a_percentile(browser, show):
    show("detour")
    click(browser, find(browser, "#interruption-list a"))
    browser.back()
    assert "0 → app at 4" in find(browser, "#interruption-list").text
    assert "at most" in find(browser, "#interruption-list tbody").text
    assert "Duration, 95th percentile" not in find(browser, "main").text
    assert "search" in (search := find(browser, "#budget tbody tr:nth-child(4)").text)
    assert search.endswith("– – –")
