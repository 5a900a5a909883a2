"""The world netns on restricted systems, reproduced with real namespaces and resource limits."""

import os
import re
import resource
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from roamcast.emulation.realtime import processes
from roamcast.emulation.records import room_for_records
from tests.support import runs
from tests.support.netns import NETNS_MARKS, SHORT, run_command

pytestmark = NETNS_MARKS

ROOT_OF_OWN = ["unshare", "--user", "--map-root-user", "--mount"]  # may mount and set limits in its own namespaces

user_namespaces = pytest.mark.skipif(  # in a chroot, say, root has none either
    subprocess.run(["unshare", "--user", "true"], capture_output=True, check=False).returncode != 0,
    reason="the condition is made in a user namespace, and this system gives none",
)


def become_unprivileged(limits: dict[str, int]) -> Callable[[], None]:
    """Return a `preexec_fn` that switches to uid 1000 in a user namespace with these /proc/sys/user limits.

    The process loses its capabilities at exec. This works both for root and for ordinary users.
    """

    def become() -> None:
        user = os.geteuid()
        group = os.getegid()
        os.unshare(os.CLONE_NEWUSER)
        for name, text in (("setgroups", "deny"), ("uid_map", f"1000 {user} 1"), ("gid_map", f"1000 {group} 1")):
            Path("/proc/self", name).write_text(text)
        for name, most in limits.items():
            Path("/proc/sys/user", name).write_text(str(most))

    return become


def hide_path(path: str) -> tuple[str, ...]:
    """Return a command prefix that mounts an empty folder over `path`."""
    return (*ROOT_OF_OWN, "sh", "-c", f'mount -t tmpfs none {path} && exec "$@"', "sh")


def refused(done: subprocess.CompletedProcess, tmp_path: Path) -> str:
    """Assert that the run was refused and left nothing behind, and return its error message."""
    assert done.returncode == 2, done
    assert done.stdout == "", done
    assert not (tmp_path / "run").exists(), done
    [sentence] = [line for line in done.stderr.splitlines() if not line.startswith("warning: ")]
    return sentence.removeprefix("roamcast: ")


@pytest.mark.expensive
@user_namespaces
def test_an_ordinary_user_needs_user_namespaces_only(tmp_path):
    done = run_command(tmp_path, preexec_fn=become_unprivileged({}))
    assert done.returncode == 0, done
    assert runs.manifest(tmp_path / "run")["outcome"] == "complete"
    assert {record["node"] for record in runs.of_kind(tmp_path / "run", "neighbor_up")} == {0, 1, 2}


@pytest.mark.expensive
@user_namespaces
def test_no_user_namespaces(tmp_path):
    sentence = refused(run_command(tmp_path, preexec_fn=become_unprivileged({"max_user_namespaces": 0})), tmp_path)
    assert sentence == (
        "an ordinary user needs user namespaces for this world, and this system refuses them (none are "
        "left or allowed); run as root, or use --world sim"
    )


@pytest.mark.expensive
@user_namespaces
def test_root_without_capabilities(tmp_path):
    """As in a container."""
    bare = (
        "sh",
        "-c",
        'echo 0 > /proc/sys/user/max_user_namespaces; exec setpriv --inh-caps=-all --bounding-set=-all "$@"',
        "sh",
    )
    sentence = refused(run_command(tmp_path, before=(*ROOT_OF_OWN, *bare)), tmp_path)
    assert sentence == (
        "root lacks full privileges here, as in a container, and cannot create user namespaces either "
        "(none are left or allowed); grant the capability SYS_ADMIN, or use --world sim"
    )


@pytest.mark.expensive
@user_namespaces
def test_no_tun_device(tmp_path):
    sentence = refused(run_command(tmp_path, before=hide_path("/dev/net")), tmp_path)
    assert sentence == "/dev/net/tun does not exist; load it as root (modprobe tun), or use --world sim"


@pytest.mark.expensive
@user_namespaces
def test_proc_is_not_mounted(tmp_path):
    sentence = refused(run_command(tmp_path, before=hide_path("/proc")), tmp_path)
    assert sentence == "/proc is not mounted; mount it (mount -t proc proc /proc), or use --world sim"


@pytest.mark.expensive
@user_namespaces
def test_more_hosts_than_open_files(tmp_path):
    def few() -> None:
        become_unprivileged({})()
        resource.setrlimit(resource.RLIMIT_NOFILE, (70, 70))

    sentence = refused(run_command(tmp_path, preexec_fn=few), tmp_path)
    assert sentence == (
        "3 hosts need 76 open files and this session may have 70, enough for 1 hosts; raise "
        "the limit as root (ulimit -Hn 76), or use --world sim"
    )


