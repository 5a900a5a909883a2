"""The rules for compiled modules, on the checkout and on small sources that break them."""

import subprocess
import sys
from textwrap import dedent

import pytest

from roamcast import compiled
from roamcast.cli.compiler import build, rules

BASES = """
class Closed:
    pass

@mypyc_attr(allow_interpreted_subclasses=True)
class Open:
    shared: ClassVar[int] = 0
    copied = 0

class Refusal(ValueError):
    pass
"""


def violations(root, native="", plain=""):
    """Check a compiled and an uncompiled module, which may import BASES from the package `roamcast.node`."""
    texts = {
        "__init__": "from roamcast.node.bases import Closed, Open",
        "bases": BASES,
        "native": native,
        "plain": plain,
    }
    (root / "node").mkdir()
    for name, text in texts.items():
        (root / f"node/{name}.py").write_text(dedent(text).lstrip())
    return rules.violations(root, [root / "node/bases.py", root / "node/native.py"], root.rglob("*.py"))


@pytest.mark.extended
def test_the_checkout_follows_the_rules():
    build.check_rules()


def test_except_clauses_of_one_compiled_function_need_different_names(tmp_path):
    source = """
        def handle():
            try:
                pass
            except OSError as error:
                pass
            except KeyError as other:
                def inner():
                    try:
                        pass
                    except IndexError as error:
                        pass
            for _ in range(2):
                try:
                    pass
                except OSError as error:
                    pass
                except (ValueError, OSError) as error:
                    pass
    """
    (found,) = violations(tmp_path, native=source, plain=source)
    assert found.startswith("node/native.py:17: `error` already names OSError")


@pytest.mark.parametrize(
    ("source", "problem"),
    [
        ("from roamcast.node.bases import Closed\nclass A(Closed): pass", "A extends the compiled Closed"),
        ("from roamcast.node import Closed as Base\nclass A(Base[int]): pass", "A extends the compiled Closed"),
        ("from roamcast.node import bases\nclass A(bases.Closed): pass", "A extends the compiled Closed"),
        ("from roamcast.node import Open\nclass A(Open): copied = 1", "A overrides `copied`"),
        ("from roamcast.node import Open\nclass A(Open): pass\nclass B(A): copied: int = 1", "B overrides `copied`"),
        ("from roamcast.node import Open\nclass A(Open): shared = 1", None),
        ("from roamcast.node.bases import Refusal\nclass A(Refusal): pass", None),
    ],
)
def test_an_uncompiled_subclass_needs_a_prepared_base(tmp_path, source, problem):
    found = violations(tmp_path, native=source, plain=source)
    assert [line.startswith("node/plain.py:") and problem in line for line in found] == [True] * bool(problem)


@pytest.mark.parametrize(
    ("child", "is_refused"),
    [
        ("class B(A): pass", True),
        ("class B(A):\n    def __init__(self): pass", False),
        ("@mypyc_attr(allow_interpreted_subclasses=True)\nclass B(A): pass", False),
    ],
)
def test_a_closed_class_must_not_inherit_the_initializer_of_an_open_one(tmp_path, child, is_refused):
    base = "@mypyc_attr(allow_interpreted_subclasses=True)\nclass A:\n    def __init__(self): pass\n"
    found = violations(tmp_path, native=base + child)
    assert [line.startswith("node/native.py:4: B would run") for line in found] == [True] * is_refused


def test_a_broken_rule_stops_a_build_before_the_compiler(tmp_path, monkeypatch):
    violations(tmp_path, plain="from roamcast.node import Closed\nclass A(Closed): pass")
    (tmp_path / "cli/compiler").mkdir(parents=True)
    for name in (build.MODULE_LIST, build.SETUP_SCRIPT, build.MYPY_PLUGIN):
        (tmp_path / name).touch()
    (tmp_path / build.MODULE_LIST).write_text('include = ["node/bases.py"]\nexclude = []\n')
    monkeypatch.setattr(compiled, "SOURCES", tmp_path)
    monkeypatch.setattr(compiled, "BUILD", tmp_path / "build/compiled")
    with pytest.raises(build.BuildError, match="node/plain.py:2: .* before node/bases.py:1"):
        build.build()
    assert build.has_failed()


@pytest.mark.extended
def test_a_sum_over_a_generator_of_floats_is_refused(tmp_path):
    (tmp_path / "mypy.ini").write_text(f"[mypy]\nplugins = {compiled.SOURCES / build.MYPY_PLUGIN}\n")
    sums = ["sum(n / 2 for n in range(3))", "sum([n / 2 for n in range(3)])", "sum(n for n in range(3))"]
    sums += ["sum((n / 2 for n in range(3)), 0.0)", "share: float = sum(n > 1 for n in range(3)) / 3"]
    (tmp_path / "sums.py").write_text("\n".join(sums))
    done = subprocess.run([sys.executable, "-m", "mypy", "sums.py"], cwd=tmp_path, capture_output=True, text=True)
    errors = [line for line in done.stdout.splitlines() if "error:" in line]
    assert [(line.split(":")[1], "write sum([...])" in line) for line in errors] == [("1", True), ("4", True)], errors
