"""The files of this checkout, and copies of it for tests that change them."""

import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ("analysis", "cli", "emulation", "experiments", "extensions", "mobility", "node", "topologies")


def tracked_files() -> list[Path]:
    """Return the files that git tracks, or all source files if the checkout is not a clone."""
    if (ROOT / ".git").exists() and shutil.which("git"):
        command = ["git", "-c", f"safe.directory={ROOT}", "-C", ROOT, "ls-files", "-z"]
        paths = [ROOT / name for name in subprocess.check_output(command, text=True).split("\0")]
    else:
        paths = [
            path
            for name in (*PACKAGES, "src", "tests", "benchmarks", "docs", ".ci")
            for path in (ROOT / name).rglob("*")
        ]
        paths += ROOT.glob("*")
    return [path for path in paths if path.is_file() and "__pycache__" not in path.parts]


def relative(path: Path) -> str:
    """Return the path from the checkout's root."""
    return path.relative_to(ROOT).as_posix()


def node_modules() -> list[Path]:
    """Return the modules that a node and its programs load, including those of extensions."""
    skipped = ("extensions/papers/experiments/", "extensions/papers/commands/", "extensions/rivals/adapters/")
    folders = ("node", "extensions/papers", "extensions/rivals", "extensions/deployment/mqtt")
    paths = sorted(path for folder in folders for path in (ROOT / folder).rglob("*.py"))
    return [path for path in paths if not relative(path).startswith(skipped)]


def copy_checkout(target: Path, *extra_folders: str) -> Path:
    """Copy the product's source, the launcher and these folders into `target`, and return `target`."""
    for name in (*PACKAGES, "src", *extra_folders):
        # pytest's bytecode names the original files.
        shutil.copytree(ROOT / name, target / name, symlinks=True, ignore=shutil.ignore_patterns("*-pytest-*", "runs"))
    for name in ("pyproject.toml", "README.md", "roamcast", ".python-version"):
        shutil.copy2(ROOT / name, target)
    return target


def lose_symlinks(checkout: Path, result: str) -> None:
    """Damage a copy's symlinks as copying tools do: they become "missing", "text files" or stale "folders"."""
    for name in PACKAGES:
        link = checkout / "src/roamcast" / name
        shutil.rmtree(link, ignore_errors=True)  # if the original had lost its links already
        link.unlink(missing_ok=True)
        if result == "text files":
            link.write_text(f"../../{name}")
        elif result == "folders":
            link.mkdir()
            (link / "__init__.py").write_text("raise SystemExit('a stale copy was imported')")
