"""Real commands on a real shared server, which has a temporary folder of its own and is stopped afterwards."""

import json
import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path
from unittest import mock

import pytest

from roamcast.analysis.spark import server_lease, shared_server
from tests.support.command import ENVIRONMENT, here
from tests.support.inputs.study import write_study

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the shared server needs Linux")

# The workers of a sweep wait while the file `block` exists in the commands' folder.
PLUGIN = """
import os, pathlib, time
from roamcast.analysis.definitions.registry import Metric, Sent, of

def answer(facts):
    while os.path.exists("block"):
        pathlib.Path("blocked").write_text(str(os.getpid()))
        time.sleep(0.1)
    return {}

METRICS = [Metric("answer", "Mine", "answer", "count", "", of(Sent, answer), "a constant")]
"""
TYPES = """
    SELECT count(*), count(*), 1.5 AS d, array(1, NULL) AS a, map('k', 0.5D) AS m, named_struct('x', 'é') AS s, NULL,
        X'00ff' AS b, TIMESTAMP '2020-01-02 03:04:05' AS t, INTERVAL 1 DAY AS i, '{}${x}' AS text, float('nan') AS f
    FROM outcomes JOIN runs USING (run_id)
"""


class User:
    """Runs commands in one folder and environment."""

    def __init__(self, home: Path, temporary: Path) -> None:
        self.home = home
        self.folder = temporary / server_lease.default_folder().name
        self.variables = ENVIRONMENT | {
            "ROAMCAST_SPARK_IDLE": "5",
            "ROAMCAST_METRIC_PLUGINS": "plugin.py",
            "TMPDIR": str(temporary),
            "http_proxy": "http://127.0.0.1:1",
            "no_proxy": "",
        }

    def start(self, *arguments, **options) -> subprocess.Popen:
        command = [sys.executable, "-m", "roamcast.cli", *arguments]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        return subprocess.Popen(
            command, cwd=self.home, env=self.variables, text=True, process_group=0, **pipes, **options
        )

    def run(self, *arguments, code=0, stdin="", **options) -> tuple[str, str]:
        process = self.start(*arguments, **options)
        out, err = process.communicate(stdin, timeout=600)
        assert process.returncode == code, err
        return out, err

    def start_blocked_sweep(self, out: str) -> tuple[subprocess.Popen, int]:
        """Return a sweep that is under way, and the id of its worker."""
        blocked = self.home / "blocked"
        blocked.unlink(missing_ok=True)
        (self.home / "block").touch()
        sweep = self.start("sweep", "mine.toml", "--out", out)
        worker = wait_for(lambda: sweep.poll() is not None or (blocked.exists() and blocked.read_text()))
        assert sweep.poll() is None, sweep.stderr.read()
        return sweep, int(worker)

    def server(self) -> int | None:
        return server_lease.java_pid(self.folder)

    def discovery(self) -> dict:
        return json.loads((self.folder / "server/discovery.json").read_text())


def wait_for(condition):
    deadline = time.monotonic() + 300
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.2)
    return value


@pytest.fixture(scope="module")
def first_user(tmp_path_factory):
    user = User(tmp_path_factory.mktemp("home"), tmp_path_factory.mktemp("tmp"))
    write_study(user.home, 'base = "base.toml"\nseeds = "1"\ngrid.hosts.count = [5]')
    (user.home / "plugin.py").write_text(PLUGIN.format(1))
    try:
        user.run("run", "base.toml", "--out", "run")
        yield user
    finally:
        lease = server_lease.Lease(user.folder, wait=True)
        lease.stop_server()
        lease.release()


@pytest.fixture
def user(first_user):
    """A user with the analysed `run` and an idle server."""
    if first_user.server() is None:
        first_user.run("sql", "run", "SELECT 1")
    assert first_user.server()
    yield first_user
    (first_user.home / "block").unlink(missing_ok=True)


@pytest.mark.extended
def test_later_commands_keep_the_server_but_not_its_plugins(user):
    server = user.server()
    processes = []
    for answer in (20, 300):
        (user.home / "plugin.py").write_text(PLUGIN.format(answer))
        user.run("analyse", "run")
        assert json.loads((user.home / "run/summary.json").read_text())["numbers"]["answer"] == answer
        time.sleep(0.5)
        processes.append(server_lease.processes(user.folder))
    assert user.server() == server
    assert processes[0] == processes[1]  # nothing piles up


@pytest.mark.extended
def test_an_idle_server_holds_nothing_in_the_working_folder_although_queries_find_its_files(user):
    def held():
        links = [link for pid in server_lease.processes(user.folder) for link in Path(f"/proc/{pid}").glob("fd/*")]
        links += [Path(f"/proc/{pid}/cwd") for pid in server_lease.processes(user.folder)]
        return [link for link in links if link.resolve().is_relative_to(user.home)]

    server = user.server()
    (user.home / "lines.txt").write_text("a\nb\n")
    assert user.run("sql", "run", "SELECT count(*) AS n FROM text.`lines.txt`")[0] == "n\n2\n"
    assert user.server() == server
    wait_for(lambda: not held())
    assert user.server() == server


