"""The registry of worlds is complete, and loads each world lazily."""

import subprocess
import sys
from typing import get_args

import pytest

from roamcast.emulation import worlds
from roamcast.topologies.scenario.schema.run import Run
from tests.support.command import ENVIRONMENT


def test_every_world_that_a_scenario_may_name_is_in_the_table():
    assert set(worlds.WORLDS) == set(get_args(Run.model_fields["world"].annotation))


@pytest.mark.expensive
@pytest.mark.parametrize("name", worlds.WORLDS)
def test_a_world_imports_no_unrelated_world(name):
    code = "import sys; from roamcast.emulation import worlds; worlds.named(sys.argv[1]); print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", code, name], text=True, env=ENVIRONMENT).split()
    loaded = {module.removeprefix("roamcast.emulation.") for module in modules}
    expected = {name, "hwsim"} if name == "mininet" else {name}
    assert {world for world in worlds.WORLDS if f"worlds.{world}" in loaded} == expected
    assert {"linux", "realtime"} & loaded == (set() if name == "sim" else {"linux", "realtime"})
