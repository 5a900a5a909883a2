"""The report of runs that lack movement, a bound or a tree, and the escaping of recorded text."""

import json
import re

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import html
from tests.analysis.support.rundirs import Log, network


def playback_data(text: str) -> dict:
    return json.loads(re.search(r'id="run-data">(.*?)</script>', text, re.S)[1])


@pytest.mark.expensive
def test_a_field_run_has_no_map_bound_or_partitions(tmp_path):
    log = network(6, 60.0, 4, radius=200.0, side=400.0, kinds=3, loss=0.1, deadline=5.0, world="field")
    log.movement = None
    log.lines[-1] = []
    log.scenario.pop("mobility")
    log.manifest |= {
        "nodes": list(range(6)),
        "excluded": [],
        "clocks": [{"node": i, "method": "neighbors", "error": 0.0004} for i in range(6)],
    }
    text = html.render(analyse_run(log.write(tmp_path / "run")))
    playback = playback_data(text)
    assert '<p id="no-map">Host positions were not recorded, so there is no map.</p>' in text
    assert text.index('class="cards"') < text.index('<h2 id="map-title"') == text.index("<h2")
    assert 'id="map"' not in text
    assert "there is no physical bound" in text
    assert "Ratio to the bound" not in text
    assert '<th scope="col">bound</th>' not in text
    assert "<h3>Outages</h3>" not in text
    assert "Duration of outages" not in text
    assert "– of" not in text
    assert "partitions" not in playback["shape"]
    assert playback["shape"]["fragments"]
    assert playback["losses"]
    assert all(loss["path"] is None or loss["path"][-1] == loss["node"] for loss in playback["losses"])


@pytest.mark.expensive
def test_a_missing_trace_is_explained(tmp_path):
    log = network(3, 30.0, 4, deadline=5.0)
    log.movement = None
    text = html.render(analyse_run(log.write(tmp_path / "run")))
    assert "The run directory has no trace.movements.gz, so there is no map" in text
    assert 'id="map"' not in text
    (tmp_path / "run" / "trace.movements.gz").write_bytes(b"nonsense")
    assert "There is no map, because the movement cannot be read" in html.render(analyse_run(tmp_path / "run"))


@pytest.mark.expensive
def test_flooding_shows_no_tree(tmp_path):
    log = network(4, 40.0, 4, kinds=2, loss=0.2, deadline=5.0)
    log.scenario["node"] |= {"tree": "none", "strategy": "flood"}
    text = html.render(analyse_run(log.write(tmp_path / "run")))
    assert playback_data(text)["mesh_routing"]
    assert "fragments" not in playback_data(text)["shape"]
    assert 'id="count-fragments"' not in text
    assert all(loss["path"] is None for loss in playback_data(text)["losses"])
    assert playback_data(text)["losses"]


@pytest.mark.extended
def test_recorded_text_is_escaped(tmp_path):
    log = Log(2, 60.0)
    log.up(0, 1)
    log.contact(0, 1, 0.0)
    log.link(0, 1, 0.0)
    log.subscribe(1, 0.0, "</script><b>", [], "00000000000000aa")
    log.publish(0, 10.0, "0.1.1", {"kind": "</script><i>"})
    for node in (0, 1):
        log.add(
            node,
            1.0,
            "traffic",
            sent=[{"type": "</script><u>", "messages": 1, "bytes": 5}],
            received=[],
            dropped=[],
            datagrams_sent=1,
            datagrams_received=0,
        )
    result = analyse_run(log.write(tmp_path / "run"))
    text = html.render(result)
    assert not re.search(r"</script>\s*<[biu]>", text)
    assert playback_data(text)["losses"][0]["client"] == "</script><b>"


@pytest.mark.expensive
def test_the_colored_tree_has_no_elections(tmp_path):
    log = network(4, 40.0, 4, kinds=2, loss=0.2, deadline=5.0)
    log.scenario["node"] |= {"tree": "colored", "strategy": "colored"}
    text = html.render(analyse_run(log.write(tmp_path / "run")))
    assert "35 evenly spaced samples" in text
    assert "Elections</td>" not in text
    assert re.search(r"opened \d+ tree link", text)


@pytest.mark.expensive
@pytest.mark.parametrize("world", ["field", "sim"])
@pytest.mark.parametrize("node, reason", [({}, "separate_trees"), ({"tree": "none", "strategy": "flood"}, "radio")])
def test_field_losses_may_mean_that_hosts_were_out_of_range(tmp_path, world, node, reason):
    log = network(6, 60.0, 4, radius=200.0, side=400.0, kinds=3, loss=0.1, deadline=5.0, world=world)
    log.scenario["node"] = log.scenario.get("node", {}) | node
    if node:
        for t, record in [line for lines in log.lines.values() for line in lines]:
            if record["kind"] in ("published", "forwarded", "delivered"):
                log.add(record["node"], t, "event_sent", event=record["event"], recipient=None)
    if world == "field":
        log.movement = None
        log.lines[-1] = []
        log.scenario.pop("mobility")
        clocks = [{"node": i, "method": "neighbors", "error": 0.0004} for i in range(6)]
        log.manifest |= {"nodes": list(range(6)), "excluded": [], "clocks": clocks}
    text = html.render(analyse_run(log.write(tmp_path / "run")))
    assert bool(re.search(f"`{reason}`[^<]* may only mean that hosts were out of range", text)) == (world == "field")
    assert world != "field" or "a radio path connected the two" not in text


@pytest.mark.extended
@pytest.mark.parametrize(("outcome", "style"), [("interrupted", "bad"), ("complete", "good")])
def test_the_banner_shows_the_outcome(tmp_path, outcome, style):
    log = Log(2, 30.0)
    log.up(0, 1)
    log.manifest["outcome"] = outcome
    assert f'"banner {style}" id="outcome"' in html.render(analyse_run(log.write(tmp_path / "run")))


@pytest.mark.extended
def test_the_navigation_lists_exactly_the_sections_of_the_page(tmp_path):
    text = html.render(analyse_run(network(3, 30.0, 4, deadline=5.0).write(tmp_path / "run")))
    links = re.findall(r'href="#(.*?)"', text.partition("<nav")[2].partition("</nav>")[0])
    assert links == ["playback", *re.findall(r'<h2 id="([\w-]+)">', text)]
    assert {"delivery", "tree", "reconciliation", "overhead"} < set(links)
