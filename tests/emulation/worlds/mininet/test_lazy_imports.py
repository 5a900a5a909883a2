"""Mininet-WiFi's libraries are imported when they are used, and not before."""

import subprocess
import sys

from roamcast.emulation.worlds.mininet.installation import IMPORTS

FILES = {
    "mininet/util.py": "",
    "bitstring.py": "print('loaded'); SIZE = 8; BitArray = str",
    "mn_wifi/net.py": """
import bitstring, matplotlib.pyplot as plt
from bitstring import BitArray
from FlightRadar24 import FlightRadar24API
from mininet.util import fmtBps
plt.style.use("any")
""",
}
USE = """
from mn_wifi import net
print(net.plt.fignum_exists(1))
print(net.BitArray(1), net.bitstring.SIZE)
net.FlightRadar24API()
"""


def test_a_library_is_needed_only_by_the_code_that_uses_it(tmp_path):
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    command = [sys.executable, "-SE", "-c", IMPORTS.read_text() + USE]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.stdout == "False\nloaded\n1 8\n"
    assert done.stderr.endswith("No module named 'FlightRadar24'\n")