@pytest.mark.expensive
@user_namespaces
def test_more_hosts_than_network_namespaces(tmp_path):
    sentence = refused(run_command(tmp_path, preexec_fn=become_unprivileged({"max_net_namespaces": 0})), tmp_path)
    assert sentence.startswith("no more network namespaces are allowed; raise the limit as root (sysctl user.max_net")
    done = run_command(tmp_path, preexec_fn=become_unprivileged({"max_net_namespaces": 2}))  # enough for the first two
    # host 2, or an earlier one where other tests have namespaces of this user just then
    assert done.returncode == 2, done.stderr
    assert re.search(r"host [012] cannot be created: no more network namespaces are allowed", done.stderr), done.stderr
    assert "Traceback" not in done.stderr
    assert runs.manifest(tmp_path / "run")["outcome"] == "failed"


@pytest.mark.extended
def test_more_hosts_than_processes():
    """Runs as the user nobody, because the process limit does not apply to root."""
    if os.geteuid() != 0:
        pytest.skip("to be somebody who has no processes yet needs root")
    reading, writing = os.pipe()
    if (child := os.fork()) == 0:
        try:
            resource.setrlimit(resource.RLIMIT_NPROC, (3, 3))
            os.setresuid(64_999, 64_999, 64_999)
            for _ in range(5):
                processes.fork(lambda channel: channel.receive())
        except processes.Failed as error:
            os.write(writing, str(error).encode())
        finally:
            os._exit(0)
    os.close(writing)
    with open(reading) as answer:
        assert answer.read().startswith("cannot start another process (Resource temporarily unavailable); raise")
    os.waitpid(child, 0)


@pytest.mark.expensive
def test_a_command_that_cannot_be_started_or_dies_at_once(tmp_path):
    broken = tmp_path / "broken"
    broken.write_text("neither a program nor a script\n")
    broken.chmod(0o755)
    done = run_command(
        tmp_path,
        SHORT
        + f"""
    [hosts.0]
    command = ["{broken}"]
    [hosts.1]
    command = ["sh", "-c", "kill -9 $$"]
    [hosts.2]
    command = ["sh", "-c", "echo I cannot >&2; exit 3"]
    """,
    )
    assert done.returncode == 3
    assert "Traceback" not in done.stderr
    because = sorted(runs.manifest(tmp_path / "run")["fidelity"]["invalid_because"])
    assert len(because) == 3
    assert sum(reason in done.stderr for reason in because) == 1
    for host, (reason, why) in enumerate(
        zip(
            because,
            (
                f"{broken}: Exec format error",
                "sh was killed externally (signal 9); see programs/1.log",
                "sh ended with exit code 3; see programs/2.log",
            ),
            strict=True,
        )
    ):
        assert reason.startswith(f"host {host}'s command failed at 0.")
        assert reason.endswith(f" s: {why}")
    assert (tmp_path / "run" / "programs" / "2.log").read_text() == "I cannot\n"
    assert {record["node"] for record in runs.of_kind(tmp_path / "run", "neighbor_up")} == {0, 1, 2}


@pytest.mark.expensive
@user_namespaces
def test_a_disk_that_fills(tmp_path):
    """On a small file system; what was recorded is copied off it and analysed."""
    from roamcast import analysis

    small = tmp_path / "run"
    kept = tmp_path / "kept"
    small.mkdir()
    size = room_for_records(hosts=3) + (128 << 10)
    on_it = (
        "sh",
        "-c",
        f'mount -t tmpfs -o size={size} none {small} && "$@"; code=$?; cp -r {small}/run {kept}; exit $code',
        "sh",
    )
    done = run_command(
        tmp_path, SHORT.replace("duration = 3", "duration = 120"), before=(*ROOT_OF_OWN, *on_it), out=small / "run"
    )
    assert done.returncode == 1, done
    assert "Traceback" not in done.stderr, done
    assert "The disk is full (" in done.stdout
    assert f"its output is kept in {small}/run" in done.stdout
    manifest = runs.manifest(kept)
    assert manifest["outcome"] == "disk_full"
    assert 1 < manifest["ended"] < 120
    assert {record["node"] for record in runs.of_kind(kept, "neighbor_up")} == {0, 1, 2}
    assert (
        f"the run ended after {manifest['ended']:g} s of 120 s; later events do not count [incomplete-run]"
        in analysis.analyse(kept).summary().notes
    )
