"""Rules on the source code that import-linter (pyproject.toml), ruff and mypy cannot express."""

import ast
import re
import sys
from collections.abc import Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from roamcast.node.core.routing.strategy import Strategy
from roamcast.node.schema import generate
from roamcast.node.strategies import strategy
from tests.support.checkout import PACKAGES, ROOT, node_modules, relative, tracked_files

# These may use sockets, threads and the clock.
NODE_IO = ("node/host/", "node/client/", "extensions/deployment/")
IO_MODULES = {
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
RECONCILER_VARIANTS = (
    "node/reconcile/*.py",
    "extensions/papers/experiments/**/*.py",
    "tests/node/reconcile/*.py",
    "tests/node/support/reconcile/faulty_reconcilers.py",
)


def modules(package: str) -> list[Path]:
    return sorted((ROOT / package).rglob("*.py"))


@cache
def parsed(path: Path) -> ast.Module:
    """Return the syntax tree, with imports named like their files: `node.wire` for `roamcast.node.wire`."""
    source = path.read_text().replace("from roamcast import ", "import ")
    return ast.parse(re.sub(r"\b(from|import) roamcast\.", r"\1 ", source))


def imports(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """Yield (line, dotted name) for each import, including importlib calls with a literal name."""
    for item in ast.walk(tree):
        if isinstance(item, ast.Import):
            yield from ((item.lineno, alias.name) for alias in item.names)
        elif isinstance(item, ast.ImportFrom):
            assert item.level == 0, f"line {item.lineno}: packages are imported by their full names"
            yield item.lineno, item.module or ""
        elif isinstance(item, ast.Call) and item.args and isinstance(item.args[0], ast.Constant):
            if isinstance(item.args[0].value, str) and "import_" in ast.unparse(item.func):
                yield item.lineno, item.args[0].value


@pytest.mark.extended
def test_no_import_cycles():
    """Imports inside functions and for type checkers count too."""
    names = product_modules()
    order = TopologicalSorter({name: imported(parsed(path), names) - {name} for name, path in names.items()})
    try:
        order.prepare()
    except CycleError as error:
        pytest.fail(" -> ".join(error.args[1]))


def product_modules() -> dict[str, Path]:
    """Return the file of each module, by its name below `roamcast`. The root package itself is "roamcast"."""
    source = ROOT / "src/roamcast"
    files = {path.relative_to(source): path for path in source.rglob("*.py")}
    files |= {path.relative_to(ROOT): path for package in PACKAGES for path in modules(package)}
    names = {".".join(file.with_suffix("").parts).removesuffix(".__init__"): path for file, path in files.items()}
    names["roamcast"] = names.pop("__init__")
    return names


def imported(tree: ast.AST, names: dict[str, Path]) -> set[str]:
    """Return the modules among `names` that the tree imports."""
    found = set()
    for item in ast.walk(tree):
        if isinstance(item, ast.Import):
            found |= {alias.name for alias in item.names}
        elif isinstance(item, ast.ImportFrom):
            parts = {f"{item.module}.{alias.name}" for alias in item.names}
            found |= parts & names.keys() or {item.module}
    return found & names.keys()


def test_importing_the_schema_loads_no_other_module_of_the_node():
    assert not list(imports(parsed(ROOT / "node" / "__init__.py")))


@pytest.mark.extended
def test_the_node_needs_only_cbor2_trio_and_anyio():
    wrong = []
    for path in node_modules():
        allowed = sys.stdlib_module_names | {"node", "errors", "installed", "migrations", "toml_file", "cbor2"}
        if relative(path).startswith("extensions/"):
            allowed |= {"extensions"}
        if relative(path).startswith(NODE_IO):
            allowed |= {"trio"}
        if relative(path) == "node/client/asynchronous.py":
            allowed |= {"anyio"}
        if relative(path) == "node/mypyc.py":
            allowed |= {"mypy_extensions"}  # only for type checkers
        if relative(path) == "extensions/deployment/mqtt/connection.py":
            allowed |= {"paho"}  # an optional extra
        if relative(path) in ("node/core/link/auth/signing.py", "node/schema/encryption.py"):
            allowed |= {"cryptography"}  # an optional extra
        for line, name in imports(parsed(path)):
            if name.partition(".")[0] not in allowed:
                wrong.append(f"{relative(path)}:{line} imports {name}")
    assert not wrong


@pytest.mark.extended
def test_the_protocols_use_no_io_clock_or_global_randomness():
    wrong = []
    for path in node_modules():
        if relative(path).startswith(NODE_IO):
            continue
        tree = parsed(path)
        wrong += [
            f"{relative(path)}:{line} imports {name}"
            for line, name in imports(tree)
            if name.partition(".")[0] in IO_MODULES
        ]
        for item in ast.walk(tree):  # `random.Random` is a type; `random.random()` is the global generator
            if isinstance(item, ast.Attribute) and ast.unparse(item).startswith("random."):
                if ast.unparse(item).split(".")[1] != "Random":
                    wrong.append(f"{relative(path)}:{item.lineno} uses {ast.unparse(item)}")
    assert not wrong


def is_private(name: str) -> bool:
    """The underscore methods of NamedTuple are public."""
    return (
        name.startswith("_")
        and not name.startswith("__")
        and name not in {"_", "_asdict", "_fields", "_make", "_replace"}
    )


@cache
def private_names(found: ast.ClassDef) -> set[str]:
    """Return the private methods and attributes that a class defines."""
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
    """Flags `other._name` if a class in another module defines that name, and no class in this module does."""
    paths = [path for package in PACKAGES for path in modules(package)]
    known = set().union(*(private_names(found) for path in paths for found in classes(path)))
    known.discard("_actions")  # also argparse's only list of a parser's options
    # The node's side of a part, which is private only to keep it from plug-ins and their reference.
    known -= {f"_attach_{name}" for name in ("services", "tree", "sessions", "node")}
    known -= {"_record_declarations", "_beacon_envelopes"}
    wrong = []
    for path in paths:
        own = set().union(*map(private_names, classes(path)))
        wrong += [
            f"{relative(path)}:{item.lineno} uses {ast.unparse(item)}"
            for item in private_uses(parsed(path))
            if item.attr in known - own and ast.unparse(item.value) not in ("self", "cls", "super()")
        ]
    assert not wrong


@pytest.mark.extended
def test_reconciler_variants_use_no_private_names_of_their_bases():
    known = {found.name: found for package in PACKAGES for path in modules(package) for found in classes(path)}
    inside = set().union(*(private_names(found) for path in modules("node/reconcile") for found in classes(path)))
    wrong = []
    for path in [path for place in RECONCILER_VARIANTS for path in sorted(ROOT.glob(place))]:
        for found in classes(path):
            bases = [ast.unparse(base).rpartition(".")[2] for base in found.bases]
            inherited = set()
            for base in bases:  # the list grows during iteration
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


@pytest.mark.parametrize("folder", ["node/repair", "node/handoff", "docs/examples/own-parts"])
def test_repairs_and_handoffs_use_only_the_public_interface(folder):
    documented = set(re.findall(r"`(\w+)", (ROOT / "docs/reference/parts.md").read_text()))
    paths = [path for path in modules(folder) if path.name != "__init__.py"]
    nodes = [item for path in paths for item in ast.walk(parsed(path))]
    attributes = [item for item in nodes if isinstance(item, ast.Attribute)]
    own = {item.name for item in nodes if isinstance(item, ast.FunctionDef)}
    own |= {item.id for item in nodes if isinstance(item, ast.Name) and isinstance(item.ctx, ast.Store)}
    own |= {item.attr for item in attributes if isinstance(item.ctx, ast.Store) and ast.unparse(item.value) == "self"}
    used = {item.attr for item in attributes if ast.unparse(item.value) in ("self", "search", "request", "move")}
    assert used
    assert used - own <= documented
    imported = {name for path in paths for _, name in imports(parsed(path))}
    foreign = {name for name in imported if name.partition(".")[0] not in sys.stdlib_module_names}
    assert all(name.startswith(("node.repair", "node.handoff", "node.parts")) for name in foreign)


def test_mesh_strategies_and_the_example_use_only_the_public_interface():
    files = [f"strategies/mesh/{name}.py" for name in ("base", "forwarding", "subscribers")]
    files += ["core/routing/services.py", "core/routing/strategy.py", "core/parts/part.py"]
    bases = [found for file in files for found in classes(ROOT / "node" / file)]
    internal = {"table", "links", "hop_handlers", "routed_handlers", "message", *vars(Strategy)}.union(
        *map(private_names, bases)
    )
    examples = [*modules("docs/examples/prophet"), *modules("extensions/rivals/protocols")]
    for path in [
        ROOT / "extensions/papers/routing/structureless.py",
        ROOT / "extensions/papers/routing/semi_probabilistic.py",
        *examples,
    ]:
        used = {name for _, name in imports(parsed(path)) if name.partition(".")[0] not in sys.stdlib_module_names}
        assert path not in examples or used <= {"node.strategies.strategy"}, path
        statements = [item for item in parsed(path).body if isinstance(item, ast.ImportFrom) and item.module in used]
        assert {alias.name for item in statements for alias in item.names} <= set(strategy.__all__), path
        assert not internal & {item.attr for item in ast.walk(parsed(path)) if isinstance(item, ast.Attribute)}, path


def test_subcommands_import_libraries_lazily():
    allowed = sys.stdlib_module_names | {"cli", "compiled", "errors", "installed", "util"}
    wrong = []
    for path in [*modules("cli"), *ROOT.glob("extensions/*/commands/**/*.py")]:
        if path.name in ("wheel_hook.py", "mypyc_setup.py", "float_sums.py"):  # only builds load them
            continue
        for item in parsed(path).body:
            for line, name in imports(item) if isinstance(item, ast.Import | ast.ImportFrom) else ():
                is_command = re.match(r"extensions\.\w+\.commands\b", name)
                if name.partition(".")[0] not in allowed and not is_command:
                    wrong.append(f"{relative(path)}:{line} imports {name} at its top")
    assert not wrong


def test_the_set_up_needs_only_the_standard_library():
    used = {name.partition(".")[0] for path in modules("cli/bootstrap") for _, name in imports(parsed(path))}
    assert used - sys.stdlib_module_names == {"cli", "errors"}


def test_no_module_imports_a_test_module():
    """Shared helpers belong in a `support` package. A text search is much faster than parsing every test."""
    statement = re.compile(r"(?:from|import) tests\b[\w.]*(?: import (?:\([^)]*|.*))?")
    wrong = [
        f"{relative(path)} imports {name}"
        for path in modules("tests")
        for found in statement.findall(path.read_text())
        for name in re.findall(r"\btest_\w+", found)
        if name != path.stem  # a test's subprocess may import the test's own module
    ]
    assert not wrong


@pytest.mark.extended
def test_no_loop_runs_over_a_conditional_expression():
    """`for item in items if condition else ()` hides an `if`. Write the `if`, or name the value before the loop."""
    wrong = []
    for path in product_modules().values():
        for loop in ast.walk(parsed(path)):
            if not isinstance(loop, (ast.For, ast.AsyncFor, ast.comprehension)):
                continue
            if any(isinstance(item, ast.IfExp) for item in ast.walk(loop.iter)):
                wrong.append(f"{relative(path)}:{loop.iter.lineno}")
    assert not wrong


def test_generated_files_are_current():
    stale = [path.name for path, text in generate.files().items() if path.read_text(encoding="utf-8") != text]
    assert not stale, "run `python -m roamcast.node.schema.generate`"


def test_no_file_names_a_machine_or_a_registry():
    # split, so that this file does not match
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
