"""Static topologies as NetJSON and node-link JSON."""

import json
import math

import pytest

from roamcast import mobility


def nodes(key, *ids):
    return [{key: name} for name in ids]


def links(*pairs):
    return [{"source": a, "target": b, "cost": 1.5} for a, b in pairs]


def read(folder, graph):
    (folder / "net.json").write_text(graph if isinstance(graph, str) else json.dumps(graph, indent=1))
    return mobility.read(folder / "net.json")


NETJSON = {"type": "NetworkGraph", "protocol": "olsr", "nodes": nodes("id", *"abc"), "links": links("ab", "ba", "bc")}
CHAINS = {
    "NetJSON": (NETJSON, "a b c"),
    "collection": ({"type": "NetworkCollection", "collection": [NETJSON]}, "a b c"),
    "NetworkX": ({"nodes": nodes("id", 2, 0, 1, 3), "edges": links((0, 1), (1, 2), (2, 2))}, "0 1 2 3"),
    "tuples": ({"edges": links(([0, 0], [0, 1]), ([0, 1], [1, 1]))}, "0_0 0_1 1_1"),
    "d3": ({"nodes": nodes("name", *"xyz"), "links": links((0, 1), (2, 1))}, "x y z"),
    "repeated id": ({"nodes": nodes("id", *"abbc"), "links": links("ab", "bc")}, "a b c"),
    "anonymous": ({"nodes": [{}, {}, {}], "links": links((0, 1), (2, 1))}, "0 1 2"),
    "meshnet-lab": ({"links": links(("0009", "000a"), ("000a", "000b"))}, "0009 000a 000b"),
    "Meshviewer": ({"nodes": nodes("node_id", "0a:01", "b"), "links": links(("0a:01", "b"), "bc")}, "0a:01 b c"),
}


@pytest.mark.parametrize(("graph", "names"), CHAINS.values(), ids=CHAINS)
def test_variants_give_links_that_last_for_any_duration(tmp_path, graph, names):
    movement = read(tmp_path, graph)
    assert movement.names == names.split()
    assert not movement.warnings
    assert movement.window(50, 1e7).contacts(1).tolist() == [(0, 1, 0, 1e7), (1, 2, 0, 1e7)]


@pytest.mark.parametrize(
    ("graph", "message"),
    [
        ('{"nodes": [],\n"links": [', "net.json:2: found invalid or truncated JSON"),
        ({"nodes": nodes("id", 1)}, 'expected lists of "nodes" and "links"'),
        ({"type": "NetworkCollection", "collection": [NETJSON] * 2}, "no single graph"),
        ({"links": []}, "without nodes"),
        ({"nodes": [{"id": "a", "is_online": False}], "links": []}, "found only offline nodes"),
        (
            {"links": [{"source": 1, "target": 2, "source_tq": 1.2}]},
            r"links\[0\]: found source_tq = 1.2; expected 0 to 1",
        ),
        ({"links": [{"source": 1}]}, r'links\[0\]: .* a "target"'),
        ({"links": links("ab", ("a", None))}, r"links\[1\]: found the id None"),
    ],
)
def test_malformed_graphs_are_refused(tmp_path, graph, message):
    with pytest.raises(mobility.TraceError, match=message):
        read(tmp_path, graph)


def link(a, b, **values):
    return {"source": a, "target": b, **values}


OLSR = {"link_quality": 0.5, "neighbor_link_quality": 0.8}
MAPS = {
    "Meshviewer": ({"links": [link("a", "b", source_tq=q, target_tq=0.25) for q in (0.9, 0.1)]}, 0.9, 0.25),
    "OLSR": ({"metric": "ETX", "links": [link("a", "b", cost=2.5, properties=OLSR)]}, 0.8, 0.5),
    "ETX": ({"metric": "etx_ff", "links": [link("a", "b", cost=4)]}, 0.5, 0.5),
    "batman-adv": ({"metric": "TQ", "links": [link("a", "b", cost=1.25), link("b", "a", cost=2)]}, 0.8, 0.5),
    "directed": ({"directed": True, "edges": [link("a", "b")]}, 1),
}


@pytest.mark.parametrize("name", MAPS)
def test_mesh_maps_give_a_delivery_ratio_per_direction(tmp_path, name):
    graph, *ratios = MAPS[name]
    rows = read(tmp_path, graph).link_table.rows
    assert rows[["sender", "ratio"]].tolist() == list(enumerate(ratios))


