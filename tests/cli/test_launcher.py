"""The launcher and its set-up, tested offline on copies, with small generated wheels as the packages."""

import base64
import contextlib
import functools
import hashlib
import http.server
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tarfile
import tempfile
import threading
import tomllib
import zipfile
from pathlib import Path
from unittest.mock import patch

import pytest
import uv

from roamcast.cli.bootstrap import SetupError, extras, pip
from roamcast.cli.bootstrap import environment as bootstrap
from roamcast.cli.main import commands
from roamcast.node import __version__
from tests.support import device_python
from tests.support.checkout import ROOT, copy_checkout, lose_symlinks
from tests.support.guest import NOBODY
from tests.support.java import fake_java
from tests.support.machines.mounts import own_mounts

pytestmark = pytest.mark.expensive

ECHO = """'Says.'
import argparse
HELP = "says its arguments"
class Arguments(argparse.Namespace): words: list
def add_arguments(parser): parser.add_argument("words", nargs="*")
def run(args): print(args.words)
"""
QUIET = {"PIP_NO_INDEX": "1", "PIP_CONFIG_FILE": os.devnull, "PIP_RETRIES": "0"}


def wheel(folder: Path, name: str, version: str) -> str:
    """Build a wheel whose only module holds its version, and return its line for a lock file."""
    path = folder / f"{name}-{version}-py3-none-any.whl"
    files = {
        f"{name}.py": f'VERSION = "{version}"\n'.encode(),
        f"{name}-{version}.dist-info/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n".encode(),
        f"{name}-{version}.dist-info/WHEEL": b"Wheel-Version: 1.0\nGenerator: test\nRoot-Is-Purelib: "
        b"true\nTag: py3-none-any\n",
    }
    if name == "uv":  # the real program, without copying it
        files[f"uv-{version}.data/scripts/uv"] = f'#!/bin/sh\nexec "{uv.find_uv_bin()}" "$@"\n'.encode()
    record = f"{name}-{version}.dist-info/RECORD"
    lines = [
        f"{file},sha256={base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b'=').decode()},{len(data)}"
        for file, data in files.items()
    ]
    files[record] = "\n".join([*lines, f"{record},,", ""]).encode()
    with zipfile.ZipFile(path, "w") as archive:
        for file, data in files.items():
            entry = zipfile.ZipInfo(file)
            entry.external_attr = 0o100755 << 16
            archive.writestr(entry, data)
    return f"{name}=={version} \\\n    --hash=sha256:{hashlib.sha256(path.read_bytes()).hexdigest()}\n"


@pytest.fixture
def checkout(tmp_path):
    return make_checkout(tmp_path)


def make_checkout(folder: Path) -> Path:
    """Copy the launcher's files, and add a lock file of two generated packages and a suitable Java."""
    root = folder / "a checkout"  # paths may contain spaces
    copy_checkout(root)
    wheels = folder / "wheels"
    wheels.mkdir()
    (root / "requirements.lock").write_text(wheel(wheels, "uv", "1.0") + wheel(wheels, "traffic", "1.0"))
    (root / "cli/commands/echo.py").write_text(ECHO)
    fake_java(folder / "jvm", "17.0.9")
    return root


@pytest.fixture(scope="module")
def set_up_once(tmp_path_factory):
    """A checkout that is set up, for copying, and the output of its first start."""
    base = tmp_path_factory.mktemp("ready")
    root = make_checkout(base)
    return base, start(root, "echo", "up")


@pytest.fixture
def ready(set_up_once, tmp_path):
    """A checkout that has been set up and then moved."""
    shutil.copytree(set_up_once[0], tmp_path, symlinks=True, dirs_exist_ok=True)
    return tmp_path / "a checkout"


def start(root: Path, *arguments: str, **settings: str) -> subprocess.CompletedProcess:
    return subprocess.run(
        [root / "roamcast", *arguments],
        capture_output=True,
        text=True,
        timeout=600,
        env=launcher_environment(root, **settings),
    )


