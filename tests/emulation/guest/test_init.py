"""The file systems of a guest. A list stands for the kernel."""

from pathlib import Path
from unittest.mock import Mock

from roamcast.emulation.guest import init
from roamcast.emulation.linux import kernel


def test_an_outer_folder_is_mounted_first_and_only_the_shares_are_writable(tmp_path, monkeypatch):
    mounts = []
    monkeypatch.setattr(init, "os", Mock())
    monkeypatch.setattr(init, "Path", Mock())
    monkeypatch.setattr(
        kernel, "mount", lambda source, target, kind, flags=0, **_: mounts.append((target, kind, flags))
    )
    init._mount([tmp_path / "lib/out", tmp_path / "run"], [tmp_path / "lib"], 1000)
    after_tmp = mounts[mounts.index(("/tmp", "overlay", 0)) + 1 :]
    assert [(Path(target).relative_to(tmp_path).as_posix(), *rest) for target, *rest in after_tmp] == [
        ("lib", "hostfs", 0),
        ("lib", "none", kernel.MS_REMOUNT | kernel.MS_BIND | kernel.MS_RDONLY),
        ("lib/out", "hostfs", 0),
        ("run", "hostfs", 0),
    ]
