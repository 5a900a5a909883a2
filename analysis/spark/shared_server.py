"""Lets successive commands share one local Spark: PySpark's reusable Spark Connect server.

Java stays, and so does the daemon that forks the Python workers (worker_daemon.py). Each command gets a new session
and new workers, which load the plug-ins. The server has the code, variables and limits of the command that started it,
so a command in other *circumstances* replaces it. Without the server, a command starts an embedded Spark.

Relative paths mean the command's working folder. Only the workers enter it, so it can be unmounted between commands.
"""

import atexit
import hashlib
import os
import shlex
import shutil
import site
import socket
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, cast

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from roamcast import compiled
from roamcast.analysis.spark import embedded_environment, host_setup, launch, requirements, server_lease
from roamcast.analysis.spark.server_lease import Lease
from roamcast.util import sudo
from roamcast.util.source_digest import source_digest

MASTER = "local[*]"
SETTINGS = {
    "spark.authenticate": "true",  # a secret for the ports of the scheduler and the block manager
    "spark.log.level": "OFF",  # errors reach the command, and nobody reads the log
    # A command may wait for its reader, at a prompt or after Ctrl-Z for any time. The timer notices if it is killed.
    "spark.connect.session.manager.defaultSessionTimeout": "-1",
    "spark.connect.execute.manager.detachedTimeout": "365d",
    "spark.connect.grpc.keepAlive.enabled": "false",
}
# Shells change these variables from one command to the next, and the last concerns only the command's timer.
VOLATILE_VARIABLES = ("_", "OLDPWD", "SHLVL", "COLUMNS", "LINES", "ATUIN_HISTORY_ID", server_lease.IDLE_VARIABLE)
_JAVA_OPTIONS = "spark.driver.extraJavaOptions"
_TOKEN = "SPARK_CONNECT_AUTHENTICATE_TOKEN"
_CONNECT_MODE = "SPARK_CONNECT_MODE_ENABLED"
_LISTENING = "0A"  # a state in /proc/net/tcp

current: SparkSession | None = None  # this process's session on the server


def processors() -> int:
    """Return the number of processors that the server may use."""
    return len(os.sched_getaffinity(0))


def obstacle() -> str | None:
    """Return why commands cannot share a server here, if so. Raises AnalysisError for a malformed variable."""
    if not server_lease.idle_seconds():
        return f"{server_lease.IDLE_VARIABLE} is 0"
    if sys.platform != "linux":
        return "it needs Linux"
    if sudo.invoking_user():
        return "it would stay behind as root"
    if host_setup.is_nameless():
        return "this user has no name"
    if embedded_environment.bundled_spark_home() is None:
        return "it needs PySpark from pip"
    if not requirements.has_connect_client():
        return "it needs the extra connect"
    if not shutil.which("ps"):
        return "it needs the program ps, from the package procps"
    return None


def borrow(cores: int | None) -> SparkSession | None:
    """Return a new session on the server, which is started if necessary, and is this process's until it ends.

    Return None if the server is turned off, in use, does not start, or has another number of `cores`.
    """
    global current
    if not server_lease.is_wanted or obstacle() or cores not in (None, processors()):
        return None
    try:
        lease = Lease(server_lease.default_folder())
    except OSError:
        return None
    try:
        lease.files.mkdir(exist_ok=True)  # or the settings would name another folder for Java's libraries
        settings = launch.local_settings(temporary=str(lease.files)) | SETTINGS
        settings[_JAVA_OPTIONS] += " " + shlex.quote(f"-Duser.dir={os.getcwd()}")  # for a file that a query names
        circumstances = _circumstances()
        lease.take_over(circumstances, server_lease.idle_seconds())
        current = connect(*_reuse_or_start(lease, settings))
    except Exception:  # such as an outdated gRPC; if Spark cannot start at all, the embedded one says why
        lease.stop_server()
        lease.release()
        return None
    atexit.register(_hand_back, lease, current, circumstances)
    return current


def _circumstances() -> str:
    """Return a digest of all that would be different in a server that this process started.

    Spark's settings follow from these, except for the class archive. That only speeds up a start, and appears during
    a new user's first commands.
    """
    return hashlib.sha256(ascii([_code(), _inherited()]).encode()).hexdigest()


def _code() -> list[object]:
    """Describe what Java and the daemon of the workers have loaded. Installing a library modifies its parent folder."""
    java = shutil.which("java", path=f"{home}/bin" if (home := os.environ.get("JAVA_HOME")) else None)
    installed = [java, sys.executable, *site.getsitepackages(), site.USER_SITE, compiled.BUILD / compiled.INDEX]
    stamps = [(path, os.stat(path).st_mtime_ns) for path in installed if path and os.path.exists(path)]
    return [stamps, source_digest(("node", "analysis", str(compiled.PACKAGE)))]