@pytest.mark.extended
def test_invalid_text_is_replaced_wherever_it_stands(user):
    query = "SELECT t, array(struct(t)) AS a, map(t, t) AS m FROM (SELECT CAST(X'FF41' AS STRING) AS t)"
    out, _ = user.run("sql", "run", "--format", "json", query)
    text = "\ufffdA"
    assert json.loads(out) == {"t": text, "a": [{"t": text}], "m": {text: text}}


@pytest.mark.expensive
def test_queries_and_their_errors_read_as_on_an_embedded_spark(user):
    queries = f"{TYPES}; SELECT nothing\nFROM outcomes; SELECT * FROM outcomes WHERE; SELECT * FROM loss_causes;"
    queries += "DESCRIBE delay; SELECT 1 / (count(*) - count(*)) FROM runs; SELECT count(*) FROM text.`base.toml`"
    server = user.server()
    shared = user.run("sql", "run", stdin=queries, code=2)
    assert user.server() == server
    assert "line 1 pos 7" in shared[1]
    assert shared == user.run("sql", "run", "--master", "local[1]", stdin=queries, code=2)


@pytest.mark.expensive
def test_every_port_is_on_loopback_and_needs_a_secret(user):
    import grpc
    from pyspark.sql.connect import proto

    descriptors = [Path(f"/proc/{pid}/fd") for pid in server_lease.processes(user.folder)]
    sockets = {os.readlink(link) for folder in descriptors for link in folder.iterdir()}
    rows = [line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()[1:]]
    addresses = [row[1].partition(":")[0] for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]
    assert len(addresses) >= 3
    assert all(address.endswith("0100007F") for address in addresses)
    assert user.folder.stat().st_mode & 0o777 == 0o700
    assert user.discovery()["token"].encode() not in Path(f"/proc/{user.server()}/cmdline").read_bytes()
    with grpc.insecure_channel(f"127.0.0.1:{user.discovery()['port']}", [("grpc.enable_http_proxy", 0)]) as channel:
        for header in ([], [("authorization", "Bearer wrong")]):
            with pytest.raises(grpc.RpcError) as refusal:
                proto.SparkConnectServiceStub(channel).Config(proto.ConfigRequest(), metadata=header)
            assert refusal.value.code() == grpc.StatusCode.UNAUTHENTICATED


@pytest.mark.expensive
def test_a_second_command_does_not_wait_and_ctrl_c_ends_only_the_job(user):
    server = user.server()
    sweep, worker = user.start_blocked_sweep("interrupted")
    assert user.run("sql", "run", "SELECT 7 AS x")[0] == "x\n7\n"
    assert "another command is using Spark" in user.run("doctor", "--stop-spark", code=2)[1]
    os.killpg(sweep.pid, signal.SIGINT)
    assert "Traceback" not in sweep.communicate(timeout=300)[1]
    assert sweep.returncode == 130
    wait_for(lambda: worker not in server_lease.processes(user.folder))
    (user.home / "block").unlink()
    user.run("sweep", "mine.toml", "--out", "interrupted")
    assert user.server() == server


@pytest.mark.expensive
def test_a_killed_command_takes_the_server_along(user):
    sweep, _ = user.start_blocked_sweep("killed")
    sweep.kill()
    sweep.communicate()
    wait_for(lambda: not server_lease.processes(user.folder))


@pytest.mark.expensive
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_a_command_reports_a_killed_server(user, number):
    sweep, _ = user.start_blocked_sweep("lost")
    os.kill(user.server(), number)
    errors = sweep.communicate(timeout=300)[1]
    assert "Spark no longer answers" in errors
    assert "Traceback" not in errors
    wait_for(lambda: not server_lease.processes(user.folder))


@pytest.mark.expensive
def test_a_mistyped_statement_and_another_idle_time_keep_the_server(user, monkeypatch):
    server = user.server()
    assert "Syntax error at or near 'SELEC'" in user.run("sql", "run", "SELEC 1", code=2)[1]
    monkeypatch.setitem(user.variables, server_lease.IDLE_VARIABLE, "60")
    user.run("sql", "run", "SELECT 1")
    assert user.server() == server


@pytest.mark.expensive
def test_a_statement_that_changes_the_catalog_ends_the_server(user):
    user.run("sql", "run", "CACHE TABLE mine AS SELECT 1")
    wait_for(lambda: not server_lease.processes(user.folder))


@pytest.mark.expensive
def test_doctor_shows_and_stops_the_server(user):
    assert f"shared Spark: running as process {user.server()} " in user.run("doctor")[0]
    assert user.run("doctor", "--stop-spark")[0] == "shared Spark: stopped\n"
    assert not server_lease.processes(user.folder)
    assert user.run("doctor", "--stop-spark")[0] == "shared Spark: not running\n"


