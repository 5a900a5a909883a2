"""Errors when loading mac80211_hwsim and joining a network."""

import os

import pytest

from roamcast.emulation.worlds.hwsim import radio
from tests.support import runs
from tests.support.command import here
from tests.support.namespace import in_new_namespace


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to make a network namespace")
def test_a_radio_that_never_joins_is_reported():
    output = in_new_namespace(lambda: radio.await_carrier("lo", 0.1))  # down, as it is in a new namespace
    assert output.startswith("NotJoined: its radio lo did not join the ad hoc network in 0.1 s")
    assert "netns" in output
    radio.await_carrier("lo", 0.1)


absent = pytest.mark.skipif(radio._is_loaded(), reason="mac80211_hwsim is loaded here")


@absent
@pytest.mark.skipif(os.geteuid() != 0, reason="an ordinary user is told to load the module")
@pytest.mark.parametrize(
    ("modprobe", "fragment"),
    [
        (None, "needs modprobe; on Debian or Ubuntu: sudo apt install kmod"),
        (
            "#!/bin/sh\necho 'modprobe: FATAL: Module mac80211_hwsim not found.' >&2\nexit 1\n",
            f"this kernel ({os.uname().release}) has no mac80211_hwsim (FATAL: Module mac80211_hwsim not found.",
        ),
        ("#!/bin/sh\nexit 0\n", "is loaded but does not answer"),
    ],
)
def test_a_kernel_without_the_module_suggests_the_guest(tmp_path, monkeypatch, modprobe, fragment):
    if modprobe is not None:
        (tmp_path / "modprobe").write_text(modprobe)
        (tmp_path / "modprobe").chmod(0o755)
    monkeypatch.setattr(radio.programs, "search_path", lambda: str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    done = here("run", runs.LIBRARY / "chain-5.toml", "--world", "hwsim", "--no-analysis", "--out", "run", cwd=tmp_path)
    assert done.returncode == 2
    assert not (tmp_path / "run").exists()
    assert fragment in done.stderr
    assert "`roamcast guest build`" in done.stderr
