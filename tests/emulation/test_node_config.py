"""Scenarios, node files and the node itself validate settings identically, from node/schema/config.toml."""

import copy
import re
from itertools import combinations, product
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.cli.attributes import parse_attributes
from roamcast.cli.errors import UserError
from roamcast.node import schema
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.filters import FilterError, parse
from roamcast.node.host import settings
from roamcast.node.schema import config
from roamcast.node.schema.key import quote
from roamcast.topologies.scenario.schema.node import Node

EXACT = {  # decimal literal -> whether a double preserves its digits
    "0.1": True,
    "2.500": True,
    "1e23": True,
    "0.10000000000000001": True,
    "123.45600000000000307": True,
    "3.14159265358979311600": True,
    "1.7976931348623157e308": True,
    "5e-324": True,
    "0.0": True,
    "-0.0": True,
    "9007199254740994.0": True,
    "1e16": True,
    "9007199254740993.0": False,
    "-9007199254740993.0": False,
    "3.14159265358979323846": False,
    "18446744073709551617.0": False,
    "1e-400": False,
    "1e-99999999999999999999": False,
    "0.30000000000000001665334536937734810635": False,
}


@pytest.mark.parametrize("text", EXACT)
def test_decimal_literals(text, tmp_path):
    """Filters and `pub` refuse digits that a double would lose. A scenario rounds them, as TOML specifies."""
    path = tmp_path / "x.toml"
    path.write_text(
        "[run]\nduration = 60\n[hosts]\ncount = 2\n[mobility]\narea = [9, 9]\n"
        f"[[workload.publish]]\nevent = {{ a = {text} }}\n"
    )
    parsers = [
        lambda: parse(f"a = {text}").constraints[0].values[0],
        lambda: parse_attributes([f"a:={text}"])["a"],
    ]
    assert topologies.load(path).workload.publish[0].event["a"] == float(text)
    for parser in parsers:
        if EXACT[text]:
            assert parser() == float(text)
            continue
        with pytest.raises(
            (FilterError, UserError),
            match="more digits|cannot hold all these digits|too close to 0",
        ):
            parser()


SCENARIO = '[run]\nduration = 60\n[mobility]\nmodel = "static"\npositions = [[0, 0]]\n'
CHOICES = {name: list(key.choices) for name, key in config.keys().items() if key.choices}
WITHOUT_BEACONS = ("flood", "counter_flood", "probabilistic_flood", "aodv", "olsr", "dsdv", "dsr", "gpsr", "odmrp")
MESH_ROUTING = (*WITHOUT_BEACONS, "mpr_flood", "structureless", "semi_probabilistic", "mpl", "shortest_path")
DEFAULT_TREES = dict.fromkeys(MESH_ROUTING, "none") | {"colored": "colored"}


def verdicts(table: dict[str, object], folder: Path) -> tuple[list[str], str]:
    """Return a scenario's errors and a node file's first error for a [node] table, without the file names."""
    text = "[node]\n" + "".join(f"{key} = {quote(value)}\n" for key, value in table.items())
    (folder / "x.toml").write_text(SCENARIO + text)
    (folder / "node.toml").write_text(text)
    try:
        node = topologies.load(folder / "x.toml").node
        beacons = {"force_beacons": False} if node.strategy in WITHOUT_BEACONS else {}
        seeds = {"seeds": "10.0.0.1"} if node.tree == "fixed" else {}
        implied = config.implied_defaults(table, config.TREE_STUDY_KEYS)  # a scenario that tunes the tree keeps it
        kept = {"strategy": implied["strategy"]} if "flush" in table and "strategy" in implied else {}
        assert NodeConfig(**node.model_dump()) == NodeConfig(**kept | table | beacons | seeds)
        problems = []
    except topologies.ScenarioError as error:
        problems = [problem.removeprefix(f"{folder}/x.toml: ") for problem in error.problems]
    try:
        assert settings.read(folder / "node.toml").config == NodeConfig(**table)
        return problems, ""
    except settings.SettingsError as error:
        return problems, str(error).splitlines()[0].removeprefix(f"{folder}/node.toml: ")


@pytest.mark.parametrize(
    "table",
    [
        {"hello_up": 4, "hello_window": 3},
        {"rto_initial": 0.6},
        {"rto_min": 0.4},
        {"rto_max": 0.25},
        {"hello_up": 3, "hello_window": 3},
        {"rto_min": 0.3, "rto_max": 0.3},
        {"ack_delay": 0.0},
        {"ack_delay": -0.1},
        {"hello_interval": 0.0005},
        {"channel_window": 65},
        {"secret": "x" * 1025},
        {"hello_interval": 2.0},
    ],
)
def test_scenario_and_node_file_validate_a_table_alike(table, tmp_path):
    faults = [key for key, _, _ in NodeConfig(**table).errors()]
    problems, problem = verdicts(table, tmp_path)
    assert [said.split(":")[0] for said in problems] == [f"node.{key}" for key in faults]
    assert problem.split(":")[0] == "".join(f"node.{key}" for key in faults[:1])