def launcher_environment(root: Path, **settings: str) -> dict[str, str]:
    clean = {name: value for name, value in os.environ.items() if not name.startswith(("PIP_", "UV_", "PYTHON"))}
    return {
        **clean,
        **QUIET,
        "PIP_FIND_LINKS": (root.parent / "wheels").as_uri(),
        "JAVA_HOME": str(root.parent / "jvm"),
        **settings,
    }


def installed(root: Path, module: str) -> str:
    return subprocess.run(
        [root / ".venv/bin/python", "-c", f"import {module}; print({module}.VERSION)"],
        capture_output=True,
        text=True,
        check=True,
    ).stdout.strip()


def error_line(done: subprocess.CompletedProcess) -> str:
    """Return the last line of a failed set-up, and assert that there is no traceback."""
    assert done.returncode == 1
    assert "Traceback" not in done.stderr + done.stdout
    return done.stderr.splitlines()[-1]


@pytest.mark.needs("sudo")
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as two users")
def test_a_first_start_under_sudo_leaves_no_file_of_root():
    with tempfile.TemporaryDirectory() as folder:  # pytest's folders are closed to other users
        root = make_checkout(Path(folder))
        shutil.copy(uv.find_uv_bin(), folder)
        with patch.object(uv, "find_uv_bin", lambda: f"{folder}/uv"):
            (root / "requirements.lock").write_text(wheel(root.parent / "wheels", "uv", "1.0"))
        subprocess.run(["find", folder, "-name", "__pycache__", "-prune", "-exec", "rm", "-r", "{}", "+"], check=True)
        subprocess.run(["chown", "-R", str(NOBODY), folder], check=True)
        done = start(
            root, "echo", "up", SUDO_UID=str(NOBODY), PATH=f"{os.path.realpath(sys.base_prefix)}/bin:/usr/bin:/bin"
        )
        assert done.stdout == "['up']\n", done.stderr
        assert subprocess.check_output(["find", folder, "-user", "root"], text=True) == ""
        assert list(root.glob("cli/commands/__pycache__/echo.*"))


def test_first_start_sets_up_and_the_second_only_starts(set_up_once):
    base, first = set_up_once
    checkout = base / "a checkout"
    assert (first.returncode, first.stdout) == (0, "['up']\n"), first.stderr
    assert "setting up" in first.stderr
    assert installed(checkout, "traffic") == "1.0"
    assert (checkout / ".venv/java/bin/java").exists()
    assert {path.name for path in checkout.glob(".venv*")} == {".venv", ".venv.lock"}
    second = start(checkout, "echo", "up")
    assert (second.returncode, second.stdout, second.stderr) == (0, first.stdout, "")


def logging(folder: Path, *programs: str) -> Path:
    """Return a folder of wrappers that log their name to `folder`/started and then exec the real program."""
    bin = folder / "logging"
    bin.mkdir()
    for name in programs:
        (bin / name).write_text(f"#!/bin/sh\necho {name} >> '{folder}/started'\nexec {shutil.which(name)} \"$@\"\n")
        (bin / name).chmod(0o755)
    return bin


def test_a_second_start_costs_one_comparison(ready, tmp_path):
    """Only `cmp` runs before the command itself: no extra Python, and no search for Java."""
    bin = logging(tmp_path, "cmp", "python3", "java")
    done = start(ready, "echo", PATH=str(bin))
    assert (done.returncode, done.stdout, done.stderr) == (0, "[]\n", "")
    assert (tmp_path / "started").read_text() == "cmp\n"


@pytest.mark.parametrize(
    ("words", "says"),
    [
        ((), "usage: roamcast COMMAND"),
        (("-h",), "usage: roamcast COMMAND"),
        (("--help",), "usage: roamcast COMMAND"),
        (("help",), "usage: roamcast COMMAND"),
        (("--version",), f"roamcast {__version__}\n"),
        (("-V",), f"roamcast {__version__}\n"),
        *(((name, "--help"), f"usage: roamcast {name}") for name in commands()),
        (("run", "park.toml", "-h"), "usage: roamcast run"),
    ],
)
def test_help_needs_no_set_up(checkout, words, says):
    """Only the standard library is available, as on a bare Debian."""
    done = start(checkout, *words)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith(says)
    assert not list(checkout.glob(".venv*"))


