"""Shields the embedded Spark from the variables that a user has exported for another Spark installation."""

import importlib.util
import os
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

# These variables would select another master, Python, class path, file system or address.
IGNORED_VARIABLES = (
    "HADOOP_CONF_DIR",
    "PYSPARK_DRIVER_PYTHON",
    "PYSPARK_DRIVER_PYTHON_OPTS",
    "PYSPARK_SUBMIT_ARGS",
    "SPARK_CONF_DIR",
    "SPARK_DIST_CLASSPATH",
    "SPARK_LOCAL_HOSTNAME",
    "SPARK_REMOTE",
    "SPARK_SCALA_VERSION",
    "SPARK_SUBMIT_OPTS",
    "YARN_CONF_DIR",
)


def is_embedded(master: str | None) -> bool:
    """Return whether Roamcast configures Spark for this master itself, as opposed to a cluster or `spark-submit`."""
    return (master or "local").startswith("local") and "PYSPARK_GATEWAY_PORT" not in os.environ


def bundled_spark_home() -> Path | None:
    """Return the Spark that pip has installed with PySpark, or None if PySpark comes from a Spark distribution."""
    spec = importlib.util.find_spec("pyspark")
    if spec is None or spec.origin is None:
        return None
    package = Path(spec.origin).parent
    return package if (package / "jars").is_dir() else None


@contextmanager
def applied(more: Mapping[str, str | None] = {}) -> Iterator[None]:
    """Set the variables for starting the embedded Spark. Restore the user's afterwards, for their own sessions.

    In `more`, None removes a variable.
    """
    values: dict[str, str | None] = {**dict.fromkeys(IGNORED_VARIABLES), **more}
    values["PYSPARK_PYTHON"] = sys.executable
    values["SPARK_LOCAL_IP"] = "127.0.0.1"  # or Spark resolves the host name, which may fail
    if home := bundled_spark_home():
        values["SPARK_HOME"] = str(home)
    original = {name: os.environ.get(name) for name in values}
    _set(values)
    try:
        yield
    finally:
        _set(original)


def _set(values: dict[str, str | None]) -> None:
    for name, value in values.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
