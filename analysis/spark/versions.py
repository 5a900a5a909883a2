"""The supported releases of Spark. A cluster may bring an older one, so callers check before they import from it."""

import os
import re
import sys
from importlib import metadata
from pathlib import Path

from roamcast.analysis.errors import AnalysisError

MINIMUM = (4, 3)  # as in pyproject.toml


def installed() -> str:
    """Return PySpark's version. Raises ModuleNotFoundError without PySpark."""
    # spark-submit and a cluster's notebooks put their own copy first, which has no metadata.
    if "pyspark" in sys.modules or "SPARK_HOME" in os.environ:
        import pyspark

        return pyspark.__version__
    return metadata.version("pyspark")


def require(server: str | None = None) -> None:
    """Raise AnalysisError if PySpark, or else the `server` version, is older than MINIMUM."""
    minimum = ".".join(map(str, MINIMUM))
    if _release(server or installed()) < MINIMUM:
        found = f"the server runs {server}" if server else f"PySpark {installed()} is installed"
        remedy = "leave out `remote=` for the embedded Spark" if server else f"run pip install 'pyspark>={minimum}'"
        raise AnalysisError(f"the analysis needs Spark {minimum} or later, but {found}; {remedy}")


def check_spark_home() -> None:
    """Raise AnalysisError if SPARK_HOME holds another release than PySpark's, which would fail inside Java."""
    if home := os.environ.get("SPARK_HOME"):
        for jar in Path(home).glob("jars/spark-core_*-*.jar"):
            version = jar.stem.split("-")[2]
            if _release(version) != _release(installed()):
                raise AnalysisError(
                    f"SPARK_HOME ({home}) has Spark {version}, but PySpark {installed()} is installed; unset "
                    "SPARK_HOME, or use the same release for both"
                )


def _release(version: str) -> tuple[int, ...]:
    """Return the major and the minor number."""
    return tuple(map(int, re.findall(r"[0-9]+", version)[:2]))