@pytest.mark.parametrize("word", ["ecko", "--bogus", "../cli/echo", "-"])
def test_an_unknown_command_is_reported_without_a_set_up(checkout, word):
    done = start(checkout, word)
    assert done.returncode == 2
    assert "no such command" in done.stderr
    assert done.stderr.count("\n") == 1
    assert not list(checkout.glob(".venv*"))


def test_a_help_flag_for_another_program_is_not_intercepted(checkout):
    """Arguments after `--` belong to the other program, as in `roamcast exec RUN HOST -- ip --help`."""
    done = start(checkout, "echo", "--", "--help")
    assert (done.returncode, done.stdout) == (0, "['--help']\n")
    assert "set up in" in done.stderr


def test_a_changed_lock_file_reinstalls_and_removes_obsolete_packages(ready):
    wheels = ready.parent / "wheels"
    (ready / "requirements.lock").write_text(wheel(wheels, "uv", "1.0") + wheel(wheels, "radio", "2.0"))
    again = start(ready, "echo")
    assert "setting up" in again.stderr
    assert again.returncode == 0
    assert installed(ready, "radio") == "2.0"
    with pytest.raises(subprocess.CalledProcessError):
        installed(ready, "traffic")


def test_a_failed_set_up_leaves_the_old_environment(ready):
    lock = ready / "requirements.lock"
    lock.write_text(lock.read_text() + "absent==9.9 --hash=sha256:" + "0" * 64 + "\n")
    failed = start(ready, "echo")
    assert "could not install the Python packages" in error_line(failed)
    assert "absent" in failed.stderr
    assert installed(ready, "traffic") == "1.0"


def test_a_hash_mismatch_is_refused(checkout):
    lock = checkout / "requirements.lock"
    lock.write_text(re.sub(r"(traffic.*\n.*sha256:)\w{4}", r"\g<1>0000", lock.read_text()))
    failed = start(checkout, "echo")
    assert "could not install" in error_line(failed)
    assert "Hash mismatch" in failed.stderr
    assert not list(checkout.glob(".venv/lib/*/site-packages/traffic*"))


def test_an_unreachable_index_gives_a_one_line_error(checkout):
    closed = "http://127.0.0.1:9/simple"
    failed = start(checkout, "echo", PIP_NO_INDEX="0", PIP_INDEX_URL=closed, PIP_RETRIES="1", PIP_FIND_LINKS="")
    assert "check the network" in error_line(failed)


def children(parent: int) -> list[int]:
    """The processes that `parent` started, from /proc (a bare system has no ps)."""
    found = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = stat.read_text().rpartition(")")[2].split()
        except OSError:
            continue  # it just ended
        if int(fields[1]) == parent:
            found.append(int(stat.parent.name))
    return found


