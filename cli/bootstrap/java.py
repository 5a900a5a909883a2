"""Java for Spark: found on the machine or downloaded; `.venv/java` is its home.

Spark 4.3 needs Java 17 or later with the module `jdk.incubator.vector`, which Debian's runtimes
have. Only analyses need it, so its absence is reported but is not a failure.
"""

import glob
import os
import platform
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from roamcast.cli.bootstrap import SetupError, debian, log

MIN_VERSION = 17
PACKAGE = "openjdk-17-jre-headless | openjdk-21-jre-headless"  # Debian 12 has the first, and Debian 13 the second.
DEFAULT_PACKAGE = "default-jre-headless"  # Every release has this package, but before Debian 12 its Java is too old.
JVMS = Path("/usr/lib/jvm")
MACOS_STUB = Path("/usr/bin/java")  # This stub starts the Java in JAVA_HOME, so /usr cannot serve as a home.
# The Java homes of Homebrew, which keeps Java off the PATH, and of installers.
MACOS_HOMES = (
    "/opt/homebrew/opt/openjdk@*/libexec/openjdk.jdk/Contents/Home",
    "/Library/Java/JavaVirtualMachines/*/Contents/Home",
)
CLASS_ARCHIVE = "java.jsa"  # The file in the environment that analysis/spark/launch.py hands to Java.


def ensure(link: Path) -> None:
    """Point `link` to the home of a suitable Java, from this machine or from Debian. Raises SetupError."""
    if is_suitable(link):
        return
    try:
        _provide(link)
    except SetupError as error:
        raise SetupError(f"{error}; {install_hint()}") from None


def _provide(link: Path) -> None:
    home = find()
    if home is None and debian.has_apt() and os.geteuid() == 0:
        log("installing Java from Debian.")
        debian.install([PACKAGE])
        home = find()
        if home is None:
            raise SetupError("the Java that apt installed does not start")
    if home is not None:
        link.unlink(missing_ok=True)
        link.symlink_to(home)
        return
    if not debian.has_apt():
        raise SetupError(f"found no Java {MIN_VERSION} or later")
    log("downloading Java from Debian.")
    _unpack(link)


def archive_classes(venv: Path) -> None:
    """Start writing a class data sharing archive, which shortens later starts of Spark. Failure is harmless.

    This takes longer than a small analysis, so it runs in the background and the first command does not wait.
    """
    (venv / CLASS_ARCHIVE).unlink(missing_ok=True)  # an archive fits only the Java that wrote it
    subprocess.Popen(
        [venv / "bin/python", "-BP", "-m", "roamcast.analysis.spark.class_archive", venv / CLASS_ARCHIVE],
        env={**os.environ, "JAVA_HOME": str(venv / "java")},
        cwd=venv,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        process_group=0,
    )


def package() -> str:
    """Return the name of this Debian release's package."""
    return debian.find_offered(PACKAGE) or DEFAULT_PACKAGE


def install_hint() -> str:
    """Return the instruction for installing Java on this system."""
    if debian.has_apt():
        return f"as root: apt-get update && apt-get install {package()}"
    if platform.system() == "Darwin":
        return f"brew install openjdk@{MIN_VERSION}"
    return f"install a Java {MIN_VERSION} runtime and set JAVA_HOME to its folder"


def find() -> Path | None:
    """Return the home of a suitable Java from JAVA_HOME, the PATH or the system's folders, in this order."""
    homes = []
    if os.environ.get("JAVA_HOME"):
        homes.append(Path(os.environ["JAVA_HOME"]))
    if (program := shutil.which("java")) and Path(program).resolve() != MACOS_STUB:
        homes.append(Path(program).resolve().parent.parent)
    if JVMS.is_dir():
        homes += sorted(path for path in JVMS.iterdir() if not path.is_symlink())
    homes += [Path(home) for pattern in MACOS_HOMES for home in sorted(glob.glob(pattern))]
    return next((home for home in homes if is_suitable(home)), None)


def is_suitable(home: Path) -> bool:
    """Return whether the Java at `home` starts as Spark starts it, with the right version and module."""
    program = home / "bin/java"
    if not os.access(program, os.X_OK):
        return False
    try:
        result = subprocess.run(
            [program, "--add-modules=jdk.incubator.vector", "-version"],
            text=True,
            capture_output=True,
            timeout=60,
            errors="replace",
        )
    except OSError, subprocess.TimeoutExpired:
        return False
    version = re.search(r'version "(\d+)', result.stderr)
    return result.returncode == 0 and version is not None and int(version.group(1)) >= MIN_VERSION


def _unpack(link: Path) -> None:
    """Unpack Debian's Java beside `link` and point `link` to it. Needs no root."""
    with tempfile.TemporaryDirectory(prefix="java-", dir=link.parent) as scratch:
        root = Path(scratch, "root")
        debian.fetch([PACKAGE], root)
        home = next((path for path in (root / JVMS.relative_to("/")).glob("*") if is_suitable(path)), None)
        if home is None:
            raise SetupError("Debian's Java does not start unpacked")
        folder = link.with_name("java-private")
        shutil.rmtree(folder, ignore_errors=True)
        root.rename(folder)
        link.unlink(missing_ok=True)
        link.symlink_to(Path(folder.name, home.relative_to(root)))
