"""Sends a job's plug-ins and input files to the workers of a cluster, and refuses workers with another Roamcast.

The files travel in one archive, which Spark unpacks on every executor. The archive mirrors the driver's folders, so
that side files, imports and relative paths work as they do on the driver.
"""

import multiprocessing
import os
import pickle
import socket
import sys
import tempfile
import threading
import uuid
import zipfile
from collections.abc import Callable, Iterable
from concurrent.futures.process import BrokenProcessPool, ProcessPoolExecutor
from contextlib import chdir
from functools import cache, lru_cache, partial
from pathlib import Path
from typing import Any, NamedTuple

from pyspark import SparkFiles, cloudpickle
from pyspark.sql import SparkSession

from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.spark import session
from roamcast.node.schema import plugins
from roamcast.util.source_digest import source_digest


class _Archive(NamedTuple):
    """An archive on the cluster, and the driver's paths that a worker needs in order to use it."""

    name: str
    working_folder: str
    plugin_files: tuple[tuple[str, tuple[str, ...]], ...]  # by environment variable
    import_path: tuple[str, ...]


def ship[Argument, Value](
    spark: SparkSession,
    function: Callable[[Argument, str], Value],
    plugin_kinds: Iterable[plugins.PluginKind],
    files: Iterable[Path] = (),
) -> Callable[[Argument], Value]:
    """Upload the plug-ins and `files`, and return a function with which a task calls `function(argument, root)`.

    The task finds the driver's absolute path P at `root + P`, and a relative path unchanged. If nothing had to travel,
    as on the embedded Spark, `root` is empty. Installed plug-ins do not travel. Raises AnalysisError, and so does the
    returned function on a worker with another version.
    """
    if session.is_local(spark):
        return lambda argument: function(argument, "")
    archive = _upload(spark, plugin_kinds, files)
    driver_version = version()
    # A worker must not unpickle these, which imports their modules, before it has checked its version.
    pickled = cloudpickle.dumps(function)  # type: ignore[no-untyped-call]
    pickled_archive = pickle.dumps(archive)

    def call(argument: Argument) -> Value:
        package = sys.modules["roamcast"]
        try:
            from roamcast.analysis.spark import shipping

            worker_version = shipping.version()
        except ImportError, AttributeError:
            worker_version = f"{package.__version__} (other sources)"
        if worker_version != driver_version:
            raise AnalysisError(
                f"the Spark worker {socket.gethostname()} has Roamcast {worker_version} in "
                f"{package.__path__[0]}, but this machine has {driver_version}; install the same version"
            )
        value: Value = shipping.call_on_worker(pickled, argument, pickle.loads(pickled_archive))
        return value

    return call


def version() -> str:
    """Return the release and the digest of the sources, in which the driver and its workers must agree."""
    return f"{sys.modules['roamcast'].__version__} (sources {source_digest()})"


def _upload(spark: SparkSession, kinds: Iterable[plugins.PluginKind], files: Iterable[Path]) -> _Archive | None:
    """Add the files, the plug-ins and their modules to the session. Return None if there are none."""
    members = {Path(os.path.abspath(file)) for file in files}
    plugin_files: dict[str, tuple[str, ...]] = {}
    for kind in kinds:
        for plugin in plugins.discover(kind):
            if not plugin.is_installed():
                file = plugin.file.resolve()
                plugin_files[kind[1]] = (*plugin_files.get(kind[1], ()), str(file))
                members |= {file, *plugin.modules()}
    if not members:
        return None
    working_folder = os.getcwd()
    with file_errors(Path(working_folder)):
        stamps = tuple((path, path.stat().st_mtime_ns) for path in sorted(members))
        name = _add_archive(spark, working_folder, stamps)
    return _Archive(name, working_folder, tuple(plugin_files.items()), tuple(map(os.path.realpath, sys.path)))


@cache  # a session gets the same files only once
def _add_archive(spark: SparkSession, working_folder: str, stamps: tuple[tuple[Path, int], ...]) -> str:
    """Return the name of a new archive with these files, each given with its modification time."""
    path = Path(_archive_folder().name, f"roamcast-{uuid.uuid4().hex}.zip")
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as archive:
        archive.mkdir(working_folder.strip("/") or ".")
        for file, _ in stamps:
            archive.write(file)
    with session.translate_errors():
        if session.is_connect(spark):
            spark.addArtifacts(str(path), archive=True)
        else:
            spark.sparkContext.addArchive(str(path))
    return path.name


@cache
def _archive_folder() -> tempfile.TemporaryDirectory[str]:
    """Return a folder that lasts as long as this process, because an executor may join at any time."""
    return tempfile.TemporaryDirectory(prefix="roamcast-inputs-")


def call_on_worker(pickled: bytes, argument: object, archive: _Archive | None) -> Any:
    """Call the pickled function on a worker."""
    if archive is None:
        return pickle.loads(pickled)(argument, "")
    root = os.path.realpath(SparkFiles.get(archive.name))
    # Unpickling may load a broken plug-in. Outside the call, that would end the pool's process.
    call = partial(_call_in_archive, pickled, pickle.dumps(argument), archive, root)
    if not archive.plugin_files:
        return call()
    try:
        return _plugin_process(archive, root).submit(call).result()
    except BrokenProcessPool:
        os._exit(1)  # so that Spark treats the crash like that of any task


def _call_in_archive(function: bytes, argument: bytes, archive: _Archive, root: str) -> Any:
    with chdir(root + archive.working_folder):
        return pickle.loads(function)(pickle.loads(argument), root)


@lru_cache(maxsize=1)
def _plugin_process(archive: _Archive, root: str) -> ProcessPoolExecutor:
    """Return a process with the plug-ins. Roamcast loads them on import, which an earlier task may have done here."""
    return ProcessPoolExecutor(1, multiprocessing.get_context("spawn"), _prepare_process, (archive, root))


def _prepare_process(archive: _Archive, root: str) -> None:
    for variable, files in archive.plugin_files:
        os.environ[variable] = os.pathsep.join(root + file for file in files)
    sys.path += [root + folder for folder in archive.import_path if os.path.isdir(root + folder)]
    threading.Thread(target=_exit_with_parent, daemon=True).start()


def _exit_with_parent() -> None:
    """End this process when Spark kills its worker, as it does to cancel a task."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(1)
