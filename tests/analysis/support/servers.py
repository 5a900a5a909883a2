"""Real servers on loopback: a standalone Spark cluster, Spark Connect, and moto's S3."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from unittest.mock import patch
from urllib.request import ProxyHandler, Request, build_opener

import pyspark
import pytest

from tests.support.command import ENVIRONMENT

SPARK_HOME = Path(pyspark.__file__).parent
SPARK_SUBMIT = [SPARK_HOME / "bin/spark-submit", "--conf", "spark.ui.enabled=false"]
SPARK_VARIABLES = {
    "SPARK_HOME": str(SPARK_HOME),
    "SPARK_LOCAL_IP": "127.0.0.1",
    "PYSPARK_PYTHON": sys.executable,
    "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",  # cheaper for short-lived JVMs
}
START_TIMEOUT = 600  # s


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@contextmanager
def serve(command: list, port: int, folder: Path):
    """Yield a server that runs in `folder` once it listens, and finally kill it with its children."""
    log = folder / f"server-{port}.log"
    variables = ENVIRONMENT | SPARK_VARIABLES | {"SPARK_LOCAL_DIRS": str(folder)}
    with log.open("w") as file:
        process = subprocess.Popen(
            list(map(str, command)), cwd=folder, env=variables, stdout=file, stderr=file, start_new_session=True
        )
    try:
        deadline = time.monotonic() + START_TIMEOUT
        while True:
            with suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
                break
            assert process.poll() is None, log.read_text()
            assert time.monotonic() < deadline, log.read_text()
            time.sleep(0.2)
        yield process
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def hiding(folder: Path) -> list:
    """Return a prefix for a command that shall see an empty `folder`, or skip the test."""
    unshare = ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--user", "--map-root-user"])]
    prefix = [*unshare, "sh", "-c", 'mount -t tmpfs none "$0" && exec "$@"', folder]
    if not shutil.which("unshare") or subprocess.run([*prefix, "true"], capture_output=True).returncode:
        pytest.skip("hiding a folder needs root or user namespaces")
    return prefix


def _daemon(name: str, port: int, folder: Path, *arguments, prefix=()):
    properties = folder / "cluster.conf"
    properties.write_text("spark.master.rest.enabled false\n")
    options = ["--host", "127.0.0.1", "--port", port, "--webui-port", 0, "--properties-file", properties]
    command = [SPARK_HOME / "bin/spark-class", f"org.apache.spark.deploy.{name}", *options, *arguments]
    return serve([*prefix, *command], port, folder)


@contextmanager
def master(folder: Path):
    """Yield the URL of a standalone master without workers."""
    with _daemon("master.Master", port := free_port(), folder):
        yield f"spark://127.0.0.1:{port}"


def worker(url: str, folder: Path, prefix=()):
    """Return a context for the process of a worker with one core. `folder / "work"` gets a folder per application."""
    options = ["--cores", 1, "--memory", "1g", "--work-dir", folder / "work"]
    return _daemon("worker.Worker", free_port(), folder, *options, url, prefix=prefix)


@contextmanager
def standalone_cluster(folder: Path):
    """Yield the URL of a master with one `worker`."""
    with master(folder) as url, worker(url, folder):
        yield url


@contextmanager
def connect_server(folder: Path, prefix=()):
    """Yield the URL of a Spark Connect server with Spark's default SQL settings."""
    port = free_port()
    command = [*prefix, *SPARK_SUBMIT, "--master", "local[1]"]
    command += ["--conf", "spark.connect.grpc.binding.address=127.0.0.1"]
    command += ["--conf", f"spark.connect.grpc.binding.port={port}"]
    with serve([*command, "--class", "org.apache.spark.sql.connect.service.SparkConnectServer"], port, folder):
        yield f"sc://127.0.0.1:{port}"


@contextmanager
def s3_server(folder: Path):
    """Yield the URI of an empty bucket. Meanwhile, this process and the commands that it starts can access it."""
    endpoint = f"http://127.0.0.1:{(port := free_port())}"
    variables = {
        "AWS_ENDPOINT_URL_S3": endpoint,
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    with (
        patch.dict(os.environ, variables),
        patch.dict(ENVIRONMENT, variables),
        serve([sys.executable, "-m", "moto.server", "--host", "127.0.0.1", "--port", port], port, folder),
    ):
        build_opener(ProxyHandler({})).open(Request(f"{endpoint}/lab", method="PUT")).close()
        yield "s3://lab"
