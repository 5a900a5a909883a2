"""`roamcast.mininet` in a Python without Roamcast's dependencies. test_user_networks.py covers whole runs."""

import subprocess
import sys

import pytest

from tests.support.checkout import copy_checkout, lose_symlinks


@pytest.mark.extended
@pytest.mark.parametrize("symlinks", ["missing", "text files", "folders"])
def test_a_copy_that_lost_its_symlinks_finds_the_driver_and_the_launcher(tmp_path, symlinks):
    lose_symlinks(copy_checkout(tmp_path), symlinks)
    program = "from roamcast import mininet; print(mininet._load('driver').__file__, *mininet._command())"
    output = subprocess.check_output([sys.executable, "-ES", "-c", program], cwd=tmp_path / "src", text=True)
    assert output == f"{tmp_path}/emulation/worlds/mininet/driver.py {tmp_path}/roamcast\n"