@pytest.mark.parametrize("flag", [{"is_online": False}, {"flags": {"online": False}}])
def test_an_offline_router_is_no_host(tmp_path, flag):
    nodes = [{"node_id": "a", "is_online": True}, {"node_id": "b"}, {"node_id": "c", **flag}]
    movement = read(tmp_path, {"nodes": nodes, "links": [link("a", "b", pdr=1), link("b", "c", pdr=1)]})
    assert (movement.names, movement.assumptions) == (["a", "b"], ("offline nodes left out (1)",))


@pytest.mark.parametrize("quality", [{}, {"source_tq": 1}])
@pytest.mark.parametrize("kind", [{"type": "vpn"}, {"type": "other"}, {"vpn": True}, {"properties": {"type": "fiber"}}])
def test_tunnels_and_cables_are_no_radio_links(tmp_path, kind, quality):
    movement = read(tmp_path, {"links": [link("a", "b", type="wifi", **quality), link("b", "c", **kind, **quality)]})
    assert (movement.names, movement.links[["i", "j"]].tolist()) == (["a", "b", "c"], [(0, 1)])
    [warning] = movement.warnings
    assert warning.message.startswith("1 of the 2 links are tunnels or cables")


@pytest.mark.parametrize("properties", [{"status": "down"}, {"type": "ethernet"}])
def test_a_link_that_is_left_out_needs_no_valid_cost(tmp_path, properties):
    links = [link("a", "b", cost=1), link("b", "c", cost=0.1, properties=properties)]
    assert read(tmp_path, {"metric": "ETX", "links": links}).links[["i", "j"]].tolist() == [(0, 1)]


def test_the_inverse_transmit_quality_of_an_older_map_is_a_loss(tmp_path):
    assert read(tmp_path, {"links": [link("a", "b", tq=4, vpn=False)]}).link_table.ratios == [0.25]


@pytest.mark.parametrize("key, metric", [("tq", None), ("cost", "TQ")])
@pytest.mark.parametrize("value, ratio", [(0, 0), (0.5, 0.5), (1, 1), (1.25, 0.8)])
def test_a_transmit_quality_is_a_ratio_or_its_inverse(tmp_path, key, metric, value, ratio):
    graph = {"metric": metric, "links": [link("a", "b", **{key: value})]}
    assert read(tmp_path, graph).link_table.ratios == [ratio]


def test_a_link_without_a_quality_is_lossless_in_a_map_with_qualities(tmp_path):
    movement = read(tmp_path, {"links": [link("a", "b", pdr=0.5), link("b", "c")]})
    assert movement.link_table.ratios == [0.5, 1]
    assert movement.assumptions == ("links without a quality taken as lossless (1)",)


def test_links_that_are_down_and_self_loops_are_counted(tmp_path):
    down = link("b", "c", properties={"status": "down"})
    movement = read(tmp_path, {"links": [link("a", "b"), down, link("a", "a"), link("b", "b")]})
    assert movement.links.tolist() == [(0, 1, 0, math.inf)]
    assert movement.assumptions == ("links that are down left out (1)", "self-loops skipped (2)")


def test_a_graph_is_not_converted(tmp_path):
    with pytest.raises(mobility.TraceError, match="no times to write"):
        mobility.write(read(tmp_path, NETJSON), tmp_path / "net.contacts")


def test_the_summary_says_how_the_nodes_and_costs_of_a_graph_were_read(tmp_path):
    graph = {"nodes": nodes("id", *"abbb"), "links": links("ab", "bc")}
    changes = ("repeated node ids merged (2)", "unlisted nodes added (1)")
    assert read(tmp_path, graph).assumptions == (*changes, "costs other than ETX and TQ ignored")
    assert read(tmp_path, graph | {"metric": "ETX"}).assumptions == (
        *changes,
        "ETX split equally between both directions",
    )


def test_the_best_of_parallel_links_counts_in_each_direction(tmp_path):
    parallel = [link("a", "b", nlq=0.2, lq=0.7), link("a", "b", nlq=0.6, lq=0.3), link("b", "c", delivery_ratio=0.4)]
    rows = read(tmp_path, {"links": parallel}).link_table.rows
    assert rows[["sender", "receiver", "ratio"]].tolist() == [(0, 1, 0.6), (1, 0, 0.7), (1, 2, 0.4), (2, 1, 0.4)]


def test_links_may_be_pairs_and_an_id_precedes_a_name(tmp_path):
    named = [{"id": key, "name": name} for key, name in zip("abc", "xyz")]
    movement = read(tmp_path, {"nodes": named, "links": [["a", "c"], {"from": "b", "to": "c"}]})
    assert (movement.names, movement.links[["i", "j"]].tolist()) == (["a", "b", "c"], [(0, 2), (1, 2)])
