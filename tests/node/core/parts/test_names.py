"""Nothing in the node or the analysis depends on the name of a part."""

import pytest

from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema import config
from tests.digests import cases, runs
from tests.node.support.plugins import loaded, selecting

KEYS = config.builtin_keys()
BUILT_IN = [(key, name) for key in config.PLUGIN_KEYS for name, choice in KEYS[key].choices.items() if choice.part]
PUBLIC_BASE = "node.strategies.strategy:SubscriptionStrategy"


def subclass(folder, key, name, part, entry=""):
    """Write a plug-in whose name is as long as the built-in one's, because some nodes send it."""
    module, _, cls = part.partition(":")
    (folder / "mine.py").write_text(
        f"from roamcast.{module} import {cls}\n"
        f"class Mine({cls}): pass\n"
        f"PARTS = {{{key!r}: {{{name.upper()!r}: {{'part': Mine, 'doc': '', {entry}}}}}}}\n"
    )
    return folder / "mine.py"


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("key", "name", "part"),
    [*((key, name, KEYS[key].choices[name].part) for key, name in BUILT_IN), ("strategy", "subscription", PUBLIC_BASE)],
)
def test_an_empty_subclass_gives_the_same_tables(tmp_path, key, name, part):
    original = cases._in_context(
        {key: name} | ({"tree": "none"} if "links" in KEYS[key].choices[name].excludes else {})
    )
    expected = runs.analyse(original)
    with loaded(subclass(tmp_path, key, name, part)):
        assert runs.analyse(selecting(original, **{key: name.upper()})) == expected


def test_a_plugin_that_lists_what_it_supplies_counts_as_no_built_in_strategy(tmp_path):
    with loaded(subclass(tmp_path, "strategy", "own", PUBLIC_BASE, "'supplies': ['announcements']")):
        settings = NodeConfig(strategy="OWN")
        plugins.check(settings)
        assert (settings.base_strategy, settings.is_active("overhearing")) == ("OWN", False)
        assert "tables" not in settings.features()


def test_no_setting_replaces_the_class_of_a_plugin(tmp_path):
    with loaded(subclass(tmp_path, "strategy", "heir", PUBLIC_BASE)):
        assert NodeConfig(strategy="HEIR").is_active("overhearing")
        assert not NodeConfig(strategy="HEIR", location_tables=True).is_active("location_tables")
        assert [key for key, *_ in NodeConfig(strategy="HEIR", advertisements="on").conflicts()] == ["advertisements"]
