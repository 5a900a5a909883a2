"""Creates or updates the launcher's `.venv` from `requirements.lock`.

pip installs the pinned uv, and uv installs the rest. A copy of the lock file in `.venv` marks the environment as the
launcher's own; the copy is empty until the first installation is complete.
"""

import contextlib
import errno
import fcntl
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from roamcast.cli import signals
from roamcast.cli.bootstrap import SetupError, java, log, pip

ROOT = Path(__file__).resolve().parents[2]
REQUIREMENTS = ROOT / "requirements.lock"
VENV = ROOT / ".venv"
PYTHON = VENV / "bin/python"
VERSION = sysconfig.get_python_version()  # the launcher starts this module with the Python of `.python-version`
SITE_PACKAGES = VENV / f"lib/python{VERSION}/site-packages"
STAMP = VENV / REQUIREMENTS.name
MIN_FREE_BYTES = 4 * 2**30  # building pyspark needs several copies of its jars


def main() -> int:
    """Install the packages and Java, as far as they are missing. Return the exit code."""
    signals.install()
    try:
        with _setup_lock():
            started = time.monotonic()
            if outdated := _installed_requirements() != REQUIREMENTS.read_bytes():
                _sync()
            try:
                java.ensure(VENV / "java")
                java.archive_classes(VENV)
            except SetupError as error:
                log(f"Java is missing, so analyses will not run: {error}.")
            if outdated:
                log(f"set up in {time.monotonic() - started:.0f} s.")
    except SetupError as error:
        log(f"set-up failed: {error}.")
        return 1
    except OSError as error:
        hint = "; copy the checkout to a writable folder" if error.errno in (errno.EACCES, errno.EROFS) else ""
        log(f"set-up failed: {error.filename or ROOT}: {error.strerror}{hint}.")
        return 1
    except KeyboardInterrupt:
        signals.acknowledge()
        log("set-up was stopped; the next start begins again.")
        return 130
    return 0


def install_extra(name: str) -> None:
    """Add the packages of `cli/bootstrap/locks/NAME.lock` to `.venv`. Raises SetupError or OSError."""
    with _setup_lock(), _scratch_folder() as scratch:
        log(f"installing the packages of the extra '{name}'; this happens once.")
        sys.audit("roamcast.output", VENV)  # as `declare_output` in util/sudo.py, which the set-up may not import
        command = pip.command(PYTHON, Path(scratch))
        _run_uv("install", ROOT / f"cli/bootstrap/locks/{name}.lock", command, pip.environment(command, Path(scratch)))


@contextlib.contextmanager
def _setup_lock() -> Iterator[None]:
    """Allow one set-up at a time. Installers inherit the lock, because they outlive a killed set-up."""
    with open(ROOT / ".venv.lock", "w") as file:
        os.set_inheritable(file.fileno(), True)
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            log("another set-up of this checkout is running; waiting for it.")
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


def _installed_requirements() -> bytes:
    """Return the lock file that `.venv` was made from, or nothing if it is incomplete or has another Python."""
    is_usable = STAMP.is_file() and PYTHON.exists() and SITE_PACKAGES.is_dir()
    return STAMP.read_bytes() if is_usable else b""


def _sync() -> None:
    log(f"setting up {VENV} from {REQUIREMENTS.name}; this happens once and takes a minute or two.")
    if not _installed_requirements():
        _create_venv()
    with _scratch_folder() as scratch:
        _install_packages(Path(scratch))
    (SITE_PACKAGES / "roamcast.pth").write_text(os.path.relpath(ROOT / "src", SITE_PACKAGES) + "\n")
    shutil.copyfile(REQUIREMENTS, STAMP)


def _scratch_folder() -> tempfile.TemporaryDirectory[str]:
    # Not in /tmp, which may be a small RAM disk, and from which uv cannot make hard links.
    return tempfile.TemporaryDirectory(prefix="setup-", dir=VENV)


def _create_venv() -> None:
    # `python3` may point to another version after an upgrade, or lie in an activated `.venv`, which is removed next.
    interpreter = os.path.realpath(sys.executable)
    if STAMP.is_file():
        shutil.rmtree(VENV)
    elif any(VENV.glob("*")):
        raise SetupError(f"{VENV} is your own, and has no working Python {VERSION}; move it away and start again")
    if (free := shutil.disk_usage(ROOT).free) < MIN_FREE_BYTES:
        raise SetupError(f"{ROOT} has {free / 2**30:.1f} GiB free, but set-up needs {MIN_FREE_BYTES / 2**30:.0f} GiB")
    VENV.mkdir(exist_ok=True)
    STAMP.touch()
    _run("create the environment", [interpreter, "-I", "-m", "venv", "--without-pip", VENV], os.environ)


def _install_packages(scratch: Path) -> None:
    command = pip.command(PYTHON, scratch)
    variables = pip.environment(command, scratch)
    tools = scratch / "tools.txt"
    tools.write_text("\n".join(re.findall(r"(?m)^(?:uv|setuptools)==(?:.*\\\n)*.*", REQUIREMENTS.read_text())))
    _run("install uv", [*command, "install", "-qq", "--require-hashes", "--no-compile", "-r", tools], variables)

    # pyspark has no wheel. Compressing its jars again would take most of the time of the build.
    build_config = scratch / "build.cfg"
    build_config.write_text("[bdist_wheel]\ncompression = stored\n")
    _run_uv("sync", REQUIREMENTS, command, variables | {"DIST_EXTRA_CONFIG": str(build_config)})


def _run_uv(action: str, lock: Path, pip_command: list[str], variables: dict[str, str]) -> None:
    options, uv_variables = pip.uv_settings(pip.configuration(pip_command, variables))
    options += ["--require-hashes", "--no-build-isolation", "--no-cache"]
    if not sys.stderr.isatty():
        options.append("--quiet")
    files = [str(lock)] if action == "sync" else ["-r", str(lock)]
    _run(
        "install the Python packages",
        [VENV / "bin/uv", "pip", action, "--python", PYTHON, *options, *files],
        variables | uv_variables,
    )


def _run(task: str, command: Sequence[str | Path], variables: Mapping[str, str]) -> None:
    """Run an installer, which prints its own progress and errors. Raises SetupError."""
    if subprocess.call(command, env=variables, stdin=subprocess.DEVNULL, stdout=sys.stderr, close_fds=False):
        raise SetupError(
            f"could not {task} (see above); check the network, the free disk space, and pip's index-url, proxy and cert"
        )


if __name__ == "__main__":
    sys.exit(main())