@pytest.mark.parametrize("stop", [signal.SIGKILL, signal.SIGTERM])
def test_an_interrupted_set_up_is_never_treated_as_complete(checkout, stop):
    with socket.create_server(("127.0.0.1", 0)) as gate:  # pip waits here, so the set-up cannot end before the signal
        gate.settimeout(300)
        links = f"http://127.0.0.1:{gate.getsockname()[1]}/ {(checkout.parent / 'wheels').as_uri()}"
        process = subprocess.Popen(
            [checkout / "roamcast", "echo"],
            env=launcher_environment(checkout, PIP_FIND_LINKS=links, PIP_TIMEOUT="300", no_proxy="*"),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        with gate.accept()[0]:
            (set_up,) = children(process.pid)  # the shell's child; its own child, pip, survives a kill
            os.kill(set_up, stop)
    process.communicate(timeout=600)
    assert process.returncode != 0
    assert (checkout / ".venv/requirements.lock").read_text() == ""
    after = start(checkout, "echo")
    assert after.returncode == 0
    assert "set up in" in after.stderr
    assert installed(checkout, "traffic") == "1.0"


STOPPED_IN_A_FINALIZER = """
import signal, sys, time
from roamcast.cli.bootstrap import environment as bootstrap

class Finalized:
    def __del__(self):
        signal.raise_signal(int(sys.argv[1]))

def make_environment():
    Finalized()
    time.sleep(20)
    sys.exit("the signal was lost")

signal.signal(signal.SIGINT, signal.default_int_handler)
bootstrap._sync = make_environment
sys.exit(bootstrap.main())
"""


@pytest.mark.parametrize("stop", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_during_a_finalizer_still_stops_the_set_up(checkout, stop):
    command = [sys.executable, "-c", STOPPED_IN_A_FINALIZER, str(int(stop))]
    done = subprocess.run(
        command, env={"PYTHONPATH": str(checkout / "src")}, cwd=checkout, capture_output=True, text=True
    )
    assert (done.returncode, done.stderr) == (130, "roamcast: set-up was stopped; the next start begins again.\n")


def test_two_first_starts_at_once_share_one_set_up(checkout):
    both = [
        subprocess.Popen(
            [checkout / "roamcast", "echo"],
            env=launcher_environment(checkout),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        for _ in range(2)
    ]
    outputs = [process.communicate(timeout=600) for process in both]
    assert [process.returncode for process in both] == [0, 0]
    assert sum("set up in" in errors for _, errors in outputs) == 1
    assert sum("waiting for it" in errors for _, errors in outputs) == 1


def test_a_developers_own_environment_is_used_as_it_is(checkout):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", checkout / ".venv"], check=True)
    before = sorted((checkout / ".venv").rglob("*"))
    done = start(checkout, "echo", "mine")
    assert (done.returncode, done.stdout, done.stderr) == (0, "['mine']\n", "")
    assert sorted((checkout / ".venv").rglob("*")) == before


def test_a_foreign_folder_is_left_alone(checkout):
    (checkout / ".venv").mkdir()
    (checkout / ".venv/mine").touch()
    assert "has no working Python" in error_line(start(checkout, "echo"))
    assert (checkout / ".venv/mine").exists()


@pytest.mark.parametrize("symlinks", ["missing", "text files", "folders"])
def test_a_copy_that_lost_its_symlinks_sets_up_and_runs(checkout, symlinks):
    lose_symlinks(checkout, symlinks)
    done = start(checkout, "echo", "up")
    assert (done.returncode, done.stdout) == (0, "['up']\n"), done.stderr


def test_the_environments_python_imports_the_checkout(ready):
    command = [ready / ".venv/bin/python", "-I", "-c", "import roamcast; print(roamcast.__file__)"]
    assert subprocess.check_output(command, text=True) == f"{ready}/src/roamcast/__init__.py\n"


def test_the_launcher_works_through_a_symlink_and_passes_its_arguments(ready, tmp_path):
    elsewhere = tmp_path / "elsewhere"
    (elsewhere / "node").mkdir(parents=True)  # a folder of a package's name must not be imported
    (elsewhere / "roamcast").symlink_to(ready / "roamcast")
    done = subprocess.run(
        ["roamcast", "echo", "two words", "*"],
        cwd=elsewhere,
        capture_output=True,
        text=True,
        env={**launcher_environment(ready), "PATH": f"{elsewhere}:{os.environ['PATH']}"},
    )
    assert done.stdout == "['two words', '*']\n", done.stderr


@pytest.mark.needs("bash")
@pytest.mark.parametrize("words, output", [((), "usage: roamcast"), (("echo", "two words"), "['two words']")])
def test_the_launcher_runs_in_bash_at_the_compatibility_level_of_macos(ready, words, output):
    command = ["bash", "--posix", ready / "roamcast", *words]
    assert output in subprocess.check_output(command, text=True, env=launcher_environment(ready, BASH_COMPAT="3.2"))


def only_another_python(folder: Path) -> Path:
    """Return a folder for the PATH with a shell's tools, and with a `python3` that claims to be 3.99."""
    (bin := folder / "bin").mkdir()
    for tool in ("cmp", "readlink", "sh"):
        (bin / tool).symlink_to(shutil.which(tool))
    claim = "import sys; sys.version_info = (3, 99, 0)"
    (bin / "python3").write_text(f'#!/bin/sh\nexec {sys.executable} -S -c "{claim}\n$3" "$4"\n')
    (bin / "python3").chmod(0o755)
    return bin


def test_without_the_python_and_without_uv_one_command_is_named(checkout, tmp_path):
    failed = start(checkout, "echo", PATH=str(only_another_python(tmp_path)), HOME=str(tmp_path))
    assert f"found no Python {bootstrap.VERSION}" in error_line(failed)
    assert re.search(r"`(.*)`", failed.stderr)[1] in (ROOT / "docs/start/install.md").read_text()
    assert not list(checkout.glob(".venv*"))


@pytest.mark.skipif(sys.base_prefix.startswith("/usr"), reason="needs a portable Python, such as uv's")
def test_uv_installs_the_missing_python_once(checkout, tmp_path):
    """The real uv, whose list of downloads has only an archive of this Python."""

    def without_outer_links(entry):
        return None if entry.linkname.startswith("/") else entry

    with tarfile.open(tmp_path / "python.tar.gz", "w:gz", compresslevel=0) as archive:
        archive.add(os.path.realpath(sys.base_prefix), "python", filter=without_outer_links)
    major, minor, patch_number = sys.version_info[:3]
    download = {"name": "cpython", "major": major, "minor": minor, "patch": patch_number, "prerelease": ""}
    download |= {"arch": {"family": os.uname().machine, "variant": None}, "os": "linux", "libc": "gnu"}
    download |= {"url": (tmp_path / "python.tar.gz").as_uri(), "sha256": None, "variant": None}
    (tmp_path / "downloads.json").write_text(json.dumps({"only": download}))
    (tmp_path / ".local/bin").mkdir(parents=True)
    (tmp_path / ".local/bin/uv").symlink_to(uv.find_uv_bin())
    settings = {"PATH": str(only_another_python(tmp_path)), "HOME": str(tmp_path), "XDG_DATA_HOME": f"{tmp_path}/data"}
    settings["UV_PYTHON_DOWNLOADS_JSON_URL"] = str(tmp_path / "downloads.json")
    first = start(checkout, "echo", "up", **settings)
    assert first.stdout == "['up']\n", first.stderr
    assert "with uv" in first.stderr
    assert (checkout / ".venv/bin/python").resolve().is_relative_to(tmp_path / "data")
    shutil.rmtree(checkout / ".venv")
    second = start(checkout, "echo", "up", **settings)
    assert second.stdout == first.stdout, second.stderr
    assert "with uv" not in second.stderr
    (checkout / ".venv/requirements.lock").write_text("")  # as after a failed set-up
    command = [checkout / "cli/bootstrap/find-python", bootstrap.VERSION]
    assert Path(subprocess.check_output(command, env=settings, text=True)).is_relative_to(tmp_path / "data")
    activated = {"PATH": f"{checkout}/.venv/bin:{settings['PATH']}"}
    third = start(checkout, "echo", "up", **settings | activated)
    assert third.stdout == first.stdout, third.stderr


@pytest.mark.parametrize("is_own", [False, True])
def test_an_environment_of_an_older_python_is_replaced_unless_the_user_made_it(checkout, is_own):
    subprocess.run([device_python.find("3.13"), "-m", "venv", "--without-pip", checkout / ".venv"], check=True)
    if not is_own:
        shutil.copy(checkout / "requirements.lock", checkout / ".venv")
    done = start(checkout, "echo", "up")
    if is_own:
        assert f"has no working Python {bootstrap.VERSION}; move it away" in error_line(done)
    else:
        assert done.stdout == "['up']\n", done.stderr
    assert os.listdir(checkout / ".venv/lib") == ["python3.13" if is_own else f"python{bootstrap.VERSION}"]


def test_a_checkout_that_cannot_be_written(checkout, tmp_path):
    if os.geteuid() == 0:  # root writes everywhere but on a read-only mount
        command = own_mounts(
            'mount --bind "$1" "$1" && mount -o remount,ro,bind "$1" && exec "$1/roamcast" echo', checkout
        )
    else:
        checkout.chmod(0o555)
        command = [checkout / "roamcast", "echo"]
    done = subprocess.run(
        command, env=launcher_environment(checkout, PYTHONPATH=f"{ROOT}/src:{ROOT}"), capture_output=True, text=True
    )
    assert "copy the checkout to a writable folder" in error_line(done)


# ---- pip's own configuration


NO_CERTIFICATES = """
bundle=/etc/ssl/certs/ca-certificates.crt
if [ -e $bundle ]; then mount -t tmpfs none /etc/ssl/certs; fi
[ ! -e $bundle ] && exec "$1/roamcast" echo
"""


def authority(folder: Path) -> tuple[Path, ssl.SSLContext]:
    """Return the certificate of a new CA and a server TLS context for 127.0.0.1."""
    key = folder / "key.pem"
    certificate = folder / "server.pem"
    for options in (
        "-keyout ca.key -out ca.pem -subj /CN=authority -addext keyUsage=keyCertSign",
        "-keyout key.pem -out server.pem -subj /CN=127.0.0.1 -CA ca.pem -CAkey ca.key "
        "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
    ):
        subprocess.run(f"openssl req -x509 -newkey rsa:2048 -nodes -days 2 {options}".split(), cwd=folder, check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return folder / "ca.pem", context


@contextlib.contextmanager
def index(wheels: Path, context: ssl.SSLContext):
    """Serve a package index over HTTPS, and provide its URL."""
    for wheel in wheels.glob("*.whl"):
        page = wheels / "simple" / wheel.name.partition("-")[0] / "index.html"
        page.parent.mkdir(parents=True)
        page.write_text(f'<a href="/{wheel.name}">{wheel.name}</a>')
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=wheels)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"https://127.0.0.1:{server.server_address[1]}/simple"
        finally:
            server.shutdown()


@pytest.mark.needs("openssl")
@pytest.mark.parametrize("section", ["global", "install"])
def test_the_certificate_authority_configured_for_pip_is_used(checkout, tmp_path, section):
    certificate, context = authority(tmp_path)
    (tmp_path / "pip.conf").write_text(f"[{section}]\ncert = {certificate}\n")
    with index(tmp_path / "wheels", context) as address:
        settings = {
            "PIP_CONFIG_FILE": str(tmp_path / "pip.conf"),
            "PIP_NO_INDEX": "0",
            "PIP_INDEX_URL": address,
            "PIP_FIND_LINKS": "",
            "PYTHONPATH": f"{ROOT}/src:{ROOT}",
        }
        environment = {
            name: value
            for name, value in launcher_environment(checkout, **settings).items()
            if name not in pip.CERTIFICATE_VARIABLES
        }
        done = subprocess.run(own_mounts(NO_CERTIFICATES, checkout), env=environment, capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (0, "[]\n"), done.stderr
    assert "certificates" not in done.stderr
    assert installed(checkout, "traffic") == "1.0"


def test_settings_for_other_environments_do_not_break_the_set_up(checkout, tmp_path):
    (tmp_path / "pip.conf").write_text("[install]\nuser = true\n[global]\nrequire-virtualenv = true\n")
    done = start(checkout, "echo", PIP_CONFIG_FILE=str(tmp_path / "pip.conf"))
    assert done.returncode == 0, done.stderr
    assert installed(checkout, "traffic") == "1.0", done.stderr


def test_a_full_disk_is_reported_before_any_download(monkeypatch, tmp_path):
    monkeypatch.setattr(bootstrap, "ROOT", tmp_path)
    for name in ("VENV", "STAMP"):
        monkeypatch.setattr(bootstrap, name, tmp_path / getattr(bootstrap, name).name)
    monkeypatch.setattr(bootstrap, "MIN_FREE_BYTES", 2**60)
    with pytest.raises(SetupError, match=r"has [\d.]+ GiB free, but set-up needs"):
        bootstrap._sync()


# ---- Java


def test_a_missing_java_stops_only_analyses(ready):
    (ready / "cli/bootstrap/java.py").write_text(
        (ready / "cli/bootstrap/java.py")
        .read_text()
        .replace("MIN_VERSION = 17", "MIN_VERSION = 1700")
        .replace('"/usr/lib/jvm"', '"/nowhere"')
    )
    (ready / "cli/bootstrap/debian.py").write_text(
        (ready / "cli/bootstrap/debian.py").read_text().replace('("apt-get", "dpkg-deb")', '("no-apt-get",)')
    )
    (ready / ".venv/java").unlink()
    done = start(ready, "echo")
    assert done.returncode == 0
    assert "set JAVA_HOME" in done.stderr
    assert start(ready, "--help").stderr == ""  # help needs no Java, so the warning is not repeated
    for command in ("pub", "sub", "status", "mqtt"):  # nor do the node's programs, as on a Raspberry Pi
        assert "Java" not in start(ready, command, "--no-such-option").stderr


# ---- the lock file


def test_the_lock_files_are_complete_and_agree():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    assert {re.split(r"[<>=\[;]", line)[0] for line in project["dependencies"]} == {"trio", "anyio", "cbor2"}
    versions = {}
    for extra, requirements in project["optional-dependencies"].items():
        lock = (
            ROOT / (f"cli/bootstrap/locks/{extra}.lock" if extra in extras.MODULES else "requirements.lock")
        ).read_text()
        pinned = dict(re.findall(r"(?m)^([\w.-]+)==((?:.*\\\n)*.*)", lock))
        assert all("--hash=sha256:" in block for block in pinned.values())
        assert "://" not in lock
        names = {re.split(r"[<>=\[;]", line)[0] for line in requirements + project["dependencies"]}
        assert names - {"roamcast"} <= set(pinned)
        for name, block in pinned.items():
            assert versions.setdefault(name, block.split()[0]) == block.split()[0], name


def test_an_extra_is_installed_on_first_use(ready):
    lock = ready / "cli/bootstrap/locks/notebook.lock"
    wheels = ready.parent / "wheels"
    lock.parent.mkdir(exist_ok=True)
    command = "from roamcast.cli.bootstrap import extras; extras.require('notebook'); import jupyterlab"
    (ready / "cli/commands/echo.py").write_text(ECHO.replace("print(args.words)", command))
    lock.write_text("absent==9.9 --hash=sha256:" + "0" * 64)
    failed = start(ready, "echo")
    assert failed.returncode == 2
    assert "the extra 'notebook' is not installed" in failed.stderr
    lock.write_text(wheel(wheels, "jupyterlab", "1.0") + wheel(wheels, "ipykernel", "1.0"))
    first, second = start(ready, "echo"), start(ready, "echo")
    assert first.returncode == 0
    assert "installing" in first.stderr
    assert (second.returncode, second.stderr) == (0, "")
    assert installed(ready, "traffic") == "1.0"


def test_a_node_only_install_names_the_dependencies_of_other_commands(tmp_path):
    """A Pi has only trio and cbor2. A missing module simulates that environment."""
    (tmp_path / "pydantic.py").write_text(
        "raise ModuleNotFoundError(\"No module named 'pydantic'\", name='pydantic')\n"
    )
    done = subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "check", ROOT / "topologies/park-30.toml"],
        env={**os.environ, "PYTHONPATH": f"{tmp_path}:{ROOT}/src"},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 2
    assert "needs the Python package pydantic" in done.stderr
    assert done.stderr.count("\n") == 1