def is_compatible(
    tree: str, reconcile: str, strategy: str, forwarding: str, recovery: str, advertisements: str, **others: str
) -> bool:
    """Return whether the design allows this combination."""
    tables = strategy == "subscription"
    exchanges = others.get("make_before_break") == "on" or others.get("optimize", "none") != "none"
    return (
        (tree == "none") == (strategy in MESH_ROUTING)
        and (strategy != "adaptive" or tree == "maodv")
        and (tree == "colored") == (strategy == "colored")
        and (strategy != "colored" or bool(others.get("diameter")))
        and (tables or strategy == "adaptive" or reconcile in ("strawman", "timed"))
        and (
            forwarding == "identity"
            or strategy in ("adaptive", "subscription", "hierarchical", "leased", "wrapped", "colored")
        )
        and (forwarding != "flooding" or strategy == "leased")
        and (
            forwarding in ("identity", "covering")
            or (recovery == "none" and reconcile in ("none", "strawman", "timed"))
        )
        and (tables or recovery == "none")
        and (advertisements == "off" or tables or strategy == "wrapped")
        and (advertisements == "off" or (recovery == "none" and reconcile not in ("none", "informed", "path")))
        and (not exchanges or reconcile != "none")
        and (not exchanges or tree != "fixed")
        and (not exchanges or (tables and forwarding != "merging" and advertisements == "off"))
    )


@pytest.mark.expensive
def test_validation_of_every_combination_matches_the_design():
    """The other keys are covered in pairs; their product would take hours."""
    parts = "tree", "reconcile", "strategy", "forwarding", "recovery", "advertisements"
    for names in product(*(CHOICES[key] for key in parts)):
        chosen = dict(zip(parts, names), diameter=4)
        assert (not any(NodeConfig(**chosen).conflicts())) == is_compatible(**chosen), chosen
        for more in ({"make_before_break": "on"}, {"optimize": "ci"}) if is_compatible(**chosen) else ():
            assert (not any(NodeConfig(**chosen | more).conflicts())) == is_compatible(**chosen | more), chosen | more


@pytest.mark.expensive_after(142)
@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("one", "other"), list(combinations(CHOICES, 2)))
def test_both_files_and_the_node_validate_every_pair_alike(one, other, tmp_path):
    for pair in product(CHOICES[one], CHOICES[other]):
        table = dict(zip((one, other), pair))
        problems, problem = verdicts(table, tmp_path)
        tree = DEFAULT_TREES.get(table.get("strategy"), "maodv")
        assert bool(problems) != is_compatible(
            **config.defaults() | {"tree": tree, "strategy": "subscription"} | table
        ), table
        assert problem == (problems[0] if problems else "")
        if problems:
            with pytest.raises(ValueError, match=re.escape(problems[0].removeprefix("node."))):
                Broker(1, 1, NodeConfig(**table), None)


@pytest.mark.expensive
def test_suggested_alternatives_resolve_a_mismatch():
    offered = 0
    for names in product(*(CHOICES[key] for key in ("tree", "reconcile", "strategy", "forwarding", "recovery"))):
        chosen = config.defaults() | dict(zip(("tree", "reconcile", "strategy", "forwarding", "recovery"), names))
        for key, found, cure in config.conflicts(chosen):
            for other, words in re.findall(r'node\.(\w+) = ((?:"\w+"(?:, | or )?)+)', cure):
                for name in re.findall(r'"(\w+)"', words):
                    assert (key, found, cure) not in config.conflicts(chosen | {other: name}), (chosen, cure)
                    offered += 1
    assert offered > 1000


GOOD = {
    "supplies": {"links": {"has": "has links", "lacks": "has none"}},
    "pause": {"type": "float", "default": 1.0, "range": [0, 2], "doc": "a pause"},
    "tree": {"type": "choice", "default": "oak", "doc": "a tree", "choices": {"oak": {"doc": "an oak"}}},
}


@pytest.mark.parametrize(
    ("key", "change", "error"),
    [
        ("pause", {"colour": 1}, r"\[pause\] colour: no such key"),
        ("pause", {"doc": None}, r"\[pause\] doc: is missing"),
        ("pause", {"type": "real"}, r"\[pause\] type: 'real' is none of int, float"),
        ("pause", {"range": None}, r"\[pause\]: a number has a range"),
        ("tree", {"range": [0, 1]}, r"\[tree\]: a number has a range"),
        ("pause", {"default": 3.0}, r"\[pause\] default: 3.0 is not valid for this key"),
        ("pause", {"default": 1}, r"\[pause\] default: 1 is not valid for this key"),
        ("tree", {"default": "elm"}, r"\[tree\] default: 'elm' is not valid for this key"),
        ("pause", {"at_most": "rest"}, r"\[pause\] names the key rest, which is unknown"),
        ("tree", {"choices": {"oak": {"doc": "an oak", "keys": ["rest"]}}}, r"\[tree\] names the key rest"),
        (
            "tree",
            {"choices": {"oak": {"doc": "an oak", "needs": ["roots"]}}},
            r"\[tree\] names roots, which is not in \[supplies\]",
        ),
        ("tree", {"choices": {"oak": {}}}, r"\[tree.choices.oak\] doc: is missing"),
        ("tree", {"choices": {"oak": {"doc": "an oak", "leaf": 1}}}, r"\[tree.choices.oak\] leaf: no such key"),
    ],
)
def test_mistakes_in_the_table_are_named(key, change, error):
    assert list(config.keys_from(GOOD)) == ["pause", "tree"]
    tables = copy.deepcopy(GOOD)
    tables[key] = {name: value for name, value in (tables[key] | change).items() if value is not None}
    with pytest.raises(schema.SchemaError, match=error):
        config.keys_from(tables)


def test_both_tables_have_the_same_keys_in_the_same_order():
    assert list(Node.model_fields) == [*config.keys(), "parameters"] == list(NodeConfig.__dataclass_fields__)
