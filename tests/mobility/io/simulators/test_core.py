"""CORE's scenarios in XML and .imn."""

import pytest

from roamcast import mobility
from tests.support.inputs.traces import (
    read,
    refusal,
    sample,
)


def test_both_formats_agree_with_the_mobility_script():
    new, old = sample("core/patrol.xml"), sample("core/patrol.imn")
    assert new.names == old.names == ["1", "3", "4"]
    assert (new.positions(0) == old.positions(0)).all()
    assert (new.positions(0)[1:] == sample("ns2/core_patrol.scen").positions(0)).all()
    assert "core_patrol.scen" in new.summary()
    assert "core_patrol.scen" in old.summary()


@pytest.mark.parametrize("script", ["file=walk.scen", "scriptfile\nwalk.scen"])
def test_the_mobility_script_of_an_imn_is_named_in_both_forms(tmp_path, script):
    router = "node n1 {\ntype router\niconcoords {100 100}\n}\n"
    (tmp_path / "x.imn").write_text(f"{router}node n2 {{\ntype wlan\nnetwork-config {{\n{script}\n}}\n}}\n")
    assert 'script "walk.scen"' in mobility.read(tmp_path / "x.imn").summary()


def test_a_repeated_or_unclosed_node_is_refused(tmp_path):
    assert ':4: found host "1" a second time' in refusal(tmp_path, "node n1 {\n iconcoords {1 2}\n}\n" * 2)
    assert ":1: found a block without its closing brace" in refusal(tmp_path, "node n1 {\n iconcoords {1 2}\n")


def test_a_device_keeps_its_height_and_networks_are_counted(tmp_path):
    devices = '<devices><device id="3"><position x="1" y="2" z="5"/></device></devices>'
    movement = read(tmp_path, f'<scenario><networks><network id="1"/></networks>{devices}</scenario>')
    assert (movement.names, movement.positions(0).tolist()) == (["3"], [[1, 2, 5]])
    assert movement.assumptions == ("network nodes skipped (1)", "1 pixel read as 1 m")