def _inherited() -> list[object]:
    """Describe what a child inherits. Libraries add variables as they load, so those of the start are compared."""
    process = Path("/proc/self")
    entries = (process / "environ").read_bytes().split(b"\0")
    variables = sorted(entry for entry in entries if os.fsdecode(entry).partition("=")[0] not in VOLATILE_VARIABLES)
    folder = (os.getcwd(), os.stat(os.curdir).st_ino)
    status = (process / "status").read_bytes().splitlines()
    rights = [line for line in status if line.startswith((b"Umask", b"Gid", b"Groups", b"CapEff", b"Cpus_allowed"))]
    limits = [file.read_bytes() for name in ("limits", "cgroup") if (file := process / name).exists()]
    namespaces = sorted(map(os.readlink, (process / "ns").iterdir()))
    return [variables, folder, rights, limits, namespaces, os.nice(0)]


def _reuse_or_start(lease: Lease, settings: dict[str, str]) -> tuple[int, str]:
    """Return the server's port and token. Raises OSError or PySparkException."""
    from pyspark.sql.connect.local_server import reuse_or_start_local_connect_server

    # Spark's scripts read this file before they start Java. A `chdir` here would also move a simulation's thread.
    (lease.files / "spark-env.sh").write_text('cd "$SPARK_CONF_DIR"\n')
    variables: dict[str, str | None] = {
        **launch.worker_environment(),
        server_lease.MARKER: str(lease.folder),
        server_lease.WORKING_FOLDER: os.getcwd(),
        "SPARK_CONF_DIR": str(lease.files),
        "SPARK_ENV_LOADED": None,
        "SPARK_LOCAL_CONNECT_DISCOVERY": str(lease.files / "discovery.json"),
        "SPARK_MASTER": None,  # Spark's start script would copy the installation from there
        "SPARK_NO_DAEMONIZE": None,
        _TOKEN: None,  # PySpark draws one, and sets this variable
    }
    with socket.create_server(("127.0.0.1", 0)) as probe:  # the default port is for the user's own server
        options = settings | {"spark.local.connect.server.port": probe.getsockname()[1]}
    with embedded_environment.applied(variables):
        url = reuse_or_start_local_connect_server(MASTER, options)
        token = os.environ[_TOKEN]
    port = int(url.rpartition(":")[2])
    if _listeners(port) != {os.geteuid()}:  # PySpark takes whoever answers there for its server
        raise PermissionError(f"another user listens on port {port}")
    return port, token


def _listeners(port: int) -> set[int]:
    """Return the ids of the users who listen on a TCP port."""
    rows = [line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()]
    return {int(row[7]) for row in rows if row[3] == _LISTENING and row[1].endswith(f":{port:04X}")}


def connect(port: int, token: str) -> SparkSession:
    """Return a new session on a server on loopback. Raises PySparkException."""
    from pyspark.sql.connect.client import DefaultChannelBuilder
    from pyspark.sql.connect.session import SparkSession as ConnectSession

    # PySpark sends a token only to `localhost`, which may be ::1, where another user can listen. Hence the header.
    url = f"sc://127.0.0.1:{port}/;authorization=Bearer%20{token};grpc_keepalive_enabled=false"
    channel = DefaultChannelBuilder(url, [("grpc.enable_http_proxy", 0)])
    with embedded_environment.applied({_TOKEN: None, _CONNECT_MODE: None}):
        # The server gives each session its own daemon and class loader, and keeps them forever. A session reads the
        # settings against that only when it is made, so it must inherit them.
        template = ConnectSession(channel)
        try:
            template.client.set_retry_policies([])  # a local server that fails to answer has ended
            template.conf.set("spark.sql.artifact.isolation.enabled", "false")
            template.conf.set("spark.sql.artifact.isolation.alwaysApplyClassloader", "false")
            clone = template.cloneSession()
            template.client.release_session()
        finally:
            template.client.close()
        clone.client.close()
        channel.set(channel.PARAM_SESSION_ID, clone.session_id)
        spark = ConnectSession.builder.channelBuilder(channel).create()  # unlike a clone, this is the active session
    spark.client.set_retry_policies([])
    os.environ[_CONNECT_MODE] = "1"
    return cast(SparkSession, spark)


def _hand_back(lease: Lease, spark: Any, circumstances: str) -> None:
    """End the session and its jobs. If that fails, the timer stops the server."""
    with suppress(PySparkException, OSError):
        spark.client.release_session()
        if server_lease.is_reusable:
            lease.hand_back(circumstances)
    spark.client.close()
