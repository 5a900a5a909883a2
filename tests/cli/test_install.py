"""Installation by pip: the wheel, the sdist and the editable install.

No index is used. The dependencies' wheels are repacked from this environment.
"""

import contextlib
import os
import re
import select
import shutil
import subprocess
import sys
import sysconfig
import zipfile
from collections.abc import Iterator
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from roamcast.cli.bootstrap import pip
from roamcast.cli.main import commands
from tests.node.support.host.field_hosts import own_port
from tests.support.checkout import PACKAGES, ROOT, copy_checkout, lose_symlinks, relative, tracked_files

pytestmark = pytest.mark.expensive

BASE_COMMANDS = {"node", "pub", "sub", "radio", "journal", "exec"}  # these work with the base install
TIMEOUT = 300.0  # s; generous, for a busy machine


def closure(*names: str) -> set[str]:
    """Return these installed distributions and their transitive dependencies."""
    found = set()
    open_ = list(names)
    while open_:
        needed = Requirement(open_.pop())
        name = needed.name.lower()
        if name not in found and (needed.marker is None or needed.marker.evaluate({"extra": ""})):
            open_ += metadata.requires(name) or []
            found.add(name)
    return found


def repack(name: str, folder: Path) -> None:
    """Repack an installed distribution as a wheel."""
    here = metadata.distribution(name)
    tags = [line.split("-") for line in re.findall(r"^Tag: (.*)$", here.read_text("WHEEL"), re.MULTILINE)]
    tag = "-".join(".".join(dict.fromkeys(part)) for part in zip(*tags, strict=True))
    with zipfile.ZipFile(folder / f"{name.replace('-', '_')}-{here.version}-{tag}.whl", "w") as archive:
        for file in here.files:
            if (
                not file.parts[0].startswith(("..", "__pycache__"))
                and file.locate().is_file()
                and "__pycache__" not in file.parts
            ):
                archive.write(file.locate(), str(file))


def build(kind: str, source: Path, out: Path) -> Path:
    """Build a "wheel", "sdist" or "editable" through the hook that pip calls, and return the file."""
    program = f"import hatchling.build; print(hatchling.build.build_{kind}({str(out)!r}))"
    return out / subprocess.check_output([sys.executable, "-c", program], cwd=source, text=True).strip()


def install(wheel: Path) -> Path:
    """Install the wheel into a new environment beside its folder, and return the environment's `bin`."""
    for name in closure("trio", "anyio", "cbor2"):
        repack(name, wheel.parent)
    folder = wheel.parent.parent
    subprocess.run([sys.executable, "-I", "-m", "venv", "--without-pip", folder / "venv"], check=True)
    subprocess.run(
        [*pip.command(folder / "venv/bin/python", folder), "install", "--no-index", "-f", wheel.parent, "roamcast"],
        env=isolated(folder) | {"PIP_CONFIG_FILE": os.devnull},
        check=True,
    )
    return folder / "venv/bin"


@pytest.fixture(scope="module")
def installed(tmp_path_factory) -> Path:
    """The `bin` of an environment with a wheel that was built from the sdist."""
    folder = tmp_path_factory.mktemp("install")
    sdist = build("sdist", ROOT, folder)
    shutil.unpack_archive(sdist, folder)
    return install(build("wheel", folder / sdist.name.removesuffix(".tar.gz"), folder / "wheels"))


@pytest.fixture(scope="module")
def editable(tmp_path_factory) -> Path:
    """The `bin` of an environment with an editable install of the copy `checkout` beside it."""
    folder = tmp_path_factory.mktemp("editable")
    return install(build("editable", copy_checkout(folder / "checkout"), folder / "wheels"))


def isolated(folder: Path) -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PIP_"))} | {
        "HOME": str(folder)
    }


def roamcast(installed: Path, *arguments: str, cwd: Path | None = None, **more: str) -> subprocess.CompletedProcess:
    """Run the installed command. `more` holds extra environment variables."""
    return subprocess.run(
        [installed / "roamcast", *arguments],
        cwd=cwd or installed.parent.parent,
        env=isolated(installed.parent) | more,
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )


@pytest.fixture
def site(installed) -> Path:
    return next(installed.parent.glob("lib/python3*/site-packages"))


