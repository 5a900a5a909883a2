"""Fetching Mininet-WiFi, with the real git on a small repository."""

import os
import subprocess
from pathlib import Path

import pytest

from roamcast.emulation.worlds.mininet import installation, sources
from roamcast.emulation.worlds.mininet.sources import SourceError
from tests.support import mininet_sources

pytestmark = pytest.mark.needs("git")


@pytest.fixture(autouse=True)
def makers(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(installation, "OWN_CLONE", tmp_path / "opt")
    monkeypatch.chdir(tmp_path)
    mininet_sources.publish(tmp_path / "makers", monkeypatch)


def test_the_pinned_commit_is_installed_and_then_precedes_the_users_clone(tmp_path):
    assert installation.clone_folder() == tmp_path / "opt"
    for _ in range(2):
        sources.install()
    assert sorted(os.listdir(installation.clone_folder())) == ["mininet", "mn_wifi"]
    assert len(os.listdir(tmp_path / "cache/roamcast/mininet")) == 1


@pytest.mark.parametrize("options", [[], ["--bare"]])
def test_a_local_clone_serves_whatever_its_state_and_owner(options):
    subprocess.run(["git", "clone", "-q", *options, "makers/mininet-wifi", "my copy"], check=True)
    Path("makers").rename("unreachable")
    if os.geteuid() == 0:
        subprocess.run(["chown", "-R", "65534", "my copy"], check=True)
    sources.check_copy(Path("my copy"))
    sources.install(Path("my copy"))
    assert sorted(os.listdir(installation.cache_folder())) == ["mininet", "mn_wifi"]


def test_a_failed_fetch_names_its_remedy_and_the_next_one_starts_afresh():
    mininet_sources.commit(Path("another"), {"README": ""})
    with pytest.raises(SourceError, match=f"cannot fetch commit {installation.COMMIT[:9]} .* that has this commit"):
        sources.install(Path("another"))
    Path("makers").rename("copies")
    with pytest.raises(SourceError, match="check the network, or clone .* --mininet-wifi DIR"):
        sources.install()
    folder = installation.cache_folder()
    assert not folder.exists()
    sources.install(Path("copies/mininet-wifi"))
    assert list(folder.parent.iterdir()) == [folder]


@pytest.mark.parametrize(("name", "fragment"), [("a:b", "colon"), ("makers/mininet-wifi/later", "Not a directory")])
def test_an_unusable_cache_is_refused(tmp_path, monkeypatch, name, fragment):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / name))
    with pytest.raises(SourceError, match=f"{fragment}.*set XDG_CACHE_HOME"):
        sources.install()
