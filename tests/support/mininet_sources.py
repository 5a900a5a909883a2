"""Two small git repositories in place of Mininet-WiFi's and wmediumd's."""

import subprocess
from pathlib import Path

from roamcast.emulation.worlds.mininet import installation, sources

FILES = {
    "MININET_WIFI": {"mn_wifi/net.py": "", "mininet/util.py": ""},
    "WMEDIUMD": {"wmediumd/Makefile": "wmediumd:\n\tprintf '#!/bin/sh\\n# $(CC)\\n' >$@\n\tchmod +x $@\n"},
}


def commit(repository: Path, files: dict[str, str]) -> str:
    """Add files to a repository, which may be new, and return the commit's hash."""
    for name, text in files.items():
        (repository / name).parent.mkdir(parents=True, exist_ok=True)
        (repository / name).write_text(text)
    git = ["git", "-C", repository, "-c", "user.name=test", "-c", "user.email=test@localhost"]
    for arguments in (["init", "-q"], ["add", "."], ["commit", "-qm", "Add files"]):
        subprocess.run([*git, *arguments], check=True)
    return subprocess.check_output([*git, "rev-parse", "HEAD"], text=True).strip()


def publish(folder: Path, monkeypatch) -> None:
    """Make the repositories in `folder`, and pin them. Each has a later commit, which adds the file `later`."""
    for constant, files in FILES.items():
        name = getattr(installation, constant).name
        source = installation.Source(name, (folder / name).as_uri(), commit(folder / name, files))
        commit(folder / name, {"later": ""})
        for module in (installation, sources):
            monkeypatch.setattr(module, constant, source)