def test_everything_is_installed_in_one_package(installed, site):
    record = next(site.glob("roamcast-*.dist-info/RECORD")).read_text()
    tops = {
        line.split(",")[0].partition("/")[0]
        for line in record.splitlines()
        if not line.startswith("../../../bin/roamcast,")
    }
    assert tops == {"roamcast", next(site.glob("roamcast-*.dist-info")).name}
    program = f"import importlib.util as u, roamcast; print([n for n in {sorted(PACKAGES)} if u.find_spec(n)])"
    done = subprocess.run([installed / "python", "-I", "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


def test_the_wheel_has_every_file_of_the_packages(site):
    names = [
        relative(path).removeprefix("src/roamcast/")
        for path in tracked_files()
        if relative(path).startswith(("src", *PACKAGES))
    ]
    assert "py.typed" in names
    assert [name for name in names if not (site / "roamcast" / name).is_file()] == []


@pytest.mark.parametrize("symlinks", ["intact", "missing", "text files", "folders"])
def test_a_checkout_and_its_sdist_make_the_same_wheel(installed, tmp_path, symlinks):
    checkout = copy_checkout(tmp_path / "checkout")
    if symlinks != "intact":
        lose_symlinks(checkout, symlinks)
    wheels = build("wheel", checkout, tmp_path), next(installed.parents[1].glob("wheels/roamcast-*.whl"))
    direct, from_sdist = (sorted(zipfile.ZipFile(wheel).namelist()) for wheel in wheels)
    assert direct == from_sdist


def test_an_editable_install_sees_a_new_module_at_once(editable):
    (editable.parents[1] / "checkout/node/greeting.py").write_text("print(__name__)")
    output = subprocess.check_output([editable / "python", "-I", "-c", "import roamcast.node.greeting"], text=True)
    assert output == "roamcast.node.greeting\n"
    assert roamcast(editable, "--version").returncode == 0


def test_examples_are_run_and_copied_in_an_empty_folder_with_the_lab_extra(installed, tmp_path):
    """Spark's workers must find the installed package too."""

    def output(command: str) -> str:
        done = roamcast(installed, *command.split(), cwd=tmp_path, PYTHONPATH=sysconfig.get_path("purelib"))
        assert done.returncode == 0, done.stderr
        return done.stdout

    assert "delivery ratio" in output("run park-30 --set run.duration=20 --set run.warm_up=5 --out run")
    assert "roamcast sweep churn.toml" in output("example churn")
    assert output("check park-churn.toml split-and-merge").count(": OK: ") == 2
    assert (tmp_path / "run/report.html").is_file()


@pytest.mark.parametrize("kind", ["installed", "editable"])
def test_mypy_checks_a_users_script(request, kind, tmp_path):
    installed = request.getfixturevalue(kind)
    pytest.importorskip("mypy")
    right = Path(__file__).with_name("user_script.py").read_text()
    (tmp_path / "right.py").write_text(right)
    (tmp_path / "wrong.py").write_text(right.replace("client.receive(30.0)", 'client.receive("soon")'))
    done = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "--python-executable", installed / "python", "right.py", "wrong.py"],
        cwd=tmp_path,
        env=isolated(tmp_path),
        capture_output=True,
        text=True,
    )
    assert done.stdout.count(": error: ") == 1, done.stdout
    assert 'Argument 1 to "receive" of "Client"' in done.stdout, done.stdout


def test_the_base_install_has_two_direct_dependencies(site):
    names = {path.name.split("-")[0].lower() for path in site.glob("*.dist-info")}
    assert names == {name.replace("-", "_") for name in closure("trio", "anyio", "cbor2")} | {"roamcast"}
    asked = next(site.glob("roamcast-*.dist-info")).joinpath("METADATA").read_text()
    plain = [line for line in re.findall(r"^Requires-Dist: (.*)$", asked, re.MULTILINE) if "extra ==" not in line]
    assert {re.split(r"[<>=]", line)[0] for line in plain} == {"trio", "anyio", "cbor2"}


def test_a_command_with_missing_dependencies_names_the_extra(installed):
    (installed.parent.parent / "walk").mkdir(exist_ok=True)
    arguments = {
        "run": ["chain-5"],
        "check": ["chain-5"],
        "analyse": ["walk"],
        "compare": ["walk", "walk"],
        "capture": ["dissect", "walk/1.pcap"],
        "fleet": ["collect", "walk", "--out", "run"],
        "reproduce": ["dynamic-topology", "--out", "run"],
    }
    for command, words in arguments.items():
        assert command in commands()
        done = roamcast(installed, command, *words)
        assert done.returncode == 2, (command, done.stderr)
        assert done.stderr.count("\n") == 1, (command, done.stderr)
        assert "pip install 'WHEEL[lab]' or '.[lab]' in a checkout" in done.stderr, (command, done.stderr)
    shown = roamcast(installed, "--help")
    assert shown.returncode == 0
    assert all(f"  {command}" in shown.stdout for command in BASE_COMMANDS | arguments.keys())


@contextlib.contextmanager
def a_node(installed: Path, tmp_path: Path) -> Iterator[tuple[Path, Path]]:
    """Run a node, and yield its control socket and configuration. It must exit cleanly."""
    control = tmp_path / "c"
    config = tmp_path / "node.toml"
    config.write_text(
        f'id = 1\ninterface = "lo"\nbroadcast = "127.255.255.255"\nport = {own_port()}\n'
        f'control = "{control}"\nrecords = "{tmp_path}/1.jsonl"\nstate = "{tmp_path}/state"\ndisk = 10\n'
    )
    node = subprocess.Popen(
        [installed / "roamcast", "node", "--config", config], env=isolated(tmp_path), stderr=subprocess.PIPE, text=True
    )
    try:
        assert select.select([node.stderr], [], [], TIMEOUT)[0]
        assert "node 1, epoch" in node.stderr.readline()
        yield control, config
    finally:
        node.terminate()
        node.communicate(timeout=TIMEOUT)
    assert node.returncode == 0
    assert '"kind":"node_stopped"' in (tmp_path / "1.jsonl").read_text()


def test_an_installed_node_serves_local_programs(installed, tmp_path):
    with a_node(installed, tmp_path) as (control, config):
        unit = roamcast(installed, "node", "--config", str(config), "--unit").stdout
        assert f"ExecStart={installed}/roamcast node --config {config}" in unit
        sub = subprocess.Popen(
            [installed / "roamcast", "sub", "--control", control, "value > 3"],
            env=isolated(tmp_path),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        assert "subscribed" in sub.stderr.readline()
        assert roamcast(installed, "pub", "--control", str(control), "value:=4").returncode == 0
        assert '"value": 4' in sub.stdout.readline()
        assert "value > 3" in roamcast(installed, "status", "--control", str(control)).stdout
        assert "pip install '.[mqtt]'" in roamcast(installed, "mqtt").stderr
        sub.kill()
        sub.communicate()
        program = [installed / "python", "-I", Path(__file__).with_name("user_script.py"), control]
        done = subprocess.run(
            program, cwd=tmp_path, env=isolated(tmp_path), capture_output=True, text=True, timeout=TIMEOUT
        )
    version = roamcast(installed, "--version").stdout.split()[1]
    assert done.stdout == f"{version} 31 payload False\n", done.stderr
