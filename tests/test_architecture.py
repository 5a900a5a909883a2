"""Rules on the source code that import-linter (pyproject.toml), ruff and mypy cannot express."""

from __future__ import annotations

import ast
import re
import sys
import tomllib
from collections.abc import Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from roamcast.node.schema import generate
from tests.support.checkout import PACKAGES, ROOT, relative, tracked_files

NODE_LIBRARIES = {"cbor2"}
# the shell: trio, sockets and the clock
NODE_EDGES = {
    "node/host/daemon.py",
    "node/host/control.py",
    "node/client.py",
    "node/roaming/client.py",
    *(f"node/shell/{name}.py" for name in ("epoch", "interface", "keyfile", "logs", "thinning", "radio", "signals")),
    "node/host/files.py",
    "node/shell/outcomes.py",
    "node/host/send_buffer.py",
    "node/host/roster.py",
}
# Within the node: its parts, and what a part may import besides its own package. The cores, which know the parts, are
# node/broker.py and node/roaming/device.py. See node/interfaces.py.
PARTS = (
    "clients",
    "courier",
    "fading",
    "links",
    "neighbors",
    "relay",
    "trees/",
    "routing/",
    "reconcile/",
    "recovery/",
    "optimize/",
    "roaming/",
    "exchange/",
)
CORES = {"node/broker.py", "node/roaming/device.py", "node/roaming/client.py"}
NOUNS = {
    "node",
    "node.advertising",
    "node.agreement",
    "node.airtime",
    "node.beacon",
    "node.binding",
    "node.channel",
    "node.config",
    "node.environment",
    "node.event",
    "node.filters",
    "node.filters.cover_index",
    "node.capacity",
    "node.util.workqueue",
    "node.filters.merging",
    "node.filters.zones",
    "node.ids",
    "node.memory",
    "node.neighbor",
    "node.parts",
    "node.quality",
    "node.util.ratelimit",
    "node.reconcile",
    "node.recovery",
    "node.rhythm",
    "node.routes",
    "node.routing.duplicates",
    "node.routing.table",
    "node.seams",
    "node.state",
    "node.trees",
    "node.window",
    "node.wire",
}
OUTSIDE_WORLD = {
    "asyncio",
    "multiprocessing",
    "select",
    "selectors",
    "signal",
    "socket",
    "subprocess",
    "threading",
    "time",
    "trio",
    "datetime",
    "secrets",
    "uuid",
}
SEALED = (
    "node/reconcile/*.py",
    "emulation/reproduction/**/*.py",
    "tests/node/support/histories.py",
    "tests/node/reconcile/test_mutations.py",
    "tests/node/reconcile/test_oracle.py",
    "tests/node/reconcile/test_protocols.py",
)
ACYCLIC = ("cli", "emulation", "mobility", "topologies")


def modules(package: str) -> list[Path]:
    return sorted((ROOT / package).rglob("*.py"))


@cache
def parsed(path: Path) -> ast.Module:
    """Return the syntax tree, with imports named like their files: `node.wire` for `roamcast.node.wire`."""
    source = path.read_text().replace("from roamcast import ", "import ")
    return ast.parse(re.sub(r"\b(from|import) roamcast\.", r"\1 ", source))


