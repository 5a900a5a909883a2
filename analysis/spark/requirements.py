"""Checks that a Spark deployment is usable. They start no Spark, so commands make them before a long simulation."""

import importlib.util
import re
import socket

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import embedded_environment, versions

CONNECT_PORT = 15002  # Spark Connect's default
CONNECT_TIMEOUT = 5.0  # s; Spark itself would retry silently for minutes
NO_CONNECT_CLIENT = "Spark Connect's client is not installed; run pip install 'roamcast[connect]'"
_MASTER = re.compile(
    r"local(\[([0-9]+|\*)(, *[0-9]+)?\])?|local-cluster\[ *[0-9]+ *, *[0-9]+ *, *[0-9]+ *\]|yarn"
    r"|spark://[^\s/:,]+:[0-9]+(,[^\s/:,]+:[0-9]+)*|k8s://\S+"
)
_REMOTE = re.compile(r"sc://(?P<host>[^\s/:;\[]+|\[[0-9a-fA-F:]+\])(:(?P<port>[0-9]{1,5}))?(/(;.*)?)?")


def check(master: str | None = None, remote: str | None = None) -> None:
    """Raise AnalysisError if a URL is malformed, its server refuses connections, or Spark cannot run here."""
    if master is not None and remote is not None:
        raise AnalysisError("give `master=` or `remote=`, not both")
    versions.require()
    if remote is not None:
        if not (url := _REMOTE.fullmatch(remote)):
            address = remote.partition(";")[0]  # the parameters may hold a token
            raise AnalysisError(f"{address!r} is not a Spark Connect URL; give sc://HOST or sc://HOST:PORT")
        _check_listening("Spark Connect server", "`remote=`", [f"{url['host']}:{url['port'] or CONNECT_PORT}"])
        if not has_connect_client():
            raise AnalysisError(NO_CONNECT_CLIENT)
        return
    if master is not None and not _MASTER.fullmatch(master):
        raise AnalysisError(
            f"{master!r} is not a Spark master; give spark://HOST:PORT, local[N], yarn or k8s://HOST:PORT, "
            "or use `remote=` for sc://HOST"
        )
    if not embedded_environment.is_embedded(master) or embedded_environment.bundled_spark_home() is None:
        versions.check_spark_home()
    _check_localhost()
    if master is not None and master.startswith("spark://"):
        _check_listening("Spark master", "`master=`", master.removeprefix("spark://").split(","))


def has_connect_client() -> bool:
    """Return whether the libraries of Spark Connect's client are installed."""
    return all(map(importlib.util.find_spec, ("grpc", "grpc_status", "zstandard")))


def _check_listening(server: str, option: str, addresses: list[str]) -> None:
    failures = []
    for address in addresses:
        host, _, port = address.rpartition(":")
        try:
            socket.create_connection((host.strip("[]"), int(port)), CONNECT_TIMEOUT).close()
            return
        except OSError as error:
            failures.append(f"{address}: {error.strerror or error}")
    raise AnalysisError(
        f"no {server} answers at {'; '.join(failures)}; start it, or leave out {option} for the embedded Spark"
    )


def _check_localhost() -> None:
    """PySpark talks to its JVM at `localhost`, which a minimal container may not resolve."""
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as server:
            server.bind(("localhost", 0))
    except OSError as error:
        raise AnalysisError(
            f"this machine cannot resolve localhost ({error.strerror or error}), which Spark needs to "
            "analyse runs; as root, run: echo '127.0.0.1 localhost' >> /etc/hosts (recording alone "
            "needs no Spark)"
        ) from None