def test_the_circumstances_follow_the_folder_the_mask_and_the_build(tmp_path, monkeypatch):
    monkeypatch.setattr(shared_server.compiled, "BUILD", tmp_path)
    seen = [shared_server._circumstances()]
    assert shared_server._circumstances() == seen[0]
    monkeypatch.chdir(tmp_path)
    seen.append(shared_server._circumstances())
    (tmp_path / "index.json").touch()
    seen.append(shared_server._circumstances())
    mask = os.umask(0o137)
    try:
        seen.append(shared_server._circumstances())
    finally:
        os.umask(mask)
    assert len(set(seen)) == len(seen)


def test_a_malformed_idle_time_is_refused_before_the_run(tmp_path, monkeypatch):
    monkeypatch.setenv(server_lease.IDLE_VARIABLE, "ten")
    result = here("run", "chain-5", "--out", "run", cwd=tmp_path)
    assert result.returncode == 2
    assert "ROAMCAST_SPARK_IDLE: found 'ten'" in result.stderr
    assert not (tmp_path / "run").exists()


def test_the_owner_of_a_port_is_known():
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert shared_server._listeners(port) == {os.geteuid()}
    assert shared_server._listeners(port) == set()


def test_commands_of_other_tests_start_no_server():
    assert ENVIRONMENT[server_lease.IDLE_VARIABLE] == "0"
    assert shared_server.obstacle() == "ROAMCAST_SPARK_IDLE is 0"


@pytest.fixture
def unhindered(tmp_path, monkeypatch):
    """Circumstances in which a command may have the server. Return the lease, which is a stand-in like the server."""
    monkeypatch.setenv(server_lease.IDLE_VARIABLE, "2")
    lease = mock.Mock(files=tmp_path / "server")
    for name, value in {
        "server_lease.is_wanted": True,
        "server_lease.is_reusable": True,
        "sudo.invoking_user": lambda: None,
        "host_setup.is_nameless": lambda: False,
        "embedded_environment.bundled_spark_home": lambda: tmp_path,
        "requirements.has_connect_client": lambda: True,
        "shutil.which": lambda name, path=None: name,
        "atexit": mock.Mock(),
        "current": None,
        "Lease": lambda folder: lease,
        "processors": lambda: 4,
        "_reuse_or_start": lambda lease, settings: (1234, "token"),
        "connect": mock.Mock(),
    }.items():
        monkeypatch.setattr(f"{shared_server.__name__}.{name}", value)
    return lease


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("sudo.invoking_user", lambda: "ann", "it would stay behind as root"),
        ("host_setup.is_nameless", lambda: True, "this user has no name"),
        ("embedded_environment.bundled_spark_home", lambda: None, "it needs PySpark from pip"),
        ("requirements.has_connect_client", lambda: False, "it needs the extra connect"),
        ("shutil.which", lambda name: None, "it needs the program ps, from the package procps"),
        ("server_lease.is_wanted", False, None),
        ("processors", lambda: 8, None),
        ("Lease", mock.Mock(side_effect=BlockingIOError), None),
    ],
)
def test_each_obstacle_leaves_the_server_alone(unhindered, monkeypatch, name, value, reason):
    monkeypatch.setattr(f"{shared_server.__name__}.{name}", value)
    assert (shared_server.obstacle(), shared_server.borrow(4), unhindered.mock_calls) == (reason, None, [])


@pytest.mark.parametrize("is_reusable", [True, False])
def test_a_borrowed_server_is_handed_back_at_the_exit_unless_the_command_has_left_a_trace(unhindered, is_reusable):
    assert shared_server.borrow(None) is shared_server.current is shared_server.connect.return_value
    shared_server.connect.assert_called_once_with(1234, "token")
    server_lease.is_reusable = is_reusable
    function, *arguments = shared_server.atexit.register.call_args.args
    function(*arguments)
    digest = shared_server._circumstances()
    assert unhindered.mock_calls == [mock.call.take_over(digest, 120), *[mock.call.hand_back(digest)] * is_reusable]


def test_the_server_stays_when_the_launcher_has_finished_the_class_archive(unhindered, monkeypatch, tmp_path):
    monkeypatch.setattr(shared_server.launch, "CLASS_ARCHIVE", tmp_path / "java.jsa")
    shared_server.borrow(None)
    (tmp_path / "java.jsa").touch()
    shared_server.borrow(None)
    before, after = unhindered.take_over.call_args_list
    assert before == after


def test_a_server_that_does_not_answer_is_stopped_and_released(unhindered):
    shared_server.connect.side_effect = OSError
    assert shared_server.borrow(4) is None
    assert unhindered.mock_calls[1:] == [mock.call.stop_server(), mock.call.release()]