def imports(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """(line, dotted name) of everything that is imported, also through importlib with a literal name."""
    for item in ast.walk(tree):
        if isinstance(item, ast.Import):
            yield from ((item.lineno, alias.name) for alias in item.names)
        elif isinstance(item, ast.ImportFrom):
            assert item.level == 0, f"line {item.lineno}: packages are imported by their full names"
            yield item.lineno, item.module or ""
        elif isinstance(item, ast.Call) and item.args and isinstance(item.args[0], ast.Constant):
            if isinstance(item.args[0].value, str) and "import_" in ast.unparse(item.func):
                yield item.lineno, item.args[0].value


@pytest.mark.parametrize("package", ACYCLIC)
def test_no_import_cycles(package):
    """Imports inside functions count: whatever is loaded late is needed all the same."""
    names = module_names(package)
    order = TopologicalSorter({name: imported(parsed(path), names) - {name} for name, path in names.items()})
    try:
        order.prepare()
    except CycleError as error:
        pytest.fail(" -> ".join(error.args[1]))


def module_name(path: Path) -> str:
    return ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")


def module_names(package: str) -> dict[str, Path]:
    return {module_name(path): path for path in modules(package)}


def imported(tree: ast.AST, names: dict[str, Path]) -> set[str]:
    """Which of these modules are imported; of a package what is asked of it, or the package itself."""
    found = set()
    for item in ast.walk(tree):
        if isinstance(item, ast.Import):
            found |= {alias.name for alias in item.names}
        elif isinstance(item, ast.ImportFrom):
            parts = {f"{item.module}.{alias.name}" for alias in item.names}
            found |= parts & names.keys() or {item.module}
    return found & names.keys()


def test_the_contracts_need_nothing_of_the_node():
    """Who may read node.schema gets no more of the node by it."""
    for path in (ROOT / "node" / "schema").glob("*.py"):
        names = {
            name.partition(".")[0] for _, name in imports(parsed(path)) if not f"{name}.".startswith("node.schema.")
        }
        assert names <= sys.stdlib_module_names | {"__future__"} | NODE_LIBRARIES
    assert not list(imports(parsed(ROOT / "node" / "__init__.py")))


@pytest.mark.extended
def test_a_node_installs_with_two_libraries():
    wrong = []
    for path in modules("node"):
        for line, name in imports(parsed(path)):
            library = name.partition(".")[0]
            if library not in sys.stdlib_module_names | NODE_LIBRARIES | {"node", "__future__"}:
                if relative(path) not in {"trio": NODE_EDGES, "cryptography": {"node/auth/signing.py"}}.get(
                    library, ()
                ):
                    wrong.append(f"{relative(path)}:{line} imports {name}")
    assert not wrong


def test_a_node_has_no_way_out_but_its_environment():
    wrong = []
    for path in modules("node"):
        if relative(path) in NODE_EDGES:
            continue
        tree = parsed(path)
        wrong += [
            f"{relative(path)}:{line} imports {name}"
            for line, name in imports(tree)
            if name.partition(".")[0] in OUTSIDE_WORLD
        ]
        for item in ast.walk(tree):  # `random.Random` is a type; `random.random()` is the global generator
            if isinstance(item, ast.Attribute) and ast.unparse(item).startswith("random."):
                if ast.unparse(item).split(".")[1] != "Random":
                    wrong.append(f"{relative(path)}:{item.lineno} uses {ast.unparse(item)}")
    assert not wrong


def parts() -> list[Path]:
    return [
        path
        for path in modules("node")
        if relative(path) not in CORES and relative(path).removeprefix("node/").removesuffix(".py").startswith(PARTS)
    ]


def test_a_part_imports_no_other_part():
    """But for constants, which are in capitals."""
    wrong = []
    for path in parts():
        own = relative(path).rpartition("/")[0].replace("/", ".")
        for item in ast.walk(parsed(path)):
            if not isinstance(item, ast.ImportFrom) or not (item.module or "").startswith("node"):
                continue
            given = {f"node.{alias.name}" for alias in item.names} if item.module == "node" else {item.module}
            if own != "node" and item.module.startswith(own) or given <= NOUNS:
                continue
            if not all(alias.name.isupper() for alias in item.names):
                wrong.append(f"{relative(path)}:{item.lineno} imports {', '.join(sorted(given))}")
    assert not wrong


def protocols(package: str) -> dict[str, ast.ClassDef]:
    return {
        item.name: item
        for path in modules(package)
        for item in ast.walk(parsed(path))
        if isinstance(item, ast.ClassDef) and "Protocol" in map(ast.unparse, item.bases)
    }


@pytest.mark.extended
def test_nothing_is_reached_through_what_a_part_may_call():
    """No Protocol gives another one out, but for the world's port, which all parts have; a type checker does the
    rest."""
    known, wrong = protocols("node"), []
    for name, found in known.items():
        for item in found.body:
            said = item.returns if isinstance(item, ast.FunctionDef) else getattr(item, "annotation", None)
            names = {one.id for one in ast.walk(said) if isinstance(one, ast.Name)} if said is not None else set()
            wrong += [f"{name} gives out {one}" for one in names & set(known) - {"Runtime", "Timer"}]
    assert "Host" in known and not wrong


def test_parts_are_constructed_with_what_is_typed():
    wrong = []
    for path in parts():
        for item in ast.walk(parsed(path)):
            if not isinstance(item, ast.FunctionDef) or item.name != "__init__":
                continue
            for parameter in [*item.args.args[1:], *item.args.kwonlyargs]:
                said = "" if parameter.annotation is None else ast.unparse(parameter.annotation)
                if said in ("", "Any", "object") or parameter.arg == "core":
                    wrong.append(f"{relative(path)}:{item.lineno} is given {parameter.arg}: {said or 'anything'}")
            if item.args.vararg or item.args.kwarg:
                wrong.append(f"{relative(path)}:{item.lineno} is given whatever there is")
    assert not wrong


def test_a_reconciler_is_no_other_one_and_imports_none():
    """What several of them do is in modules of its own."""
    choices = tomllib.loads((ROOT / "node" / "schema" / "config.toml").read_text())["reconcile"]["choices"]
    made = {choice["part"].partition(":")[::2] for choice in choices.values()}
    wrong = []
    for path in modules("node/reconcile"):
        tree, own = parsed(path), module_name(path)
        wrong += [
            f"{relative(path)} imports {name}"
            for name in imported(tree, module_names("node")) - {own}
            if name in dict(made)
        ]
        wrong += [
            f"{relative(path)}: {item.name} has a base"
            for item in ast.walk(tree)
            if isinstance(item, ast.ClassDef) and (own, item.name) in made and item.bases
        ]
    assert len(made) > 4 and not wrong


def is_private(name: str) -> bool:
    """What a NamedTuple has besides is public."""
    return (
        name.startswith("_")
        and not name.startswith("__")
        and name not in {"_", "_asdict", "_fields", "_make", "_replace"}
    )


@cache
def private_names(found: ast.ClassDef) -> set[str]:
    """Those that a class defines: its methods, and what is assigned in it."""
    names = set()
    for item in ast.walk(found):
        if isinstance(item, ast.FunctionDef | ast.AsyncFunctionDef):
            names.add(item.name)
        elif isinstance(item, ast.Attribute | ast.Name) and isinstance(item.ctx, ast.Store):
            names.add(item.attr if isinstance(item, ast.Attribute) else item.id)
    return set(filter(is_private, names))


@cache
def classes(path: Path) -> list[ast.ClassDef]:
    return [item for item in ast.walk(parsed(path)) if isinstance(item, ast.ClassDef)]


def private_uses(tree: ast.AST) -> Iterator[ast.Attribute]:
    yield from (item for item in ast.walk(tree) if isinstance(item, ast.Attribute) and is_private(item.attr))


@pytest.mark.extended
def test_no_module_uses_the_private_names_of_others():
    """`other._name`, where some class of the packages has that name and none of this module has it."""
    paths = [path for package in PACKAGES for path in modules(package)]
    known = set().union(*(private_names(found) for path in paths for found in classes(path)))
    wrong = []
    for path in paths:
        own = set().union(*map(private_names, classes(path)))
        wrong += [
            f"{relative(path)}:{item.lineno} uses {ast.unparse(item)}"
            for item in private_uses(parsed(path))
            if item.attr in known - own and ast.unparse(item.value) not in ("self", "cls", "super()")
        ]
    assert not wrong


def test_nothing_private_of_a_base_is_used_or_replaced_by_reconcilers_and_their_variants():
    """Those of the papers' evaluation and the mutants of the tests: they are other compositions, or replace what is
    public."""
    known = {found.name: found for package in PACKAGES for path in modules(package) for found in classes(path)}
    inside = set().union(*(private_names(found) for path in modules("node/reconcile") for found in classes(path)))
    wrong = []
    for path in [path for place in SEALED for path in sorted(ROOT.glob(place))]:
        for found in classes(path):
            bases, inherited = [ast.unparse(base).rpartition(".")[2] for base in found.bases], set()
            for base in bases:  # grows
                if base in known:
                    inherited |= private_names(known[base])
                    bases += [ast.unparse(one).rpartition(".")[2] for one in known[base].bases]
            names = private_names(found) | {
                item.attr for item in private_uses(found) if ast.unparse(item.value) in ("self", "super()")
            }
            wrong += [f"{relative(path)}: {found.name} has {name} of its base" for name in names & inherited]
        if path.is_relative_to(ROOT / "tests"):
            wrong += [
                f"{relative(path)}:{item.lineno} uses {ast.unparse(item)}"
                for item in private_uses(parsed(path))
                if item.attr in inside and "reconciler" in ast.unparse(item.value)
            ]
    assert not wrong


def test_subcommands_import_what_is_heavy_inside():
    wrong = []
    for path in modules("cli"):
        for item in parsed(path).body:
            for line, name in imports(item) if isinstance(item, ast.Import | ast.ImportFrom) else ():
                if name.partition(".")[0] not in sys.stdlib_module_names | {"cli"}:
                    wrong.append(f"{relative(path)}:{line} imports {name} at its top")
    assert not wrong


def test_the_set_up_needs_only_the_standard_library():
    used = {name.partition(".")[0] for path in modules("cli/bootstrap") for _, name in imports(parsed(path))}
    assert used - sys.stdlib_module_names == {"cli"}


def test_generated_files_are_current():
    stale = [path.name for path, text in generate.files().items() if path.read_text(encoding="utf-8") != text]
    assert not stale, "run `python -m roamcast.node.schema.generate`"


def test_no_file_names_a_machine_or_a_registry():
    # in two parts each, so that this file is no finding
    signs = ["/wo" "rk/", "/ro" "ot/", "pypi" ".org",
             "python" "hosted", "deb.deb" "ian.org", "snapshot.deb" "ian.org", "npmjs" ".org"]  # fmt: skip
    found = re.compile("|".join(re.escape(sign) for sign in signs))
    wrong = []
    for path in tracked_files():
        try:
            text = path.read_text()
        except UnicodeDecodeError:
            continue
        wrong += [
            f"{relative(path)}:{text.count(chr(10), 0, match.start()) + 1}: {match.group()}"
            for match in found.finditer(text)
        ]
    assert not wrong
