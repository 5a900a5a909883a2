"""The supported versions of Spark. Callers check them before they import modules that an older PySpark lacks."""

import os
import re
import sys
from importlib import metadata
from pathlib import Path

from roamcast.analysis.errors import AnalysisError

# By feature, the oldest release that has its interfaces.
MINIMUM = {
    "the analysis": (3, 5),  # job tags, and nested columns in Arrow functions
    "reading captures": (4, 0),  # Python data sources
    "Spark Connect": (4, 0),  # retry policies and progress handlers
    "the shared server": (4, 3),  # pyspark.sql.connect.local_server
}


def installed() -> str:
    """Return PySpark's version. Raises ModuleNotFoundError without PySpark."""
    # spark-submit and a cluster's notebooks put their own copy first, which has no metadata.
    if "pyspark" in sys.modules or "SPARK_HOME" in os.environ:
        import pyspark

        return pyspark.__version__
    return metadata.version("pyspark")


def is_spark_4() -> bool:
    """Return whether PySpark has version 4.0 or later."""
    return _release(installed()) >= (4, 0)


def supports(feature: str) -> bool:
    """Return whether PySpark has a feature in MINIMUM."""
    return _release(installed()) >= MINIMUM[feature]


def require(feature: str = "the analysis", server: str | None = None) -> None:
    """Raise AnalysisError if PySpark, or else the `server` version, is too old for a feature in MINIMUM."""
    minimum = ".".join(map(str, MINIMUM[feature]))
    if _release(server or installed()) < MINIMUM[feature]:
        found = f"the server runs {server}" if server else f"PySpark {installed()} is installed"
        remedy = "leave out `remote=` for the embedded Spark" if server else f"run pip install 'pyspark>={minimum}'"
        raise AnalysisError(f"{feature} needs Spark {minimum} or later, but {found}; {remedy}")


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
