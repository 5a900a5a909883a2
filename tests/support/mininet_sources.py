"""A small git repository in place of Mininet-WiFi's."""

import subprocess
from pathlib import Path

from roamcast.emulation.worlds.mininet import installation, sources

FILES = {"mn_wifi/net.py": "", "mininet/util.py": ""}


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
    """Make the repository in `folder`, and pin it. It has a later commit, which adds the file `later`."""
    repository = folder / "mininet-wifi"
    pinned = commit(repository, FILES)
    commit(repository, {"later": ""})
    for module in (installation, sources):
        monkeypatch.setattr(module, "URL", repository.as_uri())
        monkeypatch.setattr(module, "COMMIT", pinned)
