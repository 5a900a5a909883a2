"""Which modules count as a plugin's code, and so decide whether a stored result is still valid."""

import hashlib
import sys

import pytest

from roamcast.node.schema import plugins

KIND = ("roamcast.no_such_group", "MY_PLUGINS", "PARTS")
FILES = {
    "mine_flat.py": "import mine_indirect, json",
    "mine_indirect.py": "import mine_flat, numpy, roamcast.errors",
    "mine_package/__init__.py": "",
    "mine_package/sibling.py": "from . import limits",
    "mine_package/limits.py": "def fail():\n    raise ValueError('too far')",
    "mine_package/inner/__init__.py": "",
    "mine_package/inner/deep.py": "from ..limits import fail\ndef call():\n    fail()",
    "limits.py": "",  # never imported
}
PACKAGE = ["mine_package/__init__.py", "mine_package/limits.py"]


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Return a function that loads a plugin with this source, beside FILES."""
    monkeypatch.setattr(sys, "path", list(sys.path))
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)

    def from_source(source):
        (tmp_path / "plugin.py").write_text(f"PARTS = ()\n{source}")
        return plugins.load(KIND, str(tmp_path / "plugin.py"))[0]

    yield from_source
    for name in [name for name in sys.modules if name.startswith("mine_")]:
        del sys.modules[name]


@pytest.mark.parametrize(
    ("source", "modules"),
    [
        ("import json", []),
        ("def later():\n    import mine_flat", ["mine_flat.py", "mine_indirect.py"]),
        ("from mine_package import sibling", [*PACKAGE, "mine_package/sibling.py"]),
        ("import mine_package.inner.deep", [*PACKAGE, "mine_package/inner/__init__.py", "mine_package/inner/deep.py"]),
    ],
    ids=["library", "within a function", "relative", "from the parent package"],
)
def test_an_edit_counts_exactly_in_the_modules_that_a_plugin_imports(load, tmp_path, source, modules):
    plugin = load(source)
    assert sorted(plugin.modules()) == sorted(tmp_path / name for name in modules)
    for name in FILES:
        digest = plugins.source_digest(plugin)
        (tmp_path / name).write_text(FILES[name] + "\nEDITED = True")
        assert plugin.is_stale() == (name in modules), name
        plugins._imported.cache_clear()  # as in the next process
        assert (plugins.source_digest(plugin) != digest) == (name in modules), name


def test_an_error_is_located_from_the_innermost_module_outwards(load, tmp_path):
    with pytest.raises(plugins.PluginError) as refused:
        load("from mine_package.inner import deep\ndeep.call()")
    places = "mine_package/limits.py:2, called from mine_package/inner/deep.py:3, called from plugin.py:3"
    assert f"(ValueError: too far, at {places})" in str(refused.value).replace(f"{tmp_path}/", "")


def test_a_plugin_gives_its_source_only_while_the_file_is_unchanged(load, tmp_path):
    plugin = load("")
    source = b"PARTS = ()\n"
    digest = hashlib.sha256(source).hexdigest()
    assert plugin.manifest_entry() == {"name": "plugin", "from": "plugin.py", "file": "plugin.py", "sha256": digest}
    assert (plugin.text(), plugin.is_installed(), plugins.source_digest(plugin)) == (source, False, digest)
    versions = [plugin._replace(source=f"mine {version}") for version in (1, 2)]
    assert len({digest, *map(plugins.source_digest, versions)}) == 3
    (tmp_path / "plugin.py").write_text("PARTS = []")
    assert plugin.is_stale()
    with pytest.raises(plugins.PluginError, match="has changed since it was loaded"):
        plugin.text()


@pytest.mark.parametrize(
    ("name", "error"),
    [("absent.py", "cannot be read"), ("notes.txt", "not a Python file"), ("limits.py", "found no PARTS")],
)
def test_a_file_that_is_no_plugin_is_named_with_its_variable(load, tmp_path, name, error):
    (tmp_path / "notes.txt").write_text("")
    with pytest.raises(plugins.PluginError, match=f"^MY_PLUGINS: .*{name}: {error}"):
        plugins.load(KIND, str(tmp_path / name))
